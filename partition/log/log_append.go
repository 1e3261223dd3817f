package log

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/chronik-stream/chronik/internal/base/invariant"
	"github.com/chronik-stream/chronik/internal/base/vfs"
	"github.com/chronik-stream/chronik/wire/record"
)

// AppendOptions configures an append.
type AppendOptions struct {
	// LeaderEpoch is stamped on the batches.
	LeaderEpoch int32
	// Replicated batches come from a leader: their offsets and epochs stay as they are, the producer
	// rules were applied there, and they may use half of the disk reserve (space.go).
	Replicated bool
	// Mirrored batches come from another cluster, which has applied the producer rules. They must have the offsets that
	// the log would give them. The limits on disk, segments and producer state apply as for a producer.
	Mirrored bool
	// Decided means that the caller has verified that a marker ends the producer's current transaction, so its epochs
	// are not checked.
	Decided bool
	// FromZero means that the producer starts each transaction with a new epoch (KIP-890). An unknown producer must then
	// start at sequence 0.
	FromZero bool
	// BackupPoint is the backup point of the metadata against which a transactional batch or marker was validated. The
	// log ignores it; see partition.Replica.Cut.
	BackupPoint uint64
	// HasRoom says that the caller has called Log.AwaitRoom, so Append does not.
	HasRoom bool

	// awaited marks a decided marker whose transaction is open in this log. Consumers wait for it, so it is written even
	// at a limit. Other markers are not exempt, or empty transactions could fill the disk.
	awaited bool
}

// Appended is the result of an append. The batches are at the offsets [Base, Next).
type Appended struct {
	Base, Next   int64
	Duplicate    bool  // nothing was written; the offsets are those of the original
	StartOffset  int64 // of the log
	MaxTimestamp int64 // largest of the batches, in ms
}

// appendSet is what Append computes about its batches before it writes them.
type appendSet struct {
	bytes   []byte
	base    int64
	next    int64 // after the last offset
	maxTS   int64
	batches int
	tracked bool // some batch has a producer id
}

