package raftmeta

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/chronik-stream/chronik/internal/base/fair"
	"github.com/chronik-stream/chronik/internal/base/invariant"
)

const (
	// maxInFlight is how many entries are in flight at once, while the next one collects proposals. More than one is
	// slower (BenchmarkPropose), because the entries get smaller and the library syncs them one by one anyway. An entry
	// that arrives after a later one would also be dropped; see stamp.
	maxInFlight = 1
	// maxQueuedBytes limits the size of queued and in-flight proposals. Further proposals wait.
	maxQueuedBytes = 64 << 20
	// maxGathering bounds the pause in which proposals gather; see send.
	maxGathering = 10 * time.Millisecond
	// proposalOverhead is what a proposal weighs besides its command.
	proposalOverhead = 256
)

// proposal is a command that is queued or in flight.
type proposal struct {
	tenant  string
	command []byte
	weight  int64
	growth  usage       // reserved by admission
	answer  chan answer // capacity 1
	// taken settles the race between a caller that gives up and the sender. The first to set it wins.
	taken atomic.Bool
}

type answer struct {
	result Result
	err    error
}

// proposals implements group commit. Each sender takes as many queued proposals as fit into an entry, and waits until
// that is committed. An idle sender takes a proposal at once. If more are queued than fit, tenants are served in
// round-robin order.
type proposals struct {
	image     func() *Image                   // for checking the feature level
	commit    func(entry []byte) (any, error) // commits an entry and returns the fsm's response, or committedBy
	applied   func(committedBy) (any, error)  // waits for that response
	metrics   *metrics
	admission *admission
	disk      *diskSpace
	room      *fair.Pool // limits the queued bytes
	senders   sync.WaitGroup

	mu     sync.Mutex            // guards the fields below
	work   sync.Cond             // signaled when the queue is not empty, or closed
	queue  fair.Queue[*proposal] // fair between tenants, weighted by command size
	closed bool
	last   stamp // stamp of the newest entry; zero while entries are not numbered
}

func newProposals(image func() *Image, commit func([]byte) (any, error), applied func(committedBy) (any, error), m *metrics, senders int) *proposals {
	p := &proposals{image: image, commit: commit, applied: applied, metrics: m, room: fair.NewPool(maxQueuedBytes)}
	p.work.L = &p.mu
	for range senders {
		p.senders.Go(p.send)
	}
	return p
}

func (p *proposals) propose(ctx context.Context, cmd Command) (Result, error) {
	command, err := p.image().prepare(cmd)
	if err != nil {
		return Result{}, p.notProposed(err)
	}
	one := &proposal{tenant: p.image().tenantOf(cmd), command: command, weight: int64(len(command) + proposalOverhead), answer: make(chan answer, 1)}
	one.growth, err = p.admission.admit(one.tenant, cmd)
	if err != nil {
		p.metrics.rejected.Inc()
		return Result{}, err
	}
	written, err := p.disk.admit(ctx, one.tenant, cmd, int64(len(command)), one.growth)
	if err != nil {
		p.admission.release(one.tenant, one.growth)
		p.metrics.rejected.Inc()
		return Result{}, err
	}
	defer written()
	if err := p.room.Take(ctx, one.tenant, one.weight); err != nil {
		p.admission.release(one.tenant, one.growth)
		return Result{}, p.notProposed(fmt.Errorf("wait for room in the proposal queue: %w", err))
	}
	if !p.enqueue(one) {
		p.admission.release(one.tenant, one.growth)
		p.room.Give(one.weight)
		return Result{}, p.notProposed(ErrClosed)
	}
	select {
	case a := <-one.answer:
		return a.result, a.err
	case <-ctx.Done():
	}
	if one.taken.CompareAndSwap(false, true) {
		return Result{}, p.notProposed(fmt.Errorf("wait in the proposal queue: %w", ctx.Err()))
	}
	p.metrics.unknown.Inc()
	return Result{}, fmt.Errorf("%w: %w", ErrOutcomeUnknown, ctx.Err())
}

func (p *proposals) notProposed(err error) error {
	p.metrics.notProposed.Inc()
	return fmt.Errorf("propose: %w", err)
}

func (p *proposals) enqueue(one *proposal) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return false
	}
	p.queue.Push(one.tenant, int64(len(one.command)), one)
	p.metrics.queued.Add(float64(one.weight))
	p.work.Signal()
	return true
}

