package backup

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/chronik-stream/chronik/internal/base/objstore"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// TestStoresAgree checks each kind of store against the contract of objstore.Store.
func TestStoresAgree(t *testing.T) {
	eachStore(t, func(t *testing.T, location string) {
		ctx, isBucket := t.Context(), strings.HasPrefix(location, "s3:")
		store, err := objstore.Open(location)
		testutil.Must(t, err)
		list := func(prefix string) map[string]int64 {
			sizes := map[string]int64{}
			for o, err := range store.List(ctx, prefix) {
				testutil.Must(t, err)
				sizes[o.Key] = o.Size
			}
			return sizes
		}
		if got := list("a/"); len(got) != 0 {
			t.Errorf("a new store has %v", got)
		}
		large := bytes.Repeat([]byte("0123456789"), 1<<20)
		for key, content := range map[string][]byte{"a/b/large": large, "a/empty": {}, "ab/other": {1}} {
			testutil.Must(t, store.Put(ctx, key, objstore.Bytes(content)))
			r, err := store.Get(ctx, key)
			testutil.Must(t, err)
			if got, err := io.ReadAll(r); errors.Join(err, r.Close()) != nil || !bytes.Equal(got, content) {
				t.Errorf("%s: read %d of %d bytes: %v", key, len(got), len(content), err)
			}
		}
		part, err := store.GetRange(ctx, "a/b/large", 1003, 4)
		testutil.Must(t, err)
		if got, err := io.ReadAll(part); errors.Join(err, part.Close()) != nil || string(got) != "3456" {
			t.Errorf("a range is %.20q: %v", got, err)
		}
		changed := objstore.Bytes([]byte("summed"))
		changed.Open = func() io.Reader { return strings.NewReader("stored") }
		if err := store.Put(ctx, "c/changed", changed); err == nil {
			t.Error("content with a wrong MD5 was accepted")
		}
		if got := list("a/"); len(got) != 2 || got["a/b/large"] != int64(len(large)) {
			t.Errorf("listed %v", got)
		}
		for range 2 {
			testutil.Must(t, store.Delete(ctx, "a/b/large"))
		}
		if _, err := store.Get(ctx, "a/b/large"); !errors.Is(err, objstore.ErrNotFound) {
			t.Errorf("a deleted object: %v", err)
		}
		if !isBucket {
			return
		}
		const many = 1100 // more than a page
		for i := range many {
			testutil.Must(t, store.Put(ctx, fmt.Sprint("many/", i%7, "/", i), objstore.Bytes([]byte{1})))
		}
		if got := len(list("many/")); got != many {
			t.Errorf("listed %d of %d objects", got, many)
		}
		elsewhere, _ := objstore.Open(strings.Replace(location, "backups", "missing", 1))
		if _, err := elsewhere.Get(ctx, "a/empty"); err == nil || !strings.Contains(err.Error(), "missing") && !errors.Is(err, objstore.ErrNotFound) {
			t.Errorf("a missing bucket: %v", err)
		}
		t.Setenv("AWS_SECRET_ACCESS_KEY", "a wrong secret")
		denied, _ := objstore.Open(location)
		if _, err := denied.Get(ctx, "a/empty"); err == nil || !strings.Contains(err.Error(), "Check the credentials") || strings.Contains(err.Error(), "wrong secret") {
			t.Errorf("wrong credentials: %v", err)
		}
	})
}
