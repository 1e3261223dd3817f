package kafka

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/internal/security/quota"
	"github.com/chronik-stream/chronik/partition"
	"github.com/chronik-stream/chronik/partition/lag"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/partition/manager"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire"
	"github.com/chronik-stream/chronik/wire/record"
)

// Fetch (1), v0-v18. KIP-74, 98, 107, 227, 320, 516, 595.
//
// A fetch that finds less than min.bytes is parked without a goroutine. It waits in each of its partitions and in the
// deadline queue, and reads again when any of them wakes it. Records are sent as ranges of segment files, and only
// clients below v4 get converted copies. Followers use the peer port, so a replica ID is rejected here.
func (a *API) fetch(r *wire.Request) {
	req := r.Body.(*kmsg.FetchRequest)
	if replica := max(req.ReplicaID, req.ReplicaState.ID); replica >= 0 {
		r.Reply(wire.ErrorResponse(req, kerr.ClusterAuthorizationFailed.Code))
		return
	}
	limits := a.limits(r)
	if limits != nil && a.throttled(r, limits, req) {
		return
	}
	a.startFetch(r, a.sessions, limits, nil)
}

// How long a follower's fetch waits for records when only the high watermark or the log start offset has changed. The
// watermark's advance released acks, so those producers are about to send their next batch, which the same response can
// carry. The wait is short only where a reader on the follower, or a deletion, depends on the change.
const (
	tellPromptly = time.Millisecond
	tellLazily   = 100 * time.Millisecond
)

// startFetch serves a consumer, or with follower the replicas of another broker.
func (a *API) startFetch(r *wire.Request, sessions *fetchSessions, limits *quota.Limits, follower *follower) {
	req := r.Body.(*kmsg.FetchRequest)
	plan, code := sessions.open(r.Session, req)
	if code != 0 {
		resp := kmsg.NewFetchResponse()
		resp.ErrorCode = code
		r.Reply(&resp)
		return
	}
	op := &fetchOp{api: a, r: r, req: req, plan: plan, limits: limits, follower: follower}
	r.SetPoll(op)
	op.run()
}

// interrupting wraps the handler of a request with which a consumer finds its leader, coordinator or position. Responses go
// in order, so each of these would otherwise add the wait of a parked fetch to a failover.
func interrupting(handle func(*wire.Request)) func(*wire.Request) {
	return func(r *wire.Request) {
		handle(r)
		r.InterruptPolls()
	}
}

// fetchOp is one Fetch request, from its first read of the logs to its response.
type fetchOp struct {
	api  *API
	r    *wire.Request
	req  *kmsg.FetchRequest
	plan fetchPlan

	limits   *quota.Limits // of a consumer, or nil
	follower *follower     // nil for a consumer

	mu      sync.Mutex // guards the fields below
	state   fetchState
	ending  bool          // the wait is over: the next read responds with whatever it finds
	hasty   time.Duration // what the wait was shortened to, or 0
	timer   *deadline.Entry
	unwatch func() bool          // cancels the watch on the connection; may be nil
	parked  []*manager.Partition // where Wake is registered

	downloads []func() bool // each cancels the wakeup by one download
}

type fetchState uint8

const (
	fetchLooking fetchState = iota
	fetchParked
	fetchDone
)

// fetchedPartition is the result of one read of one partition.
type fetchedPartition struct {
	want   *wantedPartition
	host   *manager.Partition
	result partition.ReadResult
	leader raftmeta.Partition // the leader, for clients that came to the wrong broker
	// preferred is the broker that the client should read from, -1 for this one.
	preferred int32
	err       error
	download  context.Context // ends when tiered storage has the records ready; nil if none are awaited
}

