package log

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/chronik-stream/chronik/internal/base/vfs"
)

const (
	maxJournalRecord = 4 << 20
	// journalPartShare limits one log's part of a journal record. A larger write is just as fast to sync in its own
	// segment.
	journalPartShare = 8
	minJournalBytes  = 64 << 10
	// journalFreeShare limits the journal to 1/16 of the free space.
	journalFreeShare = 16
)

// journal makes the ends of many logs durable with one sync (replication.md 14.6). It alternates between two files that
// are overwritten in place, which is cheaper than growing a file. While one file receives records, the segments with
// data in the other are synced, which frees that file. After a crash, the records are replayed into their segments
// before any log is opened.
//
// A replay knows nothing about later changes to a segment. Call forget before changing a segment in any way other than
// appending.
type journal struct {
	dir  *Dir
	size int64         // of each file; 0: there is no journal
	most int64         // maximum size of a record
	work chan struct{} // wakes run to create the files or free one; capacity 1

	freeing sync.Mutex // held while segments are synced to free a file; taken before mu

	mu       sync.Mutex // guards the fields below; held during a commit, and taken before the locks of a log
	files    [2]journalFile
	active   int
	unsynced []*segment // segments to sync before the inactive file is free
	share    int64      // one more segment is synced each time the active file grows by this many bytes
	sequence uint64     // of the next record
	buf      []byte     // the record that is being written or read
	damaged  bool       // records that are needed could not be read
	tails    []logTail
	wipeAt   time.Time // when the oldest record in the files is due to be wiped; zero if there is none
	wiping   bool      // the file that is not active is being wiped
}

// journalFile is one of the journal's two files. Its records are contiguous from position 0.
type journalFile struct {
	f     vfs.File   // nil until it is first needed
	first uint64     // the first record that a replay needs; 0 if it needs none
	end   int64      // where the next record goes
	held  []*segment // segments whose data may be durable only in this file; they are kept open
}

// logTail is what was appended to the active segment of a log since it was last made durable.
type logTail struct {
	log        *Log
	seg        *segment
	f          vfs.File // the file of seg, which the tail has acquired
	from, to   int64    // bytes
	end        int64    // the log's end offset at position to
	generation int64    // Log.generation
}

func newJournal(d *Dir, size int64) *journal {
	size = size &^ (journalBlock - 1)
	if size < minJournalBytes {
		size = 0
	}
	return &journal{dir: d, size: size, most: min(size/4, maxJournalRecord), work: make(chan struct{}, 1), sequence: 1}
}

// run creates the files when they are first needed, and frees the inactive one while the other fills, until ctx ends.
// Every minute it frees both, which keeps replays short.
func (j *journal) run(ctx context.Context) {
	minute := time.NewTicker(time.Minute)
	defer minute.Stop()
	rest := 0 // minutes to wait after a failure
	for {
		var err error
		select {
		case <-ctx.Done():
			return
		case <-minute.C:
			rest = max(0, rest-1)
			if j.holds() {
				err = j.retire()
			}
			if err == nil && j.wipeIsDue() {
				err = j.wipe()
			}
		case <-j.work:
			if rest > 0 {
				continue
			}
			err = j.create()
			if err == nil {
				err = j.free(j.due)
			}
		}
		if err != nil && j.dir.Failed() == nil {
			rest = 60
			j.dir.logger.Warn("there is no commit journal for now: many logs at once take longer to sync", "path", j.dir.path, "err", err)
		}
	}
}

func (j *journal) holds() bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return len(j.files[0].held)+len(j.files[1].held) > 0
}

func (j *journal) wake() {
	select {
	case j.work <- struct{}{}:
	default:
	}
}

