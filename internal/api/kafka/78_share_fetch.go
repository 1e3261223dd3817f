package kafka

import (
	"encoding/binary"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/groups/share"
	"github.com/chronik-stream/chronik/internal/security/quota"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire"
)

// ShareFetch (78), v1-v2. KIP-932, 1206, 1222.
//
// The acknowledgments are applied in the order of the connection's requests. A goroutine then waits until they are
// stored, and only then acquires records, so that their locks do not run meanwhile. It responds as soon as it has any
// record, whatever min.bytes says. Records are sent as ranges of segment files.
func (a *API) shareFetch(r *wire.Request) {
	req := r.Body.(*kmsg.ShareFetchRequest)
	op, err := a.newShareOp(r, req.GroupID, req.MemberID)
	if err == nil {
		err = op.beginFetch(req)
	}
	r.InterruptPolls()
	r.SetPoll(op)
	wait := min(time.Duration(req.MaxWaitMillis)*time.Millisecond, maxFetchWait)
	if err != nil {
		op.failFetch(err, wait)
		return
	}
	want := share.Request{
		MaxRecords: int64(req.MaxRecords),
		MaxBytes:   min(int(req.MaxBytes), a.settings.Broker().FetchMaxBytes),
		Until:      r.Received.Add(wait), Interrupt: op.interrupt, Find: op.find, Lasting: lastsForShare,
	}
	acquires, limits := req.ShareSessionEpoch != share.CloseEpoch && !req.IsRenewAck, a.limits(r)
	if limits != nil {
		want.MaxBytes = min(want.MaxBytes, limits.AtOnce(raftmeta.ConsumerByteRate))
	}
	if req.ShareSessionEpoch == share.CloseEpoch {
		op.session.Close()
	}
	a.tasks.Go(func() {
		op.awaitAcks()
		var found []share.Fetched
		if acquires && op.awaitQuota(limits, want.Until) {
			found = op.session.Fetch(r.Context(), want)
		}
		op.answerFetch(found, limits)
	})
}

// awaitQuota reports whether the client's quota allows records before the fetch ends. A throttle time would instead
// hold back its acknowledgments too, until its locks expire.
func (op *shareOp) awaitQuota(limits *quota.Limits, until time.Time) bool {
	if limits == nil {
		return true
	}
	began := time.Now()
	debt := limits.Debt(raftmeta.ConsumerByteRate, began)
	if debt == 0 {
		return true
	}
	timer := time.NewTimer(min(debt, until.Sub(began)))
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-op.interrupt:
	case <-op.r.Context().Done():
	}
	limits.Held(raftmeta.ConsumerByteRate, time.Since(began))
	return limits.Debt(raftmeta.ConsumerByteRate, time.Now()) == 0
}

// recordLimitMode is the last value of share.acquire.mode. Kafka exceeds max.poll.records in the other, to end at a batch's end.
// Chronik never does, because the locks of the extra records would expire before a slow consumer gets to them.
const recordLimitMode = 1

// beginFetch updates the session, and applies the acknowledgments.
func (op *shareOp) beginFetch(req *kmsg.ShareFetchRequest) (err error) {
	var add, forget []raftmeta.TopicPartition
	acks := map[raftmeta.TopicPartition][]share.Ack{}
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			id := raftmeta.TopicPartition{TopicID: t.TopicID, Partition: p.Partition}
			add = append(add, id)
			for _, b := range p.AcknowledgementBatches {
				acks[id] = append(acks[id], share.Ack{First: b.FirstOffset, Last: b.LastOffset, Types: b.AcknowledgeTypes})
			}
		}
	}
	for _, t := range req.ForgottenTopicsData {
		for _, p := range t.Partitions {
			forget = append(forget, raftmeta.TopicPartition{TopicID: t.TopicID, Partition: p})
		}
	}
	switch {
	case req.ShareAcquireMode < 0 || req.ShareAcquireMode > recordLimitMode:
		return refuse(kerr.InvalidRequest, "unknown acquire mode")
	case req.IsRenewAck && req.MaxBytes|req.MinBytes|req.MaxRecords|req.MaxWaitMillis != 0:
		return refuse(kerr.InvalidRequest, "a request that renews locks must not ask for records")
	case req.ShareSessionEpoch != share.OpenEpoch:
		op.session, err = op.api.shares.Continue(op.group, op.member, req.ShareSessionEpoch)
	case len(acks) > 0:
		return refuse(kerr.InvalidRequest, "a request that opens a share session must not have acknowledgments")
	default:
		op.session, err = op.api.shares.Open(op.r.Context(), op.group, op.member)
		for _, id := range add { // as in Kafka, the first response lists every partition
			op.result(id)
		}
	}
	if err == nil && len(add)+len(forget) > 0 {
		err = op.session.Update(add, forget)
	}
	if err == nil {
		op.acknowledge(acks, req.IsRenewAck)
	}
	return err
}

