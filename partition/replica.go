package partition

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronik-stream/chronik/partition/core"
	"github.com/chronik-stream/chronik/partition/log"
)

// Errors that callers branch on, beside those of package log. The protocol's own are core's.
var (
	ErrNotLeader         = core.ErrNotLeader
	ErrFencedEpoch       = core.ErrFencedEpoch
	ErrUnknownEpoch      = core.ErrUnknownEpoch
	ErrLaterHistory      = core.ErrLaterHistory
	ErrNotEnoughReplicas = core.ErrNotEnoughReplicas
	ErrClosed            = errors.New("the replica is closed")
	// ErrStorage is indeterminate after an append: the batch may be in the log or not.
	ErrStorage = errors.New("the log directory has failed")
)

// Acks says what an append waits for.
type Acks int8

// The values of Kafka's acks.
const (
	AcksAll    Acks = -1 // every in-sync replica has it durable: hw has passed it
	AcksNone   Acks = 0  // nothing
	AcksLeader Acks = 1  // the leader has it, durable as its flush mode says
)

// AckWaiter is told once what became of an append. The call comes from whatever goroutine learned it,
// possibly before Append returns, without locks held, and must not block.
type AckWaiter interface {
	Acked(appended log.Appended, err error)
}

// Isolation says how far a reader may see.
type Isolation int8

// The isolation levels of Kafka, numbered as on the wire.
const (
	ReadUncommitted Isolation = 0 // up to the high watermark
	ReadCommitted   Isolation = 1 // up to the last stable offset
)

// AnyEpoch is the current leader epoch of a client that does not know it.
const AnyEpoch = int32(core.AnyEpoch)

// protocolLog is a log as the protocol sees it.
type protocolLog struct {
	*log.Log
	history History
}

func (l protocolLog) LatestEpoch() core.LeaderEpoch { return core.LeaderEpoch(l.Log.LatestEpoch()) }

func (l protocolLog) EpochEnd(epoch core.LeaderEpoch) core.EpochEnd {
	known, end := l.history.EpochEnd(int32(epoch))
	return core.EpochEnd{Epoch: core.LeaderEpoch(known), End: end}
}

// Replica is one replica of one partition. Its methods may be called from any goroutine.
//
// It is a leader, a follower, or neither, as set by Lead, Follow and Resign, which the caller invokes in metadata
// order. The protocol itself is in package core.
type Replica struct {
	log *log.Log // immutable; its own locks come after mu

	tier atomic.Pointer[Tier] // see SetTier

	// role is held while the role changes, and by a follower while it changes its log: an answer of the
	// old leader can then never arrive in the log of a new one. It comes before mu.
	role sync.Mutex

	mu     sync.Mutex              // guards the fields below; never held across I/O other than the append itself
	core   *core.Replica[ackEntry] // the protocol: role, epoch, high watermark, who waits for an ack
	wakers wakers                  // wait for the high watermark
	tails  wakers                  // wait for the log end: followers
	isrDue func()                  // see OnISR

	starts map[int32]int64      // while this replica leads: where the logs of its followers start, as they said in this epoch
	asked  map[int32]askedSince // while this replica leads: see isStuck
	start  int64                // where its own log starts, as far as waiting followers were woken for it

	cut cut // for the newest backup that this replica has heard of

	// What the leader's last response showed while this replica follows.
	outdated        bool // see Outdated
	openBeforeStart bool // see Answer
}

// ackEntry is who waits for an acknowledgement, and of what.
type ackEntry struct {
	appended log.Appended
	waiter   AckWaiter
}

// Offsets are a replica's positions at one moment.
type Offsets struct {
	Start, HighWatermark, LastStable, End int64
	LeaderEpoch                           int32
	// KnowsHW is false for a new leader that does not know the true high watermark yet: an earlier one
	// may have shown more (replication.md 8.3).
	KnowsHW bool
}

// New wraps an open log. The replica neither leads nor follows; it owns the log's listener from here on,
// the caller keeps owning the log.
func New(l *log.Log) *Replica {
	r := &Replica{log: l, wakers: wakers{}, tails: wakers{}, isrDue: func() {}}
	r.core = core.NewReplica[ackEntry](protocolLog{l, r.History()})
	r.core.StartAt(l.HighWatermark())
	l.SetListener(r.logMoved)
	return r
}

// Log is the replica's log.
func (r *Replica) Log() *log.Log { return r.log }

// OnISR sets what is called, without locks and without blocking, when a change of the ISR may be due
// because a follower has caught up: the owner then asks ProposeISR. It is set before the replica leads.
func (r *Replica) OnISR(due func()) { r.isrDue = due }

