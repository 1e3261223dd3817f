package backup

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/chronik-stream/chronik/internal/mutant"
	"github.com/chronik-stream/chronik/internal/storage/objstore"
	"github.com/chronik-stream/chronik/internal/uuid"
)

// parallelRequests bounds the small requests that are in flight.
const parallelRequests = 16

// oldestKept returns the position of the first point that does not expire. The newest complete point never does, nor any
// after it. Without one, ok is false.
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

// sweep deletes the points that began before expiry, and all that only they or failed attempts have written. It needs
// no lock and no lease: a sweep that is late deletes less.
func sweep(ctx context.Context, store objstore.Store, cluster uuid.ID, expiry time.Time) (deleted int, _ error) {
	points, err := listCluster(ctx, store, cluster)
	at, ok := oldestKept(points, expiry)
	if err != nil || !ok {
		return 0, err
	}
	needed, err := points[at].needs(ctx, store)
	if err != nil {
		return 0, err
	}
	var locked error
	for i, p := range points[:at] { // first, so that a point that is listed is whole
		// A retention policy of the bucket may keep points for longer. What only the earlier ones needed can still go.
		locked = store.Delete(ctx, p.marker())
		if locked != nil {
			needed, err = p.needs(ctx, store)
			if err != nil {
				return 0, errors.Join(locked, err)
			}
			at = i
			break
		}
	}
	oldest := points[at]
	deletes, ctx := errgroup.WithContext(ctx)
	deletes.SetLimit(parallelRequests)
	for o, err := range store.List(ctx, oldest.dataPrefix()) {
		if err != nil {
			deletes.Go(func() error { return err })
			break
		}
		writer, ours := writerOf(o.Key)
		if _, ok := needed[o.Key]; ours && !ok && (writer <= oldest.Index || mutant.On(mutant.SweepIgnoresPoint)) {
			deleted++
			deletes.Go(func() error { return store.Delete(ctx, o.Key) })
		}
	}
	return deleted, errors.Join(locked, deletes.Wait())
}

// needs returns the keys of all objects of a point, and fails unless it is sure of them.
func (p Point) needs(ctx context.Context, store objstore.Store) (map[string]partitionID, error) {
	needed, lost, err := p.references(ctx, store)
	if err == nil && len(lost) > 0 { // later points may still need the objects that they listed
		err = fmt.Errorf("%d manifests are missing or corrupt, so nothing is deleted until it expires", len(lost))
	}
	if err != nil {
		return nil, fmt.Errorf("point %s: %w", p.ID(), err)
	}
	return needed, nil
}

// references returns the keys of all objects of a point. If manifests are missing, it also returns their partitions.
func (p Point) references(ctx context.Context, store objstore.Store) (keys map[string]partitionID, lost []partitionID, _ error) {
	c, err := p.readCatalog(ctx, store)
	if err != nil {
		return nil, nil, err
	}
	keys = map[string]partitionID{p.metadataKey(): {}, p.catalogKey(): {}}
	var mu sync.Mutex // guards keys and lost
	reads, ctx := errgroup.WithContext(ctx)
	reads.SetLimit(parallelRequests)
	for _, e := range c.Partitions {
		if e.Manifest == "" {
			continue
		}
		reads.Go(func() error {
			objects, err := e.readObjects(ctx, store)
			mu.Lock()
			defer mu.Unlock()
			if isLost(err) {
				lost = append(lost, e.partitionID)
				return nil
			}
			keys[e.Manifest] = e.partitionID
			for _, o := range objects {
				keys[o.Key] = e.partitionID
			}
			return err
		})
	}
	err = reads.Wait()
	return keys, lost, err
}

// incomplete returns the partitions of which a point has lost an object, for example to a lifecycle rule of the bucket.
// Later points must not build on their copies.
func (p Point) incomplete(ctx context.Context, store objstore.Store) (map[partitionID]bool, error) {
	missing, lost, err := p.references(ctx, store)
	if err != nil {
		return nil, err
	}
	for o, err := range store.List(ctx, p.dataPrefix()) {
		if err != nil {
			return nil, err
		}
		delete(missing, o.Key)
	}
	partitions := map[partitionID]bool{}
	for _, id := range slices.AppendSeq(lost, maps.Values(missing)) {
		if !id.Topic.IsZero() {
			partitions[id] = true
		}
	}
	return partitions, nil
}
