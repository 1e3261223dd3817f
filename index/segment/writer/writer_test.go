package writer_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/RoaringBitmap/roaring/v2"
	segmentapi "github.com/blevesearch/scorch_segment_api/v2"
	"pgregory.net/rapid"

	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/index/segment"
	"github.com/chronik-stream/chronik/index/segment/writer"
	"github.com/chronik-stream/chronik/internal/testkit/indextest"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// records makes records of the values.
func records(t rapid.TB, values []map[string]any) (all []mapping.Record) {
	t.Helper()
	for i, value := range values {
		raw, err := json.Marshal(value)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, mapping.Record{Offset: int64(i) * 7, Timestamp: int64(i), Value: raw})
	}
	return all
}

// written indexes records, with every kind of field.
func written(t rapid.TB, records []mapping.Record) *segment.Memory {
	t.Helper()
	config, err := mapping.ParseConfig(map[string]string{
		mapping.KeyFields: "tag:keyword,n:long,ok:boolean,text:text,said:text(positions=true),_value:text,*",
	})
	if err != nil {
		t.Fatal(err)
	}
	builder := mapping.NewMapping(config).NewBuilder()
	return indextest.Segment(t, func(batch *writer.Batch) {
		for i := range records {
			if _, err := builder.AddTo(batch, &records[i], nil); err != nil {
				t.Fatal(err)
			}
		}
	})
}

// content is all that can be read from s.
func content(t rapid.TB, s *segment.Segment) []string {
	return indextest.Content(t, []*segment.Segment{s}, nil)
}

// A merge writes a new CRC, so it must not accept any corrupt byte.
func TestMergeRejectsACorruptSegment(t *testing.T) {
	dir, plugin := t.TempDir(), writer.Plugin{}
	input := filepath.Join(dir, "input")
	merge := func(s segmentapi.Segment, to string) error {
		_, _, err := plugin.Merge([]segmentapi.Segment{s}, make([]*roaring.Bitmap, 1), to, nil, nil)
		return err
	}
	testutil.Must(t, merge(written(t, records(t, []map[string]any{{"tag": "a", "n": 1}, {"tag": "b", "n": 2}})), input))
	data, err := os.ReadFile(input)
	testutil.Must(t, err)
	for at := range data {
		data[at] ^= 1
		testutil.Must(t, os.WriteFile(input, data, 0o600))
		data[at] ^= 1
		s, err := plugin.OpenUsing(input, nil)
		if err != nil {
			continue
		}
		if merge(s, filepath.Join(dir, "merged")) == nil {
			t.Errorf("a segment with a flip in byte %d was merged", at)
		}
		testutil.Must(t, s.Close())
	}
}

// Bleve compares with exactly this error to distinguish a canceled merge from a failed one.
func TestMergeThatIsEnded(t *testing.T) {
	var values []map[string]any
	for i := range 2000 {
		values = append(values, map[string]any{"tag": fmt.Sprint("tag", i)})
	}
	s := written(t, records(t, values))
	closed := make(chan struct{})
	close(closed)
	path := filepath.Join(t.TempDir(), "merged")
	_, _, err := writer.Plugin{}.Merge([]segmentapi.Segment{s}, make([]*roaring.Bitmap, 1), path, closed, nil)
	if err != segmentapi.ErrClosed {
		t.Errorf("%v", err)
	}
	if _, err := os.Stat(path); !os.IsNotExist(err) {
		t.Errorf("a part of a file is left: %v", err)
	}
}

var word = rapid.SampledFrom([]string{"disk", "full", "Café", "", "a b a", "disk disk full", "x", "0b"})

// value is a record with some of the fields.
var value = rapid.Custom(func(t *rapid.T) map[string]any {
	v := map[string]any{}
	for _, field := range []struct {
		name string
		make func() any
	}{
		{"tag", func() any { return rapid.SliceOfN(word, 0, 4).Draw(t, "tag") }},
		{"n", func() any { return rapid.SliceOfN(rapid.IntRange(-300, 300), 0, 3).Draw(t, "n") }},
		{"ok", func() any { return rapid.Bool().Draw(t, "ok") }},
		{"text", func() any { return word.Draw(t, "text") }},
		{"learned", func() any { return word.Draw(t, "learned") }},
		{"said", func() any { return rapid.SliceOfN(word, 0, 3).Draw(t, "said") }},
	} {
		if rapid.Bool().Draw(t, field.name) {
			v[field.name] = field.make()
		}
	}
	if rapid.IntRange(0, 9).Draw(t, "dated") == 9 { // only segments without one store the time once
		v["@timestamp"] = "2026-01-31T12:00:00Z"
	}
	return v
})

// Merging segments gives the same result as building one from all their documents, however their ids interleave.
func TestMergedIsTheSegmentOfAll(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		docs := records(t, rapid.SliceOfN(value, 2, 40).Draw(t, "values"))
		parts := make([][]mapping.Record, rapid.IntRange(1, 6).Draw(t, "parts"))
		drops := make([]*roaring.Bitmap, len(parts))
		for i := range drops {
			drops[i] = roaring.New()
		}
		var left []mapping.Record
		for _, doc := range docs {
			at := rapid.IntRange(0, len(parts)-1).Draw(t, "part")
			if rapid.IntRange(0, 5).Draw(t, "dropped") == 0 {
				drops[at].Add(uint32(len(parts[at])))
			} else {
				left = append(left, doc)
			}
			parts[at] = append(parts[at], doc)
		}
		var segments []*segment.Segment
		var dropped []*roaring.Bitmap
		for i, part := range parts {
			if len(part) == 0 {
				continue
			}
			segments, dropped = append(segments, written(t, part).Segment), append(dropped, drops[i])
		}
		if len(left) == 0 {
			return
		}
		got := indextest.Merge(t, segments, dropped)
		if diff := indextest.Diff(content(t, written(t, left).Segment), content(t, got)); diff != "" {
			t.Fatal(diff)
		}
	})
}
