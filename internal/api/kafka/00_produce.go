package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/partition"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/partition/manager"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire"
	"github.com/chronik-stream/chronik/wire/batches"
	"github.com/chronik-stream/chronik/wire/record"
)

// Produce (0), v0-v13. KIP-98, 110, 467, 516, 890, 951.
//
// The handler appends to every partition before it returns, so that a connection's requests reach the log in order. The
// response follows when the acknowledgments are in. Message sets of magic 0 and 1 (below v3) are converted to a batch
// of magic 2. Transactions are handled in 00_produce_txn.go.
//
// The request and response are decoded and encoded by hand (00_produce_codec.go), and per-request state is reused.
// Small requests are frequent, and this work is half of their cost.
func (a *API) produce(r *wire.Request) {
	op := produceOps.Get().(*produceOp)
	op.api, op.r = a, r
	op.read(r.Raw)
	rejected := a.chargeProduce(r)
	if rejected != nil && op.acks == 0 {
		op.free()
		r.Close(rejected)
		return
	}
	op.appendAll(rejected)
	if op.acks == 0 {
		op.finishSilently()
		return
	}
	op.arm()
}

var produceOps = sync.Pool{New: func() any { return new(produceOp) }}

// produceOp is one Produce request, from its appends to its response.
type produceOp struct {
	api     *API
	r       *wire.Request
	acks    int16
	timeout time.Duration
	topics  []producedTopic
	txn     producedTxn

	mu      sync.Mutex // guards the fields below
	parts   []producedPart
	brokers []*raftmeta.Broker // the leaders that parts redirect the client to
	pending int                // outstanding acknowledgments, plus one while partitions are being appended
	sent    bool               // late acknowledgments no longer matter
	timer   *deadline.Entry
}

// producedTopic is a topic of the request, whose partitions follow one another in produceOp.parts.
type producedTopic struct {
	topicRef // its name aliases the request's buffer until the topic is found
	parts    int
}

// producedPart is one partition of the request and of the response. Until its batch is acknowledged its code is
// REQUEST_TIMED_OUT, which stands if no acknowledgment comes.
type producedPart struct {
	op      *produceOp
	topic   *raftmeta.Topic // nil if there is none
	number  int32
	records []byte // aliases the request's buffer; invalid after the handler returns

	code        int16
	base, start int64
	appendTime  int64
	refused     *producedError      // details of an error, or nil
	leader      *raftmeta.Partition // the current leader, if the client must be redirected (KIP-951)
}

// codeTimedOut is the code of a partition that has not been acknowledged.
var codeTimedOut = kerr.RequestTimedOut.Code

// producedError holds the details of an error in a response, besides its code.
type producedError struct {
	message string
	records []record.RecordError
}

// Acked implements partition.AckWaiter.
func (p *producedPart) Acked(appended log.Appended, err error) {
	op := p.op
	op.mu.Lock()
	if !op.sent {
		p.code = op.api.codeOf(err)
		if err == nil {
			p.base, p.start = appended.Base, appended.StartOffset
			if appended.Duplicate { // as in Kafka, also for topics with CreateTime
				p.appendTime = appended.MaxTimestamp
			}
		} else {
			p.appendTime = record.NoTimestamp
		}
		if errors.Is(err, partition.ErrNotLeader) {
			op.pointLocked(p)
		}
	}
	op.mu.Unlock()
	op.countDone()
}

// appendAll appends to every partition, or fails each with rejected if that is not nil.
func (op *produceOp) appendAll(rejected error) {
	op.pending = 1 + len(op.parts)
	img, tenant, next := op.api.meta.Image(), op.r.Session.Tenant, 0
	for i := range op.topics {
		t := &op.topics[i]
		topic, err := op.api.resolveToWrite(op.r, img, t.topicRef)
		if err != nil && !errors.Is(err, errTopicForbidden) {
			topic, err = op.api.awaitTopic(op.r.Context(), op.api.caller(op.r), t.topicRef, op.untilKnown())
		}
		if err == nil && tenant != "" {
			err = cmp.Or(op.api.checkStorage(tenant), rejected)
		}
		t.keep(topic)
		for range t.parts {
			p := &op.parts[next]
			next++
			p.topic = topic
			partErr := err
			if partErr == nil {
				partErr = op.appendOne(p)
			}
			if partErr != nil {
				op.refuse(p, partErr)
			}
		}
	}
}

