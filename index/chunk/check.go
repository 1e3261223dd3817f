package chunk

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
)

// checkIndex verifies all files of an index before Bleve opens it, and then its contents. The state after a crash is
// valid. A corrupt segment would kill the merger or the process, because Bleve allocates whatever size its bytes claim.
// Segments that root.bolt does not name are leftovers of a crash, and are ignored.
func checkIndex(ctx context.Context, o *Options, dir string) (c content, err error) {
	list, err := checkBolt(dir)
	if err != nil {
		return c, damaged(dir, err)
	}
	if list.values == 0 {
		return content{none: true}, nil
	}
	segments := slices.Compact(slices.Sorted(slices.Values(list.segments))) // snapshots share them
	for _, name := range segments {
		_, matches, err := sumFile(ctx, filepath.Join(dir, filepath.Base(name)), nil)
		if err == nil && !matches {
			err = fmt.Errorf("%s does not match its CRC", name)
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // perhaps only an old snapshot names it
			return c, damaged(dir, err)
		}
	}
	h, err := openHandle(o, dir, true, func(*handle, error) {})
	if err != nil {
		return c, err
	}
	defer h.close(closeLimit)
	if err := guarded(func() (err error) { c, err = h.newestContent(); return err }); err != nil {
		return c, damaged(dir, errors.Join(err, openTogether(dir, segments)))
	}
	return c, nil
}

// newestContent reads the newest snapshot on disk. If Bleve cannot load that one, it silently opens an older one or
// none, which would undo durable deletes.
func (h *handle) newestContent() (content, error) {
	epochs, err := h.scorch.RootBoltSnapshotEpochs()
	if err != nil || len(epochs) == 0 {
		return content{}, errors.Join(errors.New("it has no snapshot"), err)
	}
	snapshot, err := h.scorch.LoadSnapshot(slices.Max(epochs))
	if err != nil {
		return content{}, err
	}
	defer snapshot.Close()
	c, err := contentOf(snapshot, decodeState)
	if err == nil && c.none {
		err = errors.New("it has no checkpoint")
	}
	return c, err
}

// openAt opens an index that must hold want, and not one of its older snapshots.
func (c *chunk) openAt(dir string, want state, readOnly bool) (*handle, error) {
	h, err := openHandle(&c.set.opt, dir, readOnly, c.failedAsync)
	if err != nil {
		return nil, err
	}
	found, err := h.content()
	if got := found.state; err == nil && (got.Docs != want.Docs || !found.none && got.Checkpoint != want.Checkpoint) {
		err = fmt.Errorf("it has %d documents up to offset %d, not %d up to %d", got.Docs, got.Next, want.Docs, want.Next)
	}
	if err != nil {
		c.set.abandon(h.close(closeLimit))
		return nil, damaged(dir, err)
	}
	return h, nil
}

// openTogether returns the error that scorch hides if it cannot open segments, such as a lack of descriptors.
func openTogether(dir string, segments []string) error {
	for _, name := range segments {
		f, err := os.Open(filepath.Join(dir, filepath.Base(name)))
		if err == nil {
			defer f.Close()
		} else if !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}
