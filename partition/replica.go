package partition

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/partition/core"
	"github.com/chronik-stream/chronik/partition/log"
)

// Errors that callers check for, in addition to those of the packages log and core.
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
	AcksAll    Acks = -1 // waits until the high watermark has passed the batch
	AcksNone   Acks = 0  // does not wait
	AcksLeader Acks = 1  // waits until the batch is durable on the leader, according to its flush mode
)

// AckWaiter receives the outcome of an append exactly once. The call can come from any goroutine, even before Append
// returns. No locks are held, and it must not block.
type AckWaiter interface {
	Acked(appended log.Appended, err error)
}

// Isolation determines how far a reader may read.
type Isolation int8

// The isolation levels of Kafka, numbered as on the wire.
const (
	ReadUncommitted Isolation = 0 // up to the high watermark
	ReadCommitted   Isolation = 1 // up to the last stable offset
)

// AnyEpoch is the current leader epoch of a client that does not know it.
const AnyEpoch = int32(core.AnyEpoch)

// protocolLog adapts a log to core.Log.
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

	tier      atomic.Pointer[Tier] // see SetTier
	restoring atomic.Bool          // see SetRestoring
	missedEnd atomic.Int64         // see MissedEnd

	// role is held while the role changes, and while a follower changes its log. So a response from an old leader is
	// never appended after a leader change. Lock it before mu.
	role sync.Mutex

	mu     sync.Mutex              // guards the fields below; never held across I/O other than the append itself
	core   *core.Replica[ackEntry] // protocol state: role, epoch, high watermark and pending acknowledgments
	wakers wakers                  // wait for the high watermark
	tails  wakers                  // wait for the log end: followers
	isrDue func()                  // see OnISR

	starts map[int32]int64      // on a leader: each follower's log start offset, as reported in this epoch
	asked  map[int32]askedSince // while this replica leads: see isStuck
	start  int64                // the log start offset for which waiting followers were last woken

	mirrored bool // see SetMirrored

	cut cut // for the newest backup that this replica has heard of

	// What the leader's last response showed while this replica follows.
	outdated        bool // see Outdated
	openBeforeStart bool // see Answer
}

// ackEntry is an append that waits for its acknowledgment.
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

// New wraps an open log in a replica without a role. It sets the log's listener. The caller still owns the log.
func New(l *log.Log) *Replica {
	r := &Replica{log: l, wakers: wakers{}, tails: wakers{}, isrDue: func() {}}
	r.core = core.NewReplica[ackEntry](protocolLog{l, r.History()})
	r.core.StartAt(l.HighWatermark())
	l.SetListener(r.logMoved)
	return r
}

// Log is the replica's log.
func (r *Replica) Log() *log.Log { return r.log }

// OnISR sets a function to call when a follower has caught up, so that the owner can call ProposeISR. The function is
// called without locks, and must not block. Set it before the replica leads.
func (r *Replica) OnISR(due func()) { r.isrDue = due }

