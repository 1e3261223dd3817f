package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/chronik-stream/chronik/internal/base/objstore"
	"github.com/chronik-stream/chronik/partition/tier"
	"github.com/chronik-stream/chronik/wire/batches"
)

// Report is what Verify found.
type Report struct {
	Partitions int      `json:"partitions"`
	Objects    int      `json:"objects"`
	Bytes      int64    `json:"bytes"`
	Problems   []string `json:"problems"` // each names a partition that cannot be restored completely
}

// Verify downloads everything that a restore of a point would, and checks it. It reports the bytes that it has checked
// to progress, one call at a time. An error means that the point cannot be restored at all.
func Verify(ctx context.Context, store objstore.Store, p Point, progress func(bytes int64)) (Report, error) {
	c, err := p.open(ctx, store)
	if err != nil {
		return Report{}, err
	}
	report := Report{Partitions: len(c.entries), Problems: []string{}}
	var mu sync.Mutex // guards report
	audit, checked := new(objstore.Audit), func(bytes int64) {
		mu.Lock()
		defer mu.Unlock()
		report.Objects, report.Bytes = report.Objects+1, report.Bytes+bytes
		progress(report.Bytes)
	}
	for id, err := range eachEntry(c.entries, parallelUploads, func(e *entry) error {
		err := c.check(ctx, e, audit, checked)
		if err == nil && e.Failure != "" {
			err = errors.New("the backup of it failed: " + e.Failure)
		}
		return err
	}) {
		report.Problems = append(report.Problems, fmt.Sprintf("%s: %v", id.nameIn(c.img), err))
	}
	slices.Sort(report.Problems)
	return report, ctx.Err()
}

// eachEntry calls do for each entry, up to limit at a time, and returns the errors.
func eachEntry(entries []entry, limit int, do func(*entry) error) map[partitionID]error {
	failed := map[partitionID]error{}
	var mu sync.Mutex // guards failed
	var work errgroup.Group
	work.SetLimit(limit)
	for i := range entries {
		work.Go(func() error {
			if err := do(&entries[i]); err != nil {
				mu.Lock()
				defer mu.Unlock()
				failed[entries[i].partitionID] = err
			}
			return nil
		})
	}
	_ = work.Wait() // failed has the errors
	return failed
}

func ignoreBytes(int64) {}

// check returns an error if a partition cannot be restored. Points share most of their manifests, so the audit caches
// those results too.
func (c *contents) check(ctx context.Context, e *entry, audit *objstore.Audit, checked func(bytes int64)) error {
	var lost error
	if stored := c.tiered(e.partitionID); stored.Head.HasRecords() {
		list := fmt.Sprint(stored.ManifestKey(), " from ", stored.Head.Start)
		lost = audit.Check(list, -1, func() error { return stored.Check(ctx, audit, checked) })
		if lost != nil && !objstore.IsLost(lost) {
			return lost
		}
	}
	// Also after a loss, or the next point would build on a corrupt object that the audit has not seen.
	return cmp.Or(e.check(ctx, c.store, audit, checked), lost)
}

// checkAll returns lost if the point cannot be restored completely, or err if the check itself failed.
func (c *contents) checkAll(ctx context.Context, audit *objstore.Audit) (lost, err error) {
	for id, failure := range eachEntry(c.entries, parallelUploads, func(e *entry) error { return c.check(ctx, e, audit, ignoreBytes) }) {
		if !objstore.IsLost(failure) {
			return nil, failure
		}
		lost = fmt.Errorf("%s: %w", id.nameIn(c.img), failure)
	}
	return lost, nil
}

// check verifies the objects of a copy. It continues after a lost object, so that the audit records all of them.
func (e *entry) check(ctx context.Context, store objstore.Store, audit *objstore.Audit, checked func(bytes int64)) error {
	if e.Manifest == "" {
		_, err := e.readWhole(ctx, store)
		return err
	}
	return audit.Check(e.Manifest, -1, func() (lost error) {
		objects, err := e.readWhole(ctx, store)
		if err != nil {
			return err
		}
		sequence := batches.From(0) // across objects, as the restored log demands
		for _, o := range objects {
			err := audit.Check(o.Key, o.stored(), func() error { return o.read(ctx, store, &sequence, func([]byte) error { return nil }) })
			switch {
			case err == nil:
				checked(o.Size)
			case !objstore.IsLost(err):
				return err
			default:
				sequence = batches.From(0)
				if lost == nil {
					lost = err
				}
			}
		}
		return lost
	})
}

// readWhole returns the objects of a copy if they cover it without a gap.
func (e *entry) readWhole(ctx context.Context, store objstore.Store) ([]object, error) {
	objects, err := e.readObjects(ctx, store)
	if err != nil {
		return nil, err
	}
	next := e.Start
	for i, o := range objects {
		if o.From > next || i > 0 && o.From != next {
			break
		}
		next = o.Next
	}
	if next != e.End {
		return nil, fmt.Errorf("manifest %s: %w: it has no object at offset %d", e.Manifest, objstore.ErrCorrupt, next)
	}
	return objects, nil
}

// listAudit returns an Audit that reads only manifests, the suspects, and objects that are missing from the listing of
// prefixes.
func listAudit(ctx context.Context, store objstore.Store, suspects []string, prefixes ...string) (*objstore.Audit, error) {
	audit := new(objstore.Audit)
	for _, prefix := range prefixes {
		if _, err := audit.List(ctx, store, prefix); err != nil {
			return nil, err
		}
	}
	for _, key := range suspects {
		audit.Suspect(key)
	}
	return audit, nil
}

// prefixes are where the objects of a cluster's points are.
func (p Point) prefixes() []string { return []string{p.dataPrefix(), tier.Prefix(p.Cluster)} }

// judge checks a complete or corrupt point and updates its damage marker. Only an audit of every byte can clear the
// marker. It returns why the point is corrupt.
func (p Point) judge(ctx context.Context, store objstore.Store, audit *objstore.Audit, everyByte bool) (lost, err error) {
	c, err := p.open(ctx, store)
	if err == nil {
		lost, err = c.checkAll(ctx, audit)
	} else if objstore.IsLost(err) {
		lost, err = err, nil
	}
	switch {
	case err != nil || (lost != nil) == p.Damaged:
		return lost, err
	case lost == nil && everyByte:
		if err := store.Delete(ctx, p.damageMarker()); !errors.Is(err, objstore.ErrLocked) {
			return nil, err
		}
		fallthrough
	case lost == nil:
		return nil, nil
	}
	// The point may have expired meanwhile, or the store may have been unmounted.
	points, err := listCluster(ctx, store, p.Cluster)
	if err != nil || !slices.Contains(points, p) {
		return nil, err
	}
	return lost, store.Put(ctx, p.damageMarker(), objstore.Bytes(nil))
}