// run checks the partitions until the request is completed or parked. The connection's reader calls it first, and each
// wake-up of a parked request calls it again on a new goroutine.
func (op *fetchOp) run() {
	for {
		if op.follower != nil && op.r.Context().Err() != nil {
			op.abandon() // an interrupted fetch no longer shows its follower's position
			return
		}
		found := op.look()
		if ended := op.r.Session.Ended; ended != nil && ended() { // while the fetch was parked
			release(found)
			op.done()
			op.r.Close(errLoginRevoked)
			return
		}
		if op.complete(found) {
			op.answer(found)
			return
		}
		release(found)
		if op.park(found) {
			return
		}
	}
}

// complete reports whether the result of a read should be sent as the response.
func (op *fetchOp) complete(found []fetchedPartition) bool {
	bytes, readable := 0, op.plan.hasIdle
	tellWithin := maxFetchWait
	for i := range found {
		f := &found[i]
		if f.err != nil && op.follower == nil && waitsBeside(f.err) {
			continue
		}
		readable = true
		if f.err != nil || f.result.Diverging != nil || f.preferred >= 0 || op.passes(f) {
			return op.done()
		}
		tellWithin = min(tellWithin, op.tellWithin(f))
		bytes += f.result.View.Size()
	}
	op.mu.Lock()
	ending := op.ending
	op.mu.Unlock()
	enough := bytes >= op.minBytes() || !readable || op.req.MaxWaitMillis <= 0
	if op.follower == nil && downloads(found) {
		enough = enough && bytes > 0
	}
	if enough || ending {
		return op.done()
	}
	if tellWithin < maxFetchWait {
		op.hasten(tellWithin)
	}
	return false
}

// tellWithin returns how soon a follower must learn of a partition's offsets, even without records.
func (op *fetchOp) tellWithin(f *fetchedPartition) time.Duration {
	switch offsets := &f.result.Offsets; {
	case op.follower == nil:
		return maxFetchWait
	case offsets.Start > f.want.toldStart:
		return tellPromptly
	case offsets.HighWatermark <= f.want.toldHW:
		return maxFetchWait
	case f.host.Config().Searchable || op.api.settings.Broker().RackAwareFetch:
		return tellPromptly
	}
	return tellLazily
}

// waitsBeside reports whether a partition's error should not end the wait for the other partitions. With these errors
// the client can only retry, and would do so immediately. A follower has to retry, since it may learn of a new topic
// before its leader does.
func waitsBeside(err error) bool {
	for _, lasting := range []error{kerr.UnknownTopicOrPartition, kerr.UnknownTopicID, kerr.UnsupportedCompressionType, partition.ErrStorage} {
		if errors.Is(err, lasting) {
			return true
		}
	}
	return false
}

// hasten shortens the wait, unless it is already as short.
func (op *fetchOp) hasten(wait time.Duration) {
	op.mu.Lock()
	defer op.mu.Unlock()
	if op.hasty != 0 && op.hasty <= wait {
		return
	}
	op.hasty = wait
	at, latest := op.api.now().Add(wait), op.r.Received.Add(op.maxWait(nil))
	if at.After(latest) {
		at = latest
	}
	op.api.polls.Stop(op.timer)
	op.timer = op.api.polls.At(at, op.Interrupt)
}

// abandon ends a request whose connection is gone.
func (op *fetchOp) abandon() {
	op.done()
	op.r.NoReply()
}

func (op *fetchOp) minBytes() int {
	least := int(op.req.MinBytes)
	if op.req.Version >= 3 {
		least = min(least, int(op.req.MaxBytes))
	}
	return least
}

func (op *fetchOp) done() bool {
	op.mu.Lock()
	defer op.mu.Unlock()
	op.state = fetchDone
	op.api.polls.Stop(op.timer)
	if op.unwatch != nil {
		op.unwatch()
	}
	for _, h := range op.parked {
		h.Replica.Forget(op)
	}
	op.parked = nil
	op.plan.watchIdle(nil)
	op.watchDownloadsLocked(nil)
	return true
}

