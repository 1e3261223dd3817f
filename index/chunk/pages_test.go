package chunk

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/index/segment"
)

// pagedChunk seals a chunk that is large enough for checksums by page, and returns its directory.
func pagedChunk(t *testing.T, o Options) string {
	const docs = 12_000
	chance, b := rand.New(rand.NewPCG(1, 2)), Batch{To: docs, Border: true}
	for i := range b.To {
		value := fmt.Appendf(nil, `{"level":"level%d","msg":"`, i%2)
		for range 12 {
			value = fmt.Appendf(value, "%x ", chance.Uint64())
		}
		b.Records = append(b.Records, mapping.Record{Offset: i, Value: append(value, `"}`...)})
	}
	s := open(t, o)
	mustIndex(t, s, b)
	sealAll(t, s)
	if err := s.DeleteBefore(t.Context(), 2); err != nil { // the chunk is sealed again
		t.Fatal(err)
	}
	sealAll(t, s)
	dir := s.row[0].dir
	closeSet(t, s)
	return filepath.Base(dir)
}

// countLevel returns how many documents of the oldest chunk have one level, and whether all of the chunk was verified
// for that. It walks the dictionary of field first.
func countLevel(t *testing.T, s *Set, field string) (docs uint64, verified bool, err error) {
	v, err := s.Acquire(0, openEnd)
	if err != nil {
		t.Fatal(err)
	}
	defer v.Release()
	part := v.Parts[len(v.Parts)-1]
	r, err := part.Open(t.Context())
	if err != nil {
		return 0, false, err
	}
	defer r.Close()
	defer func() {
		if failed := recover(); failed != nil {
			err = failed.(segment.LoadError).Err
		}
	}()
	err = r.EachTerm(field, nil, nil, func([]byte, uint64) error { return nil })
	if err == nil {
		docs, err = r.Count("level", []byte("level0"))
	}
	return docs, part.chunk.verified.Load(), err
}

func TestASearchAfterAStartChecksWhatItReads(t *testing.T) {
	const want = 5999
	original := t.TempDir()
	name := pagedChunk(t, testOptions(t, original))
	restart := func(change func(dir string)) (*Set, string) {
		dir := copyDir(t, original)
		change(filepath.Join(dir, name))
		return open(t, testOptions(t, dir)), filepath.Join(dir, name)
	}
	edit := func(path string, change func(content []byte) []byte) {
		content, err := os.ReadFile(path)
		if err == nil {
			err = os.WriteFile(path, change(content), 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	flipMiddle := func(content []byte) []byte {
		content[len(content)/2] ^= 1
		return content
	}
	segmentIn := func(dir string) string {
		segments, _ := filepath.Glob(filepath.Join(dir, indexName, "*"+segmentSuffix))
		return segments[0]
	}

	s, _ := restart(func(dir string) {
		edit(segmentIn(dir), func(content []byte) []byte {
			content[len(content)/4] ^= 1 // in the largest dictionary of msg, which comes first
			return content
		})
	})
	if docs, verified, err := countLevel(t, s, "level"); docs != want || verified || err != nil {
		t.Errorf("beside a corrupt page: %d documents, verified %t, %v", docs, verified, err)
	}
	if _, _, err := countLevel(t, s, "msg"); !isDamaged(err) {
		t.Errorf("a corrupt page gives %v", err)
	}
	eventually(t, "the chunk is quarantined", func() bool { return len(s.Missing()) == 1 })

	for what, change := range map[string]func(dir string){
		"a changed term": func(dir string) {
			edit(segmentIn(dir), func(content []byte) []byte { return bytes.Replace(content, []byte("level0"), []byte("level."), 1) })
		},
		"a changed footer": func(dir string) {
			edit(segmentIn(dir), func(content []byte) []byte {
				content[len(content)-20] ^= 1
				return content
			})
		},
		"a shorter file": func(dir string) {
			edit(segmentIn(dir), func(content []byte) []byte { return content[:len(content)/2] })
		},
	} {
		s, _ := restart(change)
		if docs, _, err := countLevel(t, s, "level"); err == nil {
			t.Errorf("%s gives %d documents", what, docs)
		}
		eventually(t, "the chunk is quarantined", func() bool { return len(s.Missing()) == 1 })
	}

	for what, change := range map[string]func(dir string){
		"missing, as in release 0.4": func(dir string) { os.Remove(filepath.Join(dir, pagesName)) },
		"corrupt":                    func(dir string) { edit(filepath.Join(dir, pagesName), flipMiddle) },
	} {
		s, dir := restart(change)
		if docs, verified, err := countLevel(t, s, "msg"); docs != want || !verified || err != nil {
			t.Errorf("checksums %s: %d documents, verified %t, %v", what, docs, verified, err)
		}
		if err := s.Scrub(t.Context(), 0); err != nil {
			t.Fatal(err)
		}
		closeSet(t, s)
		s = open(t, testOptions(t, filepath.Dir(dir)))
		if docs, verified, err := countLevel(t, s, "msg"); docs != want || verified || err != nil {
			t.Errorf("checksums %s, after a scrub: %d documents, verified %t, %v", what, docs, verified, err)
		}
	}
}
