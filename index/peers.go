package index

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/chronik-stream/chronik/index/indexer"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/index/message"
	"github.com/chronik-stream/chronik/internal/base/uuid"
)

const (
	pollEvery    = time.Second
	pollFor      = 10 * time.Second      // after the result was last needed
	maxAge       = 3 * time.Second       // the maximum age of the status that a search relies on
	freshAge     = 50 * time.Millisecond // the same when something seems to be missing
	reportWithin = time.Second           // a node that takes longer counts as having no indexes until the next poll
	slowFor      = 5 * time.Second       // a node that delayed a search is asked last for this long
)

// peers caches the status of the indexes on other nodes. A node is polled for a while after it was last needed.
type peers struct {
	request func(ctx context.Context, of subject) (*message.StatusResponse, error)

	mu     sync.Mutex // guards the fields below
	known  map[subject]*nodeStatus
	needed map[int32]time.Time
	hung   map[int32]time.Time // when each node last delayed a search
}

// subject is what a status covers: the partitions of a topic on a node, or all of the node's if topic is zero.
type subject struct {
	node  int32
	topic uuid.ID
}

// nodeStatus is the status that a node reported. It is immutable.
type nodeStatus struct {
	asked   time.Time
	err     error // why it did not respond
	shards  map[indexer.ID]indexer.Status
	learned map[uuid.ID][]mapping.Field
	commits map[indexer.ID]indexer.Commit
}

func newPeers(send func(ctx context.Context, of subject) (*message.StatusResponse, error)) *peers {
	return &peers{request: send, known: map[subject]*nodeStatus{}, needed: map[int32]time.Time{}, hung: map[int32]time.Time{}}
}

// of returns the newest status of a node that covers a topic, or nil.
func (p *peers) of(node int32, topic uuid.ID) *nodeStatus {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.newestLocked(subject{node, topic})
}

// newestLocked relies on put, which keeps the status of one topic only while it is newer than that of all.
func (p *peers) newestLocked(of subject) *nodeStatus {
	return cmp.Or(p.known[of], p.known[subject{node: of.node}])
}

// put stores a status, unless a newer one covers it.
func (p *peers) put(of subject, k *nodeStatus) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if old := p.newestLocked(of); old != nil && old.asked.After(k.asked) {
		return
	}
	if of.topic == (uuid.ID{}) {
		maps.DeleteFunc(p.known, func(other subject, old *nodeStatus) bool { return other.node == of.node && !old.asked.After(k.asked) })
	}
	p.known[of] = k
}

// hangs records that a node has delayed a search.
func (p *peers) hangs(node int32) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.hung[node] = time.Now()
}

// slow reports whether a node has recently delayed a search.
func (p *peers) slow(node int32) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	at, is := p.hung[node]
	return is && time.Since(at) < slowFor
}

// want starts polling nodes.
func (p *peers) want(nodes []int32) {
	now := time.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, node := range nodes {
		p.needed[node] = now
	}
}

// need starts polling nodes, and returns once their status of a topic is at most age old. A zero topic means all.
func (p *peers) need(ctx context.Context, nodes []int32, topic uuid.ID, age time.Duration) {
	p.want(nodes)
	p.poll(ctx, topic, slices.DeleteFunc(slices.Clone(nodes), func(node int32) bool {
		k := p.of(node, topic)
		return k != nil && time.Since(k.asked) < age
	}))
}

// run polls the nodes that are needed.
func (p *peers) run(ctx context.Context) {
	tick := time.NewTicker(pollEvery)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			p.poll(ctx, uuid.ID{}, p.due())
		case <-ctx.Done():
			return
		}
	}
}

// due lists the nodes to poll, and forgets the others.
func (p *peers) due() (nodes []int32) {
	now := time.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	for node, last := range p.needed {
		if now.Sub(last) > pollFor {
			delete(p.needed, node)
			maps.DeleteFunc(p.known, func(of subject, _ *nodeStatus) bool { return of.node == node })
			delete(p.hung, node)
			continue
		}
		nodes = append(nodes, node)
	}
	return nodes
}

// poll requests reports from nodes in parallel. If the caller gives up, that does not count against them.
func (p *peers) poll(caller context.Context, topic uuid.ID, nodes []int32) {
	ctx, cancel := context.WithTimeout(caller, reportWithin)
	defer cancel()
	var asking sync.WaitGroup
	for _, node := range nodes {
		asking.Go(func() {
			k := &nodeStatus{asked: time.Now()}
			r, err := p.request(ctx, subject{node, topic})
			if err != nil && caller.Err() != nil {
				return
			}
			k.err = err
			if err == nil {
				k.take(r)
			}
			p.put(subject{node, topic}, k)
		})
	}
	asking.Wait()
}

func (k *nodeStatus) take(r *message.StatusResponse) {
	k.commits = make(map[indexer.ID]indexer.Commit, len(r.Commits))
	for _, c := range r.Commits {
		k.commits[c.ID] = c
	}
	k.shards = make(map[indexer.ID]indexer.Status, len(r.Shards))
	for _, s := range r.Shards {
		k.shards[s.ID] = s.Status
	}
	k.learned = make(map[uuid.ID][]mapping.Field, len(r.Learned))
	for _, l := range r.Learned {
		k.learned[l.Topic] = l.Fields
	}
}
