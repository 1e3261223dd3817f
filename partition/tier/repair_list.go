package tier

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"

	"github.com/chronik-stream/chronik/internal/base/objstore"
)

// A second store has the lists of its backups, but not those that were written since, so a lost list often has no copy
// while most of its objects do. The leader then combines the objects of all other lists with its log.

// rebuildList returns the pages that replace a lost manifest or page, unless no other list has one of its objects. A range
// without a copy becomes a page that does not exist. It stays a recorded loss, reads of it fail, and the sweep keeps every
// object of the partition, so a later repair can still fill it.
func (l *leader) rebuildList(ctx context.Context, lost extent, sizes map[string]int64) (pages []extent, replaced bool, _ error) {
	known, err := l.listedObjects(ctx, lost, sizes)
	if err != nil {
		return nil, false, err
	}
	var run []extent // objects that are not in a page yet
	flush := func() error {
		for objects := range slices.Chunk(run, l.node.sizes.page) {
			page, err := l.folder.putPage(ctx, l.seq(), objects)
			if err != nil {
				return err
			}
			pages = append(pages, page)
		}
		run = nil
		return nil
	}
	at, local := max(lost.From, l.head.Start), min(l.log.StartOffset(), lost.Next)
	skipTo := func(offset int64) error {
		if offset <= at {
			return nil
		}
		err := flush()
		pages = append(pages, extent{
			Name: newName(logFolder, l.seq(), "page"), From: at, Next: offset,
			MaxTime: math.MaxInt64, Newest: cmp.Or(lost.Newest, l.node.o.Now().UnixMilli()),
		})
		at = offset
		return err
	}
	for _, o := range known {
		if o.Next <= at || max(o.From, l.head.Start) < at || o.From >= local {
			continue
		}
		if sizes[o.Name] != o.size() {
			if err := l.copyFromBackup(ctx, o); objstore.IsLost(err) {
				continue
			} else if err != nil {
				return nil, false, err
			}
		}
		if err := skipTo(o.From); err != nil {
			return nil, false, err
		}
		run, at, replaced = append(run, o), o.Next, true
	}
	if !replaced {
		return nil, false, nil
	}
	if err := skipTo(local); err != nil {
		return nil, false, err
	}
	uploaded, complete, err := l.uploadAgain(ctx, extent{From: at, Next: lost.Next})
	if err == nil && !complete { // the log may have moved on
		err = skipTo(lost.Next)
	}
	if err == nil {
		run = append(run, uploaded...)
		err = flush()
	}
	return pages, true, err
}

// listedObjects returns the objects within a lost list's range that any manifest of either store refers to, by offset. It
// leaves out those of another leader epoch than the head's, whose offsets were reused after a rollback.
func (l *leader) listedObjects(ctx context.Context, lost extent, sizes map[string]int64) (objects []extent, _ error) {
	folders, names := []folder{l.folder}, maps.Clone(sizes)
	if backups := l.node.o.BackupStore; backups != nil {
		folders = append(folders, folder{backups, l.folder.prefix})
		copies, err := folders[1].list(ctx)
		if err != nil {
			return nil, err
		}
		maps.Copy(names, copies)
	}
	seen := map[string]bool{}
	var visit func(name string, root *manifest) error
	visit = func(name string, root *manifest) error {
		m, err := firstIntact(ctx, folders, name)
		if m == nil {
			return err
		}
		root = cmp.Or(root, m)
		for _, e := range above(m.Extents, max(lost.From, l.head.Start)) {
			if seen[e.Name] || e.From >= lost.Next {
				continue
			}
			seen[e.Name] = true
			epoch := l.head.Epochs.At(e.Next - 1) // negative if the history no longer reaches that far back
			if e.isPage() {
				err = visit(e.Name, root)
			} else if e.Next <= lost.Next && (epoch < 0 || epoch == root.Epochs.At(e.Next-1)) {
				objects = append(objects, e)
			}
			if err != nil {
				return err
			}
		}
		return nil
	}
	for _, name := range newestManifests(names) {
		if err := visit(name, nil); err != nil {
			return nil, err
		}
	}
	slices.SortStableFunc(objects, func(a, b extent) int { return cmp.Compare(a.From, b.From) })
	return objects, nil
}

// firstIntact reads a list from the first folder that has it intact. It returns nil if none has.
func firstIntact(ctx context.Context, folders []folder, name string) (*manifest, error) {
	for _, f := range folders {
		m := new(manifest)
		if _, err := f.getList(ctx, name, m); err == nil {
			return m, nil
		} else if !objstore.IsLost(err) {
			return nil, err
		}
	}
	return nil, nil
}