// failFetch rejects the whole request. At the limit of sessions it waits first, as Kafka does, because clients retry
// at once.
func (op *shareOp) failFetch(err error, wait time.Duration) {
	resp := kmsg.NewPtrShareFetchResponse()
	resp.ErrorCode, resp.ErrorMessage = op.api.codeOf(err), messageOf(err)
	if !errors.Is(err, kerr.ShareSessionLimitReached) {
		op.r.Reply(resp)
		return
	}
	op.api.polls.At(op.r.Received.Add(min(wait, briefFetchWait)), func() { op.r.Reply(resp) })
}

func lastsForShare(err error) bool {
	return waitsBeside(err) || errors.Is(err, raftmeta.ErrLimitExceeded) || errors.Is(err, raftmeta.ErrDiskFull)
}

func (op *shareOp) answerFetch(found []share.Fetched, limits *quota.Limits) {
	release := func() {
		for i := range found {
			found[i].Release()
		}
	}
	if ended := op.r.Session.Ended; ended != nil && ended() {
		release()
		op.r.Close(errLoginRevoked)
		return
	}
	for i := range found {
		op.result(found[i].TopicPartition).Fetched = found[i]
	}
	parts, recordBytes := op.encodeFetch()
	op.api.metrics.fetched(op.group.Tenant, recordBytes)
	if limits != nil {
		limits.Take(raftmeta.ConsumerByteRate, float64(recordBytes), time.Now())
	}
	op.r.ReplyParts(parts, release)
}

// encodeFetch writes the response by hand, because its records must not pass through memory.
func (op *shareOp) encodeFetch() (parts []wire.Part, recordBytes int) {
	appendError := func(b []byte, err error) []byte {
		return kbin.AppendCompactNullableString(kbin.AppendInt16(b, op.api.codeOf(err)), messageOf(err))
	}
	topics := op.resultsByTopic()
	b := appendError(kbin.AppendInt32(make([]byte, 0, 128), op.r.ThrottleMillis()), nil)
	b = kbin.AppendCompactArrayLen(kbin.AppendInt32(b, op.lockMillis()), len(topics))
	for _, partitions := range topics {
		b = kbin.AppendCompactArrayLen(append(b, partitions[0].TopicID[:]...), len(partitions))
		for _, p := range partitions {
			b = appendError(appendError(kbin.AppendInt32(b, p.Partition), p.Err), p.ackErr)
			b = append(kbin.AppendInt32(kbin.AppendInt32(b, noLeaderHint), noLeaderHint), 0) // no tags
			size := 0
			for _, batches := range p.Batches {
				size += int(batches.Len)
			}
			b, recordBytes = binary.AppendUvarint(b, uint64(size)+1), recordBytes+size
			if size > 0 {
				parts, b = append(parts, wire.Part{Bytes: b}), b[len(b):]
			}
			for _, batches := range p.Batches {
				parts = append(parts, wire.Part{File: batches.File, Off: batches.Off, Len: batches.Len})
			}
			b = kbin.AppendCompactArrayLen(b, len(p.Acquired))
			for _, r := range p.Acquired {
				b = append(kbin.AppendInt16(kbin.AppendInt64(kbin.AppendInt64(b, r.First), r.Last), r.Delivery), 0)
			}
			b = append(b, 0)
		}
		b = append(b, 0)
	}
	b = append(kbin.AppendCompactArrayLen(b, 0), 0) // no endpoints, no tags
	return append(parts, wire.Part{Bytes: b}), recordBytes
}
