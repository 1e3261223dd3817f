package writer_test

import (
	"testing"

	"github.com/chronik-stream/chronik/index/segment"
	"github.com/chronik-stream/chronik/internal/testkit/indextest"
)

func TestRecordTimeIsStoredOnce(t *testing.T) {
	const half = 3 * segment.BlockTerms
	for _, dated := range []bool{false, true} {
		values := make([]map[string]any, 2*half)
		for i := range values {
			values[i] = map[string]any{"text": "disk full"}
		}
		if dated {
			values[half+1]["@timestamp"] = "2026-01-31T12:00:00Z"
		}
		check := func(name string, s *segment.Segment, shared bool) *segment.Segment {
			if source, _ := s.Field(":time").Source(); (source == "_timestamp") != shared {
				t.Errorf("dated %v: :time of the %s segment has the source %q", dated, name, source)
			}
			return s
		}
		docs := records(t, values)
		parts := []*segment.Segment{
			check("first", written(t, docs[:half]).Segment, true), check("second", written(t, docs[half:]).Segment, !dated),
		}
		got := check("merged", indextest.Merge(t, parts, nil), !dated)
		if diff := indextest.Diff(indextest.Content(t, parts, nil), content(t, got)); diff != "" {
			t.Errorf("dated %v: %s", dated, diff)
		}
	}
}
