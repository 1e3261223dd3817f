package tier

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/chronik-stream/chronik/internal/base/mutant"
	"github.com/chronik-stream/chronik/internal/base/objstore"
	"github.com/chronik-stream/chronik/partition"
)

// discover verifies a head. After a rollback of the metadata, the store can have records that neither the head nor any
// log has. The leader adopts the newest manifest, as far as its objects exist and the log continues it.
func (l *leader) discover(ctx context.Context) error {
	if writes, err := l.node.o.Store.Standing(); !writes {
		return err
	}
	if err := l.node.o.Store.Check(ctx); err != nil {
		return err
	}
	sizes, err := l.folder.list(ctx)
	if err != nil {
		return err
	}
	seq := l.seq()
	for name := range sizes {
		if used, ok := seqOf(name); ok && strings.HasPrefix(name, logFolder) {
			seq = max(seq, used+1)
		}
	}
	m, err := l.newest(ctx, sizes)
	if err != nil {
		return err
	}
	if m != nil {
		if m.uploadedEnd > m.End {
			l.node.o.Logger.Error("the store has records that the recovered log does not reach; their offsets will be "+
				"reused, and their objects are deleted once this cluster has adopted the store", "log", l.id.String(),
				"from", m.End, "to", m.uploadedEnd, "store", l.folder.store.String(), "prefix", l.folder.prefix)
		}
		return l.commit(ctx, seq, m)
	}
	if l.head.HasRecords() {
		return fmt.Errorf("%s lacks objects of the offsets %d to %d below %s: check --object-store and put them back, "+
			"or give them up with `chronik topic delete-records`", l.folder.store, l.head.Start, l.head.End-1, l.folder.prefix)
	}
	return l.commit(ctx, seq, &manifest{Start: l.head.Start, End: l.head.Start})
}

// newest returns the best manifest with the highest number, or nil. At most one manifest with a given number was
// committed, and a later leader would have known of it. So the one from the latest leader epoch is valid.
func (l *leader) newest(ctx context.Context, sizes map[string]int64) (best *manifest, _ error) {
	var bestSeq uint64
	for _, name := range newestManifests(sizes) {
		seq, _ := seqOf(name)
		if seq < bestSeq || mutant.On(mutant.TierTrustsRollback) && name != l.head.Log.Name {
			continue
		}
		switch m, err := l.adoptable(ctx, name, sizes); {
		case errors.Is(err, objstore.ErrNotFound), errors.Is(err, objstore.ErrCorrupt):
		case err != nil:
			return nil, err
		case best == nil || cmp.Or(cmp.Compare(m.Writer, best.Writer), cmp.Compare(m.End, best.End)) > 0:
			best, bestSeq = m, seq
		}
	}
	return best, nil
}

func newestManifests(sizes map[string]int64) []string {
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(sizes)), func(name string) bool {
		return !strings.HasSuffix(name, ".manifest")
	})
	slices.SortStableFunc(names, func(a, b string) int { return compareSeq(b, a) })
	return names
}

// adoptable returns the part of a manifest that the log continues, without pages.
func (l *leader) adoptable(ctx context.Context, name string, sizes map[string]int64) (*manifest, error) {
	read := l.folder.manifests(ctx)
	m, err := read(name)
	if err != nil {
		return nil, err
	}
	var objects []extent
	for _, e := range above(m.Extents, l.head.Start) {
		page := &manifest{Extents: []extent{e}}
		if _, exists := sizes[e.Name]; exists && e.isPage() {
			page, err = read(e.Name)
			if err != nil {
				return nil, err
			}
		}
		objects = append(objects, above(page.Extents, l.head.Start)...)
	}
	m.Extents = lastRun(objects, sizes)
	if len(m.Extents) > 0 {
		m.Start, m.uploadedEnd = max(m.Start, l.head.Start, m.Extents[0].From), m.Extents[len(m.Extents)-1].Next
	}
	for ; len(m.Extents) > 0; m.Extents = m.Extents[:len(m.Extents)-1] {
		m.End = m.Extents[len(m.Extents)-1].Next
		if (&partition.Tier{Start: m.Start, End: m.End, Epochs: m.Epochs}).ContinuedBy(l.log) {
			m.Epochs = m.Epochs.Within(m.Start, m.End)
			return m, nil
		}
	}
	return &manifest{Writer: m.Writer, Start: l.head.Start, End: l.head.Start, uploadedEnd: m.uploadedEnd}, nil
}

// lastRun returns the newest objects that exist without a gap. A sweep may have deleted the oldest ones after a deletion
// that only the lost metadata had, and the newest ones if the manifest was never committed.
func lastRun(objects []extent, sizes map[string]int64) []extent {
	exists := func(i int) bool { return sizes[objects[i].Name] == objects[i].size() }
	end := len(objects)
	for end > 0 && !exists(end-1) {
		end--
	}
	first := end
	for first > 0 && exists(first-1) {
		first--
	}
	return objects[first:end]
}
