package segment_test

import (
	"encoding/json"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/index/segment"
	"github.com/chronik-stream/chronik/index/segment/writer"
	"github.com/chronik-stream/chronik/internal/testkit/indextest"
)

// written indexes some values.
func written(t rapid.TB, first int, values []map[string]any) *segment.Memory {
	t.Helper()
	return writtenEagerly(t, first, values, false)
}

func writtenEagerly(t rapid.TB, first int, values []map[string]any, eager bool) *segment.Memory {
	t.Helper()
	config, err := mapping.ParseConfig(map[string]string{mapping.KeyFields: "tag:keyword,n:long,text:text,said:text(positions=true),_value:text,*"})
	if err != nil {
		t.Fatal(err)
	}
	builder := mapping.NewMapping(config).NewBuilder()
	builder.Eager = eager
	return indextest.Segment(t, func(batch *writer.Batch) {
		for i, value := range values {
			raw, err := json.Marshal(value)
			if err == nil {
				_, err = builder.AddTo(batch, &mapping.Record{Offset: int64(first + i), Timestamp: int64(i) * 1000, Value: raw}, nil)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
	})
}

// Walk takes a shorter way through the dictionary than Terms, for entries of every form.
func TestWalkFindsWhatTermsFinds(t *testing.T) {
	part := rapid.SampledFrom([]string{
		"GET /api/v1/products/", "7", "42", "0af", "deadbeef", "0123456789abcdef0", " completed with status ", "é",
		strings.Repeat("long ", 9),
	})
	rapid.Check(t, func(t *rapid.T) {
		values := rapid.SliceOfN(rapid.Custom(func(t *rapid.T) map[string]any {
			return map[string]any{"tag": strings.Join(rapid.SliceOfN(part, 1, 5).Draw(t, "parts"), "")}
		}), 50, 200).Draw(t, "values")
		s := indextest.Snapshot(t, []*segment.Segment{written(t, 0, values).Segment}, nil)
		column := s.Column("tag")
		for doc, value := range values {
			ordinal, _ := column.Ordinal(uint64(doc))
			for _, block := range []bool{false, true} {
				var got string
				err := column.Walk(ordinal, block, func(at uint64, term []byte) {
					if at == ordinal {
						got = string(term)
					}
				})
				if err != nil || got != value["tag"] {
					t.Fatalf("document %d: %q, %v, want %q", doc, got, err, value["tag"])
				}
			}
		}
	})
}
