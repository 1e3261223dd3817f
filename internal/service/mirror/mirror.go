// Package mirror keeps read-only copies of the topics of another Kafka cluster, at the same offsets, and promotes them to
// ordinary topics. The leader of each partition pulls from the source with a consumer's Fetch.
//
// # Invariants
//
//   - A mirror never writes to its source, and never truncates a log. In doubt it stops a partition and says why.
//   - The log end is the only checkpoint. After any error or change of leader, the last batch is compared with the
//     source's before anything is appended.
//   - The log has no gaps: empty batches take the offsets that the source lacks. So replication, recovery, tiered
//     storage and backups treat it like any other log.
//   - All other durable state is in the topic's configs; see stored. Addresses and credentials are only in files.
//
// # Goroutines
//
// Run owns a link for each source and tenant that has a partition led by this node. A link owns the connections, and a
// stream for each broker of the source. A stream owns the copiers of its partitions, and has one fetch in flight.
package mirror

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/chronik-stream/chronik/cluster"
	"github.com/chronik-stream/chronik/cluster/fanout"
	"github.com/chronik-stream/chronik/cluster/liveconfig"
	"github.com/chronik-stream/chronik/groups"
	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/base/rate"
	"github.com/chronik-stream/chronik/internal/base/re2"
	"github.com/chronik-stream/chronik/internal/service/admin"
	"github.com/chronik-stream/chronik/partition/manager"
	"github.com/chronik-stream/chronik/raftmeta"
)

// Options are the dependencies of a Node.
type Options struct {
	NodeID   int32
	Sources  string // the directory of the source files; empty if this node has none
	Meta     *raftmeta.Node
	Host     *manager.Host
	Settings *liveconfig.Settings
	Admin    *admin.Service
	Groups   *groups.Coordinator
	Owners   *groups.Ownership
	// MayStore says why this node accepts no records of a tenant now. That pauses idle topics too, so that they are not promoted.
	MayStore func(tenant string) error
	Call     func(ctx context.Context, address string, method cluster.Method, body []byte) ([]byte, error)
	Memory   *budget.Pool
	// Connections limits those to sources.
	Connections *budget.Pool

	Now        func() time.Time
	Logger     *slog.Logger
	Registerer prometheus.Registerer
}

// Node copies the mirrored partitions that one node leads, and carries out the commands for all mirror topics. Its
// methods may be called from any goroutine.
type Node struct {
	o       Options
	life    context.Context
	started time.Time
	peers   fanout.Peers
	rate    rate.Bucket
	metrics *metrics

	mu       sync.Mutex // guards progress
	progress map[leadership]*progress
}

// leadership is a partition in one leader epoch of this cluster.
type leadership struct {
	manager.Key
	epoch int32
}

func leadershipOf(t *raftmeta.Topic, number int32) leadership {
	return leadership{manager.Key{Topic: t.ID, Number: number}, t.Partitions[number].LeaderEpoch}
}

// New returns a Node, and registers its metrics. Commands stop waiting for a source when life ends.
func New(life context.Context, o Options) *Node {
	n := &Node{o: o, life: life, started: o.Now(), peers: fanout.New(o.NodeID, o.Meta.Image, o.Call, cluster.MethodMirror)}
	n.metrics = newMetrics(n)
	return n
}

// Run copies until ctx ends.
func (n *Node) Run(ctx context.Context) error {
	if n.o.Sources == "" {
		return nil
	}
	if _, err := os.Stat(n.o.Sources); err != nil {
		n.o.Logger.Warn("cannot read the directory of --mirror-sources, so this node knows no source yet", "err", err)
	}
	changes := n.o.Meta.Subscribe()
	defer changes.Close()
	var running sync.WaitGroup
	defer running.Wait()
	links := map[linkKey]*link{}
	for {
		changed, img, err := changes.Wait(ctx)
		if err != nil {
			return nil
		}
		if !changed.All && len(changed.Topics) == 0 {
			continue
		}
		led := n.track(img)
		for key, l := range links {
			if led[key] == nil {
				l.cancel()
				<-l.done // a partition must never have two copiers
				delete(links, key)
			}
		}
		for key, topics := range led {
			if links[key] != nil {
				links[key].assign(topics)
				continue
			}
			life, cancel := context.WithCancel(ctx)
			l := newLink(n, key, topics, cancel)
			links[key] = l
			running.Go(func() { l.run(life) })
		}
	}
}