// A parked fetch holds memory, and a client may ask it to wait for 24 days.
const (
	maxFetchWait = 5 * time.Minute
	// briefFetchWait is the longest wait for which the connection is not watched, which saves allocations.
	briefFetchWait = time.Second
)

// park registers the request with its partitions. It returns false if a partition has changed or the wait has ended
// since the last read, which must then be repeated.
func (op *fetchOp) park(found []fetchedPartition) bool {
	op.mu.Lock()
	defer op.mu.Unlock()
	if op.ending { // nothing would wake it: the deadline fires only once
		return false
	}
	op.state = fetchParked
	if op.timer == nil {
		wait := op.maxWait(found)
		op.timer = op.api.polls.At(op.r.Received.Add(wait), op.Interrupt)
		if wait > briefFetchWait {
			op.unwatch = context.AfterFunc(op.r.Context(), op.Interrupt)
		}
	}
	op.watchDownloadsLocked(found)
	op.parked = op.parked[:0]
	for i := range found {
		if found[i].err != nil {
			continue
		}
		op.parked = append(op.parked, found[i].host)
		if !op.watch(&found[i], op) {
			op.state = fetchLooking
			return false
		}
	}
	if !op.plan.watchIdle(op) {
		op.state = fetchLooking
		return false
	}
	return true
}

// watch registers w to be woken when a partition differs from what was read. It returns false if it already does.
func (op *fetchOp) watch(f *fetchedPartition, w partition.Waker) bool {
	replica, seen := f.host.Replica, f.result.Offsets
	return replica.WakeAbove(seen.HighWatermark, w) && (op.follower == nil || replica.WakeFollower(seen, w))
}

// Wake implements partition.Waker.
func (op *fetchOp) Wake() { op.resume(false) }

// Interrupt implements wire.Poll. The deadline and the end of the connection call it too.
func (op *fetchOp) Interrupt() { op.resume(true) }

func (op *fetchOp) resume(ending bool) {
	op.mu.Lock()
	defer op.mu.Unlock()
	op.ending = op.ending || ending
	if op.state != fetchParked {
		return // the read in progress, or the response, covers it
	}
	op.state = fetchLooking
	op.api.tasks.Go(op.run)
}

// fetchBudget is the remaining size of a response while partitions are read in request order.
type fetchBudget struct {
	bytes int
	empty bool // the response has no records yet, so the next batch is included whatever its size (KIP-74)
}

func (op *fetchOp) look() []fetchedPartition {
	img, who := op.api.meta.Image(), op.api.caller(op.r) // on every read, because a permission may have been revoked
	budget := fetchBudget{bytes: op.api.settings.Broker().FetchMaxBytes, empty: true}
	if op.limits != nil {
		budget.bytes = min(budget.bytes, op.limits.AtOnce(raftmeta.ConsumerByteRate))
	}
	if op.req.Version >= 3 {
		budget.bytes = min(budget.bytes, max(int(op.req.MaxBytes), 0))
	}
	if op.req.Version < firstFetchWithMarkers && op.api.memory != nil {
		budget.bytes = min(budget.bytes, int(op.api.memory.Largest()/conversionShare))
	}
	op.plan.addWoken()
	found := make([]fetchedPartition, len(op.plan.wanted))
	for i := range found {
		f := &found[i]
		f.want, f.preferred = op.plan.wanted[i], -1
		op.read(img, who, f, &budget)
	}
	return found
}

