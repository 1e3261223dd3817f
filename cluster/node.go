package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/raftmeta"
)

// Node is this node's membership in the cluster. Use it in this order: call Open, Register the broker's RPC handlers,
// serve Peers().Kafka() with APIs, call Form, open the metadata node with Form's result, Attach it, then call Run and
// Join. Once the broker has registered, call SetBroker and SetLoaded. To stop, call Leave and Close. All methods except
// Register may be called from any goroutine.
type Node struct {
	o       Options
	self    identity
	log     *slog.Logger
	metrics *metrics

	peers          *Peers
	gossip         *gossip
	handlers       [256]Handler
	bootstrapVotes *bootstrapVotes
	refused        atomic.Pointer[error]
	foreign        atomic.Pointer[error] // a node at a Join address belongs to another cluster
	claim          atomic.Pointer[hello] // see claimed
	saidClaim      atomic.Bool
	yieldsUntil    atomic.Pointer[time.Time]  // see claimed; nil if the node does not yield
	lastClaim      atomic.Pointer[datedClaim] // to which the node did not yield

	keysRequired atomic.Bool // see peerKeysFile
	checkingKeys sync.Mutex  // held during checkKeys

	calls, brokerCalls, enrolments, markers, produces lane

	meta       atomic.Pointer[raftmeta.Node]
	broker     brokerState
	pings      pings
	controller controller
	changing   chan struct{} // holds a token while this node, as the leader, changes the Raft group

	life    context.Context // ends when Close begins
	end     context.CancelFunc
	running sync.WaitGroup // of goroutines of Open
	closing sync.Once
}

// Open listens on the peer and gossip ports and starts looking for other nodes. It fails if one of them has the same
// node ID, or belongs to another cluster while this node has no metadata log. If no node responds right away, the search
// continues in the background and Form or Join returns such an error instead.
func Open(o Options) (*Node, error) {
	o = o.withDefaults()
	if err := o.Validate(); err != nil {
		return nil, err
	}
	n := &Node{
		o: o, self: identity{o.NodeID, o.DirectoryID}, log: o.Logger, metrics: newMetrics(o.Registerer),
		changing: make(chan struct{}, 1),
	}
	n.broker.init()
	n.pings.peers = map[int32]*pinged{}
	n.showContact()
	n.controller.init(n)
	var err error
	n.bootstrapVotes, err = openBootstrapVotes(&o)
	if err != nil {
		return nil, err
	}
	n.life, n.end = context.WithCancel(context.Background())
	n.peers = newPeers(o.PeerListener, o.PeerAdvertise, o.TLS, n.openKeyring(), o.Logger, n.self, n.find)
	n.peers.dialFailed = n.pings.dialFailed
	n.peers.mixed.Store(o.AllowPlaintext)
	if o.MaxGreeting > 0 {
		n.peers.maxGreeting.Store(int32(min(o.MaxGreeting, maxGreeting)))
	}
	if o.Dial != nil {
		n.peers.connect = o.Dial
	}
	n.peers.SetClusterID(o.ClusterID)
	n.calls = newLane(n.peers, linksPerPeer, callTimeout)
	n.enrolments = newLane(n.peers, txnLinksPerPeer, callTimeout)
	n.markers = newLane(n.peers, txnLinksPerPeer, callTimeout)
	n.produces = newLane(n.peers, brokerLinksPerPeer, callTimeout)
	n.brokerCalls = newLane(n.peers, brokerLinksPerPeer, brokerCallTimeout)
	n.peers.claimed.Store(new(n.claimed))
	if err := n.openGossip(); err != nil {
		n.end()
		return nil, errors.Join(err, n.peers.Close())
	}
	n.handlers[methodNone] = func(context.Context, []byte) ([]byte, error) { return nil, nil }
	n.handlers[MethodPropose] = n.servePropose
	n.handlers[MethodAddServer] = n.serveAddServer
	n.handlers[MethodPledge] = n.serveBootstrapVote
	n.handlers[MethodOutcome] = n.serveOutcome
	n.handlers[MethodHealth] = n.serveHealth
	n.handlers[methodPing] = n.servePing
	n.handlers[methodForward] = n.serveForward
	if err := n.lookAround(); err != nil {
		_ = n.gossip.leave(goodbye) // or for some seconds, the others would look for the original of a copy here
		return nil, errors.Join(err, n.Close())
	}
	return n, nil
}

