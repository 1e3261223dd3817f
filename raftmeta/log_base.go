package raftmeta

import (
	"errors"
	"fmt"
	"io"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// logBase is a snapshot store that keeps the log consistent with the snapshot that was restored last.
type logBase struct {
	raft.SnapshotStore
	log   raft.LogStore
	index atomic.Uint64 // of the newest snapshot that was begun or restored
}

// Create implements raft.SnapshotStore.
func (b *logBase) Create(
	version raft.SnapshotVersion, index, term uint64, c raft.Configuration, cIndex uint64, t raft.Transport,
) (raft.SnapshotSink, error) {
	raiseTo(&b.index, index)
	return b.SnapshotStore.Create(version, index, term, c, cIndex, t)
}

// openedSnapshot carries a snapshot's position to the state machine, which the library gives only a reader.
type openedSnapshot struct {
	io.ReadCloser
	meta *raft.SnapshotMeta
}

// Open implements raft.SnapshotStore.
func (b *logBase) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	meta, r, err := b.SnapshotStore.Open(id)
	if err != nil {
		return nil, nil, err
	}
	return meta, openedSnapshot{r, meta}, nil
}

// restored deletes the entries that the snapshot in r covers, unless they lead up to it. They may be a deposed
// leader's, and the library would send them to followers as committed. A start repeats this, so a crash cannot skip it.
func (b *logBase) restored(r io.ReadCloser) error {
	if wrapper, ok := r.(raft.ReadCloserWrapper); ok {
		r = wrapper.WrappedReadCloser()
	}
	snapshot, ok := r.(openedSnapshot)
	if !ok {
		return fmt.Errorf("restore a snapshot from a %T: its position is unknown", r)
	}
	var entry raft.Log
	err := b.log.GetLog(snapshot.meta.Index, &entry)
	if errors.Is(err, raft.ErrLogNotFound) || err == nil && entry.Term != snapshot.meta.Term {
		err = b.deleteThrough(snapshot.meta.Index)
	}
	if err != nil {
		return fmt.Errorf("align the metadata log with snapshot %s: %w", snapshot.meta.ID, err)
	}
	raiseTo(&b.index, snapshot.meta.Index)
	return nil
}

// deleteThrough writes nothing if there is nothing to delete, so that a start needs no disk space for it.
func (b *logBase) deleteThrough(index uint64) error {
	first, err := b.log.FirstIndex()
	if err != nil || first == 0 || first > index {
		return err
	}
	return b.log.DeleteRange(first, index)
}
