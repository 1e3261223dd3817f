package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/chronik-stream/chronik/cluster/placement"
	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/raftmeta"
)

const (
	// healthInterval is how often the Raft leader asks every server how far its log goes.
	healthInterval = time.Second
	// healthTimeout bounds one health check. A server that does not respond in time is unhealthy.
	healthTimeout = time.Second
	// changeTimeout bounds one change of the Raft group.
	changeTimeout = 10 * time.Second
	// resignPause is the time between attempts to hand over the controller role, each of which blocks the metadata log.
	resignPause = 30 * time.Second
	// maxLag is how many entries a server may be behind the leader and still count as healthy.
	maxLag = 256
	// joinPause is the first delay between attempts to join the Raft group. It grows up to maxJoinPause.
	joinPause    = 10 * time.Millisecond
	maxJoinPause = 320 * time.Millisecond
)

// keepMembers adjusts the Raft group to the servers' health until the term ends; see voterPolicy.
func (t *term) keepMembers(ctx context.Context) {
	voterPolicy := newVoterPolicy(t.meta.ServerID(), t.c.n.o.Voters, t.c.n.o.PromoteAfter)
	voterPolicy.registered = func(broker int32) bool {
		_, ok := t.meta.Image().Broker(broker)
		return ok
	}
	if members, err := t.meta.Members(); err == nil { // a broker may be removed before the first round
		voterPolicy.observe(members, nil, t.c.n.o.Now())
	}
	var resigned time.Time
	for range deadline.Ticks(ctx, healthInterval) {
		members, err := t.meta.Members()
		if err != nil || t.over() {
			continue
		}
		voterPolicy.racks = votingRacks(t.meta.Image())
		voterPolicy.draining = drainingVoters(t.meta.Image())
		healthy, now := t.c.n.askHealth(ctx, t.meta, members), t.c.n.o.Now()
		voterPolicy.observe(members, healthy, now)
		change, due := voterPolicy.next()
		if to := successor(t.meta.Image(), t.c.n.o.NodeID, members, healthy); to != nil && !due {
			change = voterChange{*to, resign, "the disk is full"}
			due = true
		}
		switch {
		case !due || t.over():
		case change.act != resign:
			t.c.n.changeVoter(ctx, t.meta, members, change)
		case now.Sub(resigned) >= resignPause:
			resigned = now
			t.resign(ctx, change)
		}
	}
}

// successor returns a voter with room to take over from a controller whose disk is full, or nil. Clients send new topics and
// other additions to the controller, and a node with a full disk rejects them.
func successor(im *raftmeta.Image, self int32, members []raftmeta.Member, healthy map[string]bool) *raftmeta.Server {
	if !placement.HasFullDisk(im, self) {
		return nil
	}
	for _, m := range members {
		b, ok := im.Broker(brokerOf(m.ID))
		if ok && m.Voter && healthy[m.ID] && b.State == raftmeta.Active && !b.Draining && !placement.HasFullDisk(im, b.ID) {
			return &m.Server
		}
	}
	return nil
}

func (t *term) resign(ctx context.Context, change voterChange) {
	t.c.n.log.Warn("handing the controller role to another node, because "+change.reason, "to", brokerOf(change.server.ID))
	ctx, cancel := context.WithTimeout(ctx, handOverTime)
	defer cancel()
	if err := t.meta.TransferLeadership(ctx, &change.server); err != nil && !t.over() {
		t.c.n.log.Warn("failed to hand over the controller role; will retry", "err", err)
	}
}

// askHealth reports which servers are keeping up with this one.
func (n *Node) askHealth(ctx context.Context, meta *raftmeta.Node, members []raftmeta.Member) map[string]bool {
	own := meta.Progress()
	well := make([]bool, len(members))
	var asking errgroup.Group
	asking.SetLimit(8)
	for i, m := range members {
		asking.Go(func() error {
			well[i] = m.ID == meta.ServerID() || n.keepsUp(ctx, m.Server, own)
			return nil
		})
	}
	_ = asking.Wait() // the goroutines never return an error
	health := map[string]bool{}
	for i, m := range members {
		health[m.ID] = well[i]
	}
	return health
}

func (n *Node) keepsUp(ctx context.Context, s raftmeta.Server, own raftmeta.Progress) bool {
	p, err := n.progressOf(ctx, s)
	return err == nil && p.Term == own.Term && p.LastIndex+maxLag >= own.LastIndex
}

// progressOf asks a server how far its log goes.
func (n *Node) progressOf(ctx context.Context, s raftmeta.Server) (p raftmeta.Progress, err error) {
	ctx, cancel := context.WithTimeout(ctx, healthTimeout)
	defer cancel()
	answer, err := n.Call(ctx, n.addressOf(s), MethodHealth, []byte(s.ID))
	if err != nil {
		return p, err
	}
	if len(answer) != 16 {
		return p, errAnswer
	}
	p.Term, answer, _ = readUint64(answer)
	p.LastIndex, _, _ = readUint64(answer)
	return p, nil
}

