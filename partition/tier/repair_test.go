package tier

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-stream/chronik/internal/base/epochs"
	"github.com/chronik-stream/chronik/internal/base/objstore"
	"github.com/chronik-stream/chronik/internal/testkit/simstore"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
	"github.com/chronik-stream/chronik/raftmeta"
)

// A corrupt list is written again from the leader's cache. After a restart, with its records gone from the log, it is
// reported.
func TestCorruptLists(t *testing.T) {
	for _, suffix := range []string{".page", ".manifest"} {
		for _, restart := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				w, ctx := newWorld(t, 1), t.Context()
				w.net.Heal()
				for range 150 {
					w.locked(func() { w.produce(); w.endTransactions() })
					time.Sleep(100 * time.Millisecond)
					if keys := w.store.Keys(); slices.ContainsFunc(keys, func(key string) bool { return strings.HasSuffix(key, ".page") }) {
						break
					}
				}
				time.Sleep(10 * time.Second) // the sweep leaves only the current lists
				l := w.brokers[0]
				_, _, err := l.node.Partition(ident).ReadWait(ctx, Query{From: w.head().Start, Limit: w.head().End, Single: true})
				testutil.Must(t, err)
				keys := w.store.Keys()
				victim := keys[slices.IndexFunc(keys, func(key string) bool { return strings.HasSuffix(key, suffix) })]
				w.store.Lose(victim, true)
				if restart {
					l.stop()
					l.start()
				}
				testutil.Must(t, l.node.Inspect(ctx, w.store, new(objstore.Audit), raftmeta.TopicPartition{TopicID: ident.TopicID}))
				time.Sleep(10 * time.Second)
				if problem := LossProblem(l.Image()); strings.Contains(problem, victim) != restart {
					t.Errorf("%s, restart %t: the problem is %q", suffix, restart, problem)
				}
				if !restart && (w.verify() == 0 || w.broken != nil) {
					t.Errorf("%s: after the repair: %v", suffix, w.broken)
				}
				for _, b := range w.brokers {
					b.stop()
				}
			})
		}
	}
}

// TestListsAreRebuiltFromASecondStore loses a page or the manifest, and the second store has the objects only under other
// lists. Those of another leader epoch have other records at the same offsets, and must not be used.
func TestListsAreRebuiltFromASecondStore(t *testing.T) {
	for _, suffix := range []string{".page", ".manifest"} {
		for _, otherEpoch := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				w, ctx := newWorld(t, 1), t.Context()
				w.net.Heal()
				for range 150 {
					w.locked(func() { w.produce(); w.endTransactions() })
					time.Sleep(100 * time.Millisecond)
				}
				time.Sleep(10 * time.Second) // the sweep leaves only the current lists
				l := w.brokers[0]
				p, second := l.node.Partition(ident), simstore.New(w.net)
				copies := folder{second, p.folder.prefix}
				flat := &manifest{Start: p.head.Start, End: p.head.End, Epochs: p.head.Epochs}
				if otherEpoch {
					flat.Epochs = epochs.History{{Epoch: 99}}
				}
				victim := p.head.Log.Name
				testutil.Must(t, p.folder.manifests(ctx).each(p.head.Log.Name, p.head.Start, func(e extent) error {
					if e.isPage() {
						if suffix == ".page" && victim == p.head.Log.Name {
							victim = e.Name
						}
						return nil
					}
					flat.Extents = append(flat.Extents, e)
					return p.folder.copyTo(ctx, e, copies)
				}))
				testutil.Must(t, copies.putList(ctx, newName(logFolder, 1, "manifest"), flat))
				if !strings.HasSuffix(victim, suffix) {
					t.Fatalf("the partition has no %s", suffix)
				}

				l.stop()
				w.store.Lose(p.folder.prefix+victim, false)
				w.store.Lose(p.folder.prefix+flat.Extents[0].Name, false)
				l.node = w.newNode(l.id, w.store, l, l.replica)
				l.node.o.BackupStore = second
				l.stop = run(l.node)
				testutil.Must(t, l.node.Inspect(ctx, w.store, new(objstore.Audit), raftmeta.TopicPartition{TopicID: ident.TopicID}))
				time.Sleep(10 * time.Second)
				if problem := LossProblem(l.Image()); strings.Contains(problem, victim) != otherEpoch || problem != "" && !otherEpoch {
					t.Errorf("%s, other epoch %t: the problem is %q", suffix, otherEpoch, problem)
				}
				if !otherEpoch && (w.verify() == 0 || w.broken != nil) {
					t.Errorf("%s: after the repair: %v", suffix, w.broken)
				}
				for _, b := range w.brokers {
					b.stop()
				}
			})
		}
	}
}
