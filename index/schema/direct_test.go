package schema

import (
	"bytes"
	"fmt"
	"maps"
	"math/big"
	"os"
	"path/filepath"
	"strings"
	"testing"

	index "github.com/blevesearch/bleve_index_api"
	"pgregory.net/rapid"

	"github.com/chronik-stream/chronik/index/invert"
	"github.com/chronik-stream/chronik/index/inverted"
)

// AddTo and Build write the same segment.
func TestAddToAgreesWithBuild(t *testing.T) {
	m := newMapping(t, map[string]string{
		KeyFields: "_value:text,n:long,en:text(analyzer=en),at:text(positions=true),*", KeyHeaders: "true", KeyMaxFields: "3",
	})
	pieces := []string{"a", "B", "7", "_", ".", ",", "'", ":", ";", " ", "-", "é", "日", strings.Repeat("x", 130), "2026-01-31"}
	value := rapid.OneOf(rapid.SampledFrom([]string{"1", "1.50", "true", "[4,4,5]", "{", `["x","x"]`}), rapid.Custom(func(t *rapid.T) string {
		return `"` + strings.Join(rapid.SliceOfN(rapid.SampledFrom(pieces), 0, 8).Draw(t, "text"), "") + `"`
	}))
	key, dir := rapid.SampledFrom([]string{"n", "en", "at", "a", "b", "c", "d", "@timestamp"}), t.TempDir()
	bytesOf := func(t *rapid.T, s *inverted.Memory) []byte {
		path := filepath.Join(dir, "segment")
		if err := s.Persist(path); err != nil {
			t.Fatal(err)
		}
		data, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		return data
	}
	rapid.Check(t, func(t *rapid.T) {
		batch, direct, usual := invert.NewBatch(), m.NewBuilder(), m.NewBuilder()
		defer batch.Release()
		var docs []index.Document
		want, got := map[string]FieldCount{}, map[string]FieldCount{}
		for offset := range int64(rapid.IntRange(1, 5).Draw(t, "records")) {
			var members []string
			for range rapid.IntRange(0, 5).Draw(t, "members") {
				members = append(members, fmt.Sprintf("%q:%s", key.Draw(t, "key"), value.Draw(t, "value")))
			}
			r := &Record{Offset: 2 * offset, Timestamp: offset - 1, Key: []byte("k"), Value: []byte("{" + strings.Join(members, ",") + "}")}
			if offset == 1 {
				r.Headers = []Header{{Name: []byte("h"), Value: []byte("v")}}
			}
			doc, skipped := usual.Build(r)
			doc.VisitFields(func(f index.Field) { f.Analyze() })
			Count(doc, want)
			docs = append(docs, doc)
			if alike, err := direct.AddTo(batch, r, nil); err != nil || alike != skipped {
				t.Fatalf("skipped %v, %v; want %v", alike, err, skipped)
			}
		}
		CountBatch(batch, got)
		if !maps.Equal(got, want) {
			t.Fatalf("counted %v, want %v", got, want)
		}
		expected, err := invert.Segment(docs)
		if err != nil {
			t.Fatal(err)
		}
		all, err := batch.Document()
		if err != nil {
			t.Fatal(err)
		}
		segment, _, err := invert.Plugin{}.New([]index.Document{all})
		if err != nil || !bytes.Equal(bytesOf(t, segment.(*inverted.Memory)), bytesOf(t, expected)) {
			t.Fatal("the segments differ:", err)
		}
	})
}

func TestNumberTermsSortLikeNumbers(t *testing.T) {
	text := rapid.OneOf(
		rapid.Map(rapid.Int64(), func(v int64) string { return fmt.Sprint(v) }),
		rapid.Map(rapid.Uint64(), func(v uint64) string { return fmt.Sprint(v) }),
		rapid.Map(rapid.Int64Range(-3, 3), func(v int64) string { return fmt.Sprint(1<<62 + v) }),
		rapid.Map(rapid.Int64Range(-3, 3), func(v int64) string { return fmt.Sprint(-1<<62 + v) }),
		rapid.Map(rapid.Int32(), func(v int32) string { return fmt.Sprint(float64(v) / 8) }),
	)
	rapid.Check(t, func(t *rapid.T) {
		a, b := text.Draw(t, "a"), text.Draw(t, "b")
		exactA, _ := new(big.Rat).SetString(a)
		exactB, _ := new(big.Rat).SetString(b)
		termA, _ := ScalarTerm(a)
		termB, _ := ScalarTerm(b)
		if got, want := strings.Compare(termA, termB), exactA.Cmp(exactB); got != want {
			t.Fatalf("%s and %s compare as %d, want %d", termA, termB, got, want)
		}
		back, _ := Spelling([]byte(termA))
		if again, _ := new(big.Rat).SetString(back); again == nil || again.Cmp(exactA) != 0 {
			t.Fatalf("%s comes back as %s", a, back)
		}
		quoted, _, _ := Field{Kind: Dynamic}.Term(a)
		for _, exclusive := range []bool{false, true} {
			numbers, strings, _ := NumberRanges(nil, &Bound{b, exclusive})
			want := exactA.Cmp(exactB) < 0 || exactA.Cmp(exactB) == 0 && !exclusive
			if numbers.Contains([]byte(termA)) != want || strings.Contains([]byte(quoted)) != want {
				t.Fatalf("%s up to %s, exclusive %t: want %t", a, b, exclusive, want)
			}
		}
	})
}

func TestSourceFilterOfDottedKeys(t *testing.T) {
	source := []byte(`{"user.email":"e","user":{"id":7},"username":"n","a":{"b.c.d":1,"bc":2}}`)
	for _, c := range []struct{ include, exclude, want string }{
		{"user", "", `{"user.email":"e","user":{"id":7}}`},
		{"", "user", `{"username":"n","a":{"b.c.d":1,"bc":2}}`},
		{"a.b.c", "", `{"a":{"b.c.d":1}}`},
		{"a", "*.b", `{"a":{"bc":2}}`},
	} {
		if got := FilterSource(source, strings.Fields(c.include), strings.Fields(c.exclude)); string(got) != c.want {
			t.Errorf("%+v: %s", c, got)
		}
	}
}