// serveHealth returns the progress of this server's log, if it is the server that the request names.
func (n *Node) serveHealth(_ context.Context, body []byte) ([]byte, error) {
	meta := n.metadata()
	if meta == nil || string(body) != meta.ServerID() {
		return nil, fmt.Errorf("%w: this is %s, or it is starting", ErrRefused, n.self)
	}
	p := meta.Progress()
	return appendUint64(appendUint64(nil, p.Term), p.LastIndex), nil
}

// changeVoter applies a change if the Raft configuration is still the one that it was decided for. A server may have
// replaced another during the health checks.
func (n *Node) changeVoter(ctx context.Context, meta *raftmeta.Node, decidedFor []raftmeta.Member, change voterChange) {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	select {
	case n.changing <- struct{}{}:
		defer func() { <-n.changing }()
	case <-ctx.Done():
		return
	}
	if members, err := meta.Members(); err != nil || !slices.Equal(members, decidedFor) {
		return
	}
	var err error
	switch change.act {
	case promote:
		err = meta.Promote(ctx, change.server)
	case demote:
		err = meta.Demote(ctx, change.server.ID)
	case remove:
		err = meta.RemoveServer(ctx, change.server.ID)
	}
	if err != nil {
		n.log.Warn("the Raft group was not changed", "change", change.act, "server", change.server.ID, "err", err)
		return
	}
	n.metrics.membershipMoves.WithLabelValues(change.act).Inc()
	n.log.Info("the Raft group changed", "change", change.act, "server", change.server.ID, "reason", change.reason)
}

// Join retries until this server is in the Raft group at its current address. A new server joins as a nonvoter. Join
// fails if another process has this node's ID, or if this node is a cluster of one and Options.Join leads to another.
func (n *Node) Join(ctx context.Context) error {
	meta := n.metadata()
	if meta == nil {
		return errors.New("cluster: Join before Attach")
	}
	ctx, cancel := n.whileOpen(ctx)
	defer cancel()
	if err := n.checkPlace(ctx, meta); err != nil {
		return err
	}
	said := ""
	for pause := joinPause; ; pause = min(2*pause, maxJoinPause) {
		err := n.joinGroup(ctx, meta)
		switch {
		case err == nil:
			return nil
		case errors.Is(err, ErrRefused):
			return fmt.Errorf("join the Raft group: %w", err)
		case ctx.Err() != nil:
			return fmt.Errorf("join the Raft group: %w: %w", ctx.Err(), err)
		case err.Error() != said && pause == maxJoinPause:
			said = err.Error()
			n.log.Info("this server is not in the Raft group yet; retrying", "err", err)
		}
		timer := time.NewTimer(pause)
		select {
		case <-timer.C:
		case <-ctx.Done():
			timer.Stop()
		}
	}
}

// StayJoined joins the Raft group again whenever this server has left it, until ctx ends. A broker needs that until it has
// registered: the leader may have decided to remove the server just before it came back.
func (n *Node) StayJoined(ctx context.Context) {
	var logged sync.Once
	for range deadline.Ticks(ctx, healthInterval) {
		attempt, cancel := context.WithTimeout(ctx, changeTimeout)
		if err := n.joinGroup(attempt, n.metadata()); errors.Is(err, ErrRefused) { // other errors pass by themselves
			logged.Do(func() { n.log.Error("this server may not join the Raft group again; retrying", "err", err) })
		}
		cancel()
	}
}

// joinGroup makes one attempt to join the Raft group. Until a leader is heard from, being a member according to the
// local log proves nothing: this server may have been removed without being notified.
func (n *Node) joinGroup(ctx context.Context, meta *raftmeta.Node) error {
	own := raftmeta.Server{ID: meta.ServerID(), Address: n.peers.Address()}
	members, err := meta.Members()
	if err != nil {
		return err
	}
	if _, led := meta.Leader(); led && slices.ContainsFunc(members, func(m raftmeta.Member) bool { return m.Server == own }) {
		return nil
	}
	if meta.IsLeader() {
		return n.addServer(ctx, meta, n.self, own) // this node is the leader, so it updates its own address
	}
	body := appendPeerAddress([]byte{mayForward}, own.Address)
	body = append(body, own.ID...)
	err = errors.New("no other member of the cluster is known, and this one does not lead")
	for _, address := range n.whoToAsk(members) {
		_, err = n.Call(ctx, address, MethodAddServer, body)
		if err == nil || errors.Is(err, ErrRefused) {
			return err
		}
	}
	return err
}

// whoToAsk lists peer addresses of members of the cluster, without repetition.
func (n *Node) whoToAsk(members []raftmeta.Member) []string {
	seen := map[string]bool{n.peers.Address(): true}
	var list []string
	add := func(address string) {
		if !seen[address] {
			seen[address] = true
			list = append(list, address)
		}
	}
	heard, _ := n.gossip.view()
	for _, m := range heard {
		if m.standing == standingFormed && m.clusterID == n.ClusterID() {
			add(m.peerAddress)
		}
	}
	for _, m := range members {
		add(n.addressOf(m.Server))
	}
	return list
}

// The first byte of AddServer specifies whether the recipient may forward the request to the leader. It is forwarded at
// most once.
const (
	mustLead   byte = 0
	mayForward byte = 1
)

