package chunk

import (
	"bytes"
	"context"
	"errors"
	"io"
	"path/filepath"
	"testing"

	"github.com/chronik-stream/chronik/index/segment"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// TestRemote reads an exported chunk whose object is intact, cut short, or has one bit flipped.
func TestRemote(t *testing.T) {
	const records = 40_000
	o, log := testOptions(t, t.TempDir()), &modelLog{end: records, dense: true}
	o.RollDocs, o.MaxDocs, o.RollBytes = records, records, 1<<30
	s := open(t, o)
	for from := int64(0); from < records; from += 10_000 {
		b := Batch{From: from, To: from + 10_000, LastStable: records, Border: true}
		for offset := b.From; offset < b.To; offset++ {
			b.Records = append(b.Records, log.record(offset))
		}
		mustIndex(t, s, b)
	}
	sealAll(t, s)
	export := s.Export(0)
	testutil.Must(t, export.Prepare(t.Context()))
	intact, err := io.ReadAll(export.Open())
	testutil.Must(t, err)

	// read returns the documents of a term, or of all terms of all fields.
	var requests, downloaded int64
	read := func(object []byte, all bool) (docs uint64, err error) {
		requests, downloaded = 0, 0
		download := func(_ context.Context, offset, length int64, read func(io.Reader) error) error {
			requests, downloaded = requests+1, downloaded+length
			return read(io.NewSectionReader(bytes.NewReader(object), offset, length))
		}
		remote, err := o.Pool.OpenRemote(t.Context(), filepath.Join(t.TempDir(), "chunk"), &export.Summary, download)
		if err != nil {
			return 0, err
		}
		defer remote.Close()
		defer func() {
			if failed := recover(); failed != nil {
				err = failed.(segment.LoadError).Err
			}
		}()
		snapshot, err := remote.Part(func(wait func()) { wait() }).Open(t.Context())
		testutil.Must(t, err)
		if !all {
			return snapshot.Count("msg", []byte("31415"))
		}
		for field := range export.manifest.Sealed.State.Fields {
			err = errors.Join(err, snapshot.EachTerm(field, nil, nil, func(term []byte, _ uint64) error {
				n, err := snapshot.Count(field, term)
				docs += n
				return err
			}))
		}
		return docs, err
	}
	// The term is a variable, so it takes the dictionary and the counts of a column too.
	if docs, err := read(intact, false); docs != 1 || err != nil || requests > 6 || downloaded > int64(len(intact))/14 {
		t.Errorf("a rare term: %d documents, %v, in %d requests for %d of %d bytes", docs, err, requests, downloaded, len(intact))
	}
	want, err := read(intact, true)
	if want < records || err != nil || requests > 20 {
		t.Errorf("a scan: %d documents, %v, in %d requests", want, err, requests)
	}
	for _, at := range []int{20, int(export.HeadBytes) - 5, int(export.HeadBytes), len(intact) / 2} {
		flipped := bytes.Clone(intact)
		flipped[at] ^= 4
		if _, err := read(flipped, true); !errors.Is(err, errCorruptObject) {
			t.Errorf("a flipped bit at %d: %v", at, err)
		}
		if _, err := read(intact[:at], true); err == nil {
			t.Errorf("an object of %d bytes is read without an error", at)
		}
	}
}