// send is one sender. Callers that were just answered propose again within a few milliseconds, one after the other. Without
// a pause the first of them would get an entry to itself, and the others would wait for the next entry. The pause halves the
// number of entries (BenchmarkPropose with 16 and 256 callers). There is no pause after an entry with one proposal, nor
// while more proposals are queued than the next entry takes.
func (p *proposals) send() {
	for {
		batch, ok := p.next()
		if !ok {
			return
		}
		start := time.Now()
		p.sendBatch(batch)
		if len(batch) > 1 && !p.ample() {
			time.Sleep(min(time.Since(start)/2, maxGathering))
		}
	}
}

// next waits for proposals and takes as many as fit into one entry, at least one.
func (p *proposals) next() ([]*proposal, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for p.queue.Len() == 0 {
		if p.closed {
			return nil, false
		}
		p.work.Wait()
	}
	var batch []*proposal
	for size := 0; p.queue.Len() > 0; batch = append(batch, p.queue.Pop()) {
		size += len(p.queue.First().command)
		if size > maxEntryBytes && len(batch) > 0 {
			p.work.Signal() // for another sender
			break
		}
	}
	return batch, true
}

// ample reports whether more is queued than fits into one entry.
func (p *proposals) ample() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.queue.Len() > 1 && p.queue.Cost() > maxEntryBytes
}

// sendBatch commits one entry and answers its proposers.
func (p *proposals) sendBatch(batch []*proposal) {
	sent := batch[:0]
	for _, one := range batch {
		if one.taken.CompareAndSwap(false, true) {
			sent = append(sent, one)
		} else {
			p.release(one) // its caller gave up
		}
	}
	if len(sent) == 0 {
		return
	}
	entry := beginEntry(p.nextStamp())
	for _, one := range sent {
		entry = appendToEntry(entry, one.command)
	}
	p.metrics.batchCommands.Observe(float64(len(sent)))
	p.metrics.batchBytes.Observe(float64(len(entry)))
	start := time.Now()
	response, err := p.commit(entry)
	if by, far := response.(committedBy); far {
		// This node applies the entry a few milliseconds later. The next entry need not wait, because it is ordered
		// after this one.
		p.senders.Go(func() {
			response, err := p.applied(by)
			p.answer(sent, start, response, err)
		})
		return
	}
	p.answer(sent, start, response, err)
}

// answer delivers the outcomes of an entry to its proposers.
func (p *proposals) answer(sent []*proposal, start time.Time, response any, err error) {
	p.metrics.commitSeconds.Observe(time.Since(start).Seconds())
	outcomes, err := entryOutcomes(response, err, len(sent))
	for i, one := range sent {
		if err != nil {
			p.answerOne(one, answer{err: err})
		} else {
			p.answerOne(one, answer{outcomes[i].result, outcomes[i].err})
		}
	}
}

// entryOutcomes classifies the result of an entry: applied, rejected before it was appended, or unknown.
func entryOutcomes(response any, err error, n int) ([]outcome, error) {
	switch {
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrEnqueueTimeout), errors.Is(err, raft.ErrLeadershipTransferInProgress):
		return nil, fmt.Errorf("propose: %w: %w", ErrNotLeader, err)
	case err != nil:
		return nil, fmt.Errorf("%w: %w", ErrOutcomeUnknown, err)
	}
	if err, ok := response.(error); ok {
		return nil, fmt.Errorf("%w: %w", ErrOutcomeUnknown, err)
	}
	outcomes, ok := response.([]outcome)
	invariant.Check(ok && len(outcomes) == n, "%d commands were answered by %T", n, response)
	return outcomes, nil
}

// answerOne answers a proposal that was sent.
func (p *proposals) answerOne(one *proposal, a answer) {
	switch {
	case a.err == nil:
		p.metrics.committed.Inc()
	case rejected(a.err):
		p.metrics.rejected.Inc()
	case errors.Is(a.err, ErrOutcomeUnknown):
		p.metrics.unknown.Inc()
	default:
		p.metrics.notProposed.Inc()
	}
	p.release(one) // first, or the caller's next command would find this one counted twice
	one.answer <- a
}

func (p *proposals) release(one *proposal) {
	p.metrics.queued.Sub(float64(one.weight))
	p.admission.release(one.tenant, one.growth)
	p.room.Give(one.weight)
}

// close rejects new and queued proposals. Those in flight continue.
func (p *proposals) close() {
	p.mu.Lock()
	waiting := p.queue
	p.queue, p.closed = fair.Queue[*proposal]{}, true
	p.work.Broadcast()
	p.mu.Unlock()
	for waiting.Len() > 0 {
		if one := waiting.Pop(); one.taken.CompareAndSwap(false, true) {
			p.answerOne(one, answer{err: fmt.Errorf("propose: %w", ErrClosed)})
		} else {
			p.release(one)
		}
	}
}

// wait returns when no sender runs any more.
func (p *proposals) wait() { p.senders.Wait() }
