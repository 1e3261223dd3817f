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

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/deadline"
	"github.com/chronik-stream/chronik/internal/uuid"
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
	digest      string // see source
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
	l := &link{linkKey: key, node: n, cancel: cancel, done: make(chan struct{}), wake: make(deadline.Signal, 1), stopStreams: func() {}}
	l.sessions = map[int32]*session{}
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
				l.fail(t, l.node.ledPartitions(t), err)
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
	if l.remote.Client == nil || s.digest != l.digest {
		l.disconnect()
		l.remote, err = s.connect(ctx, l.node, l.tenant)
		if err != nil {
			return false, err
		}
		l.digest = s.digest
	}
	if l.remote.starved.Swap(false) && !l.isCopying() { // or each link could hold some connections, and none enough
		return false, stop(Paused, errStarved)
	}
	found, err := l.remote.describe(ctx, namesOf(topics))
	if err != nil && l.isCopying() {
		return false, nil // the request went to a broker that is down, which must not stop the others
	}
	if err != nil {
		return false, err
	}
	routes, stopped := l.plan(topics, found)
	if !maps.Equal(routes, l.routes) {
		l.restart(ctx, routes)
	}
	for _, s := range stopped { // only now, because the old streams still reported on these partitions
		l.fail(s.topic, s.numbers, s.err)
	}
	if now := l.node.o.Now(); now.Sub(l.synced) >= l.node.syncInterval() {
		l.synced = now
		l.node.sync(ctx, l.remote, found, topics)
	}
	return len(stopped) == 0, nil
}

func (l *link) isCopying() bool {
	for led := range l.routes {
		if l.node.progressOf(led).snapshot().state == Copying {
			return true
		}
	}
	return false
}

// unrouted lists partitions that cannot be fetched.
type unrouted struct {
	topic   *raftmeta.Topic
	numbers []int
	err     error
}

func (l *link) plan(topics []*raftmeta.Topic, found catalog) (routes map[leadership]route, stopped []unrouted) {
	routes = map[leadership]route{}
	for _, t := range topics {
		origin := found.topics[t.Name]
		if err := found.checkOrigin(t); err != nil {
			stopped = append(stopped, unrouted{t, l.node.ledPartitions(t), err})
			continue
		}
		leaders := map[int]*kmsg.MetadataResponseTopicPartition{}
		for i, p := range origin.Partitions {
			leaders[int(p.Partition)] = &origin.Partitions[i]
		}
		s := storedIn(t)
		offline := unrouted{topic: t, err: errors.New("the partition has no leader at the source")}
		for _, number := range l.node.ledPartitions(t) {
			l.node.progressOf(leadershipOf(t, number)).update(func(r *report) { r.sourcePartitions = len(origin.Partitions) })
			switch p := leaders[number]; {
			case s.diverged[int32(number)]:
			case p == nil || p.Leader < 0:
				offline.numbers = append(offline.numbers, number)
			default:
				routes[leadershipOf(t, number)] = route{t.Name, origin.TopicID, p.Leader, p.LeaderEpoch, s.starts[int32(number)]}
			}
		}
		if offline.numbers != nil {
			stopped = append(stopped, offline)
		}
	}
	return routes, stopped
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

// fail stops some partitions of a topic, and logs that once.
func (l *link) fail(t *raftmeta.Topic, numbers []int, err error) {
	changed, diverged := 0, storedIn(t).diverged
	for _, number := range numbers {
		if !diverged[int32(number)] && l.node.progressOf(leadershipOf(t, number)).fail(err) {
			changed++
		}
	}
	if changed > 0 {
		l.logStop(t.Name, fmt.Sprint(numbers), err)
	}
}

func (l *link) logStop(topic, partitions string, err error) {
	l.node.o.Logger.Warn("mirroring has stopped; see `chronik mirror status`", "source", l.source, "tenant", l.tenant,
		"topic", topic, "partitions", fmt.Sprintf("%.100s", partitions), "state", stateOf(err), "err", err)
}