// appendOne validates and appends one partition's records. On an error the log is as it was.
func (op *produceOp) appendOne(p *producedPart) error {
	if op.acks < -1 || op.acks > 1 {
		return refuse(kerr.InvalidRequiredAcks, fmt.Sprintf("acks=%d is none of -1, 0 and 1", op.acks))
	}
	w := write{op.r.Context(), op.r.Received, p.topic, p.number, partition.Acks(op.acks)}
	h, err := op.api.writableReplica(w)
	if err != nil {
		return err
	}
	size := len(p.records)
	valid, err := op.validate(p.records, h.Config())
	if err != nil {
		return err
	}
	if len(valid.Batch) == 0 { // an old client sent an empty message set
		p.Acked(log.Appended{Base: h.Replica.Offsets().End}, nil)
		return nil
	}
	var guard partition.Guard
	if valid.Batch.IsTransactional() {
		guard, err = op.guardOf(h, valid.Batch)
		if err != nil {
			return err
		}
	}
	guard = op.api.withSchemaCheck(w, h, op.r, valid.Batch, guard)
	p.appendTime = valid.AppendTime
	if err := op.api.appendValid(w, h, valid.Batch, size, p, guard); err != nil {
		return err
	}
	if w.acks == partition.AcksNone {
		op.countDone()
	}
	return nil
}

// write is a request to append to one partition, from a Kafka client or from a Producer.
type write struct {
	ctx      context.Context
	received time.Time
	topic    *raftmeta.Topic
	number   int32
	acks     partition.Acks
}

// comesToLead reports whether a write that has failed with err came just before this node became the leader.
func (a *API) comesToLead(w write, err error) bool {
	return errors.Is(err, partition.ErrNotLeader) &&
		a.host.ComesToLead(w.ctx, manager.Key{Topic: w.topic.ID, Number: w.number}, w.received.Add(earlyWait))
}

func (a *API) writableReplica(w write) (*manager.Partition, error) {
	if err := checkWritable(w.topic); err != nil { // the replica checks too, but only after the partition has joined a transaction
		return nil, err
	}
	h, err := a.lookup(w.topic, w.number)
	if a.comesToLead(w, err) {
		h, err = a.lookup(w.topic, w.number)
	}
	if err == nil && w.acks == partition.AcksAll && a.cluster.OutOfTouch() {
		return nil, partition.ErrNotLeader // see watchTouch
	}
	return h, err
}

// appendValid appends a validated batch, which had size bytes when it arrived, as partition.Replica.AppendIf does.
func (a *API) appendValid(
	w write, h *manager.Partition, batch []byte, size int, waiter partition.AckWaiter, guard partition.Guard,
) error {
	appended, err := h.Replica.AppendIf(batch, w.acks, waiter, guard)
	if a.comesToLead(w, err) {
		appended, err = h.Replica.AppendIf(batch, w.acks, waiter, guard)
	}
	if err == nil {
		a.metrics.produced(w.topic.Tenant, size, int(appended.Next-appended.Base))
		h.Replica.Log().Pace()
	}
	return err
}

// validate reserves memory first if the records have to be decompressed or converted.
func (a *API) validate(
	memory lender, records []byte, version int16, rules record.Rules,
) (valid record.Validated, err error) {
	if !rules.Opens(records) {
		return record.ValidateProduce(records, version, rules)
	}
	err = a.withOpenRecords(memory, len(records), func(limits record.Limits) (err error) {
		rules.Limits = limits
		valid, err = record.ValidateProduce(records, version, rules)
		return err
	})
	return valid, err
}

// refuse fails a partition with err.
func (op *produceOp) refuse(p *producedPart, err error) {
	p.code, p.appendTime = op.api.codeOf(errorForVersion(op.r, err)), record.NoTimestamp
	p.refused = &producedError{message: err.Error()}
	var invalid *record.ProduceError
	if errors.As(err, &invalid) && op.r.Reserve(entryBytes*int64(len(invalid.RecordErrors))) == nil {
		p.refused.records = invalid.RecordErrors
	}
	if p.topic != nil && errors.Is(err, partition.ErrNotLeader) {
		op.mu.Lock()
		op.pointLocked(p)
		op.mu.Unlock()
	}
	op.countDone()
}

