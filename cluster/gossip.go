package cluster

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/chronik-stream/chronik/internal/base/uuid"
)

// gossip is used only for discovery: it never fences, elects or removes a node (replication.md 4.9). memberlist calls
// the Notify methods while holding its own lock, so they only record the event.
type gossip struct {
	list    *memberlist.Memberlist
	telling sync.Mutex // held while memberlist updates this node's metadata, which is not safe concurrently
	logger  *slog.Logger
	metrics *metrics

	mu       sync.Mutex // guards the fields below
	self     member
	runs     map[string]member // live incarnations of other nodes, by name
	lost     map[int32]string  // gossip addresses of nodes that went silent, to be looked for again
	taken    *member           // another node that runs with this node's ID
	foreign  *member           // a node of another cluster, found among the join addresses
	twin     string            // the peer address of another run on this node's directory, or on a copy
	stale    map[uuid.ID]bool  // dead directories with this node's ID that other nodes still report as alive
	shunned  map[identity]bool // rejected nodes that were already logged
	news     chan struct{}     // closed when members change
	departed bool
	sawEntry bool // another node has entered a cluster since this node first heard of it
}

// maxLost limits the sizes of lost, stale and shunned. Only a flood of foreign nodes could reach it.
const maxLost = 256

// Reasons why a node cannot join the gossip.
var (
	// ErrNodeIDTaken means that another process runs under the same node id.
	ErrNodeIDTaken = errors.New("another node runs under this node id")
	errGossipMeta  = errors.New("not a node of ours")
	errEarlierRun  = errors.New("an earlier run of this node")
)

// openGossip starts listening. The node knows no members until join is called.
func openGossip(o *Options, self member, m *metrics) (*gossip, error) {
	g := &gossip{
		logger: o.Logger, metrics: m, self: self, runs: map[string]member{}, lost: map[int32]string{},
		stale: map[uuid.ID]bool{}, shunned: map[identity]bool{}, news: make(chan struct{}),
	}
	logger := newGossipLogger(o.Logger)
	host, port, err := splitHostPort(o.GossipListen)
	if err != nil {
		return nil, fmt.Errorf("gossip address %q: %w", o.GossipListen, err)
	}
	transport := o.GossipTransport
	if transport == nil {
		bound, err := openGossipTransport(host, port, logger)
		if err != nil {
			return nil, err
		}
		transport, port = bound, bound.GetAutoBindPort()
	}
	config := memberlist.DefaultLANConfig()
	config.Name = self.name()
	config.Transport = transport
	config.BindAddr, config.BindPort = host, port
	config.AdvertiseAddr, config.AdvertisePort, err = advertiseGossip(o.GossipAdvertise, config.BindPort)
	if err != nil {
		return nil, errors.Join(err, transport.Shutdown())
	}
	config.SecretKey = o.GossipKey
	config.Logger = logger
	config.Delegate, config.Events, config.Merge, config.Alive = g, g, g, g
	// A cluster is a few nodes on one network, so probe often and gossip to all of them at once.
	config.ProbeInterval, config.ProbeTimeout = 500*time.Millisecond, 300*time.Millisecond
	config.SuspicionMaxTimeoutMult = 2
	config.GossipInterval, config.GossipNodes = 100*time.Millisecond, 4
	config.PushPullInterval = 10 * time.Second
	config.TCPTimeout = 2 * time.Second
	g.list, err = memberlist.Create(config)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("start gossip: %w", err), transport.Shutdown())
	}
	return g, nil
}

// advertiseGossip resolves an advertised address to the IP that memberlist requires. Port 0 or an empty address
// defaults to the listener's.
func advertiseGossip(address string, bound int) (string, int, error) {
	if address == "" {
		return "", bound, nil
	}
	host, port, err := splitHostPort(address)
	if err != nil {
		return "", 0, fmt.Errorf("gossip address %q: %w", address, err)
	}
	ip, err := net.ResolveIPAddr("ip", host)
	if err != nil {
		return "", 0, fmt.Errorf("gossip address %q: %w", address, err)
	}
	if port == 0 {
		port = bound
	}
	return ip.String(), port, nil
}

// address returns the advertised gossip address.
func (g *gossip) address() string { return g.list.LocalNode().Address() }

// view returns the other nodes that are known to be alive, by node ID. news is closed when that changes.
func (g *gossip) view() (members []member, news <-chan struct{}) {
	g.mu.Lock()
	defer g.mu.Unlock()
	return slices.SortedFunc(maps.Values(g.latestLocked()), func(a, b member) int { return a.compare(b.identity) }), g.news
}

// latestLocked returns the newest incarnation of each node.
func (g *gossip) latestLocked() map[int32]member {
	latest := map[int32]member{}
	for _, m := range g.runs {
		if known, ok := latest[m.node]; !ok || known.run < m.run {
			latest[m.node] = m
		}
	}
	return latest
}

// find returns a node's last known address.
func (g *gossip) find(id identity) (address string, ok bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	m, ok := g.latestLocked()[id.node]
	return m.peerAddress, ok && m.directory == id.directory
}

// tell changes the metadata that this node gossips about itself.
func (g *gossip) tell(change func(*member)) {
	g.mu.Lock()
	old := g.self
	change(&g.self)
	changed := old != g.self && !g.departed
	g.mu.Unlock()
	if changed {
		g.telling.Lock()
		defer g.telling.Unlock()
		if err := g.list.UpdateNode(time.Second); err != nil {
			g.logger.Debug("gossip was slow to spread this node's news", "err", err)
		}
	}
}

