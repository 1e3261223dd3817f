package kafka

// A Producer writes as an idempotent Kafka producer does: each batch has a producer id and a sequence number, so that a
// leader recognizes a batch that an earlier leader has appended and replicated without responding. Two things differ.
//
// Concurrent requests must not wait for each other, so each takes a producer id of its own for the partition, and leaves
// it for the next request. A partition thus sees as many ids from a node as the node has had concurrent writes to it.
//
// A request has far more than the five batches in flight that a partition remembers. The leader looks the others up in
// its log; see log.Log.FindRetried.

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/partition/manager"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire/record"
)

const (
	// leaderWait is how long Produce tries to reach a leader: longer than a failover takes.
	leaderWait = 10 * time.Second
	// cutOffWait replaces leaderWait on a node that turns out to be cut off. It is not much shorter, because the leader may have
	// stored the batches, and the client's retry on another node would store them again.
	cutOffWait = 7 * time.Second
	// leaderPause is the time between two attempts.
	leaderPause = 50 * time.Millisecond
)

// Produce appends batches to a partition of a topic that Topic has returned, on whichever node leads it. It returns the
// base offset or the error of each, and writes a producer id into their headers. It may be called from several goroutines.
//
// When the leader changes or cannot be reached, Produce sends the unacknowledged batches again, and each is stored once.
// A batch with an error may have been written.
func (p *Producer) Produce(
	ctx context.Context, t *raftmeta.Topic, partition int32, batches [][]byte,
) (bases []int64, errs []error) {
	failAll := func(err error) ([]int64, []error) {
		return make([]int64, len(batches)), slices.Repeat([]error{err}, len(batches))
	}
	if err := checkWritable(t); err != nil {
		return failAll(fmt.Errorf("%w%.0w", err, kerr.PolicyViolation)) // wraps both, with the text of the first
	}
	a := p.api
	if a.cluster.CutOff() {
		return failAll(errCutOff)
	}
	ctx, cancel := a.untilCutOff(ctx)
	defer cancel()
	key := manager.Key{Topic: t.ID, Number: partition}
	id, err := a.takeProducer(ctx, key)
	if err != nil {
		return failAll(refuse(kerr.RequestTimedOut, "failed to get a producer id from the controller: "+err.Error()))
	}
	w := newBatchWriter(key, id, batches)
	defer func() { a.idleProducers.put(a.meta.Image(), key, w.leftOver()) }()
	for giveUp := time.Now().Add(leaderWait); len(w.pending) > 0; {
		waitFor := w.settle(a.produceOnLeader(ctx, w.call()))
		if waitFor != nil && (time.Now().After(giveUp) || deadline.Sleep(ctx, leaderPause) != nil) {
			w.fail(waitFor)
		}
	}
	return w.bases, w.errs
}

var errCutOff = refuse(kerr.LeaderNotAvailable, "this node is cut off from the cluster: use another node")

// untilCutOff returns a context that also ends after cutOffWait if this node is cut off. It would not learn of a failover, so
// the client should try another node.
func (a *API) untilCutOff(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	watch := time.AfterFunc(cutOffWait, func() {
		for !a.cluster.CutOff() && deadline.Sleep(ctx, unreachablePoll) == nil {
		}
		cancel()
	})
	return ctx, func() {
		watch.Stop()
		cancel()
	}
}

// batchWriter decides which batches of one Produce go into the next call, and with which sequence numbers.
type batchWriter struct {
	key     manager.Key
	next    record.Producer // for the next batch that is numbered
	pending []*pendingBatch // in order
	bases   []int64
	errs    []error
}

type pendingBatch struct {
	batch    record.Batch
	index    int // in bases and errs
	numbered bool
	inDoubt  bool          // a leader may have appended it
	earlier  *log.Position // where one has said that it did
}

func newBatchWriter(key manager.Key, next record.Producer, batches [][]byte) *batchWriter {
	w := &batchWriter{key: key, next: next, bases: make([]int64, len(batches)), errs: make([]error, len(batches))}
	for i, batch := range batches {
		w.pending = append(w.pending, &pendingBatch{batch: batch, index: i})
	}
	return w
}

