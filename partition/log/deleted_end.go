package log

import (
	"fmt"
	"path/filepath"
	"sort"

	"github.com/chronik-stream/chronik/internal/base/trailer"
	"github.com/chronik-stream/chronik/internal/base/vfs"
)

// A consumer commits the offset after its last record, which can be a transaction marker's. Once that is deleted, the commit
// looks like one of a consumer that has missed a record. So a log remembers the last deleted offsets if they had no records.
const (
	deletedEndFile     = "deleted-end" // in the log's directory; only reports use it, so it may be missing or corrupt
	maxDeletedEndBytes = 128
)

// emptyRange is the offsets [from, to), which had only markers, aborted records, or nothing after a compaction.
type emptyRange struct{ from, to int64 }

// DeletedEnd returns the offset after the last committed record below start, or start if that is not known.
func (l *Log) DeletedEnd(start int64) int64 {
	if l.deletedEmpty.Load() == nil {
		l.deletedEmpty.CompareAndSwap(nil, new(l.loadDeletedEnd()))
	}
	if empty := l.deletedEmpty.Load(); start <= empty.to {
		return min(start, empty.from)
	}
	return start
}

func (l *Log) loadDeletedEnd() (empty emptyRange) {
	data, err := vfs.ReadFile(l.dir.fs, filepath.Join(l.path, deletedEndFile), maxDeletedEndBytes)
	if err != nil {
		return emptyRange{}
	}
	data, summed, err := trailer.Comment.Verify(data)
	if err != nil || !summed {
		return emptyRange{}
	}
	if _, err := fmt.Sscan(string(data), &empty.from, &empty.to); err != nil {
		return emptyRange{}
	}
	return empty
}

// noteDeletedEnd looks at the offsets below start while they can still be read. The caller holds structure.
func (l *Log) noteDeletedEnd(start int64) {
	emptyFrom := func(from int64) bool {
		v, next, err := l.ReadRecords(from, start, 1, true, Reader{Committed: true})
		v.Release()
		return err == nil && next >= start
	}
	old := l.start.Load()
	if start <= old || !emptyFrom(start-1) {
		return
	}
	from := old + int64(sort.Search(int(start-old), func(i int) bool { return emptyFrom(old + int64(i)) }))
	if from == old {
		from = l.DeletedEnd(old)
	}
	l.deletedEmpty.Store(&emptyRange{from, start})
	data := trailer.Comment.Append(fmt.Appendf(nil, "%d %d\n", from, start))
	if err := vfs.WriteFileAtomic(l.dir.fs, filepath.Join(l.path, deletedEndFile), data); err != nil {
		l.dir.logger.Warn("failed to save a file; after a restart, transaction markers may count as missed records",
			"log", l.id.String(), "file", deletedEndFile, "err", err)
	}
}
