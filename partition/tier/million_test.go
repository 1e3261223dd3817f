package tier

import (
	"context"
	"iter"
	"log/slog"
	"math/rand/v2"
	"runtime"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/internal/base/objstore"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
	"github.com/chronik-stream/chronik/raftmeta"
)

// listsOnly has real manifests and pages, and only lists the log objects.
type listsOnly struct {
	objstore.Store
	objects iter.Seq[objstore.Object]
}

func (s listsOnly) List(context.Context, string) iter.Seq2[objstore.Object, error] {
	return func(yield func(objstore.Object, error) bool) {
		s.objects(func(o objstore.Object) bool { return yield(o, nil) })
	}
}

// TestMillionObjects measures the live heap for one partition of 128 TiB: after lookups all over it, and with all that a
// sweep holds at once.
func TestMillionObjects(t *testing.T) {
	testutil.SkipUnlessFull(t, "test-full")
	const objects, each, bar = 1_000_000, 1000, 256 << 20
	n, err := New(Options{CacheDir: t.TempDir(), MemoryBytes: 8 << 30, Now: time.Now, Logger: slog.New(slog.DiscardHandler)})
	testutil.Must(t, err)
	defer n.loads.Stop(n.end)
	store, err := objstore.Open(t.TempDir())
	testutil.Must(t, err)
	f, m := folder{store, "tier/cluster-id-of-22-chars/topic-id-of-22-letters/0/"}, &manifest{End: objects * each}
	for i := range int64(objects) {
		m.Extents = append(m.Extents, extent{
			Name: newName(logFolder, uint64(i), "log"), From: i * each, Next: (i + 1) * each, Bytes: 128 << 20,
			FooterBytes: 56 << 10, MD5: make([]byte, 16),
		})
	}
	m.Extents, err = f.paged(t.Context(), 1, m.Extents, n.sizes.page)
	testutil.Must(t, err)
	head := &raftmeta.Tier{End: m.End, Verified: true, Log: raftmeta.TierList{Name: newName(logFolder, 1, "manifest")}}
	testutil.Must(t, f.putList(t.Context(), head.Log.Name, m))
	heap := func() int64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	before, r := heap(), Partition{node: n, head: head, folder: f}.waiting(t.Context())
	for range 5000 {
		offset := rand.Int64N(head.End)
		if o, _, err := r.objectFrom(offset); err != nil || o.From != offset/each*each {
			t.Fatalf("offset %d is in %+v: %v", offset, o, err)
		}
	}
	reading := heap() - before
	needed, err := claim{head: head, alive: true}.references(t.Context(), f, f.manifests(t.Context()))
	testutil.Must(t, err)
	f.store = listsOnly{store, func(yield func(objstore.Object) bool) {
		for name := range needed {
			yield(objstore.Object{Key: f.prefix + name})
		}
	}}
	sizes, err := f.list(t.Context())
	testutil.Must(t, err)
	sweeping := heap() - before
	t.Logf("%d objects: %d MiB of heap for reads, %d MiB with a sweep", len(sizes), reading>>20, sweeping>>20)
	if len(needed) < objects || sweeping > bar {
		t.Errorf("%d objects, or above the bar of %d MiB", len(needed), bar>>20)
	}
}