func (n *Node) openGossip() error {
	self := member{
		identity: n.self, run: uint64(time.Now().UnixNano()), clusterID: n.o.ClusterID,
		peerAddress: n.peers.Address(), expect: n.o.BootstrapExpect,
	}
	switch {
	case len(self.peerAddress) > maxAddress:
		return fmt.Errorf("a peer address of %d bytes: want at most %d", len(self.peerAddress), maxAddress)
	case !n.o.ClusterID.IsZero() && n.o.HasState:
		self.standing = standingFormed
	case n.bootstrapVotes.given != nil:
		self.standing = standingVoted
	}
	var err error
	n.gossip, err = openGossip(&n.o, self, n.metrics)
	return err
}

// lookAround starts looking for other nodes, and waits briefly to see whether one of them rejects this node.
func (n *Node) lookAround() error {
	first := make(chan error, 1)
	n.running.Go(func() { n.keepJoined(n.life, first) })
	timer := time.NewTimer(firstJoin)
	defer timer.Stop()
	select {
	case <-first:
	case <-timer.C:
	}
	return n.refusal()
}

// find returns a node's address according to gossip. The peer port calls it.
func (n *Node) find(id identity) (string, bool) {
	if n.gossip == nil {
		return "", false
	}
	return n.gossip.find(id)
}

// Peers is the peer port.
func (n *Node) Peers() *Peers { return n.peers }

// GossipAddress returns the advertised gossip address.
func (n *Node) GossipAddress() string { return n.gossip.address() }

// ServerID is this node's Raft identity.
func (n *Node) ServerID() string { return n.self.String() }

// ClusterID is the cluster that this node belongs to, zero before Form found one.
func (n *Node) ClusterID() uuid.ID { return *n.peers.clusterID.Load() }

// Attach hands over the metadata node, once, before Join and Run.
func (n *Node) Attach(meta *raftmeta.Node) { n.meta.Store(meta) }

func (n *Node) metadata() *raftmeta.Node { return n.meta.Load() }

// Forward implements raftmeta.Options.Forward. It asks the leader to commit an entry.
func (n *Node) Forward(ctx context.Context, leader raftmeta.Server, entry []byte) (raftmeta.Committed, error) {
	answer, err := n.Call(ctx, n.addressOf(leader), MethodPropose, entry)
	switch {
	case errors.Is(err, ErrNotSent), errors.Is(err, ErrBusy):
		return raftmeta.Committed{}, fmt.Errorf("%w: %w", raftmeta.ErrNotLeader, err) // certainly not proposed, so the caller may retry
	case err != nil:
		return raftmeta.Committed{}, err
	}
	index, rest, _ := readUint64(answer)
	term, rest, ok := readUint64(rest)
	if !ok || len(rest) > 0 {
		return raftmeta.Committed{}, fmt.Errorf("the leader answered an entry with %d bytes", len(answer))
	}
	return raftmeta.Committed{Index: index, Term: term}, nil
}

// addressOf returns the current address of a server in the Raft group. It prefers gossip, because the committed address
// may be that of an earlier incarnation.
func (n *Node) addressOf(s raftmeta.Server) string {
	if id, err := parseServerID(s.ID); err == nil {
		if address, ok := n.find(id); ok {
			return address
		}
	}
	return s.Address
}

// PeerAddress returns a broker's peer address from its registration, or else from the Raft group.
func (n *Node) PeerAddress(broker int32) (address string, ok bool) {
	meta := n.metadata()
	if meta == nil {
		return "", false
	}
	if b, ok := meta.Image().Broker(broker); ok && b.PeerAddress != "" {
		return b.PeerAddress, true
	}
	members, err := meta.Members()
	if err != nil {
		return "", false
	}
	for _, m := range members {
		if brokerOf(m.ID) == broker {
			address = n.addressOf(m.Server) // if there are several, the last one is the newest
		}
	}
	return address, address != ""
}

