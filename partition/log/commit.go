package log

import (
	"context"
	"fmt"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/internal/base/vfs"
)

const (
	directSyncs   = 2  // up to this many logs are synced sequentially, because parallel syncs would gain nothing
	parallelSyncs = 16 // for 100 dirty files, this is twice as fast as syncing them sequentially
)

// commitQueue collects the logs that need a sync for the next group commit. It fills while the previous commit runs.
// Each log is in it at most once, which bounds its size.
type commitQueue struct {
	wake chan struct{} // capacity 1
	due  *deadline.Queue

	mu      sync.Mutex // guards the fields below and commitState of every log
	pending []*Log
	blocked []*Log // not synced because the disk was full; maintenance retries them
	// unsynced counts each tenant's logs that are pending or in the commit under way.
	unsynced map[string]int
}

// commitState is a log's state in the commitQueue.
type commitState struct {
	queued  bool
	timer   *deadline.Entry // for flush.mode=interval; nil if not set
	blocked bool
}

func newCommitQueue() *commitQueue {
	return &commitQueue{wake: make(chan struct{}, 1), due: deadline.New(), unsynced: map[string]int{}}
}

// add queues a log for the next commit.
func (q *commitQueue) add(l *Log) {
	q.mu.Lock()
	queued := l.commit.queued
	if !queued {
		l.commit.queued = true
		q.pending = append(q.pending, l)
		q.unsynced[l.id.Tenant]++
	}
	q.mu.Unlock()
	if !queued {
		q.signal()
	}
}

// addAfter queues a log to be synced within delay.
func (q *commitQueue) addAfter(l *Log, delay time.Duration) {
	q.mu.Lock()
	if l.commit.timer == nil {
		l.commit.timer = q.due.At(time.Now().Add(delay), func() {
			q.mu.Lock()
			l.commit.timer = nil
			q.mu.Unlock()
			q.add(l)
		})
	}
	q.mu.Unlock()
}

func (q *commitQueue) signal() {
	select {
	case q.wake <- struct{}{}:
	default:
	}
}

// take empties the queue, and appends its logs to logs.
func (q *commitQueue) take(logs []*Log) []*Log {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, l := range q.pending {
		l.commit.queued = false
	}
	logs = append(logs, q.pending...)
	clear(q.pending)
	q.pending = q.pending[:0]
	return logs
}

// finish ends the commit of the logs that take returned.
func (q *commitQueue) finish(logs []*Log) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, l := range logs {
		q.unsynced[l.id.Tenant]--
		if q.unsynced[l.id.Tenant] == 0 {
			delete(q.unsynced, l.id.Tenant)
		}
	}
}

func (q *commitQueue) unsyncedOf(tenant string) int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.unsynced[tenant]
}

// block remembers a log whose sync found no space.
func (q *commitQueue) block(l *Log) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !l.commit.blocked {
		l.commit.blocked = true
		q.blocked = append(q.blocked, l)
	}
}

// retryBlocked queues the logs that block remembered.
func (q *commitQueue) retryBlocked() {
	q.mu.Lock()
	blocked := q.blocked
	q.blocked = nil
	for _, l := range blocked {
		l.commit.blocked = false
	}
	q.mu.Unlock()
	for _, l := range blocked {
		q.add(l)
	}
}

// runCommits commits until ctx ends. It is the only goroutine that calls listeners, except where a method documents
// otherwise.
func (d *Dir) runCommits(ctx context.Context) {
	var logs []*Log
	for {
		select {
		case <-ctx.Done():
			return
		case <-d.commits.wake:
		}
		logs = d.commits.take(logs[:0])
		d.commit(logs)
		clear(logs)
		if d.failureToAnnounce() {
			d.announceFailure()
		}
	}
}

// commit makes a group of logs durable and notifies their listeners. A large group shares one sync of the journal. Other
// logs are synced individually, and each is notified as soon as its own sync ends, so a slow file does not delay the
// rest of its group.
func (d *Dir) commit(logs []*Log) {
	started, all := time.Now(), len(logs)
	d.syncing.Store(&started)
	defer d.syncing.Store(nil)
	defer d.commits.finish(logs)
	d.writeback.committed(&started, logs)
	for len(logs) > directSyncs {
		n := d.journal.commit(logs)
		for _, l := range logs[:n] {
			l.notify()
		}
		logs = logs[n:]
		if n == 0 {
			break
		}
	}
	d.syncEach(logs)
	if all > 0 {
		d.metrics.committed(all, time.Since(started))
	}
}

func (d *Dir) syncEach(logs []*Log) {
	var workers errgroup.Group
	workers.SetLimit(parallelSyncs)
	for _, l := range logs {
		if len(logs) <= directSyncs {
			l.commitNow()
			continue
		}
		workers.Go(func() error {
			l.commitNow()
			return nil
		})
	}
	_ = workers.Wait() // errors are handled by flush
}

