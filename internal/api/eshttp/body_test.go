package eshttp

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/iotest"

	"github.com/klauspost/compress/gzip"
	"pgregory.net/rapid"

	"github.com/chronik-stream/chronik/internal/base/budget"
)

func accepting(limit int) Body {
	return Body{Limit: limit, CheckType: func(string) error { return nil }}
}

// However a body is sent, it arrives whole with its memory reserved, or is rejected for its size.
func TestABodyIsReadWholeOrRejected(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		want := bytes.Repeat([]byte("a line\n"), rapid.IntRange(1, 50_000).Draw(t, "lines"))
		limit := len(want) + rapid.IntRange(-2, 2).Draw(t, "spare")
		r := httptest.NewRequest(http.MethodPost, "/", bytes.NewReader(want))
		if len(want) > 100 && rapid.Bool().Draw(t, "gzip") {
			var packed bytes.Buffer
			z := gzip.NewWriter(&packed)
			_, err := z.Write(want)
			if err := errors.Join(err, z.Close()); err != nil {
				t.Fatal(err)
			}
			r = httptest.NewRequest(http.MethodPost, "/", &packed)
			r.Header.Set("Content-Encoding", "gzip")
		}
		if rapid.Bool().Draw(t, "chunked") {
			r.Body, r.ContentLength = io.NopCloser(iotest.HalfReader(r.Body)), -1
		}
		memory := budget.NewPool("memory", 1<<30).Meter("")
		got, err := accepting(limit).Read(httptest.NewRecorder(), r, memory)
		if len(want) > limit {
			if rejected, ok := errors.AsType[*Error](err); !ok || rejected.Status != http.StatusRequestEntityTooLarge {
				t.Fatalf("%d bytes with a limit of %d: %v", len(want), limit, err)
			}
		} else if err != nil || !bytes.Equal(got, want) || memory.Used() != int64(cap(got)) {
			t.Fatalf("read %d of %d bytes, and reserved %d for %d: %v", len(got), len(want), memory.Used(), cap(got), err)
		}
	})
}

func TestContentLengthAloneHoldsLittleMemory(t *testing.T) {
	r := httptest.NewRequest(http.MethodPost, "/", iotest.ErrReader(errors.New("the connection has failed")))
	r.ContentLength = 100 << 20
	memory := budget.NewPool("memory", 1<<30).Meter("")
	if _, err := accepting(100<<20).Read(httptest.NewRecorder(), r, memory); err == nil || memory.Used() > 2*firstBuffer {
		t.Errorf("%d bytes were reserved: %v", memory.Used(), err)
	}
}
