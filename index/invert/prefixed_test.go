package invert_test

import (
	"bytes"
	"testing"

	gocmp "github.com/google/go-cmp/cmp"

	"github.com/chronik-stream/chronik/index/invert"
	"github.com/chronik-stream/chronik/index/inverted"
)

func TestRecordTimeIsStoredOnce(t *testing.T) {
	const half = 3 * inverted.BlockTerms
	for _, dated := range []bool{false, true} {
		values := make([]map[string]any, 2*half)
		for i := range values {
			values[i] = map[string]any{"text": "disk full"}
		}
		if dated {
			values[half+1]["@timestamp"] = "2026-01-31T12:00:00Z"
		}
		check := func(name string, s *inverted.Segment, shared bool) *inverted.Segment {
			if source, _ := s.Field(":time").Source(); (source == "_timestamp") != shared {
				t.Errorf("dated %v: :time of the %s segment has the source %q", dated, name, source)
			}
			return s
		}
		docs := documents(t, values)
		first, _ := both(t, docs[:half])
		second, _ := both(t, docs[half:])
		parts := []*inverted.Segment{
			check("first", first.(*inverted.Memory).Segment, true), check("second", second.(*inverted.Memory).Segment, !dated),
		}
		var out bytes.Buffer
		if _, _, err := invert.Merge(parts, nil, &out, nil); err != nil {
			t.Fatal(err)
		}
		got, err := inverted.NewMemory(out.Bytes())
		if err != nil {
			t.Fatal(err)
		}
		check("merged", got.Segment, !dated)
		_, want := both(t, docs)
		if diff := gocmp.Diff(content(t, want), content(t, got)); diff != "" {
			t.Errorf("dated %v: %s", dated, diff)
		}
	}
}
