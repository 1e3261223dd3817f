package kafka

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-stream/chronik/cluster"
	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/partition"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire/record"
)

const (
	// maxCallBytes bounds the batches of one call, and so a single batch, to what the peer port carries.
	maxCallBytes = 4<<20 - 256<<10
	// producerVersion is the version of Produce whose rules apply to the batches of a Producer.
	producerVersion = 13
	// memoryWait is how long such a batch waits for the memory to decompress it.
	memoryWait = 5 * time.Second
)

// produceCall is cluster.MethodProduce. The node that has received the request has checked ACLs and quotas.
//
//	call:     topic id [16], partition int32, and for each batch its length int32 and its bytes
//	response: for each batch its base offset int64, error code int16, message length int16 and message;
//	          then for each batch the leader epoch int32 of its append, or -1
//
// A batch may follow an entry of length 12 with its earlier position: base offset int64, epoch int32. A leader of release
// 0.5 has no other way to find more than five batches again.
type produceCall struct {
	topic     uuid.ID
	partition int32
	batches   [][]byte
	earlier   []*log.Position // for each batch; nil unless an earlier attempt has appended it
}

const batchPositionBytes = 12

type produceResult struct {
	base     int64
	err      error         // wraps a *kerr.Error
	appended *log.Position // set if the leader has appended the batch, even with an error
	unknown  bool          // the leader did not respond
}

func (c produceCall) encode() []byte {
	b := kbin.AppendInt32(bytes.Clone(c.topic[:]), c.partition)
	for i, batch := range c.batches {
		if at := c.earlier[i]; at != nil {
			b = kbin.AppendBytes(b, kbin.AppendInt32(kbin.AppendInt64(nil, at.Base), at.Epoch))
		}
		b = kbin.AppendBytes(b, batch)
	}
	return b
}

var errProduceCall = errors.New("malformed produce call")

func decodeProduceCall(body []byte) (c produceCall, err error) {
	r := kbin.Reader{Src: body}
	c.topic, c.partition = r.Uuid(), r.Int32()
	for r.Ok() && len(r.Src) > 0 {
		var earlier *log.Position
		batch := r.Bytes()
		if entry := (kbin.Reader{Src: batch}); len(batch) == batchPositionBytes {
			earlier = &log.Position{Base: entry.Int64(), Epoch: entry.Int32()}
			batch = r.Bytes()
		}
		if len(batch) < record.HeaderSize {
			return c, errProduceCall
		}
		c.batches = append(c.batches, batch)
		c.earlier = append(c.earlier, earlier)
	}
	if !r.Ok() || len(c.batches) == 0 {
		return c, errProduceCall
	}
	return c, nil
}

// failed returns the same error for all batches.
func (c produceCall) failed(err error) []produceResult {
	return slices.Repeat([]produceResult{{err: err}}, len(c.batches))
}

// produceOnLeader makes one attempt, on the leader that this node knows of.
func (a *API) produceOnLeader(ctx context.Context, c produceCall) []produceResult {
	if size := len(c.batches[0]); size > maxCallBytes {
		return c.failed(refuse(kerr.MessageTooLarge, fmt.Sprintf("batch of %d bytes, %d are allowed", size, maxCallBytes)))
	}
	img := a.meta.Image()
	topic, ok := img.TopicByID(c.topic)
	if !ok {
		return c.failed(refuse(kerr.UnknownTopicID, "the topic was deleted"))
	}
	id := topic.Partitions[c.partition].Leader
	leader, ok := img.Broker(id)
	switch {
	case !ok:
		return c.failed(refuse(kerr.LeaderNotAvailable, fmt.Sprintf("partition %d has no leader", c.partition)))
	case id == a.nodeID:
		own := produceCall{c.topic, c.partition, nil, c.earlier}
		for _, batch := range c.batches {
			own.batches = append(own.batches, bytes.Clone(batch)) // appending changes it
		}
		return a.produceHere(ctx, own)
	}
	// A leader that hangs or is partitioned away neither responds nor closes its connections.
	calling, cancel := context.WithCancel(ctx)
	defer cancel()
	watch := time.AfterFunc(leaderTimeout, func() {
		a.meta.Await(calling, time.Now().Add(defaultWait), func(img *raftmeta.Image) bool {
			now, ok := img.TopicByID(c.topic)
			return !ok || now.Partitions[c.partition].Leader != id
		})
		cancel()
	})
	defer watch.Stop()
	response, err := a.cluster.Call(calling, leader.PeerAddress, cluster.MethodProduce, c.encode())
	if err == nil {
		var results []produceResult
		results, err = decodeProduceResults(response, len(c.batches))
		if err == nil {
			return results
		}
	}
	a.logger.Debug("failed to forward records to their leader", "leader", id, "err", err)
	err = refuse(kerr.LeaderNotAvailable, fmt.Sprintf("broker %d, the leader, did not respond", id))
	return slices.Repeat([]produceResult{{err: err, unknown: true}}, len(c.batches))
}

// leaderTimeout is how long a call may run before a change of leader cancels it.
const leaderTimeout = time.Second

func decodeProduceResults(response []byte, n int) ([]produceResult, error) {
	r, results := kbin.Reader{Src: response}, make([]produceResult, n)
	for i := range results {
		results[i].base = r.Int64()
		if code, message := r.Int16(), r.String(); code != 0 {
			results[i].err = refuse(kerr.TypedErrorForCode(code), message)
		}
	}
	for i := 0; i < n && len(r.Src) > 0; i++ {
		if epoch := r.Int32(); epoch >= 0 && r.Ok() {
			results[i].appended = &log.Position{Base: results[i].base, Epoch: epoch}
		}
	}
	return results, r.Complete()
}