func (op *fetchOp) read(img *raftmeta.Image, who caller, f *fetchedPartition, budget *fetchBudget) {
	topic, err := op.topic(img, who, f.want.topic)
	if err != nil {
		f.err = err
		return
	}
	if n := f.want.number; n >= 0 && int(n) < len(topic.Partitions) {
		f.leader = topic.Partitions[n]
	}
	f.host, f.err = op.api.lookup(topic, f.want.number)
	if f.err != nil {
		return
	}
	if zstdNeedsNewer(f.host, op.req.Version) {
		f.err = refuse(kerr.UnsupportedCompressionType, "the topic is stored with zstd, which clients below Fetch v10 cannot read")
		return
	}
	size := max(min(int(f.want.MaxBytes), budget.bytes), 0)
	if op.follower != nil {
		f.result, f.err = op.follower.read(op.api, f, size, budget.empty, op.api.now())
	} else if f.preferred = op.api.closest(img, f, op.req.Rack, op.r.Session.Listener); f.preferred >= 0 {
		f.result.Offsets, f.err = f.host.Replica.LeaderOffsets(f.want.CurrentEpoch)
	} else {
		f.result, f.err = f.host.Replica.Read(op.readRequest(f, f.want.Offset, size, budget.empty))
		if errors.Is(f.err, partition.ErrTiered) {
			op.readTiered(f, size, budget.empty)
		}
	}
	switch {
	case errors.Is(f.err, partition.ErrClosed), op.isAhead(f), op.isStranded(f):
		f.err = partition.ErrNotLeader
	case op.isOfAnotherTopic(f):
		f.err = fmt.Errorf("%w: the reader's records are of an earlier topic of this name", log.ErrOffsetOutOfRange)
	case op.follower == nil && f.want.Offset >= 0 && f.want.Offset < f.result.Offsets.Start && errors.Is(f.err, log.ErrOffsetOutOfRange):
		if end := f.host.Replica.Log().DeletedEnd(f.result.Offsets.Start); f.want.Offset < end {
			f.host.NoteGap(lag.Gap{From: f.want.Offset, Start: end})
		}
	}
	if n := f.result.View.Size(); n > 0 {
		budget.bytes -= n
		budget.empty = false
	}
}

func (op *fetchOp) readRequest(f *fetchedPartition, from int64, maxBytes int, atLeastOne bool) partition.ReadRequest {
	return partition.ReadRequest{
		From: from, MaxBytes: maxBytes, AtLeastOne: atLeastOne,
		CurrentEpoch: f.want.CurrentEpoch, LastFetchedEpoch: f.want.LastFetchedEpoch,
		Isolation: op.isolation(), FromFollower: op.req.Version >= firstFetchFromFollower,
		Markers: op.req.Version >= firstFetchWithMarkers,
	}
}

// isolation returns how far a consumer may read. Clients that predate transactions get only committed records.
func (op *fetchOp) isolation() partition.Isolation {
	if op.req.Version < firstFetchWithMarkers {
		return partition.ReadCommitted
	}
	return partition.Isolation(op.req.IsolationLevel)
}

// isAhead reports whether a replica that may have been replaced would rewind a consumer, because the consumer has read
// past this log's end or has a diverging history. Such a consumer comes from the next leader, and its position is valid
// (I18).
func (op *fetchOp) isAhead(f *fetchedPartition) bool {
	beyond := errors.Is(f.err, log.ErrOffsetOutOfRange) && f.want.Offset > f.result.Offsets.End
	if op.follower != nil || !beyond && f.result.Diverging == nil {
		return false
	}
	return op.api.mayBeReplaced(f.host, f.result.Offsets.LeaderEpoch)
}

// isStranded reports a consumer that would wait here in vain, because new records go to the next leader. Records that
// this broker has are still served.
func (op *fetchOp) isStranded(f *fetchedPartition) bool {
	return op.follower == nil && f.err == nil && f.result.View.Size() == 0 && f.download == nil &&
		len(f.leader.Replicas) > 1 && op.api.lostContact()
}

// isOfAnotherTopic reports whether a consumer has records from a later leader epoch than this partition ever had. They
// came from a deleted topic of the same name, so the consumer must start over according to its reset policy. If it got
// an unknown-epoch error, it would retry forever.
func (op *fetchOp) isOfAnotherTopic(f *fetchedPartition) bool {
	return op.follower == nil && errors.Is(f.err, partition.ErrLaterHistory) && !op.api.mayBeReplaced(f.host, f.result.Offsets.LeaderEpoch)
}

