package raftmeta

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/chronik-stream/chronik/raftmeta/raftstore"
)

// damagedSuffix is appended to the name of a corrupt raft.db when it is replaced.
const damagedSuffix = ".damaged"

// Salvage is Recover for a server with a corrupt raft.db. It continues from the newest readable snapshot and all
// readable entries after it. Lost entries count as never committed, so commands that depended on them are rejected. It
// keeps the corrupt file beside the new one.
func Salvage(dir, serverID string, logger *slog.Logger) (*Image, error) {
	name := filepath.Join(dir, raftstore.File)
	if _, err := os.Stat(name + damagedSuffix); err == nil {
		return nil, fmt.Errorf("%s%s is in the way: move it elsewhere", name, damagedSuffix)
	}
	found, err := raftstore.Scavenge(name, isReadable)
	if err != nil {
		return nil, err
	}
	index, term, err := readableSnapshot(dir)
	if err != nil {
		return nil, err
	}
	logs := withoutGaps(found, index, max(term, 1))
	if index == 0 && len(logs) == 0 {
		return nil, fmt.Errorf("%w: nothing of %s can be read, and there is no snapshot: restore a backup of the data directory (`chronik log dump` can still read the records)", ErrNoState, name)
	}
	if len(logs) > 0 {
		term = logs[len(logs)-1].Term
	}
	if err := os.Rename(name, name+damagedSuffix); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	s, err := raftstore.Open(dir)
	if err != nil {
		return nil, err
	}
	if err := errors.Join(s.StoreLogs(logs), s.SetUint64([]byte("CurrentTerm"), term), s.Close()); err != nil {
		return nil, err
	}
	return recoverAlone(dir, serverID, logger, true)
}

// withoutGaps lists the entries after index in order, with a no-op in place of each missing one.
func withoutGaps(found map[uint64]*raft.Log, index, term uint64) (logs []*raft.Log) {
	for _, at := range slices.Sorted(maps.Keys(found)) {
		if at <= index || found[at].Term < term || at-index > maxGap {
			continue
		}
		for index++; index < at; index++ {
			logs = append(logs, &raft.Log{Index: index, Term: term, Type: raft.LogNoop})
		}
		logs, term = append(logs, found[at]), found[at].Term
	}
	return logs
}

// maxGap is more entries than a corrupt page or two can hold.
const maxGap = 1 << 20

// readableSnapshot returns the index and term of the newest snapshot that can be restored, or zeros.
func readableSnapshot(dir string) (index, term uint64, err error) {
	if _, err := os.Stat(filepath.Join(dir, raftstore.SnapshotsDir)); errors.Is(err, fs.ErrNotExist) {
		return 0, 0, nil // do not create the directory
	}
	snapshots, err := raftstore.OpenSnapshots(dir, nil)
	if err != nil {
		return 0, 0, err
	}
	kept, err := snapshots.List()
	if err != nil {
		return 0, 0, fmt.Errorf("list snapshots: %w", err)
	}
	for _, s := range kept {
		_, r, err := snapshots.Open(s.ID)
		if err != nil {
			continue
		}
		_, err = readSnapshot(r)
		err = errors.Join(err, r.Close())
		if err == nil || errors.Is(err, ErrUnsupportedCommand) { // a newer release can still read it
			return s.Index, s.Term, err
		}
	}
	return 0, 0, nil
}

// isReadable reports whether an entry can be decoded. One of a newer release is checked when it is applied.
func isReadable(entry *raft.Log) bool {
	if entry.Type != raft.LogCommand {
		return true
	}
	_, _, err := decodeEntry(entry.Data)
	return err == nil || errors.Is(err, ErrUnsupportedCommand)
}