// commit makes the tails of as many logs as fit one record durable with a single sync. It moves those logs to the front
// of the slice and returns their number. The caller must sync the others individually.
func (j *journal) commit(logs []*Log) int {
	j.mu.Lock()
	defer j.mu.Unlock()
	if !j.roomLocked(j.most) {
		return 0
	}
	j.beginLocked()
	tails := j.tails[:0]
	for i, l := range logs {
		t, ok := l.takeTail(min(j.most/journalPartShare, j.most-int64(len(j.buf))-journalEntrySize))
		if !ok {
			continue
		}
		tails = append(tails, t)
		logs[i], logs[len(tails)-1] = logs[len(tails)-1], l
		if err := j.addLocked(&t); err != nil {
			_ = j.dir.fail(err) // data that was just written is unreadable, so nothing more may be acknowledged
		}
	}
	if len(tails) > 0 && j.wipeAt.IsZero() {
		j.wipeAt = time.Now().Add(wipeAfter)
	}
	written := len(tails) > 0 && j.writeLocked() == nil
	if written {
		j.dir.metrics.journalled.Inc()
		for _, t := range tails {
			p := syncPlan{end: t.end, generation: t.generation}
			p.parts = append(p.one[:0], syncPart{seg: t.seg, size: t.to})
			t.log.noteSynced(&p)
		}
	}
	for _, t := range tails {
		j.holdLocked(t.seg)
	}
	if j.dueLocked() {
		j.wake()
	}
	clear(tails)
	j.tails = tails
	if !written {
		return 0
	}
	return len(tails)
}

// takeTail returns the data appended to l, if that is all that l has to sync and it is at most most bytes. The caller
// must make it durable and release the segment's file.
func (l *Log) takeTail(most int64) (t logTail, ok bool) {
	if !l.saving.TryLock() {
		return t, false // leader epochs still need a sync, or the log has failed
	}
	defer l.saving.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	list := l.list()
	if len(list) == 0 || l.closed || l.truncating || l.epochsDirty || l.namesDirty > l.namesSynced {
		return t, false
	}
	s := list[len(list)-1]
	t = logTail{log: l, seg: s, from: s.syncedSize, to: s.size.Load(), end: l.end.Load(), generation: l.generation}
	if t.from < 0 || t.from == t.to || t.to-t.from > most || len(list) > 1 && list[len(list)-2].unsynced() {
		return t, false
	}
	var err error
	t.f, err = s.file.acquire()
	if err != nil {
		return t, false
	}
	s.unpin()
	l.unflushed = 0
	return t, true
}

// holdLocked takes over the reference to the file of s, whose bytes were just written to the active file.
func (j *journal) holdLocked(s *segment) {
	if s.journalled[j.active] {
		s.file.release()
		return
	}
	s.journalled[j.active] = true
	j.files[j.active].held = append(j.files[j.active].held, s)
}

// roomLocked makes room for n bytes, by switching files if necessary. It returns false if the other file is not free
// yet, or there is no journal. The last block is reserved for the record that marks the other file as free. Segments in
// the journal keep their files open, so their number is limited too.
func (j *journal) roomLocked(n int64) bool {
	if j.size == 0 {
		return false
	}
	if j.files[1].f == nil {
		j.wake()
		return false
	}
	if j.files[j.active].end+wholeBlocks(n)+journalBlock <= j.size && !j.crowdedLocked() {
		return true
	}
	if j.files[1-j.active].first != 0 || j.wiping {
		j.dir.metrics.journalFull.Inc()
		return false
	}
	j.turnLocked()
	j.wake()
	return true
}

func (j *journal) crowdedLocked() bool { return len(j.files[j.active].held) >= j.dir.files.max }

func (j *journal) turnLocked() {
	full := &j.files[j.active]
	j.active = 1 - j.active
	j.files[j.active].end = 0
	j.unsynced = append(j.unsynced[:0], full.held...)
	j.share = j.size / 2 / int64(len(full.held)+1)
}

// dueLocked reports whether the next segment should be synced. The syncs are spread over the first half of the active
// file, because doing them all at once would delay group commits.
func (j *journal) dueLocked() bool {
	late := int64(len(j.unsynced))*j.share >= j.size/2-j.files[j.active].end
	return j.files[1-j.active].first != 0 && (late || j.crowdedLocked())
}

func (j *journal) due() bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.dueLocked()
}

func always() bool { return true }

