package share

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/internal/base/epochs"
	"github.com/chronik-stream/chronik/internal/base/lograte"
	"github.com/chronik-stream/chronik/partition"
	"github.com/chronik-stream/chronik/partition/manager"
	"github.com/chronik-stream/chronik/raftmeta"
)

// queue is a share-partition on its leader, for one leader epoch and one state epoch. It adds timers, waiting fetches
// and writes to a progress.
type queue struct {
	node        *Node
	group       raftmeta.GroupKey
	id          raftmeta.TopicPartition
	topic       string
	host        *manager.Partition
	leaderEpoch int32
	stateEpoch  uint64
	closed      context.Context
	markClosed  context.CancelFunc

	lettersFail atomic.Bool // the last write of dead letters has failed

	saved *raftmeta.Share // see write; only the goroutine that runs save uses it

	// reading lets one fetch at a time select records. It is held during reads of the log, and taken before mu.
	reading sync.Mutex

	mu sync.Mutex // guards the fields below; taken before the lock of the replica
	progress
	// settled means that the metadata has the offset at which this leader has started. Before that, a successor could
	// choose a later one, and skip records that were delivered here.
	settled   bool
	epochs    epochs.History
	savedNext int64
	memory    budget.Reservation

	waiters  []chan struct{} // of fetches, oldest first
	timer    *deadline.Entry
	timerAt  time.Time
	download context.Context // the last one from tiered storage that wakes a waiter

	pending *Commit // covers the changes that no PutShare has yet
	latest  *Commit // covers all changes
	saving  bool    // a goroutine runs save
	writing bool    // a goroutine runs writeDeadLetters

	diskFull bool // the last PutShare was rejected for lack of space, so no records are delivered

	lost loss // since the state epoch began

	fullLog    lograte.Gate
	unlogged   counts // the losses since warnedLoss
	warnedLoss time.Time
}

// A share-partition may always have freeRecords unfinished records. Each further one takes recordBytes of the budget.
const freeRecords, recordBytes = 16, 64

func (q *queue) isCurrent(img *raftmeta.Image) bool {
	stored := img.Share(q.group.Tenant, q.group.ID, q.id)
	return stored != nil && stored.Epoch == q.stateEpoch && leaderOf(img, q.id).LeaderEpoch == q.leaderEpoch && q.closed.Err() == nil
}

func (q *queue) policy(c *config.ShareGroup) policy {
	return policy{
		lock: c.LockDuration, deliveries: c.DeliveryLimit, backoff: c.Backoff, maxBackoff: c.MaxBackoff,
		deadLetters: c.DeadLetterTopic != "" && c.DeadLetterTopic != q.topic, // such a record is in that topic already
	}
}

func (q *queue) currentPolicy() policy {
	c := q.node.Config(q.group)
	return q.policy(&c)
}

// load fits the stored state to the log. No other goroutine has q yet.
func (q *queue) load(stored *raftmeta.Share, log partition.Offsets) {
	q.progress = load(stored, q.currentPolicy(), q.node.o.Now())
	q.memory, _ = q.node.o.Records.Try(q.group.Tenant, 0)
	q.epochs = stored.LeaderEpochs
	q.lost = loss{stored.Discarded, stored.Expired}
	if end := divergence(stored, log.End, q.host.Replica.History().EpochEnd); end < q.next {
		from, owed := q.next, q.owed()
		q.cut(end)
		q.counts.discard(end, owed-q.owed())
		q.warn("the log ends before the position of a share group, which continues at the end of the log", "from", from, "to", end,
			"discarded_dead_letters", q.counts.discarded)
		q.epochs = nil
	}
	q.settled, q.savedNext = len(q.epochs) > 0, q.next
}

// begin starts the work that a loaded state needs.
func (q *queue) begin() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.host.Config().CleanupCompact {
		q.warn("a share group reads a compacted topic, so it skips the records that newer ones replace before it gets them")
	}
	if q.next < 0 {
		q.node.o.Tasks.Go(q.startWithoutFetch)
	} else if !q.settled {
		q.saveLocked()
	}
	q.updateLocked()
}

func (q *queue) warn(message string, attributes ...any) {
	where := []any{"tenant", q.group.Tenant, "group", q.group.ID, "topic", q.topic, "partition", q.id.Partition}
	q.node.o.Logger.Warn(message, append(where, attributes...)...)
}

// close fails the waiting acknowledgments, and wakes all fetches.
func (q *queue) close() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.markClosed()
	q.warnOfLossesLocked()
	q.memory.Release()
	q.node.o.Deadlines.Stop(q.timer)
	q.host.Replica.Forget(q)
	for _, w := range q.waiters {
		notify(w)
	}
}