// Syncing returns how long the current group commit has been running, or 0 if none is.
func (d *Dir) Syncing() time.Duration {
	if since := d.syncing.Load(); since != nil {
		return time.Since(*since)
	}
	return 0
}

func (l *Log) commitNow() {
	l.flush()
	l.notify()
}

// flush syncs appended data. If the disk is full, the sync is retried later.
func (l *Log) flush() {
	if err := l.syncData(); err != nil && l.Failed() == nil {
		l.dir.commits.block(l)
		l.dir.logger.Warn("a log could not be made durable yet", "log", l.id.String(), "err", err)
	}
}

// Sync makes everything below the present end durable, whatever the mode, and returns when it is. It
// does not need Dir.Run.
func (l *Log) Sync() error {
	if err := l.Failed(); err != nil {
		return err
	}
	err := l.syncData()
	l.notify()
	return err
}

// syncPlan is what has to reach the disk before the log is durable up to end.
type syncPlan struct {
	end        int64
	generation int64
	names      int64 // the value of Log.namesDirty when the plan was made; 0 if all names are durable
	parts      []syncPart
	one        [1]syncPart // avoids an allocation in the usual case of one part
}

// syncPart is one segment with unsynced bytes.
type syncPart struct {
	seg    *segment
	size   int64
	pinned bool // the plan has taken over the segment's reference
}

func (l *Log) planSync(p *syncPlan) {
	l.mu.Lock()
	defer l.mu.Unlock()
	p.end, p.generation = l.end.Load(), l.generation
	if l.namesDirty > l.namesSynced {
		p.names = l.namesDirty
	}
	p.parts = p.one[:0]
	list := l.list()
	first := len(list) // unsynced segments are the last ones; the active may be empty
	for first > 0 && (first == len(list) || list[first-1].unsynced()) {
		first--
	}
	for _, s := range list[first:] {
		if size := s.size.Load(); size > s.syncedSize {
			p.parts = append(p.parts, syncPart{s, size, s.pinned})
			s.pinned = false
		}
	}
	l.unflushed = 0
}

// syncData makes the data durable: segments, their names, and the leader epochs of the batches. Several
// may run at once.
func (l *Log) syncData() error {
	var p syncPlan
	l.planSync(&p)
	if len(p.parts) == 0 && p.names == 0 && p.end == l.synced.Load() {
		return nil
	}
	err := l.carryOut(&p)
	for _, part := range p.parts {
		if part.pinned {
			part.seg.file.release()
		}
	}
	if err != nil {
		return err
	}
	l.noteSynced(&p)
	return nil
}

// noteSynced updates the log's state after a plan has been synced.
func (l *Log) noteSynced(p *syncPlan) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.truncating || l.generation != p.generation {
		return // a truncation may have removed what was synced, and it syncs the rest itself
	}
	for _, part := range p.parts {
		part.seg.syncedSize = max(part.seg.syncedSize, part.size)
	}
	l.namesSynced = max(l.namesSynced, p.names)
	l.noteNewestLocked()
	if p.end > l.synced.Load() {
		l.synced.Store(p.end)
		l.dir.changed(syncedFile)
		l.dir.changed(knownEndFile)
	}
}

// noteNewestLocked schedules the newest segment for the external checkpoint, once its name is durable.
func (l *Log) noteNewestLocked() {
	if list := l.list(); l.namesDirty <= l.namesSynced && len(list) > 0 && l.newest.Swap(list[len(list)-1].base) != list[len(list)-1].base {
		l.dir.changed(knownSegmentFile)
	}
}

func (l *Log) carryOut(p *syncPlan) error {
	for _, part := range p.parts {
		if err := l.dir.syncSegment(part.seg); err != nil {
			return err
		}
	}
	return l.saveState(p.names > 0)
}

// syncSegment syncs one segment file. An error fails the whole directory, because the kernel may have dropped the
// unwritten pages and would report success on a retry (replication.md 15.3).
func (d *Dir) syncSegment(s *segment) error {
	if err := d.Failed(); err != nil {
		return err
	}
	f, err := s.file.acquire()
	if err == errSegmentGone { // deleted meanwhile, on purpose
		return nil
	}
	if err != nil {
		return fmt.Errorf("sync segment: %w", d.stateError(err))
	}
	defer s.file.release()
	if err := f.Sync(); err != nil {
		return d.fail(fmt.Errorf("sync %s: %w", s.path(logSuffix), err))
	}
	d.metrics.syncs.Inc()
	return nil
}

func (d *Dir) syncNames(path string) error {
	if err := d.Failed(); err != nil {
		return err
	}
	if err := d.fs.SyncDir(path); vfs.Passing(err) {
		return fmt.Errorf("sync directory %s: %w", path, err) // it was not even opened
	} else if err != nil {
		return d.fail(fmt.Errorf("sync directory %s: %w", path, err))
	}
	d.metrics.syncs.Inc()
	return nil
}
