package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/chronik-stream/chronik/internal/storage/batches"
	"github.com/chronik-stream/chronik/internal/storage/objstore"
)

// Report is what Verify found.
type Report struct {
	Partitions int      `json:"partitions"`
	Objects    int      `json:"objects"`
	Bytes      int64    `json:"bytes"`
	Problems   []string `json:"problems"` // each names a partition that a restore would not get whole
}

// Verify downloads everything that a restore of a point would, and checks it. It reports the bytes that it has checked
// to progress, one call at a time. An error means that the point cannot be restored at all.
func Verify(ctx context.Context, store objstore.Store, p Point, progress func(bytes int64)) (Report, error) {
	img, err := p.readMetadata(ctx, store)
	if err != nil {
		return Report{}, err
	}
	c, err := p.readCatalog(ctx, store)
	if err != nil {
		return Report{}, err
	}
	report := Report{Partitions: len(c.Partitions), Problems: []string{}}
	var mu sync.Mutex // guards report
	var checks errgroup.Group
	checks.SetLimit(parallelUploads)
	for _, e := range c.Partitions {
		checks.Go(func() error {
			checked := func(bytes int64) {
				mu.Lock()
				defer mu.Unlock()
				report.Objects, report.Bytes = report.Objects+1, report.Bytes+bytes
				progress(report.Bytes)
			}
			err := p.tiered(store, img, e.partitionID).Verify(ctx, checked)
			if err == nil {
				err = e.verify(ctx, store, func(o object) { checked(o.Size) })
			}
			if err != nil {
				mu.Lock()
				defer mu.Unlock()
				report.Problems = append(report.Problems, fmt.Sprintf("%s: %v", e.nameIn(img), err))
			}
			return ctx.Err()
		})
	}
	err = checks.Wait()
	slices.Sort(report.Problems)
	return report, err
}

func (e *entry) verify(ctx context.Context, store objstore.Store, checked func(object)) error {
	objects, err := e.readWhole(ctx, store)
	if err != nil {
		return err
	}
	sequence := batches.From(0) // across objects, as the restored log demands
	for _, o := range objects {
		if err := o.read(ctx, store, &sequence, func([]byte) error { return nil }); err != nil {
			return err
		}
		checked(o)
	}
	if e.Failure != "" {
		return errors.New("it ends at an earlier point, because its upload failed: " + e.Failure)
	}
	return nil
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
		return nil, fmt.Errorf("manifest %s: %w: it has no object at offset %d", e.Manifest, ErrCorrupt, next)
	}
	return objects, nil
}