// updateLocked follows every change of the progress with the budget, the metrics, the timer and the dead letters.
func (q *queue) updateLocked() {
	if q.closed.Err() != nil {
		return
	}
	q.memory.Set(recordBytes * max(q.unfinished-freeRecords, 0))
	q.warnOfLossesLocked()
	q.node.metrics.add(q.counts)
	if q.counts.discarded+q.counts.expired > 0 {
		q.node.losses.add(q.group, q.counts, q.node.o.Now())
		q.lost.add(q.counts, q.node.o.Now())
		q.saveLocked()
	}
	q.counts = counts{}
	if at := q.nextEvent(q.node.o.Now()); !at.IsZero() && (q.timerAt.IsZero() || at.Before(q.timerAt)) {
		q.node.o.Deadlines.Stop(q.timer)
		q.timer, q.timerAt = q.node.o.Deadlines.At(at, func() { q.node.o.Tasks.Go(q.tick) }), at
	}
	if !q.writing && len(q.owedSpans(1)) > 0 {
		q.writing = true
		q.node.o.Tasks.Go(q.writeDeadLetters)
	}
}

// warnOfLossesLocked logs the records that were finished without an accept or a dead letter, at most once a minute. The sweep
// calls it too, so the lines add up to all losses.
func (q *queue) warnOfLossesLocked() {
	q.unlogged.expired += q.counts.expired
	q.unlogged.discard(q.counts.firstDiscarded, q.counts.discarded)
	if q.unlogged == (counts{}) {
		return
	}
	if now := q.node.o.Now(); now.Sub(q.warnedLoss) >= warnInterval || q.closed.Err() != nil {
		lost := []any{"expired", q.unlogged.expired, "discarded", q.unlogged.discarded}
		if q.unlogged.discarded > 0 {
			lost = append(lost, "first_discarded_offset", q.unlogged.firstDiscarded)
		}
		q.warn("a share group has given up records: expired by retention, a deletion or compaction, or discarded without a dead letter topic", lost...)
		q.warnedLoss = now
		q.unlogged = counts{}
	}
}

// changedLocked follows a change that must be stored, and that may have made records or room available.
func (q *queue) changedLocked() *Commit {
	commit := q.saveLocked()
	q.updateLocked()
	q.signalLocked()
	return commit
}

// tick handles what changes without a request: locks, backoffs, configs and the log start offset.
func (q *queue) tick() {
	rules, start := q.currentPolicy(), int64(0)
	if q.reading.TryLock() { // otherwise a fetch has selected records, and does this itself
		defer q.reading.Unlock()
		start = q.host.Replica.History().StartOffset()
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	now := q.node.o.Now()
	q.timerAt = time.Time{} // updateLocked sets the timer again
	q.shortenBackoffs(rules, now)
	if !rules.deadLetters && q.discardOwed() { // an administrator has cleared the topic name
		q.saveLocked()
	}
	if q.settled && q.closed.Err() == nil {
		q.expireLocked(rules, start, now)
	}
	q.updateLocked()
	q.signalLocked()
}

// expireLocked releases the records whose locks have expired, and gives up those below the log start offset.
func (q *queue) expireLocked(rules policy, start int64, now time.Time) {
	released := q.expireLocks(rules, now)
	trimmed := q.trim(start)
	if released || trimmed {
		q.saveLocked()
	}
}

func (q *queue) acknowledge(runs []run, by *holder, rules policy) (*Commit, error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if err := q.progress.acknowledge(runs, by, rules, q.node.o.Now()); err != nil {
		return nil, err
	}
	if !slices.ContainsFunc(runs, func(r run) bool { return r.ack != ackRenew }) {
		return nil, nil // the timer fires for the earlier lock, and then finds the later one
	}
	return q.changedLocked(), nil
}

// isRetriedBy reports whether a member holds a record that has failed before.
func (q *queue) isRetriedBy(h *holder) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.closed.Err() == nil && slices.ContainsFunc(q.spans, func(s span) bool { return s.holder == h && s.failures > 0 })
}

func (q *queue) releaseAll(of *holder) {
	rules := q.currentPolicy()
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.release(func(s *span) bool { return s.holder == of }, rules, q.node.o.Now()) {
		q.changedLocked()
	}
}

// Only the oldest waiting fetch is woken. It wakes the next one when it leaves, so a single record costs one wakeup
// whatever the number of consumers.

func notify(waiter chan struct{}) {
	select {
	case waiter <- struct{}{}:
	default:
	}
}

func (q *queue) join(waiter chan struct{}) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.waiters = append(q.waiters, waiter)
}

func (q *queue) leave(waiter chan struct{}) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.waiters = slices.DeleteFunc(q.waiters, func(w chan struct{}) bool { return w == waiter })
	q.signalLocked()
}

// Wake implements partition.Waker.
func (q *queue) Wake() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.wakeLocked()
}

func (q *queue) wakeLocked() {
	if len(q.waiters) > 0 {
		notify(q.waiters[0])
	}
}

