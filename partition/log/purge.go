package log

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/chronik-stream/chronik/internal/base/trailer"
	"github.com/chronik-stream/chronik/internal/base/vfs"
)

// Compaction purges a tombstone or a transaction marker once its delete horizon has passed. A follower that has the
// earlier records, but fetches that range only after the purge, never learns that they were deleted or aborted. So a log
// stores the offset below which tombstones and markers may be missing, and each follower compares it with its own log
// end (replication.md 10.9).
const (
	purgedFile     = "purged-offset" // in the log's directory; missing means 0
	maxPurgedBytes = 64
)

// Purged returns the offset below which the log may lack tombstones and markers, and the number of purging compactions
// since it was opened. The offset rises before readers can see a purge, and the count at the same moment.
func (l *Log) Purged() (below, count int64) { return l.purgedBelow.Load(), l.purges.Load() }

// SetPurged durably replaces the offset that Purged returns. A follower calls it before it appends batches from a part
// of the leader's log that lacks tombstones.
func (l *Log) SetPurged(below int64) error {
	if below == l.purgedBelow.Load() {
		return nil
	}
	l.structure.Lock()
	defer l.structure.Unlock()
	return l.savePurged(below)
}

// savePurged is SetPurged for callers that hold structure.
func (l *Log) savePurged(below int64) error {
	l.mu.Lock()
	closed := l.closed
	l.mu.Unlock()
	if closed { // the directory may belong to another log by now
		return ErrClosed
	}
	if err := vfs.WriteFileAtomic(l.dir.fs, filepath.Join(l.path, purgedFile), encodePurged(below)); err != nil {
		return fmt.Errorf("save the purged offset of %s: %w", l.id, l.dir.stateError(err))
	}
	l.purgedBelow.Store(below)
	return nil
}

// encodePurged encodes the file with a checksum. Release 0.3 treats such a file as corrupt, which is safe: see
// loadPurged.
func encodePurged(below int64) []byte { return trailer.Comment.Append(fmt.Appendf(nil, "%d\n", below)) }

// loadPurged reads the offset after recovery. If the file is corrupt, it assumes that everything the cleaner could reach
// was purged.
func (l *Log) loadPurged() error {
	name := filepath.Join(l.path, purgedFile)
	data, err := vfs.ReadFile(l.dir.fs, name, maxPurgedBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if _, unreadable := errors.AsType[*fs.PathError](err); unreadable {
		return err
	}
	data, summed, mismatch := trailer.Comment.Verify(data)
	text, whole := strings.CutSuffix(string(data), "\n")
	below, err := strconv.ParseInt(text, 10, 64)
	if err != nil || mismatch != nil || !whole || below < 0 {
		below = l.hw.Load()
		l.dir.logger.Warn("corrupt file; followers that are behind will be rebuilt", "log", l.id.String(), "file", purgedFile)
	} else if !summed {
		addChecksum(l.dir.fs, name, encodePurged(below))
	}
	l.purgedBelow.Store(below)
	return nil
}

// SetPurgeCheck sets a function that each compaction asks whether it may purge tombstones. It must not block. Without
// one, tombstones are purged as soon as delete.retention.ms allows.
func (l *Log) SetPurgeCheck(allowed func() bool) { l.purgeCheck.Store(&allowed) }

func (l *Log) mayPurge() bool {
	allowed := l.purgeCheck.Load()
	return allowed == nil || (*allowed)()
}