// pointLocked adds the partition's current leader and its address to the response (KIP-951). The client goes there
// immediately instead of refreshing its metadata, which clients do only every few seconds. This node, which just
// rejected the batch, is named only if it became the leader after the request arrived.
func (op *produceOp) pointLocked(p *producedPart) {
	img := op.api.meta.Image()
	topic, ok := img.TopicByID(p.topic.ID)
	if !ok || op.r.Version < produceEndpoints || int(p.number) >= len(topic.Partitions) {
		return
	}
	now := &topic.Partitions[p.number]
	leader := op.api.leaderSeen(op.r, now.Leader)
	if leader == nil || leader.ID == op.api.nodeID && now.LeaderEpoch == p.topic.Partitions[p.number].LeaderEpoch {
		return
	}
	p.leader = now
	if !slices.ContainsFunc(op.brokers, func(b *raftmeta.Broker) bool { return b.ID == leader.ID }) {
		op.brokers = append(op.brokers, leader)
	}
}

// countDone marks one partition as done, and sends the response after the last one. The caller must not use op
// afterward.
func (op *produceOp) countDone() {
	op.mu.Lock()
	op.pending--
	last := op.pending == 0 && !op.sent && op.acks != 0
	op.sent = op.sent || last
	timer := op.timer
	op.mu.Unlock()
	if !last {
		return
	}
	unwatched := timer == nil || op.api.deadlines.Stop(timer)
	op.r.ReplyBody(op)
	if unwatched { // otherwise the pending timeOut call still needs op
		op.free()
	}
}

// free returns op to the pool.
func (op *produceOp) free() {
	clear(op.topics)
	clear(op.parts)
	clear(op.brokers)
	op.api, op.r, op.timer, op.sent, op.txn = nil, nil, nil, false, producedTxn{}
	op.topics, op.parts, op.brokers = op.topics[:0], op.parts[:0], op.brokers[:0]
	produceOps.Put(op)
}

// arm releases the appender's hold on the response, and starts the timeout for the outstanding acknowledgments.
func (op *produceOp) arm() {
	op.mu.Lock()
	if op.pending > 1 {
		op.timer = op.api.deadlines.At(time.Now().Add(op.ackWait()), op.timeOut)
	}
	op.mu.Unlock()
	op.countDone()
}

// ownSync is how long the leader's disk gets to sync a batch before a client's timeout may end the wait for followers.
const ownSync = 500 * time.Millisecond

// ackWait returns how long the acknowledgments may take. The client's timeout applies to followers. A response sent
// before the leader's own sync is done would report a record that is in the log as possibly missing.
func (op *produceOp) ackWait() time.Duration {
	for i := range op.parts {
		p := &op.parts[i]
		if op.acks == -1 && p.topic != nil && p.number >= 0 && int(p.number) < len(p.topic.Partitions) && len(p.topic.Partitions[p.number].Replicas) > 1 {
			return max(op.timeout, ownSync)
		}
	}
	return max(op.timeout, defaultWait)
}

func (op *produceOp) timeOut() {
	op.mu.Lock()
	late := op.sent
	op.sent = true
	op.mu.Unlock()
	if !late {
		op.r.ReplyBody(op)
	}
}

// finishSilently ends a request with acks=0, which never gets a response. As in Kafka, an error closes the connection,
// because there is no other way to report it.
func (op *produceOp) finishSilently() {
	defer op.free()
	for i := range op.parts {
		if p := &op.parts[i]; p.code != 0 && p.code != codeTimedOut {
			op.r.Close(fmt.Errorf("produce with acks=0 to partition %d failed: %w", p.number, kerr.ErrorForCode(p.code)))
			return
		}
	}
	op.r.NoReply()
}

// produceRules returns the validation rules from a topic's config.
func produceRules(cfg *config.TopicConfig, now time.Time) record.Rules {
	codec, forced := batches.CodecOf(cfg.CompressionType)
	afterMax := cfg.TimestampAfterMax.Milliseconds()
	if cfg.TimestampAfterMax == math.MaxInt64 { // capped to 292 years, which a timestamp in microseconds exceeds
		afterMax = math.MaxInt64
	}
	return record.Rules{
		MaxMessageBytes: int(cfg.MaxMessageBytes),
		Compacted:       cfg.CleanupCompact,
		LogAppendTime:   cfg.LogAppendTime,
		Now:             now.UnixMilli(),
		BeforeMax:       cfg.TimestampBeforeMax.Milliseconds(),
		AfterMax:        afterMax,
		ForceCodec:      forced,
		Codec:           codec,
		Level:           cfg.CompressionLevel(),
	}
}
