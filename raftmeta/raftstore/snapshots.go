package raftstore

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/chronik-stream/chronik/internal/base/mutant"
	"github.com/chronik-stream/chronik/internal/base/trailer"
	"github.com/chronik-stream/chronik/internal/base/vfs"
)

// The library keeps a checksum of state.bin in meta.json, and none of meta.json itself, which has the position of the
// snapshot and the voters. So metaSumFile lies beside it. Earlier releases ignore that file, and never change a snapshot.
const (
	metaSumFile = "meta.crc32c"
	maxMetaSum  = 1 << 10
)

const (
	// SnapshotsDir is the directory in which the library keeps the snapshots.
	SnapshotsDir = "snapshots"
	// UnfinishedSuffix ends the name of a snapshot's directory until the library has written it.
	UnfinishedSuffix = ".tmp"
	// SnapshotsKept are the newest snapshots that stay on disk (replication.md 4.6).
	SnapshotsKept = 2
)

// Snapshots is the library's Store of snapshots, without those whose meta.json is corrupt.
type Snapshots struct {
	raft.SnapshotStore
	dir   string
	home  fs.FileInfo // of the directory above dir when it was opened
	Fatal func(error) // called if a snapshot has become corrupt since Repair; may be nil
}

// OpenSnapshots opens the snapshots in dir. The logger may be nil.
func OpenSnapshots(dir string, logger hclog.Logger) (*Snapshots, error) {
	if logger == nil {
		logger = hclog.NewNullLogger()
	}
	inner, err := raft.NewFileSnapshotStoreWithLogger(dir, SnapshotsKept, logger)
	if err != nil {
		return nil, fmt.Errorf("open the snapshots in %s: %w", dir, err)
	}
	home, err := os.Stat(dir)
	return &Snapshots{SnapshotStore: inner, dir: filepath.Join(dir, SnapshotsDir), home: home}, err
}

// metaSum is the content of metaSumFile. It leaves out the size and the CRC of state.bin, which are compared with that file.
func metaSum(m *raft.SnapshotMeta) []byte {
	fields := fmt.Appendf(nil, "%d %s %d %d %d ", m.Version, m.ID, m.Index, m.Term, m.ConfigurationIndex)
	for _, s := range m.Configuration.Servers {
		fields = fmt.Appendf(fields, "%d %q %q ", s.Suffrage, s.ID, s.Address)
	}
	return trailer.Comment.Append(fields)[len(fields):]
}

// Create implements raft.SnapshotStore. The checksum appears together with the snapshot, when the directory is renamed.
func (s *Snapshots) Create(
	version raft.SnapshotVersion, index, term uint64, c raft.Configuration, cIndex uint64, t raft.Transport,
) (raft.SnapshotSink, error) {
	if home, err := os.Stat(filepath.Dir(s.dir)); err == nil && !os.SameFile(home, s.home) { // a late volume has its own metadata
		return nil, fmt.Errorf("%s: %w", s.dir, vfs.ErrReplaced)
	}
	sink, err := s.SnapshotStore.Create(version, index, term, c, cIndex, t)
	if err != nil {
		return nil, err
	}
	meta := &raft.SnapshotMeta{Version: version, ID: sink.ID(), Index: index, Term: term, Configuration: c, ConfigurationIndex: cIndex}
	if err := s.writeSum(sink.ID()+UnfinishedSuffix, meta); err != nil {
		return nil, errors.Join(err, sink.Cancel())
	}
	return sink, nil
}

func (s *Snapshots) writeSum(name string, meta *raft.SnapshotMeta) error {
	return vfs.WriteFileAtomic(vfs.OS{}, filepath.Join(s.dir, name, metaSumFile), metaSum(meta))
}

// verifyMeta checks what was read from the meta.json in the directory name.
func (s *Snapshots) verifyMeta(name string, meta *raft.SnapshotMeta) error {
	if meta.ID != name || !strings.HasPrefix(name, fmt.Sprintf("%d-%d-", meta.Term, meta.Index)) {
		return errors.New("meta.json is that of another snapshot")
	}
	state, err := os.Stat(filepath.Join(s.dir, name, "state.bin"))
	if err != nil {
		return err
	}
	if state.Size() != meta.Size {
		return fmt.Errorf("state.bin has %d bytes, and meta.json says %d", state.Size(), meta.Size)
	}
	sum, err := vfs.ReadFile(vfs.OS{}, filepath.Join(s.dir, name, metaSumFile), maxMetaSum)
	switch {
	case errors.Is(err, fs.ErrNotExist): // of an earlier release
		return nil
	case err == nil && !bytes.Equal(sum, metaSum(meta)) && !mutant.On(mutant.SnapshotMetaUnchecked):
		return fmt.Errorf("meta.json does not match %s", metaSumFile)
	}
	return err
}

