package raftmeta

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/hashicorp/raft"

	"github.com/chronik-stream/chronik/internal/base/vfs"
	"github.com/chronik-stream/chronik/raftmeta/raftstore"
)

// meteredSnapshots keeps a diskSpace informed of the snapshots that a node writes or receives, and keeps them from
// filling the disk.
type meteredSnapshots struct {
	raft.SnapshotStore
	dir  string
	disk *diskSpace
}

func meterSnapshots(inner raft.SnapshotStore, dir string, disk *diskSpace) (raft.SnapshotStore, error) {
	s := &meteredSnapshots{inner, filepath.Join(dir, raftstore.SnapshotsDir), disk}
	entries, err := os.ReadDir(s.dir)
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), raftstore.UnfinishedSuffix) { // left by a crash
			err = errors.Join(err, os.RemoveAll(filepath.Join(s.dir, e.Name())))
		}
	}
	if err != nil {
		return nil, fmt.Errorf("remove unfinished snapshots: %w", err)
	}
	if disk == nil {
		return inner, nil
	}
	s.measure()
	return s, nil
}

func (s *meteredSnapshots) measure() {
	kept, err := s.List()
	if err != nil {
		return // the library has logged it, and the next snapshot measures again
	}
	s.disk.update(func() {
		s.disk.newest, s.disk.stored = 0, 0
		for _, meta := range kept {
			s.disk.stored += meta.Size
		}
		if len(kept) > 0 {
			s.disk.newest = kept[0].Size
		}
	})
}

// Create implements raft.SnapshotStore.
func (s *meteredSnapshots) Create(
	version raft.SnapshotVersion, index, term uint64, c raft.Configuration, cIndex uint64, t raft.Transport,
) (raft.SnapshotSink, error) {
	inner, err := s.SnapshotStore.Create(version, index, term, c, cIndex, t)
	if err != nil {
		return nil, err
	}
	sink := &meteredSink{SnapshotSink: inner, store: s}
	s.disk.update(func() { sink.covers = snapshotPoint{s.disk.applied, s.disk.image().usage.sizeBound()} })
	return sink, nil
}

type meteredSink struct {
	raft.SnapshotSink
	store  *meteredSnapshots
	covers snapshotPoint
	taken  int64 // bytes written, plus room
	room   int64 // what may be written before the free space is read again
	ended  bool
}

// Write keeps some free space for the Raft log: a quarter of the reserve, or the snapshot's size if that is less. So a
// node with a full disk can still receive a small snapshot, which may delete topics.
func (s *meteredSink) Write(p []byte) (int, error) {
	const step = 128 << 10
	d, size := s.store.disk, int64(len(p))
	if size > s.room {
		s.room = max(size, step)
		s.taken += s.room
		if free, reserve := d.free(); free+d.node.PromisedDisk()-s.room < min(reserve/4, s.taken) {
			return 0, ErrDiskFull
		}
		d.update(func() { d.stored += s.room })
		s.startWriteback()
	}
	s.room -= size
	return s.SnapshotSink.Write(p)
}

// startWriteback sends what is written so far to the disk. The final sync would otherwise queue the whole snapshot ahead
// of the producers' syncs. The library does not share its descriptor, and a failure only loses this hint.
func (s *meteredSink) startWriteback() {
	name := filepath.Join(s.store.dir, s.ID()+raftstore.UnfinishedSuffix, "state.bin")
	if f, err := (vfs.OS{}).OpenFile(name, os.O_RDONLY); err == nil {
		vfs.StartWriteback(f, 0, s.taken)
		_ = f.Close()
	}
}

// Close implements raft.SnapshotSink.
func (s *meteredSink) Close() error {
	err := s.SnapshotSink.Close()
	if d := s.store.disk; err == nil && !s.ended {
		d.update(func() {
			clear(d.added)
			if s.covers.applied >= d.covered.applied { // a received snapshot may have overtaken it
				d.covered = s.covers
			}
		})
	}
	return errors.Join(err, s.end())
}

// Cancel implements raft.SnapshotSink.
func (s *meteredSink) Cancel() error { return errors.Join(s.SnapshotSink.Cancel(), s.end()) }

// end removes the files that the library leaves behind after a failed flush.
func (s *meteredSink) end() error {
	s.ended = true
	defer s.store.measure()
	return os.RemoveAll(filepath.Join(s.store.dir, s.ID()+raftstore.UnfinishedSuffix))
}
