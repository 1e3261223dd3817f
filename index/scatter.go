package index

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/indexer"
	"github.com/chronik-stream/chronik/index/message"
	"github.com/chronik-stream/chronik/internal/base/deadline"
)

const noNode = int32(-1)

// hedgeDivisor sets when a search is hedged: if a node shows no progress within 1/hedgeDivisor of the remaining time, other replicas
// are asked too. That is half a second with the default search.timeout. A node that is working is left to finish, because the
// others would take as long.
const hedgeDivisor = 10

// target is one partition of a search.
type target struct {
	topic    *Topic
	id       indexer.ID
	need     int64     // the index must have all offsets below it; the search has waited for that, or tried to
	replicas []replica // the replicas that may still be asked, best first
	node     int32     // the node to ask; a placeholder if none is left
	busy     bool      // the last node that was asked has too many searches
	unread   bool      // records of hits could not be read

	behind      bool // the first replica lacked need when it was chosen
	unconfirmed bool // need may be too low: no leader has confirmed the high watermark
	message.PartitionResult
}

// next advances to the next replica.
func (t *target) next() bool {
	if len(t.replicas) == 0 {
		return false
	}
	t.node, t.replicas = t.replicas[0].node, t.replicas[1:]
	t.PartitionResult = message.PartitionResult{}
	return true
}

// failed records that the chosen node failed to respond.
func (t *target) failed(err error) {
	t.PartitionResult = message.PartitionResult{Absent: true, Failure: fmt.Sprintf("node %d: %v", t.node, err)}
	t.busy = errors.Is(err, message.ErrBusy)
}

// nodeRequest is a request to one node for its targets.
type nodeRequest struct {
	node    int32
	targets []*target
	hedge   bool // another node has been asked, and may still respond

	over  bool
	reply *reply
	err   error
}

// reply is a node's response to a nodeRequest.
type reply struct {
	parts []message.PartitionResult // one for each target
	keep  func()                    // merges the result into the search; called for at most one reply for each target
}

// round is one round of requests to all nodes of a search.
type round struct {
	s        *Searcher
	send     func(context.Context, *nodeRequest) (*reply, error) // may be called twice for a target, concurrently
	progress *message.ProgressRequest                            // nil if only a response shows progress

	mu        sync.Mutex // guards the targets, and what keep changes
	rejection *dsl.Error
}

// scatter sends each node one request for all of its targets, in parallel, and skips targets that are already Absent.
// Targets that a node leaves Absent, or all of its targets if it fails or is slow, are retried once on other replicas.
// A returned error is a *dsl.Error, which any other node would also return.
func (s *Searcher) scatter(
	ctx context.Context, targets []*target, progress *message.ProgressRequest, send func(context.Context, *nodeRequest) (*reply, error),
) error {
	r := &round{s: s, send: send, progress: progress}
	byNode := map[int32][]*target{}
	for _, t := range targets {
		if !t.Absent {
			byNode[t.node] = append(byNode[t.node], t)
		}
	}
	var running sync.WaitGroup
	for node, targets := range byNode {
		if e := (&nodeRequest{node: node, targets: targets}); len(byNode) == 1 {
			r.run(ctx, e)
		} else {
			running.Go(func() { r.run(ctx, e) })
		}
	}
	running.Wait()
	if r.rejection != nil {
		return r.rejection
	}
	return nil
}

// run gets results for the targets of first.
func (r *round) run(ctx context.Context, first *nodeRequest) {
	replicated := slices.ContainsFunc(first.targets, func(t *target) bool { return len(t.replicas) > 0 })
	if !replicated && first.node == r.s.o.Cluster.NodeID() { // there is no other node to ask, so it needs no goroutine
		first.reply, first.err = r.send(ctx, first)
		r.collect(first)
		return
	}
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel() // cancels the requests that are no longer needed
	responses := make(chan func(), 1+len(first.targets))
	start := func(e *nodeRequest) {
		running.Go(func() {
			reply, err := r.send(ctx, e)
			responses <- func() { e.over, e.reply, e.err = true, reply, err }
		})
	}
	start(first)
	stalled := make(chan struct{})
	if replicated {
		running.Go(func() {
			if r.awaitStall(ctx, first.node) {
				close(stalled)
			}
		})
	}
	select {
	case record := <-responses:
		record()
	case <-stalled:
	}
	var others []*nodeRequest
	if ctx.Err() == nil {
		others = first.retries()
	}
	for _, e := range others {
		start(e)
	}
	if !first.over {
		r.s.metrics.hedged.Add(float64(len(others)))
		r.collect(r.race(ctx, first, others, responses)...)
		return
	}
	for range others {
		(<-responses)()
	}
	r.collect(append([]*nodeRequest{first}, others...)...)
}