// serveAddServer adds a server to the Raft group, or forwards the request to the leader. Body: mustLead or mayForward,
// length of the address uvarint, address, server id.
func (n *Node) serveAddServer(ctx context.Context, body []byte) ([]byte, error) {
	meta := n.metadata()
	if meta == nil || len(body) == 0 {
		return nil, fmt.Errorf("%w: the node is starting", ErrBusy)
	}
	address, id, ok := readPeerAddress(body[1:])
	who, err := parseServerID(string(id))
	if !ok || err != nil {
		return nil, fmt.Errorf("%w: not a server: %w", ErrRefused, err)
	}
	if meta.IsLeader() {
		return nil, n.addServer(ctx, meta, who, raftmeta.Server{ID: string(id), Address: address})
	}
	leader, known := meta.Leader()
	if !known {
		return nil, n.noLeader(meta)
	}
	if body[0] != mayForward || leader.ID == meta.ServerID() {
		return nil, fmt.Errorf("%w: ask again", raftmeta.ErrNotLeader)
	}
	return n.Call(ctx, n.addressOf(leader), MethodAddServer, append([]byte{mustLead}, body[1:]...))
}

// noLeader returns an error that explains what the Raft group is waiting for. The wait may never end, and this error is
// all that an operator sees after starting a node on an empty directory.
func (n *Node) noLeader(meta *raftmeta.Node) error {
	members, err := meta.Members()
	if err != nil {
		return err
	}
	if len(members) == 0 {
		return fmt.Errorf("%w: the metadata log has no leader, and node %d has an empty directory: check its --data-dir and its mount",
			raftmeta.ErrNotLeader, n.self.node)
	}
	return fmt.Errorf("%w: the metadata log has no leader: most of its voters, nodes %v, must be up, on the directories that they had, so check their mounts; if those are lost, see `chronik cluster recover`",
		raftmeta.ErrNotLeader, voterIDs(members))
}

// addServer adds a server to the Raft group, one at a time. It fails if another server with the same node ID still
// responds. If that one does not respond, it is replaced.
func (n *Node) addServer(ctx context.Context, meta *raftmeta.Node, who identity, s raftmeta.Server) error {
	select {
	case n.changing <- struct{}{}:
		defer func() { <-n.changing }()
	case <-ctx.Done():
		return ctx.Err()
	}
	members, err := meta.Members()
	if err != nil {
		return err
	}
	for _, m := range members {
		switch old, err := parseServerID(m.ID); {
		case m.Server == s:
			return nil
		case err != nil || old == who || old.node != who.node && m.Address != s.Address:
			continue
		case old.node == who.node && n.answers(ctx, m.Server, old):
			return fmt.Errorf("%w: %w: %s answers at %s", ErrRefused, ErrNodeIDTaken, m.ID, n.addressOf(m.Server))
		case m.Address == s.Address:
			if err := n.freeAddress(ctx, meta, members, m, old); err != nil {
				return err
			}
		}
	}
	if err := meta.AddNonvoter(ctx, s); err != nil {
		return err
	}
	n.metrics.membershipMoves.WithLabelValues("add").Inc()
	n.log.Info("the Raft group changed", "change", "add", "server", s.ID, "address", s.Address)
	return nil
}

// answers reports whether a server still responds at its address.
func (n *Node) answers(ctx context.Context, s raftmeta.Server, id identity) bool {
	met, _ := n.peers.introduce(ctx, n.addressOf(s))
	return met.identity == id
}

// freeAddress takes an address from a server, because Raft requires unique addresses. If the server runs elsewhere, it keeps
// its vote and gets a placeholder until its own Join succeeds: its new address may still be listed for a third server, as when
// nodes have swapped theirs. Meanwhile gossip says where it is.
func (n *Node) freeAddress(ctx context.Context, meta *raftmeta.Node, members []raftmeta.Member, m raftmeta.Member, id identity) error {
	if id != n.self && !n.answers(ctx, m.Server, id) {
		return n.replaceServer(ctx, meta, members, m)
	}
	return meta.AddNonvoter(ctx, raftmeta.Server{ID: m.ID, Address: movedPrefix + m.ID})
}

// movedPrefix begins an address without a port, which fails to dial without a name lookup.
const movedPrefix = "moved-"

// replaceServer removes a server that is being replaced, if the others keep a quorum without it.
func (n *Node) replaceServer(ctx context.Context, meta *raftmeta.Node, members []raftmeta.Member, gone raftmeta.Member) error {
	health := n.askHealth(ctx, meta, members)
	if gone.Voter && !safeWithout(members, health, gone.ID) {
		return fmt.Errorf("%w: the Raft group has no reachable majority without %s", ErrBusy, gone.ID)
	}
	if err := meta.RemoveServer(ctx, gone.ID); err != nil {
		return err
	}
	n.metrics.membershipMoves.WithLabelValues(remove).Inc()
	n.log.Info("the Raft group changed", "change", "remove", "server", gone.ID, "reason", "its address belongs to another server now")
	return nil
}
