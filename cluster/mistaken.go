package cluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"time"

	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/internal/base/vfs"
	"github.com/chronik-stream/chronik/raftmeta"
)

// This file finds a node that an operator has started on the wrong directory or at the wrong address, and stops that node
// instead of the others.
//
// A node without Join cannot tell a new installation from a member that has lost its disk. But the member's cluster keeps
// calling its address with Raft's hello, five times a second. If such a call comes first, the node founds no cluster, alone or
// with others, and waits until gossip finds it; see isUninvited. If the call comes later, the node is a second cluster at the address where the
// first one's clients connect. It stops, and leaves claimFile, so that it acknowledges no more records when a service manager
// restarts it. It starts again once the calls have ended.
//
// Only a cluster of one that this run has just founded yields in this way. A larger or older one was meant, and the caller may be
// a stranger whose member had this address before, as happens with containers. Such a node only warns. A caller with another
// gossip key is ignored.

// claimFile is empty. Only its presence counts.
const claimFile = "address-claimed"

const (
	// claimWait is how long a new node listens before it founds a cluster alone. It exceeds the time between two calls.
	claimWait = 300 * time.Millisecond
	// reclaimWait is how long a node with claimFile listens. It outlasts an election, and the rejoinInterval of callVoters.
	reclaimWait = 10 * time.Second
	// youngFor is how long a new cluster of one yields.
	youngFor = 10 * time.Minute
	// claimMemory is how long status names a call after the last one.
	claimMemory = 30 * time.Second
)

type datedClaim struct {
	hello
	at time.Time
}

// hasFixedPort is false if the operating system chose the peer port. Then another cluster knows it only by chance.
func (n *Node) hasFixedPort() bool {
	_, port, _ := splitHostPort(n.o.PeerListen)
	return port != 0
}

// claimed is called with a hello that this node rejected because the caller belongs to a cluster that this node is not in.
// trusted means that the caller has the key or certificate that this node requires, if any.
//
// Only Raft's hello names the member that the caller expects, so only that one stops a node. If the lost member was the Raft
// leader, the others send only heartbeats and fetches until they have elected another. Those suffice to keep a node from
// founding a cluster alone. One of several initial voters ignores them: they may come from a voter that has finished first.
func (n *Node) claimed(h hello, trusted bool) {
	if !n.hasFixedPort() || !trusted {
		return
	}
	meta := n.metadata()
	if meta == nil && h.kind == kindRaft {
		n.claim.Store(&h)
	} else if meta == nil && n.o.BootstrapExpect == 1 {
		n.claim.CompareAndSwap(nil, &h)
	}
	if meta == nil || h.kind != kindRaft {
		return
	}
	if members, err := meta.Members(); err != nil || len(members) != 1 || members[0].ID != meta.ServerID() {
		return
	}
	if until := n.yieldsUntil.Load(); until == nil || n.o.Now().After(*until) {
		n.lastClaim.Store(&datedClaim{h, n.o.Now()})
		return
	}
	err := vfs.WriteFileAtomic(n.o.FS, filepath.Join(n.o.DataDir, claimFile), nil)
	n.o.Fatal(errors.Join(n.claimError(&h), err))
}

// checkClaim fails if an earlier run has stopped because of another cluster, and that cluster still calls.
func (n *Node) checkClaim(ctx context.Context) error {
	path := filepath.Join(n.o.DataDir, claimFile)
	if vfs.Missing(n.o.FS, path) {
		return nil
	}
	n.log.Warn("another cluster had a member at this node's address; listening whether it still calls", "wait", reclaimWait)
	for range reclaimWait / claimWait {
		if err := deadline.Sleep(ctx, claimWait); err != nil {
			return err
		}
		if h := n.claim.Load(); h != nil && h.kind == kindRaft {
			return n.claimError(h)
		}
	}
	return n.o.FS.Remove(path)
}

func (n *Node) claimError(h *hello) error {
	return fmt.Errorf("cluster %s has its node %d at this node's address %s, but %s holds a separate cluster, whose records the other never gets. "+
		"What to do: if that node's directory still exists, check --data-dir and the mount. "+
		"If it is lost, start this node on an empty directory, with --node-id %[2]d and with --join and the gossip address of another member. "+
		"To keep this cluster, give the node other ports, or stop the other cluster or remove that node from it, and start this node again",
		h.clusterID, h.to.node, n.peers.Address(), n.o.DataDir)
}

