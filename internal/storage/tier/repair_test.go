package tier

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-stream/chronik/internal/storage/objstore"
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