// leave announces that this node is leaving, so that the others do not suspect a failure. It may be called more than
// once.
func (g *gossip) leave(timeout time.Duration) error {
	g.mu.Lock()
	again := g.departed
	g.departed = true
	g.mu.Unlock()
	if again {
		return nil
	}
	return g.list.Leave(timeout)
}

func (g *gossip) close() error {
	return g.list.Shutdown() // this also shuts down the transport
}

func (g *gossip) changedLocked() {
	close(g.news)
	g.news = make(chan struct{})
	g.metrics.members.Set(float64(len(g.latestLocked()) + 1))
}

// NodeMeta implements memberlist.Delegate.
func (g *gossip) NodeMeta(int) []byte {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.self.append(nil)
}

// NotifyAlive implements memberlist.AliveDelegate. It rejects nodes of another cluster, and nodes that have this node's
// ID but another directory.
func (g *gossip) NotifyAlive(node *memberlist.Node) error {
	m, err := memberOf(node)
	if err != nil {
		return err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	switch {
	case m.identity == g.self.identity && m.run != g.self.run:
		g.twin = m.peerAddress
		return errEarlierRun
	case !g.self.mayMeet(m):
		g.shunLocked(m, "a node of another cluster is ignored")
		return ErrOtherCluster
	case m.node == g.self.node && m.directory != g.self.directory:
		g.shunLocked(m, "another node runs under this node's id, and is ignored")
		return ErrNodeIDTaken
	}
	return nil
}

func (m *member) mayMeet(other member) bool {
	return m.clusterID.IsZero() || other.clusterID.IsZero() || m.clusterID == other.clusterID
}

// shunLocked logs a rejected node, once.
func (g *gossip) shunLocked(m member, what string) {
	if g.shunned[m.identity] || len(g.shunned) >= maxLost || g.stale[m.directory] {
		return
	}
	g.shunned[m.identity] = true
	g.logger.Warn(what, "node", m.node, "directory", m.directory, "cluster", m.clusterID, "peer", m.peerAddress)
}

// memberOf decodes the metadata that an incarnation gossips, which must match its name.
func memberOf(node *memberlist.Node) (member, error) {
	m, err := readMember(node.Meta)
	if err != nil {
		return member{}, err
	}
	if node.Name != m.name() {
		return member{}, errGossipMeta
	}
	return m, nil
}

// NotifyMerge implements memberlist.MergeDelegate. It is called on both sides of a join: on the existing member with
// the new node, and on the new node with the existing members. An error rejects the join.
func (g *gossip) NotifyMerge(nodes []*memberlist.Node) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, node := range nodes {
		m, err := memberOf(node)
		if err != nil || node.State != memberlist.StateAlive {
			continue
		}
		switch {
		case !g.self.mayMeet(m): // first, because node ids are unique only within a cluster
			g.foreign = &m
			return ErrOtherCluster
		case m.node == g.self.node && m.directory != g.self.directory && !g.stale[m.directory]:
			g.taken = &m
			return ErrNodeIDTaken
		}
	}
	return nil
}

// NotifyJoin implements memberlist.EventDelegate.
func (g *gossip) NotifyJoin(node *memberlist.Node) { g.heard(node, "node joined") }

// NotifyUpdate implements memberlist.EventDelegate.
func (g *gossip) NotifyUpdate(node *memberlist.Node) { g.heard(node, "") }

func (g *gossip) heard(node *memberlist.Node, what string) {
	m, err := memberOf(node)
	g.mu.Lock()
	defer g.mu.Unlock()
	if err != nil || m.node == g.self.node {
		return
	}
	if what != "" {
		g.logger.Info(what, "node", m.node, "directory", m.directory, "peer", m.peerAddress, "gossip", node.Address())
	}
	for _, other := range g.runs {
		if other.node == m.node && other.directory != m.directory {
			g.shunLocked(m, "a node is back on another directory, or two run under one id")
		}
	}
	if before, known := g.runs[node.Name]; known && before.standing != standingFormed && m.standing == standingFormed {
		g.sawEntry = true
	}
	g.runs[node.Name] = m
	delete(g.lost, m.node) // it may have returned at another address
	g.changedLocked()
}

// NotifyLeave implements memberlist.EventDelegate: an incarnation left or stopped responding.
func (g *gossip) NotifyLeave(node *memberlist.Node) {
	g.mu.Lock()
	defer g.mu.Unlock()
	m, known := g.runs[node.Name]
	if !known {
		return
	}
	delete(g.runs, node.Name)
	latest, back := g.latestLocked()[m.node]
	if back && latest.run > m.run {
		return // a newer incarnation of that node is running
	}
	left := node.State == memberlist.StateLeft
	g.logger.Info("node is gone from gossip", "node", m.node, "directory", m.directory, "peer", m.peerAddress, "left", left)
	if !left && len(g.lost) < maxLost {
		g.lost[m.node] = node.Address()
	}
	g.changedLocked()
}

// NotifyMsg implements memberlist.Delegate; nodes send each other no messages this way.
func (g *gossip) NotifyMsg([]byte) {}

// GetBroadcasts implements memberlist.Delegate.
func (g *gossip) GetBroadcasts(int, int) [][]byte { return nil }

// LocalState implements memberlist.Delegate.
func (g *gossip) LocalState(bool) []byte { return nil }

// MergeRemoteState implements memberlist.Delegate.
func (g *gossip) MergeRemoteState([]byte, bool) {}
