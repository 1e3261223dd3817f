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
)

const noNode = int32(-1)

// hedgeDivisor sets when a search is hedged: after 1/patience of the remaining time, other replicas are asked too. That is
// half a second with the default search.timeout. A search with a longer timeout is expected to take longer.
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

	unconfirmed bool // need may be too low: no leader has confirmed the high watermark
	finished
}

// next advances to the next replica.
func (t *target) next() bool {
	if len(t.replicas) == 0 {
		return false
	}
	t.node, t.replicas = t.replicas[0].node, t.replicas[1:]
	t.finished = finished{}
	return true
}

// refused records that the chosen node failed to respond.
func (t *target) refused(err error) {
	t.finished = finished{Absent: true, Failure: fmt.Sprintf("node %d: %v", t.node, err)}
	t.busy = errors.Is(err, ErrBusy)
}

// errand is a request to one node for its targets.
type errand struct {
	node    int32
	targets []*target
	spare   bool // another node has been asked, and may still respond

	over  bool
	reply *reply
	err   error
}

// reply is a node's response to an errand.
type reply struct {
	parts []finished // one for each target
	keep  func()     // merges the result into the search; called for at most one reply for each target
}

// scattering is one round of requests to all nodes of a search.
type scattering struct {
	s   *Searcher
	ask func(context.Context, *errand) (*reply, error) // may be called twice for a target, concurrently

	mu      sync.Mutex // guards the targets, and what keep changes
	refusal *dsl.Error
}

// scatter sends each node one request for all of its targets, in parallel, and skips targets that are already Absent.
// Targets that a node leaves Absent, or all of its targets if it fails or is slow, are retried once on other replicas.
// A returned error is a *dsl.Error, which any other node would also return.
func (s *Searcher) scatter(ctx context.Context, targets []*target, ask func(context.Context, *errand) (*reply, error)) error {
	round := &scattering{s: s, ask: ask}
	byNode := map[int32][]*target{}
	for _, t := range targets {
		if !t.Absent {
			byNode[t.node] = append(byNode[t.node], t)
		}
	}
	var running sync.WaitGroup
	for node, targets := range byNode {
		if e := (&errand{node: node, targets: targets}); len(byNode) == 1 {
			round.run(ctx, e)
		} else {
			running.Go(func() { round.run(ctx, e) })
		}
	}
	running.Wait()
	if round.refusal != nil {
		return round.refusal
	}
	return nil
}

// run gets results for the targets of first.
func (r *scattering) run(ctx context.Context, first *errand) {
	replicated := slices.ContainsFunc(first.targets, func(t *target) bool { return len(t.replicas) > 0 })
	if !replicated && first.node == r.s.o.Cluster.NodeID() { // there is no other node to ask, so it needs no goroutine
		first.reply, first.err = r.ask(ctx, first)
		r.takeOver(first)
		return
	}
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel() // cancels the requests that are no longer needed
	answers := make(chan func(), 1+len(first.targets))
	start := func(e *errand) {
		running.Go(func() {
			reply, err := r.ask(ctx, e)
			answers <- func() { e.over, e.reply, e.err = true, reply, err }
		})
	}
	start(first)
	select {
	case answer := <-answers:
		answer()
	case <-hedgeTimer(ctx):
	}
	var others []*errand
	if ctx.Err() == nil {
		others = first.elsewhere()
	}
	for _, e := range others {
		start(e)
	}
	if !first.over {
		r.s.metrics.hedged.Add(float64(len(others)))
		r.takeOver(r.race(ctx, first, others, answers)...)
		return
	}
	for range others {
		(<-answers)()
	}
	r.takeOver(append([]*errand{first}, others...)...)
}

// race waits for a complete result, from first or from the others together, or else until all have responded or the
// time is up. It returns the errands whose results are used.
func (r *scattering) race(ctx context.Context, first *errand, others []*errand, answers <-chan func()) []*errand {
	for range 1 + len(others) {
		(<-answers)()
		if whole(first.targets, first) || whole(first.targets, others...) {
			break
		}
	}
	if first.over && first.err == nil && !whole(first.targets, others...) {
		return []*errand{first}
	}
	if !first.over || errors.Is(ctx.Err(), context.DeadlineExceeded) {
		r.s.peers.hangs(first.node)
	}
	first.err = cmp.Or(first.err, errSlow)
	return append([]*errand{first}, others...)
}

var errSlow = errors.New("it did not answer in time")

// takeOver adds the errands' findings to the result. If one has failed, later ones may have succeeded.
func (r *scattering) takeOver(errands ...*errand) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for i, e := range errands {
		if e.err != nil {
			errors.As(e.err, &r.refusal)
		} else {
			e.reply.keep()
		}
		for j, t := range e.targets {
			if e.err != nil && e.spare {
				continue // the first one's failure is more important
			}
			if i > 0 {
				t.next()
			}
			if e.err != nil {
				t.refused(e.err)
			} else {
				t.finished = e.reply.parts[j]
			}
		}
	}
}

// hedgeTimer fires when it is time to ask other replicas.
func hedgeTimer(ctx context.Context) <-chan time.Time {
	deadline, limited := ctx.Deadline()
	if !limited {
		return nil
	}
	return time.After(time.Until(deadline) / hedgeDivisor)
}

// elsewhere returns errands to other replicas for the targets that e has not served yet. A rejection is final, and is
// not retried.
func (e *errand) elsewhere() (others []*errand) {
	if refusal := (*dsl.Error)(nil); errors.As(e.err, &refusal) {
		return nil
	}
	for i, t := range e.targets {
		if e.over && e.err == nil && !e.reply.parts[i].Absent || len(t.replicas) == 0 {
			continue
		}
		node := t.replicas[0].node
		at := slices.IndexFunc(others, func(o *errand) bool { return o.node == node })
		if at < 0 {
			at = len(others)
			others = append(others, &errand{node: node, spare: !e.over})
		}
		others[at].targets = append(others[at].targets, t)
	}
	return others
}

// whole reports whether errands have complete results for all targets.
func whole(targets []*target, errands ...*errand) bool {
	answered := 0
	for _, e := range errands {
		if !e.over || e.err != nil || slices.ContainsFunc(e.reply.parts, func(f finished) bool { return f.Failure != "" }) {
			return false
		}
		answered += len(e.targets)
	}
	return answered == len(targets)
}