// Controller is the broker id of the Raft leader, -1 if it is not known.
func (n *Node) Controller() int32 {
	meta := n.metadata()
	if meta == nil {
		return -1
	}
	leader, ok := meta.Leader()
	if !ok {
		return -1
	}
	return brokerOf(leader.ID)
}

// Isolated reports whether this node has had no contact with a Raft leader for IsolationGrace. It must then stop
// serving the partitions that it leads (replication.md 5.5).
func (n *Node) Isolated() bool { return n.outOfTouchFor(n.o.IsolationGrace) }

// OutOfTouch reports whether this node has had no contact with a Raft leader for a whole session. By then it has most
// likely been fenced, and other brokers lead its partitions.
func (n *Node) OutOfTouch() bool { return n.outOfTouchFor(n.o.SessionTimeout) }

// outOfTouchFor checks with Raft before it returns true. Heartbeats that are still waiting for a dead controller can
// notice a contact up to a session late, so a new leader could otherwise be considered partitioned.
//
// Contact is of no use to a node that cannot apply the metadata log. From when such a node is excluded, it counts as one that
// has just been fenced for its silence.
func (n *Node) outOfTouchFor(limit time.Duration) bool {
	if n.broker.contact.Load() == nil {
		return false // not started: nothing is served yet
	}
	if e, stale := n.exclusion(); stale && n.o.Now().Sub(e.since)+n.o.SessionTimeout >= limit {
		return true
	}
	silent := func() bool { return n.o.Now().Sub(*n.broker.contact.Load()) > limit }
	if !silent() {
		return false
	}
	n.watchContact(n.metadata())
	return silent()
}

// Run does the node's work until ctx ends: it sends heartbeats and pings, and is the controller while this server
// leads the Raft group. When it returns, all that has stopped.
func (n *Node) Run(ctx context.Context) error {
	if n.metadata() == nil {
		return errors.New("cluster: Run before Attach")
	}
	n.touch()
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return n.beat(ctx) })
	group.Go(func() error { return n.controller.watch(ctx) })
	group.Go(func() error {
		n.keepPinging(ctx)
		return nil
	})
	group.Go(func() error {
		n.settleKeys(ctx)
		return nil
	})
	if err := group.Wait(); !errors.Is(err, context.Canceled) {
		return err
	}
	return nil
}

// Warnings returns what status should say about this node's peer port.
func (n *Node) Warnings() (list []string) {
	if c := n.lastClaim.Load(); c != nil && n.o.Now().Sub(c.at) < claimMemory {
		list = append(list, fmt.Sprintf("another cluster, %s, looks for its node %d at this node's peer address %s, so its clients may "+
			"reach this cluster by mistake. If this node should be that member, check --data-dir and the mount. Otherwise give one of "+
			"the two another address", c.clusterID, c.to.node, n.peers.Address()))
	}
	hasTLS := n.o.TLS != nil && !n.peers.mixed.Load()
	if lacking := n.lackingKey(); len(n.peers.keys.all()) > 1 && len(lacking) > 0 && !hasTLS {
		list = append(list, fmt.Sprintf("the --gossip-key of node %d was changed or removed, and its peer port still accepts what it did before, "+
			"because gossip has not found nodes %v. Start all nodes with the same key and with --join, or remove those", n.self.node, lacking))
	}
	return list
}

// whileOpen returns a context that also ends when the node closes.
func (n *Node) whileOpen(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(n.life, cancel)
	return ctx, func() { stop(); cancel() }
}

// Close stops gossip, the peer port, and all calls. It does not notify the other nodes; see Leave.
func (n *Node) Close() error {
	var err error
	n.closing.Do(func() {
		n.end()
		n.calls.close()
		n.brokerCalls.close()
		n.enrolments.close()
		n.markers.close()
		n.produces.close()
		n.running.Wait()
		err = errors.Join(n.gossip.close(), n.peers.Close())
		if errors.Is(err, net.ErrClosed) {
			err = nil
		}
	})
	return err
}
