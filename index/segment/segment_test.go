package segment_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/RoaringBitmap/roaring/v2"
	"pgregory.net/rapid"

	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/index/segment"
	"github.com/chronik-stream/chronik/index/segment/writer"
	"github.com/chronik-stream/chronik/internal/testkit/indextest"
)

// written indexes some values.
func written(t rapid.TB, first int, values []map[string]any) *segment.Memory {
	t.Helper()
	config, err := mapping.ParseConfig(map[string]string{mapping.KeyFields: "tag:keyword,n:long,text:text,said:text(positions=true),_value:text,*"})
	if err != nil {
		t.Fatal(err)
	}
	builder := mapping.NewMapping(config).NewBuilder()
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

// long is enough documents for lists of several blocks, with frequencies of many sizes.
func long(t rapid.TB, first int) *segment.Segment {
	var values []map[string]any
	for i := range 6000 {
		v := map[string]any{"text": fmt.Sprintf("all %d", i%1500), "said": "all of them " + strings.Repeat("again ", i%3+i%100/99*200)}
		if i < 1000 || i > 3500 {
			v["tag"], v["n"] = fmt.Sprint(i%3), i%700
		}
		if i%2 == 0 {
			v["text"] = fmt.Sprintf("all even %d", i%1500)
		}
		values = append(values, v)
	}
	return written(t, first, values).Segment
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

// Skip never skips a document at or after its target, and each document keeps its own frequency.
func TestSkip(t *testing.T) {
	s := indextest.Snapshot(t, []*segment.Segment{long(t, 0), long(t, 6000)}, []*roaring.Bitmap{nil, roaring.BitmapOf(5, 4000)})
	type posting struct{ doc, freq, length uint32 }
	open := func(t rapid.TB, term string) *segment.Postings {
		p, err := s.Postings("said", []byte(term))
		if err != nil {
			t.Fatal(err)
		}
		return p
	}
	read := func(t rapid.TB, p *segment.Postings) (found []posting) {
		n, err := p.Next()
		if err != nil {
			t.Fatal(err)
		}
		for i := range n {
			found = append(found, posting{p.Docs[i], p.Freq(i), p.Length(i)})
		}
		return found
	}
	for _, term := range []string{"all", "again", "nowhere"} {
		var want []posting
		for p := open(t, term); ; {
			block := read(t, p)
			if len(block) == 0 {
				break
			}
			want = append(want, block...)
		}
		rapid.Check(t, func(t *rapid.T) {
			p, rest := open(t, term), want
			for target := uint32(0); len(rest) > 0; {
				target += uint32(rapid.SampledFrom([]int{1, 3, 100, 2000, 7000}).Draw(t, "step"))
				if err := p.Skip(uint64(target)); err != nil {
					t.Fatal(err)
				}
				block := read(t, p)
				for len(rest) > 0 && (len(block) == 0 || rest[0].doc < block[0].doc) {
					if rest[0].doc >= target {
						t.Fatalf("skipping to %d left out %d", target, rest[0].doc)
					}
					rest = rest[1:]
				}
				if len(block) == 0 {
					return
				}
				if !slices.Equal(block, rest[:len(block)]) {
					t.Fatalf("after skipping to %d there is %v, not %v", target, block, rest[:len(block)])
				}
				target = max(target, block[len(block)-1].doc)
				rest = rest[len(block):]
			}
		})
	}
}