// ServeProduce serves cluster.MethodProduce.
func (a *API) ServeProduce(ctx context.Context, body []byte) (response []byte, err error) {
	c, err := decodeProduceCall(body)
	if err != nil {
		return nil, err
	}
	if !a.tasks.Enter() {
		return nil, fmt.Errorf("%w: the node is stopping", cluster.ErrBusy)
	}
	defer a.tasks.Leave()
	var epochs []byte
	for _, result := range a.produceForPeer(ctx, c, len(body)) {
		epochs = kbin.AppendInt32(epochs, cmp.Or(result.appended, &log.Position{Epoch: -1}).Epoch)
		response = kbin.AppendInt16(kbin.AppendInt64(response, result.base), a.codeOf(result.err))
		response = kbin.AppendString(response, fmt.Sprintf("%.500s", deref(messageOf(result.err))))
	}
	return append(response, epochs...), nil
}

// produceForPeer counts the call's bytes in this node's memory budget while it waits for acknowledgments.
func (a *API) produceForPeer(ctx context.Context, c produceCall, size int) []produceResult {
	if topic, ok := a.meta.Image().TopicByID(c.topic); ok {
		held, err := a.memory.Reserve(topic.Tenant, int64(size))
		if err != nil {
			return c.failed(refuse(kerr.RequestTimedOut, "on the leader: "+err.Error()))
		}
		defer held.Release()
	}
	return a.produceHere(ctx, c)
}

// batchAck receives the acknowledgment of one batch.
type batchAck struct {
	outcome chan ackOutcome
	batch   record.Batch // that was passed to the replica, whose append writes the leader epoch into it; nil if none was
}

type ackOutcome struct {
	appended log.Appended
	err      error
}

// Acked implements partition.AckWaiter. It must not read the batch, whose request may have ended.
func (b *batchAck) Acked(appended log.Appended, err error) { b.outcome <- ackOutcome{appended, err} }

func (b *batchAck) await(ctx context.Context) produceResult {
	select {
	case o := <-b.outcome:
		result := produceResult{base: o.appended.Base, err: o.err}
		if b.batch != nil && o.appended.Next > 0 && b.batch.LeaderEpoch() >= 0 {
			result.appended = &log.Position{Base: o.appended.Base, Epoch: b.batch.LeaderEpoch()}
		}
		return result
	case <-ctx.Done():
		return produceResult{err: refuse(kerr.RequestTimedOut, "the in-sync replicas did not acknowledge the records in time")}
	}
}

// resume completes the earlier append of a batch. It returns false if the batch must be appended, because there was none,
// or because it has not survived the change of leader.
func (b *batchAck) resume(leader *partition.Replica, batch record.Batch, at *log.Position) bool {
	if at == nil {
		return false
	}
	found, err := leader.AckEarlier(at.Epoch, log.Appended{Base: at.Base, Next: at.Base + int64(batch.Count())}, b)
	if err != nil {
		b.Acked(log.Appended{}, err)
	}
	return found || err != nil
}

// produceHere appends all batches before it waits for any, so that they share syncs and round trips to followers.
func (a *API) produceHere(ctx context.Context, c produceCall) []produceResult {
	topic, ok := a.meta.Image().TopicByID(c.topic)
	if !ok || !topic.Has(c.partition) { // the other node is ahead of this one
		return c.failed(a.withCode(partition.ErrNotLeader))
	}
	if topic.Tenant != "" {
		if err := a.checkStorage(topic.Tenant); err != nil {
			return c.failed(err)
		}
	}
	w := write{ctx: ctx, received: time.Now(), topic: topic, number: c.partition, acks: partition.AcksAll}
	h, err := a.writableReplica(w)
	if err != nil {
		return c.failed(a.withCode(err))
	}
	retried, err := h.Replica.Log().FindRetried(c.batches[0])
	if err != nil { // as when the log is truncated during the search
		return c.failed(refuse(kerr.LeaderNotAvailable, "failed to look for earlier attempts: "+err.Error()))
	}
	rules, memory := produceRules(h.Config(), a.now()), tenantMemory{ctx, a.memory, topic.Tenant}
	results, acks := make([]produceResult, len(c.batches)), make([]batchAck, len(c.batches))
	for i, batch := range c.batches {
		ack := &acks[i]
		ack.outcome = make(chan ackOutcome, 1)
		earlier := c.earlier[i]
		if at, found := retried[record.Batch(batch).BaseSequence()]; found {
			earlier = &at
		}
		if ack.resume(h.Replica, batch, earlier) {
			continue
		}
		valid, err := a.validate(memory, batch, producerVersion, rules)
		if err == nil {
			ack.batch = valid.Batch
			err = a.appendValid(w, h, valid.Batch, len(batch), ack, a.withSchemaCheck(w, h, memory, valid.Batch, nil))
		}
		if err != nil {
			ack.Acked(log.Appended{}, err)
		}
	}
	for i := range acks {
		results[i] = acks[i].await(ctx)
		results[i].err = a.withCode(results[i].err)
	}
	return results
}

// tenantMemory lends memory to work that has no wire.Request.
type tenantMemory struct {
	ctx    context.Context
	pool   *budget.Pool
	tenant string
}

func (m tenantMemory) Borrow(n int64) (budget.Reservation, error) {
	ctx, cancel := context.WithTimeout(m.ctx, memoryWait)
	defer cancel()
	return m.pool.Wait(ctx, m.tenant, n)
}
