package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/chronik-stream/chronik/internal/base/mutant"
	"github.com/chronik-stream/chronik/internal/base/objstore"
)

const (
	// parallelRequests bounds the small requests that are in flight.
	parallelRequests = 16
	// otherEra is a jump in Raft indexes that only a rollback can cause.
	otherEra = 1 << 31
)

// oldestKept returns the position of the oldest point that is not expired. The newest complete point and all later ones
// never expire. ok is false if there is no complete point.
func oldestKept(points []Point, expiry time.Time) (at int, ok bool) {
	limit := -1
	for i, p := range points {
		if !p.Partial || mutant.On(mutant.SweepDropsComplete) {
			limit = i
		}
	}
	for at < limit && points[at].Time.Before(expiry) {
		at++
	}
	return at, limit >= 0
}

// sweep deletes the points before position keep, and the objects that only they or failed attempts need. It returns the
// remaining points. It needs no lock or lease, because a delayed sweep only deletes less.
func sweep(ctx context.Context, store objstore.Store, points []Point, keep int) (left []Point, deleted int, _ error) {
	var locked error
	for i, p := range points[:keep] { // markers first, so that a listed point is never missing objects
		// The bucket's retention policy may keep this point. Objects that only earlier points need can still be deleted.
		locked = p.deleteMarkers(ctx, store)
		if locked != nil && !mutant.On(mutant.SweepPassesLock) {
			keep = i
			break
		}
	}
	var err error
	if keep < len(points) {
		deleted, err = points[keep].deleteUnneeded(ctx, store, 0)
	} else {
		deleted, err = points[0].deleteData(ctx, store, func(string, uint64) bool { return true })
	}
	return points[keep:], deleted, cmp.Or(withoutLock(locked), withoutLock(err))
}

// withoutLock ignores the error of a deletion that the bucket's retention policy has postponed.
func withoutLock(err error) error {
	if errors.Is(err, objstore.ErrLocked) {
		return nil
	}
	return err
}

func (p Point) deleteMarkers(ctx context.Context, store objstore.Store) error {
	if err := store.Delete(ctx, p.marker()); err != nil || !p.Damaged {
		return err
	}
	_ = store.Delete(ctx, p.damageMarker()) // alone it means nothing, and deleteStrays finds it
	return nil
}

// deleteUnneeded deletes the objects that points in (after, p] wrote and that p does not refer to. No later point can
// refer to them either.
func (p Point) deleteUnneeded(ctx context.Context, store objstore.Store, after uint64) (int, error) {
	needed, err := p.needs(ctx, store)
	if err != nil {
		return 0, fmt.Errorf("point %s: %w; later points may need its objects, so none is deleted until it expires", p.ID(), err)
	}
	return p.deleteData(ctx, store, func(key string, writer uint64) bool {
		return !needed[key] && (after == 0 || writer > after) && (writer <= p.Index || mutant.On(mutant.SweepIgnoresPoint))
	})
}

// deleteData deletes the objects of p's cluster that garbage selects. writer is the index of the point that wrote an
// object, or 0 if none did.
func (p Point) deleteData(ctx context.Context, store objstore.Store, garbage func(key string, writer uint64) bool) (int, error) {
	var keys []string
	for o, err := range store.List(ctx, p.dataPrefix()) {
		if err != nil {
			return 0, err
		}
		if garbage(o.Key, writerOf(o.Key)) {
			keys = append(keys, o.Key)
		}
	}
	slices.SortFunc(keys, func(a, b string) int { return cmp.Compare(writerOf(a), writerOf(b)) })
	return objstore.DeleteAll(ctx, store, keys)
}

// deleteStrays deletes the objects that belong to no point: unknown names below points/, and the uploads of a recovered
// copy of the cluster that never became a point. now holds the cluster's id and current index.
func deleteStrays(ctx context.Context, store objstore.Store, now Point) error {
	var names, strays []string
	for o, err := range store.List(ctx, markerPrefix(now.Cluster)) {
		if err != nil {
			return err
		}
		names = append(names, o.Key)
	}
	known, foreign := map[string]bool{}, false
	for _, p := range parseMarkers(names) {
		known[p.marker()], known[p.damageMarker()] = true, true
		foreign = foreign || p.Index > now.Index
	}
	for _, name := range names {
		if !known[name] {
			strays = append(strays, name)
		}
	}
	_, err := objstore.DeleteAll(ctx, store, strays)
	if withoutLock(err) == nil && !foreign {
		_, err = now.deleteData(ctx, store, func(_ string, writer uint64) bool { return writer == 0 || writer > now.Index+otherEra })
	}
	return withoutLock(err)
}

// needs returns the keys of all of a point's objects below dataPrefix. It fails if any manifest is unreadable.
func (p Point) needs(ctx context.Context, store objstore.Store) (map[string]bool, error) {
	c, err := p.readCatalog(ctx, store)
	if err != nil {
		return nil, err
	}
	keys := map[string]bool{p.metadataKey(): true, p.catalogKey(): true}
	var mu sync.Mutex // guards keys
	for _, err := range eachEntry(c.Partitions, parallelRequests, func(e *entry) error {
		objects, err := e.readObjects(ctx, store)
		mu.Lock()
		defer mu.Unlock()
		keys[e.Manifest] = true
		for _, o := range objects {
			keys[o.Key] = true
		}
		return err
	}) {
		return nil, err
	}
	return keys, nil
}