// Lead makes this replica on broker self the leader, with the state in view. It records the epoch in the log before
// serving anything (replication.md 10.7). If it already leads in that epoch, it only adopts the rest of view.
func (r *Replica) Lead(self int32, view core.View, now time.Time) error {
	r.role.Lock()
	defer r.role.Unlock()
	if known, err := r.adopt(view, now); err != nil {
		return err
	} else if known {
		return r.applyTier()
	}
	r.stepDown(ErrNotLeader, false) // pending acknowledgments belong to an earlier epoch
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

// adopt applies a view if this replica already leads in its epoch.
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

// Follow makes this replica a follower of leader, and reports whether that changed anything.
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

// Resign drops the replica's role, because the partition has no leader in epoch. Pending acknowledgments fail with
// ErrNotLeader, although their batches may survive under the next leader.
func (r *Replica) Resign(epoch core.LeaderEpoch) {
	r.role.Lock()
	defer r.role.Unlock()
	r.stepDown(ErrNotLeader, false)
	r.mu.Lock()
	r.core.Resign(epoch)
	r.mu.Unlock()
}

// GiveUp fails all pending acknowledgments with ErrNotLeader, for when this replica may have been replaced. Their
// batches may still be committed. It also wakes waiting readers, but keeps the role.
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

// Append writes one or more validated batches at the end of the log. On an error nothing was written and waiter is not
// called. Otherwise, unless acks is AcksNone, waiter is called once with the outcome, possibly before Append returns. A
// duplicate of a remembered batch is not written again, and is acknowledged like the original (replication.md 16).
func (r *Replica) Append(batch []byte, acks Acks, waiter AckWaiter) (log.Appended, error) {
	return r.AppendIf(batch, acks, waiter, nil)
}

// SetMirrored makes the replica accept only appends with log.AppendOptions.Mirrored, or only the others.
func (r *Replica) SetMirrored(mirrored bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mirrored = mirrored
}

// Guard validates an append atomically with the append itself, and returns its options. It must not block.
type Guard func(leaderEpoch int32) (log.AppendOptions, error)

// AppendIf is like Append, but first calls guard, if not nil, and returns its error.
func (r *Replica) AppendIf(batch []byte, acks Acks, waiter AckWaiter, guard Guard) (log.Appended, error) {
	r.log.AwaitRoom() // before the lock, which logMoved needs for the group commit to end
	r.mu.Lock()
	var options log.AppendOptions
	err := r.core.MayAppend(acks == AcksAll)
	if r.restoring.Load() {
		err = ErrNotLeader
	}
	if err == nil && guard != nil {
		options, err = guard(int32(r.core.Epoch()))
	}
	switch {
	case err != nil || options.Mirrored == r.mirrored:
	case r.mirrored:
		err = config.ErrMirrorTopic
	default:
		err = ErrNotLeader // the topic was promoted, so the mirror has no leader to copy to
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

// AckEarlier is for a batch that was appended in a leader epoch, but whose acknowledgment failed with ErrNotLeader. If this
// leader's log has the batch, it acknowledges it as with AcksAll and returns true. Otherwise the batch must be appended again.
func (r *Replica) AckEarlier(epoch int32, appended log.Appended, waiter AckWaiter) (found bool, _ error) {
	r.mu.Lock()
	err := r.core.MayAppend(true)
	known, end := r.History().EpochEnd(epoch)
	if err == nil && core.LeaderEpoch(epoch) > r.core.Epoch() {
		err = ErrNotLeader // it has been replaced, and does not know yet
	}
	found = err == nil && known == epoch && end >= appended.Next
	acked := found && !r.core.Wait(true, appended.Next, ackEntry{appended, waiter})
	r.mu.Unlock()
	if acked {
		waiter.Acked(appended, nil)
	}
	return found, err
}

// logMoved is called when the log's durable end or start offset has advanced, or when the log has failed.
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
		if r.core.Following() || start > r.start { // the fetcher waits for durability, and followers wait for a new log start
			woken = append(woken, r.tails.take()...)
		}
		r.start = start
	}
	r.mu.Unlock()
	wake(woken)
	for _, e := range acked {
		e.waiter.Acked(e.appended, reason)
	}
}

// advanceLocked raises the high watermark as far as the maximal ISR allows. After releasing the lock, the caller must
// wake the returned wakers, and then complete the requests from core's TakeAcked. In that order, a fetch that follows an
// acknowledgment does not skip the partition as idle.
func (r *Replica) advanceLocked() (woken []Waker) {
	if !r.core.Advance() {
		return nil
	}
	r.log.SetHighWatermark(r.core.HighWatermark())
	return r.wakers.take()
}

// WakeAbove registers w to be woken once when the high watermark exceeds hw, or the replica changes its role or fails.
// If that has already happened, it returns false instead.
func (r *Replica) WakeAbove(hw int64, w Waker) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.core.Leader() == nil && !r.core.Following() || r.core.HighWatermark() > hw {
		return false
	}
	r.wakers[w] = struct{}{}
	return true
}

// WakeFollower is the version of WakeAbove for a follower's fetch. It waits for the log's end or start to exceed those in
// seen.
func (r *Replica) WakeFollower(seen Offsets, w Waker) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.core.Leader() == nil || r.log.EndOffset() > seen.End || r.log.StartOffset() > seen.Start {
		return false
	}
	r.tails[w] = struct{}{}
	return true
}

// Forget unregisters w. A concurrent Wake may still arrive.
func (r *Replica) Forget(w Waker) {
	r.mu.Lock()
	delete(r.wakers, w)
	delete(r.tails, w)
	r.mu.Unlock()
}

// Offsets returns a consistent snapshot of the replica's offsets.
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

// LeaderOffsets is like Offsets, but first checks the client's leader epoch, which may be AnyEpoch. It checks the epoch
// before leadership, so that a stale client learns that it is stale.
func (r *Replica) LeaderOffsets(current int32) (Offsets, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.core.CheckEpoch(core.LeaderEpoch(current)); err != nil {
		return Offsets{}, err
	}
	if r.core.Leader() == nil || r.restoring.Load() {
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