// race waits for a complete result, from first or from the others together, or else until all have responded or the
// time is up. It returns the requests whose results are used.
func (r *round) race(ctx context.Context, first *nodeRequest, others []*nodeRequest, responses <-chan func()) []*nodeRequest {
	for range 1 + len(others) {
		(<-responses)()
		if whole(first.targets, first) || whole(first.targets, others...) {
			break
		}
	}
	if first.over && first.err == nil && !whole(first.targets, others...) {
		return []*nodeRequest{first}
	}
	if !first.over || errors.Is(ctx.Err(), context.DeadlineExceeded) {
		r.s.peers.hangs(first.node)
	}
	first.err = cmp.Or(first.err, errSlow)
	return append([]*nodeRequest{first}, others...)
}

var errSlow = errors.New("it did not answer in time")

// collect adds the responses to the result. If one has failed, later ones may have succeeded.
func (r *round) collect(requests ...*nodeRequest) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for i, e := range requests {
		if e.err != nil {
			errors.As(e.err, &r.rejection)
		} else {
			e.reply.keep()
		}
		for j, t := range e.targets {
			if e.err != nil && e.hedge {
				continue // the first one's failure is more important
			}
			if i > 0 {
				t.next()
			}
			if e.err != nil {
				t.failed(e.err)
			} else {
				t.PartitionResult = e.reply.parts[j]
			}
		}
	}
}

// send sends a request that belongs to no tenant.
func send[A any](ctx context.Context, s *Searcher, node int32, request message.Message) (*A, error) {
	return sendFor[A](ctx, s, "", node, request)
}

// sendFor sends a tenant's request to a node, which may be this one. The response has type A.
func sendFor[A any](ctx context.Context, s *Searcher, tenant string, node int32, request message.Message) (*A, error) {
	if node == s.o.Cluster.NodeID() {
		response, err := s.o.Local.Handle(ctx, request)
		if err != nil {
			return nil, message.Breaker(err)
		}
		return any(response).(*A), nil
	}
	response := new(A)
	return response, s.client.Send(ctx, node, tenant, request, any(response).(message.Message))
}

// awaitStall returns true once a node has shown no progress for a while, and false when ctx ends first.
func (r *round) awaitStall(ctx context.Context, node int32) bool {
	end, limited := ctx.Deadline()
	if !limited {
		return false
	}
	period := time.Until(end) / hedgeDivisor / 2
	for before := int64(-1); deadline.Sleep(ctx, period) == nil; {
		steps := int64(0)
		if r.progress != nil {
			asking, cancel := context.WithTimeout(ctx, period)
			response, err := send[message.ProgressResponse](asking, r.s, node, r.progress)
			cancel()
			if err != nil {
				return ctx.Err() == nil
			}
			steps = response.Steps
		}
		if steps == before {
			return true
		}
		before = steps
	}
	return false
}

// retries returns requests to other replicas for the targets that e has not served yet. A rejection is final, and is
// not retried.
func (e *nodeRequest) retries() (others []*nodeRequest) {
	if rejection := (*dsl.Error)(nil); errors.As(e.err, &rejection) {
		return nil
	}
	for i, t := range e.targets {
		if e.over && e.err == nil && !e.reply.parts[i].Absent || len(t.replicas) == 0 {
			continue
		}
		node := t.replicas[0].node
		at := slices.IndexFunc(others, func(o *nodeRequest) bool { return o.node == node })
		if at < 0 {
			at = len(others)
			others = append(others, &nodeRequest{node: node, hedge: !e.over})
		}
		others[at].targets = append(others[at].targets, t)
	}
	return others
}

// whole reports whether requests have complete results for all targets.
func whole(targets []*target, requests ...*nodeRequest) bool {
	answered := 0
	for _, e := range requests {
		if !e.over || e.err != nil || slices.ContainsFunc(e.reply.parts, func(f message.PartitionResult) bool { return f.Failure != "" }) {
			return false
		}
		answered += len(e.targets)
	}
	return answered == len(targets)
}