// Lead makes this replica, on broker self, the leader of the partition as view describes it. The log
// knows the epoch durably before anything is served in it (replication.md 10.7). Leading already in that
// epoch, it adopts what else view says.
func (r *Replica) Lead(self int32, view core.View, now time.Time) error {
	r.role.Lock()
	defer r.role.Unlock()
	if known, err := r.adopt(view, now); err != nil {
		return err
	} else if known {
		return r.applyTier()
	}
	r.stepDown(ErrNotLeader, false) // what waits was appended in an earlier epoch
	if err := r.continueTier(); err != nil {
		return fmt.Errorf("continue the log after tiered storage: %w", err)
	}
	if err := r.startEpoch(view); err != nil {
		return fmt.Errorf("start leader epoch %d: %w", view.LeaderEpoch, err)
	}
	r.mu.Lock()
	r.core.Lead(self, view, now)
	r.starts, r.asked, r.openBeforeStart = map[int32]int64{}, map[int32]askedSince{}, false
	r.mu.Unlock()
	r.logMoved() // alone in the ISR, the leader's own durable end is the high watermark
	if view.Recovering {
		r.isrDue()
	}
	return r.applyTier()
}

// adopt takes over what a view says about the epoch that this replica leads in already.
func (r *Replica) adopt(view core.View, now time.Time) (known bool, _ error) {
	r.mu.Lock()
	known, err := r.core.Adopt(view, now)
	r.mu.Unlock()
	if known {
		r.logMoved() // a smaller ISR may have committed more
	}
	return known, err
}

// startEpoch records the new leader epoch. Without followers, no replica can learn of the epoch before the first batch
// makes it durable.
func (r *Replica) startEpoch(view core.View) error {
	purged, _ := r.log.Purged() // beyond the end if an unclean election has interrupted a rebuild
	if err := r.log.SetPurged(min(purged, r.log.EndOffset())); err != nil {
		return err
	}
	if err := r.log.StartEpoch(int32(view.LeaderEpoch)); err != nil || len(view.Replicas) <= 1 {
		return err
	}
	return r.log.Sync()
}

// Follow makes this replica a follower: until the next change it accepts what this leader sends. It reports whether
// that is news.
func (r *Replica) Follow(leader core.Leadership) (news bool) {
	r.role.Lock()
	defer r.role.Unlock()
	r.mu.Lock()
	news = r.core.IsNews(leader.Epoch)
	r.mu.Unlock()
	if !news {
		return false
	}
	r.stepDown(ErrNotLeader, false)
	r.log.ForgetEmptyEpochs()
	r.mu.Lock()
	r.core.Follow(leader)
	r.mu.Unlock()
	return true
}

// Resign ends leadership or following: in epoch the partition has no leader. What waited for an
// acknowledgement is told ErrNotLeader: the batch may yet survive under the next leader, or not.
func (r *Replica) Resign(epoch core.LeaderEpoch) {
	r.role.Lock()
	defer r.role.Unlock()
	r.stepDown(ErrNotLeader, false)
	r.mu.Lock()
	r.core.Resign(epoch)
	r.mu.Unlock()
}

// GiveUp tells all who wait for an acknowledgement that this replica may not lead any more, ErrNotLeader, while
// nothing is known: their batches may yet be committed, here or under the next leader. It also wakes those that wait for
// records, so that they can leave too. The role stays.
func (r *Replica) GiveUp() {
	r.mu.Lock()
	waiters, woken := r.core.TakeWaiting(), r.wakers.take()
	r.mu.Unlock()
	for _, e := range waiters {
		e.waiter.Acked(e.appended, ErrNotLeader)
	}
	for _, w := range woken {
		w.Wake()
	}
}

// Close permanently stops the replica. Call it before closing or removing its log.
func (r *Replica) Close() {
	r.role.Lock()
	defer r.role.Unlock()
	r.stepDown(ErrNotLeader, true)
}

func (r *Replica) stepDown(reason error, closing bool) {
	r.log.SetTieredEnd(0)
	r.mu.Lock()
	waiters := r.core.StepDown(closing)
	r.outdated = false
	woken := append(r.wakers.take(), r.tails.take()...)
	r.mu.Unlock()
	for _, e := range waiters {
		e.waiter.Acked(e.appended, reason)
	}
	wake(woken)
}

// Append writes one or more validated batches at the end of the log. On an error nothing was written
// and waiter is not called. Otherwise waiter, unless acks is AcksNone, is told once when the batch is
// acknowledged or can no longer be in this epoch; that may be before Append returns. A duplicate of a
// remembered batch is not written again, and is acknowledged like the original (replication.md 16).
func (r *Replica) Append(batch []byte, acks Acks, waiter AckWaiter) (log.Appended, error) {
	return r.AppendIf(batch, acks, waiter, nil)
}

// Guard judges an append at the moment at which it is made, with no other in between, and says how the log is to take it. It must not block.
type Guard func(leaderEpoch int32) (log.AppendOptions, error)

