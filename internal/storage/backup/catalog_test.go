package backup

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"testing"
	"testing/iotest"

	"github.com/chronik-stream/chronik/internal/storage/objstore"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// oneDownload is a store whose every object is the same reader.
type oneDownload struct {
	objstore.Store
	content io.Reader
}

func (s oneDownload) Get(context.Context, string) (io.ReadCloser, error) {
	return io.NopCloser(s.content), nil
}

func TestReadOfABadCatalog(t *testing.T) {
	store, err := objstore.Open(t.TempDir())
	testutil.Must(t, err)
	testutil.Must(t, putJSON(t.Context(), store, "catalog", catalog{Version: formatVersion}))
	content, err := store.Get(t.Context(), "catalog")
	testutil.Must(t, err)
	whole, err := io.ReadAll(content)
	testutil.Must(t, errors.Join(err, content.Close()))
	read := func(content io.Reader) error {
		return getJSON(t.Context(), oneDownload{content: content}, "catalog", new(catalog))
	}

	reset := errors.New("connection reset")
	for n := range whole {
		if err := read(bytes.NewReader(whole[:n])); !errors.Is(err, objstore.ErrCorrupt) {
			t.Errorf("an object of %d of %d bytes: %v", n, len(whole), err)
		}
		if err := read(io.MultiReader(bytes.NewReader(whole[:n]), iotest.ErrReader(reset))); !errors.Is(err, reset) || objstore.IsLost(err) {
			t.Errorf("a download that fails after %d bytes: %v", n, err)
		}
	}
	foreign := &io.LimitedReader{R: rand.NewChaCha8([32]byte{}), N: 1 << 30}
	if err := read(foreign); !errors.Is(err, objstore.ErrCorrupt) || 1<<30-foreign.N > 1<<20 {
		t.Errorf("a large object of another kind: %v after %d bytes", err, 1<<30-foreign.N)
	}
}
