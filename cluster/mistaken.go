package cluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/internal/deadline"
	"github.com/chronik-stream/chronik/internal/storage/trailer"
	"github.com/chronik-stream/chronik/internal/vfs"
	"github.com/chronik-stream/chronik/raftmeta"
)

// This file finds a node that an operator has started on the wrong directory or at the wrong address, and stops that node
// instead of the others.
//
// A node without Join cannot tell a new installation from a member that has lost its disk. But the member's cluster keeps
// calling its address with Raft's hello, five times a second. If such a call comes first, the node founds no cluster, alone or
// with others, and waits until gossip finds it; see isUninvited. If the call comes later, the node is a second cluster at the address where the
// first one's clients connect. It stops, and leaves claimFile, so that it acknowledges no more records when a service manager
// restarts it.
//
// Only a cluster of one node yields in this way. A larger one was meant, and the caller may be the last of an old cluster.

// claimFile has three lines: the peer address that another cluster has called, that cluster's id, and its member's node id. A
// checksum follows them.
const claimFile = "address-claimed"

// claimWait is how long a new node listens before it founds a cluster alone. It exceeds the time between two calls.
const claimWait = 300 * time.Millisecond

// hasFixedPorts is false if the operating system chose the ports. Then another cluster knows them only by chance.
func (n *Node) hasFixedPorts() bool {
	_, port, _ := splitHostPort(n.o.GossipListen)
	return port != 0
}

// claimed is called with a hello that this node rejected because the caller belongs to a cluster that this node is not in.
//
// Only Raft's hello names the member that the caller expects, so only that one stops a node. If the lost member was the Raft
// leader, the others send only heartbeats and fetches until they have elected another. Those suffice to keep a node from
// founding a cluster alone. One of several initial voters ignores them: they may come from a voter that has finished first.
func (n *Node) claimed(h hello) {
	if !n.hasFixedPorts() {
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
	text := fmt.Sprintf("%s\n%s\n%d\n", n.peers.Address(), h.clusterID, h.to.node)
	err := vfs.WriteFileAtomic(n.o.FS, filepath.Join(n.o.DataDir, claimFile), trailer.Comment.Append([]byte(text)))
	n.o.Fatal(errors.Join(n.claimError(h.clusterID.String(), fmt.Sprint(h.to.node)), err))
}

// checkClaim fails if an earlier run at this address has stopped because of another cluster.
func (n *Node) checkClaim() error {
	text, err := vfs.ReadFile(n.o.FS, filepath.Join(n.o.DataDir, claimFile), 2*maxAddress)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	text, summed, err := trailer.Comment.Verify(text)
	lines := strings.Fields(string(text))
	switch {
	case err != nil || !summed || len(lines) != 3:
		return fmt.Errorf("%s is corrupt: %w", claimFile, n.claimError("(unknown)", "ID"))
	case lines[0] == n.peers.Address():
		return n.claimError(lines[1], lines[2])
	}
	return nil
}

func (n *Node) claimError(other, member string) error {
	return fmt.Errorf("cluster %s has its node %s at this node's address %s, but %s holds a separate cluster, whose records the other never gets. "+
		"What to do: if that node's directory still exists, check --data-dir and the mount. "+
		"If it is lost, start this node on an empty directory, with --node-id %[2]s and with --join and the gossip address of another member. "+
		"To keep this cluster, give the node other ports, or stop the other cluster or remove that node from it, and then delete %[5]s",
		other, member, n.peers.Address(), n.o.DataDir, filepath.Join(n.o.DataDir, claimFile))
}

// awaitClaim reports whether a cluster expects a member at this address, so that the node must not found its own.
func (n *Node) awaitClaim(ctx context.Context) bool {
	if n.hasFixedPorts() {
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
