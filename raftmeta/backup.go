package raftmeta

import (
	"context"
	"errors"
	"io"

	"github.com/chronik-stream/chronik/internal/base/uuid"
)

// BeginBackup marks the entry whose image a backup holds. It changes nothing durable. See Node.BeginBackup.
type BeginBackup struct {
	ID uuid.ID // lets the proposer recognize the entry
}

func (*BeginBackup) kind() kind        { return kindBeginBackup }
func (x *BeginBackup) fields(c *coder) { c.id(&x.ID) }

func (x *BeginBackup) apply(e *edit) (Result, error) {
	if e.base.backupPoint == e.base.index { // the index names the backup's objects, so two cannot share an entry
		return Result{}, ErrInvalidRequest
	}
	e.base.backupPoint, e.backupBegun = e.base.index, x.ID
	return Result{}, nil
}

// BackupPoint is the index of the newest entry that began a backup. It is 0 if there has been none since this node
// loaded a snapshot.
func (im *Image) BackupPoint() uint64 { return im.backupPoint }

// BeginBackup commits an entry that begins a backup, and returns the image as of exactly that entry.
func (n *Node) BeginBackup(ctx context.Context) (*Image, error) {
	id, err := uuid.New(nil)
	if err != nil {
		return nil, err
	}
	captured := make(chan *Image, 1)
	n.feed.captures.Store(id, captured)
	defer n.feed.captures.Delete(id)
	if _, err := n.Propose(ctx, &BeginBackup{id}); err != nil {
		return nil, err
	}
	select {
	case im := <-captured:
		return im, nil
	default:
		return nil, errors.New("this node received the beginning of the backup as part of a snapshot")
	}
}

// capture hands the image to Node.BeginBackup if the entry just applied is its own. That is necessary because entries
// are applied in batches, so this image may never be published. It returns the edit to continue with.
func (f *feed) capture(e *edit) *edit {
	if e.backupBegun.IsZero() {
		return e
	}
	waiter, ours := f.captures.LoadAndDelete(e.backupBegun)
	e.backupBegun = (uuid.ID{})
	if !ours {
		return e
	}
	im := e.done()
	waiter.(chan *Image) <- im
	next := newEdit(im)
	next.dirty = e.dirty
	return next
}

// WriteImage writes an image in the format of a snapshot.
func WriteImage(w io.Writer, im *Image) error { return writeSnapshot(w, im) }

// ReadImage reads what WriteImage wrote, and verifies it.
func ReadImage(r io.Reader) (*Image, error) { return readSnapshot(r) }