// awaitClaim reports whether a cluster expects a member at this address, so that the node must not found its own.
func (n *Node) awaitClaim(ctx context.Context) bool {
	if n.hasFixedPort() {
		_ = deadline.Sleep(ctx, claimWait) // the caller notices if ctx has ended
	}
	return n.isClaimed()
}

// isClaimed is awaitClaim without the wait. It logs the first time that it returns true.
func (n *Node) isClaimed() bool {
	h := n.claim.Load()
	if h != nil && !n.saidClaim.Swap(true) {
		n.log.Error("a cluster has a member at this node's address, so the node founds no new cluster, and waits to be found. "+
			"If that member's directory still exists, check --data-dir and the mount. If it is lost, start this node with that "+
			"member's --node-id, and with --join and the gossip address of another member. "+
			"To found a new cluster, give the node other ports, or stop the other cluster and restart this node", "cluster", h.clusterID, "caller", h.from.node)
	}
	return h != nil
}

// isUninvited reports whether a new node knows a cluster only because that cluster has looked for a missing member at an address
// which this node, or another new one, has now. Such nodes were meant to form a cluster of their own, unless they have the
// member's id.
func (n *Node) isUninvited(ctx context.Context) bool {
	h := n.claim.Load()
	isMember := h != nil && h.kind == kindRaft && h.to.node == n.self.node
	if isMember || (h == nil && len(n.o.Join) == 0) { // the latter: a member has this node's address in its Join
		return false
	}
	unformed := n.gossip.unformed()
	for _, address := range n.o.Join {
		host, port, _ := net.SplitHostPort(address)
		bounded, cancel := context.WithTimeout(ctx, bootstrapVoteTimeout)
		ips, err := net.DefaultResolver.LookupHost(bounded, host)
		cancel()
		if err != nil || slices.ContainsFunc(ips, func(ip string) bool { return !unformed[net.JoinHostPort(ip, port)] }) {
			return false // it may lead to the cluster
		}
	}
	return true
}

// unformed returns the gossip addresses of the nodes that belong to no cluster yet, including this one. It returns none if this
// node has seen another enter a cluster, because then the two were started together.
func (g *gossip) unformed() map[string]bool {
	nodes := g.list.Members()
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.sawEntry {
		return nil
	}
	addresses := map[string]bool{}
	for _, node := range nodes {
		addresses[node.Address()] = g.runs[node.Name].standing != standingFormed
	}
	return addresses
}

// callVoters says Raft's hello to the voters while this node has neither a vote nor a leader. Raft itself is silent then, as in
// a cluster of two whose only voter has lost its disk.
func (n *Node) callVoters(ctx context.Context) {
	meta := n.metadata()
	if meta == nil {
		return
	}
	members, err := meta.Members()
	votes := slices.ContainsFunc(members, func(m raftmeta.Member) bool { return m.Voter && m.ID == meta.ServerID() })
	if _, led := meta.Leader(); led || votes || err != nil {
		return
	}
	for _, m := range members {
		if to, err := parseServerID(m.ID); err == nil && m.Voter {
			if conn, _, err := n.peers.dial(ctx, kindRaft, n.addressOf(m.Server), to); err == nil {
				_ = conn.Close()
			}
		}
	}
}

// checkTwin fails if another process answers at an address as this node, on a copy of its directory. The copy that starts later
// would otherwise take the place of the one that has the newest records and votes.
func (n *Node) checkTwin(ctx context.Context, address string) error {
	if address == n.peers.Address() {
		return nil
	}
	before := n.peers.ownCalls.Load()
	met, _ := n.peers.introduce(ctx, address)
	if met.identity != n.self || n.peers.ownCalls.Load() != before { // the latter: it is another name of this node's address
		return nil
	}
	return fmt.Errorf("%w: node %d answers at %s, on a copy of this directory or on its original", ErrNodeIDTaken, n.self.node, address)
}

// checkPlace is for a node that has opened its metadata log, and so knows whether its cluster has other members.
func (n *Node) checkPlace(ctx context.Context, meta *raftmeta.Node) error {
	members, err := meta.Members()
	if err != nil {
		return err
	}
	own := slices.IndexFunc(members, func(m raftmeta.Member) bool { return m.ID == meta.ServerID() })
	if own < 0 {
		return nil
	}
	if len(members) > 1 {
		return n.checkTwin(ctx, members[own].Address)
	}
	if err := n.foreign.Load(); err != nil { // a cluster of one cannot have meant any of its members with Join
		return *err
	}
	return nil
}
