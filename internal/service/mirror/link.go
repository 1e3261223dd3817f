package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/raftmeta"
)

// The pause after an error doubles from firstRetry to lastRetry.
const (
	firstRetry = 200 * time.Millisecond
	lastRetry  = 5 * time.Second
)

// refreshInterval is below tolerableLag, so that a search warns of a new partition at the source in time.
const refreshInterval = 10 * time.Second

func longer(pause time.Duration) time.Duration { return min(max(2*pause, firstRetry), lastRetry) }

// linkKey includes the tenant, so that the fetches of one tenant never wait for the memory of another.
type linkKey struct{ source, tenant string }

// link finds the leaders at a source, and runs a stream for each. When any leader changes on either side, it restarts
// all streams.
type link struct {
	linkKey
	node   *Node
	cancel context.CancelFunc
	done   chan struct{}
	wake   deadline.Signal
	topics atomic.Pointer[[]*raftmeta.Topic]

	// Only run uses these.
	remote      remote // without a client while it is not connected
	routes      map[leadership]route
	sessions    map[int32]*session // by broker. A new stream closes the old one's, which would otherwise hold a slot at the source
	stopStreams func()
	synced      time.Time
}

// route says where a partition is fetched from.
type route struct {
	topic         string
	topicID       uuid.ID
	broker, epoch int32
	floor         int64 // the source's log start offset when the topic was added
}

func newLink(n *Node, key linkKey, topics []*raftmeta.Topic, cancel context.CancelFunc) *link {
	l := &link{
		linkKey: key, node: n, cancel: cancel, done: make(chan struct{}), wake: make(deadline.Signal, 1),
		sessions: map[int32]*session{}, stopStreams: func() {},
	}
	l.topics.Store(&topics)
	return l
}

// assign replaces the link's topics. The image has a new Topic after each change.
func (l *link) assign(topics []*raftmeta.Topic) {
	if old := l.topics.Swap(&topics); !slices.Equal(*old, topics) {
		l.wake.Wake()
	}
}

func (l *link) run(ctx context.Context) {
	defer close(l.done)
	defer l.disconnect()
	for pause := time.Duration(0); deadline.Sleep(ctx, pause) == nil; {
		topics := *l.topics.Load()
		l.node.noteDamage(ctx, topics)
		complete, err := l.refresh(ctx, topics)
		if err != nil && ctx.Err() == nil {
			l.disconnect()
			for _, t := range topics {
				l.failUnrouted(t, err)
			}
			pause = longer(pause)
			continue
		}
		wait := min(l.node.syncInterval(), refreshInterval)
		if !complete {
			wait = min(wait, time.Second)
		}
		l.wake.Wait(ctx, wait)
		pause = firstRetry
	}
}

// refresh reads the source's file and metadata again, and makes the streams match. complete is false if some partition
// has no route.
func (l *link) refresh(ctx context.Context, topics []*raftmeta.Topic) (complete bool, err error) {
	s, err := loadSource(l.node.o.Sources, l.source)
	if err != nil {
		return false, err
	}
	if s.digest != l.remote.digest {
		l.disconnect()
		l.remote, err = s.connect(ctx, l.node, l.tenant)
		if err != nil {
			return false, err
		}
	}
	if l.remote.starved.Swap(false) && !l.isCopying() { // or each link could hold some connections, and none enough
		return false, stop(Paused, errStarved)
	}
	found, err := l.remote.describe(ctx, namesOf(topics))
	if err != nil && l.isCopying() {
		return false, nil // the request went to a broker that is down, which must not stop the others
	}
	if err != nil {
		return false, l.remote.explain(err)
	}
	if routes := l.plan(topics, found); !maps.Equal(routes, l.routes) {
		l.restart(ctx, routes)
	}
	unrouted := 0
	for _, t := range topics { // only now, because the old streams still reported on these partitions
		unrouted += l.failUnrouted(t, cmp.Or(found.checkOrigin(t), errNoLeader))
	}
	if now := l.node.o.Now(); now.Sub(l.synced) >= l.node.syncInterval() {
		l.synced = now
		l.node.sync(ctx, l.remote, found, topics)
	}
	return unrouted == 0, nil
}

func (l *link) isCopying() bool {
	for led := range l.routes {
		if l.node.progressOf(led).snapshot().state == Copying {
			return true
		}
	}
	return false
}

var errNoLeader = errors.New("the partition has no leader at the source")

// plan returns a route for each partition that can be fetched.
func (l *link) plan(topics []*raftmeta.Topic, found catalog) map[leadership]route {
	routes := map[leadership]route{}
	for _, t := range topics {
		s, isOrigin := storedIn(t), found.checkOrigin(t) == nil
		for _, p := range found.topics[t.Name].Partitions {
			if !isOrigin || !t.Has(p.Partition) || t.Partitions[p.Partition].Leader != l.node.o.NodeID {
				continue
			}
			led := leadershipOf(t, p.Partition)
			l.node.progressOf(led).update(func(r *report) { r.sourcePartitions = found.partitions(t.Name) })
			if p.Leader >= 0 && !s.diverged[p.Partition] {
				routes[led] = route{t.Name, s.topicID, p.Leader, p.LeaderEpoch, s.starts[p.Partition]}
			}
		}
	}
	return routes
}

func (l *link) restart(ctx context.Context, routes map[leadership]route) {
	l.stopStreams()
	streams := map[int32]*stream{}
	for led, r := range routes {
		if streams[r.broker] == nil {
			l.sessions[r.broker] = &session{id: cmp.Or(l.sessions[r.broker], &session{}).id}
			streams[r.broker] = newStream(l, r.broker)
		}
		streams[r.broker].add(led, r)
	}
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	for _, s := range streams {
		running.Go(func() { s.run(ctx) })
	}
	l.routes = routes
	l.stopStreams = func() {
		cancel()
		running.Wait()
	}
}

func (l *link) disconnect() {
	if l.remote.Client != nil {
		l.remote.Close() // first, because a request that waits for a new connection obeys only the client's context
	}
	l.stopStreams()
	l.remote, l.routes = remote{}, nil
}

// failUnrouted stops the partitions of a topic that need a route and have none. It logs that once, and returns their number.
func (l *link) failUnrouted(t *raftmeta.Topic, err error) (unrouted int) {
	var changed []int32
	diverged := storedIn(t).diverged
	for _, number := range l.node.ledPartitions(t) {
		led := leadershipOf(t, number)
		if _, routed := l.routes[led]; routed || diverged[number] {
			continue
		}
		unrouted++
		if l.node.progressOf(led).fail(err) {
			changed = append(changed, number)
		}
	}
	if changed != nil {
		l.logStop(t.Name, fmt.Sprint(changed), err)
	}
	return unrouted
}

func (l *link) logStop(topic, partitions string, err error) {
	l.node.o.Logger.Warn("mirroring has stopped; see `chronik mirror status`", "source", l.source, "tenant", l.tenant,
		"topic", topic, "partitions", fmt.Sprintf("%.100s", partitions), "state", stateOf(err), "err", err)
}