// List implements raft.SnapshotStore.
func (s *Snapshots) List() ([]*raft.SnapshotMeta, error) {
	all, err := s.SnapshotStore.List()
	return slices.DeleteFunc(all, func(meta *raft.SnapshotMeta) bool {
		corrupt := s.verifyMeta(meta.ID, meta)
		if !isCorruptSnapshot(corrupt) {
			return false
		}
		s.report(meta.ID, corrupt)
		return true
	}), err
}

// Open implements raft.SnapshotStore.
func (s *Snapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	meta, r, err := s.SnapshotStore.Open(id)
	if err != nil {
		err = fmt.Errorf("meta.json or state.bin: %w", err)
		s.report(id, err)
		return nil, nil, err
	}
	if err := s.verifyMeta(id, meta); err != nil {
		s.report(id, err)
		return nil, nil, errors.Join(err, r.Close())
	}
	return meta, r, nil
}

// report stops a running node whose snapshot is corrupt, because a follower that needs it would wait forever. It ignores
// a missing file, which a newer snapshot has just replaced.
func (s *Snapshots) report(id string, err error) {
	if s.Fatal != nil && isCorruptSnapshot(err) && !errors.Is(err, fs.ErrNotExist) {
		s.Fatal(&DamagedError{filepath.Join(s.dir, id), err})
	}
}

// isCorruptSnapshot distinguishes corruption from transient failures, such as a lack of file descriptors.
func isCorruptSnapshot(err error) bool {
	errno, system := errors.AsType[syscall.Errno](err)
	return err != nil && (!system || errno == syscall.EIO || errno == syscall.ENOENT)
}

// snapshotName is a directory of the store. Its name has the index, which is known even if all its files are corrupt.
type snapshotName struct {
	id    string
	index uint64
}

// names lists the finished snapshots, the newest first.
func (s *Snapshots) names() ([]snapshotName, error) {
	entries, err := os.ReadDir(s.dir)
	var names []snapshotName
	for _, e := range entries {
		var term, index, millis uint64
		_, unknown := fmt.Sscanf(e.Name(), "%d-%d-%d", &term, &index, &millis)
		if unknown == nil && e.IsDir() && !strings.HasSuffix(e.Name(), UnfinishedSuffix) {
			names = append(names, snapshotName{e.Name(), index})
		}
	}
	slices.SortFunc(names, func(a, b snapshotName) int { return cmp.Compare(b.index, a.index) })
	return names, err
}

// Repair verifies all snapshots before a start. It removes a corrupt one if an intact one and the log reach as far.
// Otherwise it returns a *DamagedError: the library would skip the snapshot, and the node would forget committed entries.
func (s *Snapshots) Repair(log raft.LogStore, logger *slog.Logger) error {
	names, err := s.names()
	if err != nil {
		return fmt.Errorf("list snapshots: %w", err)
	}
	corrupt, newestIntact := map[snapshotName]error{}, uint64(0)
	for _, name := range names {
		err := s.verifyAndSum(name.id)
		switch {
		case isCorruptSnapshot(err):
			corrupt[name] = err
		case err != nil:
			return fmt.Errorf("verify snapshot %s: %w", name.id, err)
		default:
			newestIntact = max(newestIntact, name.index)
		}
	}
	for name, cause := range corrupt {
		if !hasEntries(log, newestIntact+1, name.index) {
			return &DamagedError{filepath.Join(s.dir, name.id), cause}
		}
	}
	for name, cause := range corrupt {
		path := filepath.Join(s.dir, name.id)
		logger.Warn("removing a corrupt metadata snapshot; the other snapshot and the log have all that it had", "path", path, "err", cause)
		if err := os.RemoveAll(path); err != nil {
			return err
		}
	}
	return nil
}

// verifyAndSum reads a snapshot, and adds the checksum to one of an earlier release.
func (s *Snapshots) verifyAndSum(id string) error {
	meta, r, err := s.Open(id)
	if err != nil {
		return err
	}
	if vfs.Missing(vfs.OS{}, filepath.Join(s.dir, id, metaSumFile)) {
		_ = s.writeSum(id, meta) // the snapshot is usable without it, and the next start tries again
	}
	return r.Close()
}

// hasEntries reports whether the log has all entries from first to last.
func hasEntries(log raft.LogStore, first, last uint64) bool {
	var entry raft.Log
	for index := first; index <= last; index++ {
		if log.GetLog(index, &entry) != nil {
			return false
		}
	}
	return true
}
