package console

import (
	"cmp"
	"context"
	"errors"
	"math"
	"net/http"
	"reflect"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire/record"
)

const (
	fetchBytes       = 512 << 10
	readCommitted    = 1
	usualOffsetBytes = 1 << 10
	// usualBatchBytes is what a batch is first allowed to decompress to. Few need the second attempt.
	usualBatchBytes = 2 << 20
)

// errEnough ends the reading of a partition early.
var errEnough = errors.New("enough records")

// reader reads one partition as a read_committed consumer does, which is also what a search sees.
type reader struct {
	c         *Console
	q         *request
	topic     *raftmeta.Topic
	partition int32
	bytes     int // that have been fetched, or decompressed if that is more
	// offsetBytes is the size of an offset in the last response. A quota is charged for all that is fetched.
	offsetBytes int64
	// throttled is how long the user must wait, once fetch has failed at a quota.
	throttled time.Duration
	slowed    bool // a quota has delayed some fetch
	// skip, if set, is called for a batch that is too large. The reader then continues after it.
	skip func(error)
}

// downloads reports whether a response is empty only because the records are on their way from tiered storage. The
// leader has waited for them before it responded.
func (r *reader) downloads(p *kmsg.FetchResponseTopicPartition, from int64) bool {
	return p != nil && len(p.RecordBatches) == 0 && from < p.LastStableOffset && config.Tiered(r.topic.Config)
}

// fetch calls visit with the records in [from, to) that one Fetch returns, and returns the next offset. The record is
// valid until visit returns.
func (r *reader) fetch(ctx context.Context, from, to int64, visit func(*record.Record) error) (next int64, err error) {
	held := r.q.memory.Used()
	p, err := r.request(ctx, from, to)
	for err == nil && r.downloads(p, from) {
		p, err = r.request(ctx, from, to)
	}
	defer r.q.memory.Sub(r.q.memory.Used() - held) // visit reserves the memory for any record that it keeps
	if err != nil || p == nil {
		return from, err
	}
	defer r.q.charge(time.Now())
	if len(p.RecordBatches) == 0 {
		return to, nil // compaction has removed the rest, or an open transaction hides it
	}
	r.bytes += len(p.RecordBatches)
	aborted := newAbortFilter(p.AbortedTransactions)
	next = from
	for rest := p.RecordBatches; next < to; {
		var batch record.Batch
		batch, rest, err = record.Next(rest)
		if err != nil {
			if next > from && errors.Is(err, record.ErrIncomplete) {
				break
			}
			return next, err
		}
		r.offsetBytes = 1 + int64(len(batch))/max(batch.NextOffset()-batch.BaseOffset(), 1)
		if !aborted.hides(batch) {
			err = r.each(ctx, batch, func(rec *record.Record) error {
				if rec.Offset < from || rec.Offset >= to {
					return nil
				}
				return visit(rec)
			})
			if errors.Is(err, record.ErrTooLarge) {
				err = refuse(http.StatusRequestEntityTooLarge,
					"the batch at offset %d is too large to decompress here: use chronik consume", batch.BaseOffset())
				if r.skip != nil {
					r.skip(err)
					err = nil
				}
			}
			if err != nil {
				return next, err
			}
		}
		next = min(batch.NextOffset(), to)
	}
	return next, nil
}

// request asks for about the offsets [from, to), and gets at least one batch. It returns nil after it has waited out a
// quota.
func (r *reader) request(ctx context.Context, from, to int64) (*kmsg.FetchResponseTopicPartition, error) {
	size := min(min(to-from, fetchBytes)*cmp.Or(r.offsetBytes, usualOffsetBytes), fetchBytes)
	wanted := kmsg.NewFetchRequestTopicPartition()
	wanted.Partition, wanted.FetchOffset, wanted.PartitionMaxBytes = r.partition, from, int32(size)
	req := kmsg.NewPtrFetchRequest()
	req.Version, req.ReplicaID, req.MaxBytes, req.IsolationLevel, req.SessionEpoch = 12, -1, fetchBytes, readCommitted, -1
	req.Topics = []kmsg.FetchRequestTopic{{Topic: r.topic.Name, Partitions: []kmsg.FetchRequestTopicPartition{wanted}}}
	resp, err := ask[*kmsg.FetchResponse](ctx, r.c, r.q, r.topic.Partitions[r.partition].Leader, req)
	if err != nil {
		return nil, err
	}
	if err := firstError(reflect.ValueOf(resp)); err != nil {
		return nil, err
	}
	r.slowed = r.slowed || resp.ThrottleMillis > 0
	if len(resp.Topics) == 1 && len(resp.Topics[0].Partitions) == 1 {
		return &resp.Topics[0].Partitions[0], nil
	}
	if wait := time.Duration(resp.ThrottleMillis) * time.Millisecond; wait > maxThrottle {
		r.throttled = wait
		return nil, overQuota("consumer_byte_rate", wait)
	}
	return nil, ctx.Err()
}

