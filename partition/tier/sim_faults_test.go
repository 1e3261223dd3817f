package tier

import (
	"context"
	"slices"
	"sync"
	"testing/synctest"
	"time"

	"github.com/chronik-stream/chronik/cluster/state"
	"github.com/chronik-stream/chronik/internal/base/objstore"
	"github.com/chronik-stream/chronik/raftmeta"
)

// lockTime is the retention policy of a locked bucket.
const lockTime = 15 * time.Second

// direct is metadata without a network. Its callers must not hold the lock.
type direct struct {
	mu    *sync.Mutex
	image func() *raftmeta.Image
	apply func(raftmeta.Command) (raftmeta.Result, error)
}

func (d direct) Image() *raftmeta.Image {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.image()
}

func (d direct) Propose(_ context.Context, cmd raftmeta.Command) (raftmeta.Result, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.apply(cmd)
}

// rehearse starts a recovered copy of the cluster on the same store. Its operator deletes the topic.
func (w *world) rehearse() (stop func()) {
	var img *raftmeta.Image
	w.locked(func() { img = raftmeta.AfterRollback(w.img, time.Now().AddDate(30, 0, 0)) })
	meta := direct{new(sync.Mutex), func() *raftmeta.Image { return img }, func(cmd raftmeta.Command) (result raftmeta.Result, err error) {
		img, result, err = raftmeta.Apply(img, img.Index()+1, 1, cmd)
		return result, err
	}}
	_, _ = meta.Propose(context.Background(), &raftmeta.DeleteTopic{ID: ident.TopicID}) // it exists
	n := w.newNode(3, w.store, meta, nil)
	n.o.Pin = func(context.Context) (Pins, error) { return Pins{Now: meta.Image()}, nil }
	return run(n)
}

// hasLoss reports whether a lost object is not repaired yet. The caller holds the lock.
func (w *world) hasLoss() bool { return state.EncodedLoss(w.img, ident.TopicID, 0) != "" }

// loseObject removes or corrupts an object whose records the leader still has, and lets a verification find that.
func (w *world) loseObject() {
	synctest.Wait() // or retention could delete the records in this very instant
	w.mu.Lock()
	defer w.mu.Unlock()
	ctx, head, l := context.Background(), w.head(), w.leader()
	if w.hasLoss() || !head.HasRecords() || !head.Verified {
		return
	}
	f := folderOf(w.store.Frozen(), w.img.ClusterID(), ident.TopicID, 0)
	var victim extent
	w.check(f.manifests(ctx).each(head.Log.Name, head.Start, func(e extent) error {
		if !e.isPage() && e.From >= l.replica.Log().StartOffset() {
			victim = e
		}
		return nil
	}))
	if victim.Name == "" {
		return
	}
	w.store.Lose(f.prefix+victim.Name, w.rng.IntN(2) == 0)
	w.backups = nil // they are corrupt
	store := w.store.Frozen()
	n := w.newNode(0, store, direct{new(sync.Mutex), func() *raftmeta.Image { return w.img }, w.apply}, nil)
	defer n.loads.Stop(n.end)
	w.check(n.Inspect(ctx, store, new(objstore.Audit), raftmeta.TopicPartition{TopicID: ident.TopicID}))
	if !slices.Contains(state.DecodeLoss(state.EncodedLoss(w.img, ident.TopicID, 0)).Names, victim.Name) {
		w.fail("the loss of %s was not found", victim.Name)
	}
	l.hear()
}

// isNamed reports whether both brokers have seen the store's name, so that they can distinguish the store from an empty
// directory.
func (w *world) isNamed() bool {
	for _, b := range w.brokers {
		w.locked(b.hear)
		if state.Of(b.Image(), "store")["store"] == "" || b.node.o.Store.Check(context.Background()) != nil {
			return false
		}
	}
	return true
}