// track returns the mirror topics that have a partition led by this node, and keeps a progress for each such partition.
func (n *Node) track(img *raftmeta.Image) map[linkKey][]*raftmeta.Topic {
	led, tracked := map[linkKey][]*raftmeta.Topic{}, map[leadership]*progress{}
	n.mu.Lock()
	defer n.mu.Unlock()
	for t := range img.AllTopics() {
		before := len(tracked)
		for _, number := range n.ledPartitions(t) {
			l := leadershipOf(t, number)
			tracked[l] = n.progress[l]
			if tracked[l] == nil {
				tracked[l] = newProgress(n.o.Now())
			}
		}
		if len(tracked) > before {
			key := linkKey{storedIn(t).source, t.Tenant}
			led[key] = append(led[key], t)
		}
	}
	n.progress = tracked
	return led
}

// ledPartitions returns the partitions that this node leads, if t is a mirror topic.
func (n *Node) ledPartitions(t *raftmeta.Topic) (numbers []int32) {
	if !config.IsMirror(t.Config) {
		return nil
	}
	for number := range int32(len(t.Partitions)) {
		if t.Partitions[number].Leader == n.o.NodeID {
			numbers = append(numbers, number)
		}
	}
	return numbers
}

// progressOf returns a detached progress for a leadership that Run does not know, or no longer knows.
func (n *Node) progressOf(l leadership) *progress {
	n.mu.Lock()
	defer n.mu.Unlock()
	if p := n.progress[l]; p != nil {
		return p
	}
	return newProgress(n.started)
}

// Selection names mirror topics. Topics is a regular expression that must match the whole name.
type Selection struct {
	Tenant string `json:"tenant"`
	Source string `json:"source"`
	Topics string `json:"topics"`
}

func (s Selection) pattern() (*regexp.Regexp, error) {
	pattern, err := re2.Whole(s.Topics)
	if err != nil {
		return nil, reject("the topic pattern is a regular expression, such as 'orders.*': %v", err)
	}
	return pattern, nil
}

// find returns the selected mirror topics, and the promoted ones that are still to be checked for late writes, by name. An empty
// Source or Topics selects all mirror topics.
func (s Selection) find(img *raftmeta.Image) (mirrors, promoted []*raftmeta.Topic, _ error) {
	pattern, err := s.pattern()
	if err != nil {
		return nil, nil, err
	}
	if _, ok := img.Tenant(s.Tenant); !ok && s.Tenant != "" {
		return nil, nil, reject("tenant %s does not exist", s.Tenant)
	}
	for _, t := range slices.SortedFunc(img.Topics(s.Tenant), func(a, b *raftmeta.Topic) int { return strings.Compare(a.Name, b.Name) }) {
		if !config.IsCopied(t.Config) || (s.Topics != "" && !pattern.MatchString(t.Name)) {
			continue
		}
		switch in := storedIn(t); {
		case in.source != "" && cmp.Or(s.Source, in.source) == in.source:
			mirrors = append(mirrors, t)
		case in.promotedFrom != "" && in.promotedFrom == s.Source:
			promoted = append(promoted, t)
		}
	}
	return mirrors, promoted, nil
}

// begin makes the checks that all commands share, on current metadata, and returns what Selection.find does.
func (n *Node) begin(ctx context.Context, s Selection) (mirrors, promoted []*raftmeta.Topic, _ error) {
	if s.Source == "" || s.Topics == "" {
		return nil, nil, reject("a source and a topic pattern are required")
	}
	ctx, cancel := context.WithTimeout(ctx, proposalWait)
	defer cancel()
	if err := n.o.Meta.CatchUp(ctx); err != nil {
		return nil, nil, err
	}
	return s.find(n.o.Meta.Image())
}

// Rejection is the error of a command that cannot be carried out as things are.
type Rejection string

func (r Rejection) Error() string { return string(r) }

func reject(format string, args ...any) error { return Rejection(fmt.Sprintf(format, args...)) }

// proposalWait is the timeout of a metadata proposal.
const proposalWait = 10 * time.Second

// apply changes the configs of a mirror topic, unless it has been promoted meanwhile.
func (n *Node) apply(ctx context.Context, t *raftmeta.Topic, ops transition) error {
	return n.propose(ctx, &raftmeta.SetTopicConfig{ID: t.ID, Change: storedIn(t).guarded(ops)})
}

// propose commits a command. A failure is this cluster's, so it pauses a partition.
func (n *Node) propose(ctx context.Context, cmd raftmeta.Command) error {
	ctx, cancel := context.WithTimeout(ctx, proposalWait)
	defer cancel()
	_, err := n.o.Meta.Propose(ctx, cmd)
	return stop(Paused, err)
}