// each reserves the memory that a batch may expand to. Unusually large batches take turns, because their buffers stay in
// the heap until the next collection, after the budget has them back.
func (r *reader) each(ctx context.Context, batch record.Batch, visit func(*record.Record) error) error {
	if err := batch.Check(); err != nil {
		return err
	}
	memory, expanded := r.q.memory, 0
	defer func() { r.bytes += max(expanded-len(batch), 0) }()
	next := batch.BaseOffset()
	within := func(limit int64) error {
		if err := memory.Add(2 * limit); err != nil { // the records, and their headers as structs
			return err
		}
		defer memory.Sub(2 * limit)
		return batch.Each(record.Limits{MaxBytes: int(limit), MaxRatio: math.MaxInt32}, func(rec *record.Record) error {
			if rec.Offset < next { // the first attempt has visited it
				return nil
			}
			next, expanded = rec.Offset+1, expanded+len(rec.Key)+len(rec.Value)
			return visit(rec)
		})
	}
	if err := within(usualBatchBytes); !errors.Is(err, record.ErrTooLarge) {
		return err
	}
	select {
	case r.c.opening <- struct{}{}:
		defer func() { <-r.c.opening }()
	case <-ctx.Done():
		return ctx.Err()
	}
	// A record of this size can still be sent: see recordCopies.
	return within(min(record.DefaultMaxDecompressed, memory.Most()/8))
}

// abortFilter follows the aborted transactions of one Fetch response through its batches.
type abortFilter struct {
	ahead []kmsg.FetchResponseTopicPartitionAbortedTransaction // by first offset
	open  map[int64]bool                                       // by producer id
}

func newAbortFilter(aborted []kmsg.FetchResponseTopicPartitionAbortedTransaction) *abortFilter {
	slices.SortFunc(aborted, func(a, b kmsg.FetchResponseTopicPartitionAbortedTransaction) int {
		return cmp.Compare(a.FirstOffset, b.FirstOffset)
	})
	return &abortFilter{aborted, map[int64]bool{}}
}

// hides reports whether the next batch is a marker, or part of an aborted transaction.
func (f *abortFilter) hides(b record.Batch) bool {
	for len(f.ahead) > 0 && f.ahead[0].FirstOffset <= b.LastOffset() {
		f.open[f.ahead[0].ProducerID] = true
		f.ahead = f.ahead[1:]
	}
	if b.IsControl() {
		delete(f.open, b.ProducerID())
		return true
	}
	return b.IsTransactional() && f.open[b.ProducerID()]
}

// offsetsAt returns the first offset of each partition with a timestamp of at least ms, or -1 if there is none.
func (c *Console) offsetsAt(
	ctx context.Context, q *request, t *raftmeta.Topic, partitions []int32, ms int64,
) (map[int32]int64, error) {
	byLeader := map[int32][]kmsg.ListOffsetsRequestTopicPartition{}
	for _, p := range partitions {
		leader := t.Partitions[p].Leader
		byLeader[leader] = append(byLeader[leader], // negative times have special meanings
			kmsg.ListOffsetsRequestTopicPartition{Partition: p, CurrentLeaderEpoch: -1, Timestamp: max(ms, 0)})
	}
	offsets := map[int32]int64{}
	for leader, asked := range byLeader {
		req := &kmsg.ListOffsetsRequest{Version: 7, ReplicaID: -1, IsolationLevel: readCommitted}
		req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: t.Name, Partitions: asked}}
		resp, err := ask[*kmsg.ListOffsetsResponse](ctx, c, q, leader, req)
		if err != nil {
			return nil, err
		}
		if err := firstError(reflect.ValueOf(resp)); err != nil {
			return nil, err
		}
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				offsets[p.Partition] = p.Offset
			}
		}
	}
	return offsets, nil
}

// choosePartitions returns one partition of a topic, or all for nil.
func choosePartitions(t *raftmeta.Topic, only *int32) (partitions []int32, err error) {
	if only != nil && !t.Has(*only) {
		return nil, refuse(http.StatusNotFound, "topic %s has no partition %d", t.Name, *only)
	}
	for p := range int32(len(t.Partitions)) {
		if only == nil || p == *only {
			partitions = append(partitions, p)
		}
	}
	return partitions, nil
}
