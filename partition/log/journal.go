package log

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/chronik-stream/chronik/internal/vfs"
)

const (
	maxJournalRecord = 4 << 20
	// journalPartShare bounds what one log may put into a record: more is synced as fast in its place.
	journalPartShare = 8
	minJournalBytes  = 64 << 10
	// journalFreeShare is the part of the free space that it may take.
	journalFreeShare = 16
)

// journal makes the ends of many logs durable with one sync (replication.md 14.6). It is two files that are overwritten in
// place, which costs a disk less than files that grow. While records go to one of them, the segments whose bytes are in the
// other are synced one by one, and then that one is free. What a crash leaves in them is written to the segments again before any log
// is opened.
//
// A replay knows nothing about later changes to a segment. Call forget before changing a segment in any way other than
// appending.
type journal struct {
	dir  *Dir
	size int64         // of each file; 0: there is no journal
	most int64         // bytes of a record
	work chan struct{} // has room for one: run has files to make, or one to free

	freeing sync.Mutex // held while segments are synced for a file to be free; taken before mu

	mu       sync.Mutex // guards the fields below; held during a commit, and taken before the locks of a log
	files    [2]journalFile
	active   int
	unsynced []*segment // have to be synced before the other file is free
	share    int64      // bytes of the active file that may fill per one of them
	sequence uint64     // of the next record
	buf      []byte     // the record that is being written or read
	damaged  bool       // records that are needed could not be read
	tails    []logTail
}

// journalFile is one of the two. Records follow each other from its start on.
type journalFile struct {
	f     vfs.File   // nil until it is first needed
	first uint64     // the first record that a replay needs; 0 if it needs none
	end   int64      // where the next record goes
	held  []*segment // may have bytes that are on disk in these records alone; their files are kept open
}

// logTail is what was appended to the active segment of a log since it was last made durable.
type logTail struct {
	log        *Log
	seg        *segment
	f          vfs.File // of seg, acquired
	from, to   int64    // bytes
	end        int64    // of the log at to
	generation int64    // of the log
}

func newJournal(d *Dir, size int64) *journal {
	size = size &^ (journalBlock - 1)
	if size < minJournalBytes {
		size = 0
	}
	return &journal{dir: d, size: size, most: min(size/4, maxJournalRecord), work: make(chan struct{}, 1), sequence: 1}
}

// run makes the files when they are first missed, and frees one while the other fills, until ctx ends. Every minute it frees
// both: no replay takes long, and a segment that was deleted gives back its space.
func (j *journal) run(ctx context.Context) {
	minute := time.NewTicker(time.Minute)
	defer minute.Stop()
	rest := 0 // minutes, after a failure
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

// commit makes the ends of logs durable with one sync, as many as fit a record. It moves these logs to the front and returns
// how many they are. Each of the others has to be synced by itself: it has more to sync than a few bytes at its end, or the
// journal has no room.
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
			_ = j.dir.fail(err) // what has just been written cannot be read: nothing is committed any more
		}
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
		return t, false // leader epochs are on their way to the disk, or the log is given up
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
	if s.pinned {
		s.pinned = false
		s.file.release()
	}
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

// roomLocked turns to the other file if the active one has no room for n bytes. It reports false if that one is not free yet,
// and while there is no journal. A block at the end is kept for the mark that the other file is free. The segments that wait for
// their sync keep their files open; no more of them begin to wait than the directory keeps open otherwise.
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
	if j.files[1-j.active].first != 0 {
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

// dueLocked tells whether another segment should be synced by now. They take turns while the active file fills to its half:
// all at once would keep the disk from those who wait for it.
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

// free syncs the segments whose bytes are in the file that is not active, so that it can be overwritten. It stops early when
// due says no.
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

// releaseLocked lets go of some segments of a file.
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

// forget has a replay leave segments of l alone, which are about to be cut, replaced or given up. Nothing is appended to them
// from here on.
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
	for file := range j.files {
		j.releaseLocked(file, func(s *segment) bool { return slices.Contains(segments, s) })
	}
	return nil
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
	if j.files[j.active].first != 0 && j.files[1-j.active].first == 0 { // or a commit has turned it just now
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
