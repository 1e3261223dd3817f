package log

import (
	"errors"
	"fmt"
	"slices"

	"github.com/chronik-stream/chronik/internal/base/mutant"
)

var errHeld = errors.New("compaction is on hold")

// HoldCompaction lets a reader copy a consistent snapshot of the log below end. Until release is called, no record is
// replaced by one at or above end, and no tombstone or marker is purged. It fails if compaction has already passed end.
func (l *Log) HoldCompaction(end int64) (release func(), _ error) {
	l.structure.Lock()
	defer l.structure.Unlock()
	if to := l.compactedTo.Load(); to > end {
		return nil, fmt.Errorf("%s is compacted up to offset %d, which is past %d", l.id, to, end)
	}
	l.holds = append(l.holds, end)
	return func() {
		l.structure.Lock()
		defer l.structure.Unlock()
		at := slices.Index(l.holds, end)
		l.holds = slices.Delete(l.holds, at, at+1)
	}, nil
}

// CompactedTo returns an offset from which on no record has made compaction remove an earlier one. It rises before records are removed.
func (l *Log) CompactedTo() int64 {
	return min(max(l.compactedTo.Load(), l.dir.cleaner.offsetOf(l)), l.EndOffset())
}

func (l *Log) isHeld() bool {
	l.structure.Lock()
	defer l.structure.Unlock()
	return len(l.holds) > 0
}

// admitSwap rejects the result of a compaction that conflicts with a hold placed while it ran. The caller holds
// structure.
func (l *Log) admitSwap(cleanedTo, purgedBelow int64) error {
	if mutant.On(mutant.CompactionNotHeld) {
		return nil
	}
	if len(l.holds) > 0 && (purgedBelow > 0 || cleanedTo > slices.Min(l.holds)) {
		return errHeld
	}
	l.compactedTo.Store(max(l.compactedTo.Load(), cleanedTo))
	return nil
}