// signalLocked wakes a fetch if it may find records, and otherwise waits for the log to grow.
func (q *queue) signalLocked() {
	if len(q.waiters) == 0 {
		return
	}
	c, log := q.node.Config(q.group), q.host.Replica.Offsets()
	if q.hasWork(log.Visible(isolationOf(&c)), c.RecordLocks, q.node.o.Now()) {
		q.wakeLocked()
		return
	}
	q.watchLocked(log)
}

func (q *queue) watchLocked(seen partition.Offsets) {
	if q.closed.Err() == nil && !q.host.Replica.WakeAbove(seen.HighWatermark, q) {
		q.wakeLocked()
	}
}

// Commit is a write of a share-partition to the metadata log. All changes that come while one is in flight share the
// next, so the number of writes does not grow with the number of consumers.
type Commit struct {
	stored chan struct{}
	closed context.Context // of its queue
	before *Commit         // a rejected write, whose changes this one has too
}

// Wait returns nil once the write is committed. A nil Commit needs no write.
func (c *Commit) Wait(ctx context.Context) error {
	if c == nil {
		return nil
	}
	err := partition.ErrNotLeader
	select {
	case <-c.stored:
	case <-c.closed.Done():
	case <-ctx.Done():
		err = ctx.Err()
	}
	select {
	case <-c.stored:
		return nil
	default:
		return err
	}
}

func (q *queue) saveLocked() *Commit {
	if q.pending == nil {
		q.pending = &Commit{stored: make(chan struct{}), closed: q.closed}
		q.latest = q.pending
	}
	if !q.saving {
		q.saving = true
		q.node.o.Tasks.Go(q.save)
	}
	return q.pending
}

// save writes the state until no change is pending, or q is closed.
func (q *queue) save() {
	var commit *Commit
	var put *raftmeta.PutShare
	for q.enter(q.node.savers) {
		if commit == nil {
			commit, put = q.nextWrite()
		}
		if commit == nil {
			<-q.node.savers
			return
		}
		ctx, cancel := context.WithTimeout(q.closed, commitWait)
		err := q.write(ctx, put)
		cancel()
		<-q.node.savers
		switch rejection, rejected := errors.AsType[raftmeta.Rejection](err); {
		case err == nil:
			for ; commit != nil; commit = commit.before {
				close(commit.stored)
			}
			q.settle()
		case errors.Is(err, raftmeta.ErrDiskFull):
			q.postpone(commit, err)
			commit = nil
			_ = deadline.Sleep(q.closed, retryPause)
		case rejected && rejection != raftmeta.ErrSuperseded:
			q.node.drop(q)
		default:
			_ = deadline.Sleep(q.closed, retryPause) // enter notices if q is closed
		}
	}
}

// write sends only the changes if it knows what the metadata has, which is after a write that has succeeded.
func (q *queue) write(ctx context.Context, put *raftmeta.PutShare) error {
	var cmd raftmeta.Command = put
	if q.saved != nil {
		cmd = put.Patch(q.saved.Unfinished)
	}
	q.saved = nil
	_, err := q.node.o.Meta.Propose(ctx, cmd)
	if err == nil {
		q.saved = &put.Share
	}
	return err
}

func (q *queue) settle() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.settled || q.diskFull {
		q.settled, q.diskFull = true, false
		q.signalLocked()
	}
}

// postpone adds a write that found no space to the next one, whose state may be small enough.
func (q *queue) postpone(commit *Commit, cause error) {
	now := q.node.o.Now()
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.pending == nil {
		q.pending = commit
	} else {
		q.pending.before = commit
	}
	q.diskFull = true
	if suppressed, ok := q.fullLog.Allow(now, warnInterval); ok {
		q.warn("a share group gets no records while its state cannot be stored", "err", cause, "suppressed", suppressed)
	}
}

// enter takes a slot of a semaphore. It returns false if q is closed first.
func (q *queue) enter(semaphore chan struct{}) bool {
	if q.closed.Err() != nil {
		return false
	}
	select {
	case semaphore <- struct{}{}:
		return true
	case <-q.closed.Done():
		return false
	}
}

// nextWrite returns nil if no change is pending. The saver must then end.
func (q *queue) nextWrite() (*Commit, *raftmeta.PutShare) {
	history := q.host.Replica.History()
	q.mu.Lock()
	defer q.mu.Unlock()
	commit := q.pending
	q.pending, q.saving = nil, commit != nil
	if commit == nil {
		return nil, nil
	}
	if q.next <= history.EndOffset() {
		q.epochs = withEpoch(q.epochs, history.EpochAt(max(q.next-1, history.StartOffset())), q.savedNext)
	}
	q.savedNext = q.next
	put := &raftmeta.PutShare{LeaderEpoch: q.leaderEpoch, Share: raftmeta.Share{
		Tenant: q.group.Tenant, Group: q.group.ID, TopicPartition: q.id, Epoch: q.stateEpoch,
		Next: q.next, LeaderEpochs: q.epochs, Unfinished: q.stored(),
		Discarded: q.lost.discarded, Expired: q.lost.expired,
	}}
	return commit, put
}