// mayBeReplaced reports whether other brokers may now have newer data for a partition than a replica that responded in
// a leader epoch. Call it after the result has been read, because it relies on this node's metadata being current.
func (a *API) mayBeReplaced(h *manager.Partition, epoch int32) bool {
	if a.cluster.MayBeFenced() {
		return true
	}
	topic, ok := a.meta.Image().TopicByID(h.Key.Topic)
	return !ok || topic.Partitions[h.Key.Number].LeaderEpoch != epoch
}

// topic looks up a topic of the fetch. A follower can fetch the topics of all tenants.
func (op *fetchOp) topic(img *raftmeta.Image, who caller, ref topicRef) (*raftmeta.Topic, error) {
	if op.follower == nil {
		return op.api.resolve(img, who, acl.Read, ref)
	}
	if t, ok := img.TopicByID(ref.id); ok {
		return t, nil
	}
	return nil, errUnknownTopicID
}

// zstdNeedsNewer reports whether the topic's compression requires a newer Fetch version than the client's.
func zstdNeedsNewer(h *manager.Partition, version int16) bool {
	return version < 10 && h.Config().CompressionType == record.Zstd.String()
}

func (op *fetchOp) answer(found []fetchedPartition) {
	enc := newFetchEncoder(op.req.Version, op.plan.sessionID, len(found))
	for i := range found {
		f := &found[i]
		out := op.outcome(f)
		if op.plan.skip(f.want, out) {
			f.result.View.Release()
			continue
		}
		var err error
		out.producers, err = op.producersFor(f) // only now, because it may read a segment
		if err != nil {
			f.err = err
			out = op.outcome(f)
			op.plan.skip(f.want, out)
		}
		if op.follower != nil && f.err == nil && f.want.Offset < f.result.Offsets.HighWatermark {
			out.logBytes = f.host.Replica.Log().Size()
		}
		enc.add(f.want.topic, out)
	}
	op.idle(found)
	op.api.metrics.fetched(op.r.Session.Tenant, enc.recordBytes)
	if op.limits != nil {
		op.limits.Take(raftmeta.ConsumerByteRate, float64(enc.recordBytes), time.Now())
	}
	op.r.ReplyParts(enc.finish(op.r.ThrottleMillis()), func() { release(found) })
}

// outcome returns one partition's part of the response, with records converted for clients that need it.
func (op *fetchOp) outcome(f *fetchedPartition) fetchOutcome {
	out := fetchOutcome{partition: f.want.number, offsets: f.result.Offsets, diverging: f.result.Diverging, purge: f.result.Purge, preferred: f.preferred}
	switch {
	case f.err != nil:
	case op.passes(f):
		out.converted, f.err = passage(f)
	case op.req.Version < firstFetchWithMarkers && f.result.View.Size() > 0:
		out.converted, f.err = op.downConvert(f)
	default:
		out.view = f.result.View
	}
	if f.err == nil {
		return out
	}
	out.code = op.api.codeOf(f.err)
	if out.code == kerr.KafkaStorageError.Code && op.req.Version <= 5 {
		out.code = kerr.NotLeaderForPartition.Code // older clients do not know the newer error code
	}
	if out.code != kerr.OffsetOutOfRange.Code {
		out.offsets = partition.Offsets{Start: -1, HighWatermark: -1, LastStable: -1}
	}
	if out.code == kerr.NotLeaderForPartition.Code || out.code == kerr.FencedLeaderEpoch.Code {
		if f.leader.Leader != op.api.nodeID { // do not redirect to this node, which has just rejected the fetch
			out.endpoint = op.api.leaderSeen(op.r, f.leader.Leader)
			if out.endpoint != nil {
				out.leader = &f.leader
			}
		}
	}
	return out
}