// AppendIf is Append unless guard, which may be nil, returns an error.
func (r *Replica) AppendIf(batch []byte, acks Acks, waiter AckWaiter, guard Guard) (log.Appended, error) {
	r.log.AwaitRoom() // before the lock, which logMoved needs for the group commit to end
	r.mu.Lock()
	var options log.AppendOptions
	err := r.core.MayAppend(acks == AcksAll)
	if err == nil && guard != nil {
		options, err = guard(int32(r.core.Epoch()))
	}
	if err != nil {
		r.mu.Unlock()
		return log.Appended{}, err
	}
	r.cutLocked(options.BackupPoint)
	options.LeaderEpoch, options.HasRoom = int32(r.core.Epoch()), true
	appended, err := r.log.Append(batch, options)
	if err != nil {
		r.mu.Unlock()
		return log.Appended{}, err
	}
	woken := append(r.advanceLocked(), r.tails.take()...)
	acked := acks != AcksNone && !r.core.Wait(acks == AcksAll, appended.Next, ackEntry{appended, waiter})
	r.mu.Unlock()
	wake(woken)
	if acked {
		waiter.Acked(appended, nil)
	}
	return appended, nil
}

// logMoved is the log's listener: its durable end or its start rose, or it failed.
func (r *Replica) logMoved() {
	r.mu.Lock()
	woken := r.advanceLocked()
	var acked []ackEntry
	var reason error
	if err := r.log.Failed(); err != nil {
		reason = fmt.Errorf("%w: %w", ErrStorage, err)
		acked = r.core.TakeWaiting()
		woken = append(r.wakers.take(), r.tails.take()...)
	} else {
		acked = r.core.TakeAcked()
		start := r.log.StartOffset()
		if r.core.Following() || start > r.start { // the fetcher waits for what it appended to be durable, followers for what to delete
			woken = append(woken, r.tails.take()...)
		}
		r.start = start
	}
	r.mu.Unlock()
	for _, e := range acked {
		e.waiter.Acked(e.appended, reason)
	}
	wake(woken)
}

// advanceLocked raises the high watermark as far as the maximal ISR allows. After releasing the lock, the caller must
// wake the returned wakers and complete the requests from core's TakeAcked.
func (r *Replica) advanceLocked() (woken []Waker) {
	if !r.core.Advance() {
		return nil
	}
	r.log.SetHighWatermark(r.core.HighWatermark())
	return r.wakers.take()
}

// WakeAbove arranges for w to be woken once when the high watermark exceeds hw, or the replica changes
// its role or fails. It reports false, and does nothing, if that is so already.
func (r *Replica) WakeAbove(hw int64, w Waker) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.core.Leader() == nil && !r.core.Following() || r.core.HighWatermark() > hw {
		return false
	}
	r.wakers[w] = struct{}{}
	return true
}

// WakeFollower is WakeAbove for a follower's fetch, which waits for the end or the start of the log to exceed that of seen.
func (r *Replica) WakeFollower(seen Offsets, w Waker) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.core.Leader() == nil || r.log.EndOffset() > seen.End || r.log.StartOffset() > seen.Start {
		return false
	}
	r.tails[w] = struct{}{}
	return true
}

// Forget withdraws w. A Wake under way may still arrive.
func (r *Replica) Forget(w Waker) {
	r.mu.Lock()
	delete(r.wakers, w)
	delete(r.tails, w)
	r.mu.Unlock()
}

// Offsets returns the replica's positions, all of one moment.
func (r *Replica) Offsets() Offsets {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.offsetsLocked()
}

func (r *Replica) offsetsLocked() Offsets {
	unstable := r.log.FirstUnstableOffset()
	if r.openBeforeStart {
		unstable = r.log.StartOffset()
	}
	return Offsets{
		Start:         r.History().StartOffset(),
		HighWatermark: r.core.HighWatermark(),
		LastStable:    min(r.core.HighWatermark(), unstable),
		End:           r.log.EndOffset(),
		LeaderEpoch:   int32(r.core.Epoch()),
		KnowsHW:       r.core.KnowsHW(),
	}
}

// LeaderOffsets is Offsets for a client that believes the leader epoch to be current (or AnyEpoch). The
// epoch is judged before leadership, so that a stale client learns that it is stale.
func (r *Replica) LeaderOffsets(current int32) (Offsets, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.core.CheckEpoch(core.LeaderEpoch(current)); err != nil {
		return Offsets{}, err
	}
	if r.core.Leader() == nil {
		return Offsets{}, ErrNotLeader
	}
	return r.offsetsLocked(), nil
}

// EpochQuery asks where the epoch Asked ended. The client believes the leader epoch to be Current, or AnyEpoch.
type EpochQuery struct{ Current, Asked int32 }

// EpochEnd answers OffsetForLeaderEpoch: the largest known epoch that is not above the asked one, and the offset at
// which it ends, or (-1, -1).
func (r *Replica) EpochEnd(q EpochQuery) (epoch int32, end int64, _ error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.core.CheckEpoch(core.LeaderEpoch(q.Current)); err != nil {
		return -1, -1, err
	}
	if err := r.core.CheckHistory(core.LeaderEpoch(q.Asked)); err != nil {
		return -1, -1, err
	}
	if r.core.Leader() == nil {
		return -1, -1, ErrNotLeader
	}
	epoch, end = r.History().EpochEnd(q.Asked)
	return epoch, end, nil
}

// Visible is the end of what a reader at the isolation level may see.
func (o Offsets) Visible(level Isolation) int64 {
	if level == ReadCommitted {
		return o.LastStable
	}
	return o.HighWatermark
}
