package kafkaapi

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-stream/chronik/cluster"
	"github.com/chronik-stream/chronik/internal/limits/budget"
	"github.com/chronik-stream/chronik/internal/uuid"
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
//	response: for each batch its base offset int64, error code int16, message length int16 and message
type produceCall struct {
	topic     uuid.ID
	partition int32
	batches   [][]byte
}

type produceResult struct {
	base int64
	err  error // wraps a *kerr.Error
}

func (c produceCall) encode() []byte {
	b := kbin.AppendInt32(bytes.Clone(c.topic[:]), c.partition)
	for _, batch := range c.batches {
		b = kbin.AppendBytes(b, batch)
	}
	return b
}

var errProduceCall = errors.New("malformed produce call")

func decodeProduceCall(body []byte) (c produceCall, err error) {
	r := kbin.Reader{Src: body}
	c.topic, c.partition = r.Uuid(), r.Int32()
	for r.Ok() && len(r.Src) > 0 {
		batch := r.Bytes()
		if len(batch) < record.HeaderSize {
			return c, errProduceCall
		}
		c.batches = append(c.batches, batch)
	}
	if !r.Ok() {
		return c, errProduceCall
	}
	return c, nil
}

// failed returns the same error for all batches.
func (c produceCall) failed(err error) []produceResult {
	results := make([]produceResult, len(c.batches))
	for i := range results {
		results[i].err = err
	}
	return results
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
		own := produceCall{c.topic, c.partition, nil}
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
	return c.failed(refuse(kerr.LeaderNotAvailable, fmt.Sprintf("broker %d, the leader, did not respond", id)))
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
	for _, result := range a.produceForPeer(ctx, c, len(body)) {
		response = kbin.AppendInt16(kbin.AppendInt64(response, result.base), a.codeOf(result.err))
		response = kbin.AppendString(response, fmt.Sprintf("%.500s", deref(messageOf(result.err))))
	}
	return response, nil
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
type batchAck chan produceResult

// Acked implements partition.AckWaiter.
func (c batchAck) Acked(appended log.Appended, err error) { c <- produceResult{appended.Base, err} }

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
	rules, memory := produceRules(h.Config(), a.now()), tenantMemory{ctx, a.memory, topic.Tenant}
	results, acks := make([]produceResult, len(c.batches)), make([]batchAck, len(c.batches))
	for i, batch := range c.batches {
		acks[i] = make(batchAck, 1)
		valid, err := a.validate(memory, batch, producerVersion, rules)
		if err == nil {
			err = a.appendValid(w, h, valid.Batch, len(batch), acks[i], a.withSchemaCheck(w, h, memory, valid.Batch, nil))
		}
		if err != nil {
			acks[i].Acked(log.Appended{}, err)
		}
	}
	for i, ack := range acks {
		select {
		case results[i] = <-ack:
		case <-ctx.Done():
			results[i].err = refuse(kerr.RequestTimedOut, "the in-sync replicas did not acknowledge the records in time")
		}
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