// firstFetchWithMarkers is the first version whose clients read batches of magic 2, and skip control batches.
const firstFetchWithMarkers = 4

// passes reports whether a partition has no records to return although its reader is not at the end, because compaction
// or deletion left nothing in between.
func (op *fetchOp) passes(f *fetchedPartition) bool {
	return op.req.Version >= firstFetchWithMarkers && f.result.View.Size() == 0 && f.result.Next > f.want.Offset
}

// passage builds a control batch that ends where the reader should continue. Every client skips a control batch without
// showing it to the application. An empty response would leave the reader waiting for an end that it never reaches, and
// an empty batch, such as compaction leaves, makes many clients refetch immediately.
func passage(f *fetchedPartition) ([]byte, error) {
	batch, err := record.AppendMarker(nil, record.Producer{ID: record.NoProducer, Epoch: -1}, record.Marker{Commit: true}, record.NoTimestamp)
	if err != nil {
		return nil, err
	}
	last := f.result.Next - 1
	record.Batch(batch).Stamp(last, f.host.Replica.History().EpochAt(last))
	return batch, nil
}

const (
	// conversionGrowth is how much larger than its batch a message set can be: an empty record takes 7 bytes, an empty
	// message 34.
	conversionGrowth = 5
	// One fetch of an old client reads at most 1/conversionShare of a tenant's memory, so that its conversion always
	// fits.
	conversionShare = 64
)

// downConvert copies a view as a message set of magic 0 or 1.
func (op *fetchOp) downConvert(f *fetchedPartition) ([]byte, error) {
	if !f.host.Config().MessageDownconversion {
		return nil, refuse(kerr.UnsupportedVersion, "message.downconversion.enable is false for this topic")
	}
	magic := int8(0)
	if op.req.Version >= 2 {
		magic = 1
	}
	var converted []byte
	err := op.api.withOpenRecords(op.r, conversionGrowth*f.result.View.Size(), func(limits record.Limits) error {
		batches, err := f.result.View.Bytes(nil)
		if err == nil {
			batches, err = log.SetOf(f.result.View.Aborted()).Remove(batches)
		}
		if err == nil {
			converted, err = record.DownConvert(batches, magic, f.want.Offset, int(f.want.MaxBytes), limits)
		}
		return err
	})
	if errors.Is(err, errNoMemoryToOpen) || op.r.Reserve(textCopies*int64(len(converted))) != nil {
		return nil, nil // these clients have no error code for this, and simply fetch again
	}
	return converted, err
}

func release(found []fetchedPartition) {
	for i := range found {
		found[i].result.View.Release()
	}
}

// wantedPartition is one partition of a fetch, as its session remembers it.
type wantedPartition struct {
	topic            topicRef
	number           int32
	CurrentEpoch     int32
	Offset           int64
	LastFetchedEpoch int32
	LogStart         int64 // the follower's log start offset
	MaxBytes         int32

	// The offsets that the session last sent to the client for this partition.
	toldHW, toldStart int64

	inSession *sessionPartition // nil without a session
}

func wanted(topic topicRef, p *kmsg.FetchRequestTopicPartition, version int16) wantedPartition {
	w := wantedPartition{
		topic: topic, number: p.Partition, Offset: p.FetchOffset, LogStart: p.LogStartOffset, MaxBytes: p.PartitionMaxBytes,
		CurrentEpoch: partition.AnyEpoch, LastFetchedEpoch: partition.AnyEpoch, toldHW: -1, toldStart: -1,
	}
	if version >= 9 {
		w.CurrentEpoch = p.CurrentLeaderEpoch
	}
	if version >= 12 {
		w.LastFetchedEpoch = p.LastFetchedEpoch
	}
	return w
}

// firstFetchWithIDs is the first version that names topics by their ids (KIP-516).
const firstFetchWithIDs = 13

func refOf(topic string, id [16]byte, byID bool) topicRef { return topicRef{topic, uuid.ID(id), byID} }