// free syncs the segments whose bytes are in the file that is not active, so that it can be overwritten. It stops early
// when due returns false.
func (j *journal) free(due func() bool) error {
	j.freeing.Lock()
	defer j.freeing.Unlock()
	for due() {
		s, err := j.nextUnsynced()
		if s == nil || err != nil {
			return err
		}
		if err := j.dir.syncSegment(s); err != nil {
			return err
		}
		j.mu.Lock()
		j.unsynced = j.unsynced[:len(j.unsynced)-1] // nothing else changes the list until all are synced
		j.mu.Unlock()
	}
	return nil
}

// nextUnsynced returns a segment that has to be synced. If there is none, the other file is free.
func (j *journal) nextUnsynced() (*segment, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if n := len(j.unsynced); n > 0 {
		return j.unsynced[n-1], nil
	}
	full := 1 - j.active
	if j.files[full].first == 0 {
		return nil, nil
	}
	j.releaseLocked(full, func(*segment) bool { return true })
	first := j.files[full].first
	j.files[full].first = 0
	j.beginLocked()
	err := j.writeLocked() // mark the file as obsolete on disk before overwriting any of it
	if err != nil {
		j.files[full].first = first
	}
	return nil, err
}

// releaseLocked releases the segments of a file that which selects.
func (j *journal) releaseLocked(file int, which func(*segment) bool) {
	j.files[file].held = slices.DeleteFunc(j.files[file].held, func(s *segment) bool {
		if !which(s) {
			return false
		}
		s.journalled[file] = false
		s.file.release()
		return true
	})
}

// forget makes a future replay skip these segments of l, which are about to be truncated, replaced or removed. Nothing
// may be appended to them afterward.
func (j *journal) forget(l *Log, segments []*segment) error {
	segments = j.heldOf(segments)
	if len(segments) == 0 {
		return nil
	}
	for _, s := range segments {
		if err := j.dir.syncSegment(s); err != nil {
			return err
		}
	}
	j.mu.Lock()
	for !j.roomLocked(journalBlock + int64(len(segments))*journalEntrySize) {
		j.mu.Unlock()
		if err := j.free(always); err != nil {
			return err
		}
		j.mu.Lock()
	}
	defer j.mu.Unlock()
	j.beginLocked()
	for _, s := range segments {
		j.buf = appendJournalEntry(j.buf, journalEntry{journalKey: journalKey{l.id.TopicID, l.id.Partition, s.base}})
	}
	if err := j.writeLocked(); err != nil {
		return err
	}
	j.releaseAllLocked(segments)
	return nil
}

// release closes the files of segments that retention has deleted, whose space is free only then. A replay skips them anyway.
func (j *journal) release(deleted []*segment) {
	held := j.heldOf(deleted)
	j.mu.Lock()
	defer j.mu.Unlock()
	j.releaseAllLocked(held)
}

func (j *journal) releaseAllLocked(segments []*segment) {
	for file := range j.files {
		j.releaseLocked(file, func(s *segment) bool { return slices.Contains(segments, s) })
	}
}

func (j *journal) heldOf(segments []*segment) []*segment {
	j.mu.Lock()
	defer j.mu.Unlock()
	var held []*segment
	for _, s := range segments {
		if s.journalled[0] || s.journalled[1] {
			held = append(held, s)
		}
	}
	return held
}

// retire syncs all segments that have bytes in the journal, so that the next start finds nothing to replay.
func (j *journal) retire() error {
	if err := j.free(always); err != nil {
		return err
	}
	j.mu.Lock()
	if j.files[j.active].first != 0 && j.files[1-j.active].first == 0 && !j.wiping { // otherwise a commit has just switched files
		j.turnLocked()
	}
	j.mu.Unlock()
	return j.free(always)
}

// close gives back all files.
func (j *journal) close() error {
	j.mu.Lock()
	defer j.mu.Unlock()
	var errs []error
	for i := range j.files {
		j.releaseLocked(i, func(*segment) bool { return true })
		if f := j.files[i].f; f != nil {
			errs = append(errs, f.Close())
			j.files[i].f = nil
		}
	}
	return errors.Join(errs...)
}