// call returns as many of the pending batches as fit into one.
func (w *batchWriter) call() produceCall {
	c := produceCall{topic: w.key.Topic, partition: w.key.Number}
	size := 0
	for _, p := range w.pending {
		size += len(p.batch)
		if size > maxCallBytes && len(c.batches) > 0 {
			break
		}
		if !p.numbered {
			p.batch.SetProducer(w.next)
			p.batch.Stamp(0, -1) // it stays -1 if the leader does not append the batch
			p.numbered = true
			w.next.Sequence = record.AddSequence(w.next.Sequence, p.batch.Count())
		}
		c.batches = append(c.batches, p.batch)
		c.earlier = append(c.earlier, p.earlier)
	}
	return c
}

// settle takes the results of a call. It returns an error if the next call should wait for that to pass.
func (w *batchWriter) settle(results []produceResult) (waitFor error) {
	var again []*pendingBatch
	for i, result := range results {
		p := w.pending[i]
		if result.appended != nil {
			p.earlier = result.appended
		}
		p.inDoubt = p.inDoubt || result.appended != nil || result.unknown
		switch {
		case errors.Is(result.err, kerr.OutOfOrderSequenceNumber):
			again = append(again, p)
		case leaderMayChange(result.err), p.inDoubt && kerr.IsRetriable(result.err): // or the client would store it again
			again = append(again, p)
			waitFor = result.err
		default:
			w.bases[p.index] = result.base
			w.errs[p.index] = result.err
		}
	}
	w.pending = append(again, w.pending[len(results):]...)
	if len(again) > 0 && waitFor == nil {
		w.restart()
	}
	return waitFor
}

// restart begins a new producer epoch, after a rejected batch has left a gap in the sequence. The leader has just said
// that it holds none of the pending batches, and from the first append on, it rejects calls that arrive late.
func (w *batchWriter) restart() {
	if w.next.Epoch == math.MaxInt16 {
		w.fail(refuse(kerr.RequestTimedOut, "the leader rejected too many earlier records of the request"))
		return
	}
	w.next.Epoch++
	w.next.Sequence = 0
	for _, p := range w.pending {
		p.numbered = false
	}
}

// leftOver returns the producer for the next request. A failed batch may have left a gap in the sequence, which a partition
// that does not know the producer would not notice.
func (w *batchWriter) leftOver() record.Producer {
	if errors.Join(w.errs...) != nil && w.next.Epoch < math.MaxInt16 {
		return record.Producer{ID: w.next.ID, Epoch: w.next.Epoch + 1}
	}
	return w.next
}

func (w *batchWriter) fail(err error) {
	for _, p := range w.pending {
		w.errs[p.index] = err
	}
	w.pending = nil
}

func leaderMayChange(err error) bool {
	return errors.Is(err, kerr.NotLeaderForPartition) || errors.Is(err, kerr.LeaderNotAvailable)
}

// takeProducer returns a producer id that no other request uses for the partition, with its next sequence number.
func (a *API) takeProducer(ctx context.Context, key manager.Key) (record.Producer, error) {
	if idle, ok := a.idleProducers.take(key); ok {
		return idle, nil
	}
	id, err := a.producerIDs.next(ctx)
	return record.Producer{ID: id}, err
}

// idleProducers holds the producer ids that requests have left. The zero value is ready to use.
type idleProducers struct {
	mu      sync.Mutex // guards the fields below
	of      map[manager.Key][]record.Producer
	pruneAt int // the size of the map at which deleted topics are removed from it
}

func (i *idleProducers) take(key manager.Key) (record.Producer, bool) {
	i.mu.Lock()
	defer i.mu.Unlock()
	idle := i.of[key]
	if len(idle) == 0 {
		return record.Producer{}, false
	}
	i.of[key] = idle[:len(idle)-1]
	return idle[len(idle)-1], true
}

func (i *idleProducers) put(img *raftmeta.Image, key manager.Key, p record.Producer) {
	if p.Epoch > math.MaxInt16/2 { // the next request may need many epochs
		return
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.of == nil {
		i.of = map[manager.Key][]record.Producer{}
	}
	i.of[key] = append(i.of[key], p)
	if len(i.of) > i.pruneAt {
		maps.DeleteFunc(i.of, func(key manager.Key, _ []record.Producer) bool {
			_, exists := img.TopicByID(key.Topic)
			return !exists
		})
		i.pruneAt = 2 * len(i.of)
	}
}