// Append writes one or more whole, valid batches at the end of the log and returns their offsets. It
// stamps offsets and leader epoch into batch itself, and keeps no reference to it. The records are
// durable once DurableOffset has passed Appended.Next.
//
// On an error nothing was appended. The errors are ErrRecordListTooLarge, ErrDiskFull, ErrDirFailed, ErrQuarantined,
// ErrClosed, ErrUnexpectedOffset, those of the producer rules, and record.ErrCorrupt. A write that fails because the
// disk is full is truncated away; any other disk failure fails the directory.
func (l *Log) Append(batch []byte, o AppendOptions) (Appended, error) {
	if !o.HasRoom {
		l.AwaitRoom()
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	o.awaited = o.Decided && l.endsOpenTransactionLocked(batch)
	if err := l.writableLocked(o); err != nil {
		return Appended{}, err
	}
	if l.unstable.Load() && !o.Replicated && !o.Mirrored {
		if err := l.abortOrphanLocked(batch, o.LeaderEpoch); err != nil {
			return Appended{}, err
		}
	}
	return l.appendLocked(batch, o)
}

const (
	roomTimeout = 5 * time.Second
	roomPause   = time.Millisecond
	// A tenant waits for room only if its unsynced logs hold more than 1/roomPart of MaxOpenFiles.
	roomPart = 8
)

// AwaitRoom waits for a group commit if descriptors are short and the log's tenant holds many. An append keeps its file
// open until it is synced, so a burst of writes to many partitions could otherwise take every descriptor. The group
// commit locks logs and calls their listeners, so the caller must not hold a lock that either needs.
func (l *Log) AwaitRoom() {
	if l.config().FlushMode != Sync || !l.lacksRoom() {
		return
	}
	for began := time.Now(); l.lacksRoom() && time.Since(began) < roomTimeout; {
		time.Sleep(roomPause)
	}
}

func (l *Log) lacksRoom() bool {
	d := l.dir
	if !d.files.crowded() {
		return false
	}
	if d.commits.unsyncedOf(l.id.Tenant) > d.files.max/roomPart {
		return true
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	list := l.list()
	return len(list) > 1 && list[len(list)-2].pinned // with small segments, one log can hold many files
}

func (l *Log) endsOpenTransactionLocked(marker []byte) bool {
	b, _, err := record.Next(marker)
	if err != nil {
		return false
	}
	s := l.producers.producers[b.ProducerID()]
	return s != nil && s.txnFirst >= 0
}

func (l *Log) appendLocked(batch []byte, o AppendOptions) (Appended, error) {
	defer l.countProducersLocked()
	set, dup, err := l.examineLocked(batch, o)
	if err != nil {
		return Appended{}, err
	}
	if dup != nil {
		return Appended{Base: dup.firstOffset(), Next: dup.lastOffset + 1, Duplicate: true, StartOffset: l.start.Load(), MaxTimestamp: dup.timestamp}, nil
	}
	if set.batches == 0 {
		return Appended{Base: set.base, Next: set.base, StartOffset: l.start.Load(), MaxTimestamp: record.NoTimestamp}, nil
	}
	if err := l.admitAppendLocked(set.bytes, o); err != nil {
		return Appended{}, err
	}
	if err := l.rollIfDueLocked(&set, o); err != nil {
		return Appended{}, err
	}
	if err := l.writeLocked(set.bytes); err != nil {
		return Appended{}, fmt.Errorf("append to %s at offset %d: %w", l.id, set.base, err)
	}
	l.addWrittenLocked(&set)
	return Appended{Base: set.base, Next: set.next, StartOffset: l.start.Load(), MaxTimestamp: set.maxTS}, nil
}

func (l *Log) writableLocked(o AppendOptions) error {
	switch err := l.Failed(); {
	case err != nil:
		return err
	case l.closed:
		return ErrClosed
	case l.truncating:
		return fmt.Errorf("%w: the log is being truncated", ErrUnexpectedOffset)
	case !o.Replicated && !o.awaited && l.dir.full.Load():
		l.dir.metrics.diskFull.Inc()
		return fmt.Errorf("%w: free space is below the limit", ErrDiskFull)
	case !o.Replicated && !o.awaited && l.dir.isHeavy(l.id.Tenant):
		l.dir.metrics.diskFull.Inc()
		return errTenantShare
	}
	return nil
}

// examineLocked applies every rule to the batches and, if all pass, stamps them.
func (l *Log) examineLocked(data []byte, o AppendOptions) (set appendSet, dup *seenBatch, err error) {
	set = appendSet{bytes: data, base: l.end.Load(), next: l.end.Load(), maxTS: record.NoTimestamp}
	if limit := l.config().SegmentBytes; !o.Replicated && !o.Mirrored && !o.Decided && int64(len(data)) > limit || len(data) > maxSegmentBytes {
		return set, nil, fmt.Errorf("%w: %d bytes, segment.bytes is %d", ErrRecordListTooLarge, len(data), limit)
	}
	latest, _, _ := l.epochs.latest()
	for rest := data; len(rest) > 0; set.batches++ {
		b, after, err := record.Next(rest)
		if err != nil {
			return set, nil, err
		}
		if b.LastOffsetDelta() < 0 {
			return set, nil, fmt.Errorf("%w: last offset delta %d", record.ErrCorrupt, b.LastOffsetDelta())
		}
		switch {
		case o.Replicated:
			latest, err = checkReplicated(b, set.next, latest)
			if err == nil && b.ProducerID() != record.NoProducer && b.IsControl() {
				_, _, err = parseMarker(b)
			}
		case o.Mirrored:
			err = l.checkMirroredLocked(b, set.next)
		default:
			dup, err = l.checkProducerLocked(b, data[:len(data)-len(rest)], o)
		}
		if err != nil || dup != nil {
			return set, dup, err
		}
		if !o.Replicated {
			b.Stamp(set.next, o.LeaderEpoch)
		} else if set.batches == 0 {
			set.base = b.BaseOffset()
		}
		set.next = b.NextOffset()
		set.maxTS = max(set.maxTS, b.MaxTimestamp())
		set.tracked = set.tracked || b.ProducerID() != record.NoProducer
		rest = after
	}
	return set, nil, nil
}

// checkReplicated validates a batch from the leader (replication.md 10.4).
func checkReplicated(b record.Batch, next int64, latest int32) (int32, error) {
	if b.BaseOffset() < next {
		return latest, fmt.Errorf("%w: base offset %d, log end %d", ErrUnexpectedOffset, b.BaseOffset(), next)
	}
	if b.LeaderEpoch() < latest {
		return latest, fmt.Errorf("%w: batch at %d has leader epoch %d after %d", ErrUnexpectedOffset, b.BaseOffset(), b.LeaderEpoch(), latest)
	}
	return b.LeaderEpoch(), nil
}

// checkMirroredLocked validates a batch from the source of a mirror topic, which must begin at next.
func (l *Log) checkMirroredLocked(b record.Batch, next int64) (err error) {
	switch {
	case b.BaseOffset() != next:
		err = fmt.Errorf("%w: base offset %d, log end %d", ErrUnexpectedOffset, b.BaseOffset(), next)
	case b.IsControl():
		_, _, err = parseMarker(b)
	case b.ProducerID() != record.NoProducer && l.producers.producers[b.ProducerID()] == nil:
		err = l.admitProducerLocked()
	}
	return err
}

// checkProducerLocked applies the producer rules to one batch of a set. before holds the set's earlier batches, whose
// sequence numbers b must continue.
func (l *Log) checkProducerLocked(b record.Batch, before []byte, o AppendOptions) (*seenBatch, error) {
	if b.ProducerID() == record.NoProducer {
		return nil, nil
	}
	if b.IsControl() && o.Decided {
		_, _, err := parseMarker(b)
		return nil, err
	}
	if b.IsControl() {
		return nil, l.producers.checkMarker(b)
	}
	var earlier record.Batch
	for len(before) > 0 {
		var e record.Batch
		e, before, _ = record.Next(before) // already parsed once, so it cannot fail
		if e.ProducerID() == b.ProducerID() {
			earlier = e
		}
	}
	if earlier == nil {
		known := l.producers.producers[b.ProducerID()] != nil
		if o.FromZero && b.BaseSequence() != 0 && !known {
			return nil, fmt.Errorf("%w: producer %d begins with sequence %d", ErrOutOfOrderSequence, b.ProducerID(), b.BaseSequence())
		}
		dup, err := l.producers.check(b)
		if err == nil && !known {
			err = l.admitProducerLocked()
		}
		return dup, err
	}
	if earlier.ProducerEpoch() != b.ProducerEpoch() || record.AddSequence(earlier.LastSequence(), 1) != b.BaseSequence() {
		return nil, fmt.Errorf("%w: producer %d sent sequence %d after %d in one append", ErrOutOfOrderSequence, b.ProducerID(), b.BaseSequence(), earlier.LastSequence())
	}
	return nil, nil
}

// writeLocked puts bytes at the end of the active segment. After an error the log ends where it did.
func (l *Log) writeLocked(data []byte) error {
	if err := l.cutFailedWriteLocked(); err != nil {
		return err
	}
	s := l.activeLocked()
	f, err := s.file.acquire()
	if err != nil {
		return err
	}
	keep := l.config().FlushMode == Sync && !s.pinned
	defer func() {
		if !keep {
			s.file.release()
		}
	}()
	if _, err := f.WriteAt(data, s.size.Load()); err != nil {
		keep = false
		return l.undoWriteLocked(f, err)
	}
	if keep {
		s.pinned = true
	}
	return nil
}

// undoWriteLocked truncates what a failed write has left in f, the active segment, and classifies the cause. If there is no space even
// for that, the bytes stay for now. Readers stop before them, recovery takes them for a torn write, and the segment is neither
// written nor closed until they are gone.
func (l *Log) undoWriteLocked(f vfs.File, cause error) error {
	s := l.activeLocked()
	err := l.dir.truncate(f, s.size.Load())
	s.ragged = err != nil
	if err != nil && !vfs.NoSpace(err) {
		return l.dir.fail(errors.Join(cause, err))
	}
	return l.dir.stateError(cmp.Or(cause, err))
}

// cutFailedWrite repeats a truncation that undoWriteLocked had no space for, if there is one.
func (l *Log) cutFailedWrite() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed || l.truncating || l.Failed() != nil {
		return nil
	}
	return l.cutFailedWriteLocked()
}

func (l *Log) cutFailedWriteLocked() error {
	s := l.activeLocked()
	if !s.ragged {
		return nil
	}
	f, err := s.file.acquire()
	if err != nil {
		return err
	}
	defer s.file.release()
	return l.undoWriteLocked(f, nil)
}

// addWrittenLocked makes the written batches part of the log.
func (l *Log) addWrittenLocked(set *appendSet) {
	s := l.activeLocked()
	pos, now := s.size.Load(), l.dir.now()
	for rest := set.bytes; len(rest) > 0; {
		b, after, err := record.Next(rest)
		invariant.Check(err == nil, "a batch changed while it was appended: %v", err)
		if err := s.noteAppended(b, pos); err != nil {
			l.dir.logger.Warn("an index entry could not be written; lookups take longer", "log", l.id.String(), "err", err)
		}
		if set.tracked {
			err := l.follow(&l.producers, s, b, now)
			invariant.Check(err == nil, "a marker that was checked cannot be read: %v", err)
		}
		if l.epochs.assign(b.LeaderEpoch(), b.BaseOffset()) {
			l.epochsDirty = true // saved before the batch counts as durable
		}
		pos += int64(len(b))
		rest = after
	}
	if l.producers.txns.any() {
		l.producers.txns.settle(l.hw.Load())
		l.unstable.Store(true)
	}
	if s.base > set.base || set.next-1-s.base > math.MaxInt32 { // checked here first, because passing the numbers to invariant.Check allocates
		invariant.Check(false, "offsets [%d, %d) do not fit segment %d", set.base, set.next, s.base)
	}
	s.size.Store(pos)
	l.end.Store(set.next)
	l.unflushed += set.next - set.base
	l.dir.metrics.appended(len(set.bytes))
	l.commitLaterLocked()
}

// commitLaterLocked schedules the sync that the flush mode requires. In modes that acknowledge without a sync, it does
// not call the listener: the caller sees the new durable offset itself, which saves a goroutine switch.
func (l *Log) commitLaterLocked() {
	switch cfg := l.config(); {
	case cfg.FlushMode == Sync, cfg.FlushMode == Interval && cfg.FlushMessages > 0 && l.unflushed >= cfg.FlushMessages:
		l.dir.commits.add(l)
	case cfg.FlushMode == Interval:
		l.dir.commits.addAfter(l, cfg.FlushInterval)
	default:
		l.dir.writeback.appendedLocked(l.activeLocked())
	}
}

// rollIfDueLocked begins a new segment if the batches do not belong into the active one.
func (l *Log) rollIfDueLocked(set *appendSet, o AppendOptions) error {
	s := l.activeLocked()
	base := s.base
	due := s.rollDue(l.config(), len(set.bytes), set.next-1, set.maxTS, l.dir.now()) || l.dir.isLargeForDisk(s.size.Load())
	if due {
		base = l.end.Load()
	}
	if set.next-1-base > math.MaxInt32 { // compaction cannot leave such a gap, because it keeps a batch in each segment
		return fmt.Errorf("%w: offsets up to %d, log end %d: one segment cannot hold that", ErrUnexpectedOffset, set.next, l.end.Load())
	}
	if !due {
		return nil
	}
	if set.next-1-s.base > math.MaxInt32 || s.size.Load()+int64(len(set.bytes)) > maxSegmentBytes {
		return l.rollWithinLimitsLocked(base, o, false)
	}
	// A larger segment needs no inode, so the append goes on without the roll.
	h := l.dir.space.files.rollHeadroom(l.id.Tenant)
	_, err := l.rollIfInodesAllowLocked(h, func() error { return l.rollWithinLimitsLocked(base, o, true) })
	return err
}

// rollWithinLimitsLocked is rollLocked for an append. mayGrow means that the batches would still fit into the active
// segment.
func (l *Log) rollWithinLimitsLocked(base int64, o AppendOptions, mayGrow bool) error {
	switch err := l.admitSnapshotLocked(); {
	case err == nil:
	case !o.awaited:
		return err
	case mayGrow:
		return nil // the marker cannot wait, so the segment grows instead
	}
	if !o.Replicated && !o.awaited {
		defer l.countSegmentsLocked()
		if err := l.segmentCount.Grow(1); err != nil {
			return fmt.Errorf("%w: too many segments; raise segment.bytes and segment.ms, or delete data (%v)", ErrDiskFull, err)
		}
	}
	return l.rollLocked(base)
}

// Roll closes the active segment and begins a new one, unless it is empty.
func (l *Log) Roll() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.writableLocked(AppendOptions{Replicated: true}); err != nil {
		return err
	}
	if l.activeLocked().size.Load() == 0 {
		return nil
	}
	return l.rollLocked(l.end.Load())
}

// rollLocked starts a new segment at base, without syncing. The group commit syncs the old segment, the new one and its
// name before any new record becomes durable. Maintenance later syncs the indexes and the producer snapshot, and
// advances the recovery point.
func (l *Log) rollLocked(base int64) error {
	if err := l.cutFailedWriteLocked(); err != nil {
		return err
	}
	old := l.activeLocked()
	s, err := createSegment(l, base)
	if err != nil {
		return fmt.Errorf("roll %s at offset %d: %w", l.id, base, l.dir.stateError(err))
	}
	if err := old.seal(); err != nil {
		l.dir.logger.Warn("the time index of a closed segment is incomplete and will be rebuilt", "log", l.id.String(), "err", err)
		old.distrustIndexes()
	}
	old.largestOK = true
	list := l.list()
	l.setSegmentsLocked(append(append(make([]*segment, 0, len(list)+1), list...), s))
	l.namesDirty++
	if l.pending == nil {
		l.pending = map[int64][]byte{}
	}
	l.pending[base] = l.producers.encodeSnapshot()
	l.dir.metrics.rolls.Inc()
	l.dir.wakeMaintenance(l)
	return nil
}
