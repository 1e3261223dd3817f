package cluster

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/raftmeta"
)

// Formation is how a node gets into a Raft group.
type Formation struct {
	ClusterID uuid.ID
	// Founders are the initial voters, for raftmeta.Options.Bootstrap. It is nil if the Raft group already exists, and
	// the node is a member or will join it.
	Founders []raftmeta.Server
	// Restore is the state that the initial voters agreed to start from.
	Restore Restore
}

// Brokers returns what is known about the initial voters before they register, in ascending ID order.
func (f Formation) Brokers() (brokers []raftmeta.Broker) {
	for _, s := range f.Founders {
		id, _ := parseServerID(s.ID) // cannot fail, because this package built the ID
		brokers = append(brokers, raftmeta.Broker{ID: id.node, StorageIDs: []uuid.ID{id.directory}, PeerAddress: s.Address})
	}
	return brokers
}

// ErrLogLost means that a data directory has lost its metadata log. The node must restart on an empty directory, and get
// the metadata from the other nodes.
var ErrLogLost = errors.New("the data directory has lost the metadata log")

const (
	// formPoll is how often Form checks again when gossip reports no change.
	formPoll = 250 * time.Millisecond
	// formUnchanged is how long the set of candidates must be stable, so that a node that starts a moment later is
	// included.
	formUnchanged = 500 * time.Millisecond
	// bootstrapVoteTimeout bounds one request during bootstrap.
	bootstrapVoteTimeout = 3 * time.Second
	// formReport is how often a waiting node logs what it is waiting for.
	formReport = 30 * time.Second
)

// Form blocks until it has determined how this node enters a Raft group (replication.md 4.8). The peer port must
// already be served. Form fails if another node runs with this node's ID, if this node's directory belongs to a
// different cluster than the nodes to join, or if the bootstrap vote cannot be kept.
func (n *Node) Form(ctx context.Context) (Formation, error) {
	ctx, cancel := n.whileOpen(ctx)
	defer cancel()
	if err := n.checkClaim(ctx); err != nil {
		return Formation{}, err
	}
	f, err := n.form(ctx)
	if err != nil {
		return Formation{}, fmt.Errorf("find a cluster: %w", err)
	}
	n.peers.SetClusterID(f.ClusterID)
	n.gossip.tell(func(m *member) { m.clusterID, m.standing = f.ClusterID, standingFormed })
	return f, nil
}

func (n *Node) form(ctx context.Context) (Formation, error) {
	given, err := n.bootstrapVotes.current(ctx)
	switch {
	case err != nil:
		return Formation{}, err
	case n.o.HasState && n.o.ClusterID.IsZero() && given != nil:
		return Formation{ClusterID: given.clusterID}, nil // a crash came before the ID was saved
	case !n.o.HasState && !n.o.ClusterID.IsZero() && (given != nil || n.alone()):
		// An initial voter records the cluster ID only after its Raft log exists. Bootstrapping the same cluster again
		// as the same server could undo its earlier votes (replication.md 4.7, I24).
		return Formation{}, fmt.Errorf("%w of cluster %s", ErrLogLost, n.o.ClusterID)
	case n.o.HasState, given == nil && !n.o.ClusterID.IsZero():
		return Formation{ClusterID: n.o.ClusterID}, nil
	case given == nil && n.alone() && n.o.JoinOnly:
		return Formation{}, errors.New("there is none to join")
	case given == nil && n.alone() && !n.awaitClaim(ctx):
		return n.foundAlone(ctx)
	}
	waiter := &formWait{node: n, said: n.o.Now()}
	for {
		_, news := n.gossip.view()
		f, done, err := n.formStep(ctx, waiter)
		if done || err != nil {
			return f, err
		}
		timer := time.NewTimer(formPoll/2 + rand.N(formPoll))
		select {
		case <-news:
		case <-timer.C:
		case <-ctx.Done():
			timer.Stop()
			return Formation{}, ctx.Err()
		}
		timer.Stop()
	}
}

// alone reports whether this node is configured as a single-node cluster: it neither expects nor joins other nodes.
func (n *Node) alone() bool {
	others := slices.DeleteFunc(slices.Clone(n.o.Join), func(a string) bool { return a == n.gossip.address() })
	return n.o.BootstrapExpect == 1 && len(others) == 0
}

func (n *Node) foundAlone(ctx context.Context) (Formation, error) {
	f, err := n.newFoundation(nil)
	if err != nil {
		return Formation{}, err
	}
	if _, err := n.bootstrapVotes.propose(ctx, f); err != nil {
		return Formation{}, err
	}
	if _, err := n.bootstrapVotes.decide(ctx, f); err != nil {
		return Formation{}, err
	}
	n.yieldsUntil.Store(new(n.o.Now().Add(youngFor)))
	return n.founded(f), nil
}

func (n *Node) founded(f *foundation) Formation {
	n.log.Info("bootstrapped the cluster", "cluster", f.clusterID, "founders", len(f.founders), "proposer", f.proposer().String())
	return Formation{ClusterID: f.clusterID, Founders: f.servers(), Restore: f.restore}
}

func (n *Node) newFoundation(others []member) (*foundation, error) {
	id, err := uuid.New(nil)
	if err != nil {
		return nil, err
	}
	f := &foundation{clusterID: id, founders: []founder{{n.self, n.peers.Address()}}}
	if n.o.RestorePoint != "" {
		f.restore = Restore{n.o.RestorePoint, n.o.Now().UnixMilli()}
	}
	for _, m := range others {
		f.founders = append(f.founders, founder{m.identity, m.peerAddress})
	}
	slices.SortFunc(f.founders, func(a, b founder) int { return a.compare(b.identity) })
	return f, nil
}

// formStep makes whatever progress is possible now. done reports that the formation is known.
func (n *Node) formStep(ctx context.Context, w *formWait) (f Formation, done bool, err error) {
	if err := n.refusal(); err != nil {
		return f, false, err
	}
	given, err := n.bootstrapVotes.current(ctx)
	if err != nil {
		return f, false, err
	}
	members, _ := n.gossip.view()
	if given != nil {
		founded, err := n.resolve(ctx, given, members)
		if err != nil || !founded {
			w.report(fmt.Sprintf("accepted the bootstrap of cluster %s; waiting for its proposer %s at %s",
				given.clusterID, given.proposer(), n.reach(given.proposer())))
			return f, false, err
		}
		return n.founded(given), true, nil
	}
	if id, err := n.formed(ctx, members); err != nil || !id.IsZero() {
		if err != nil {
			return f, false, err
		}
		if n.isUninvited(ctx) {
			w.report(fmt.Sprintf("cluster %s has found this node by a missing member's address, but --join does not lead to it. To join it, "+
				"add the gossip address of a member to --join. To form a new cluster, use other ports or another --gossip-key", id))
			return f, false, nil
		}
		free, err := n.bootstrapVotes.refuseFromNow(ctx)
		if free {
			n.log.Info("joining the cluster that gossip knows", "cluster", id)
		}
		return Formation{ClusterID: id}, free, err
	}
	candidates := n.candidates(members)
	if n.o.BootstrapExpect == 1 || n.o.JoinOnly || n.isClaimed() {
		w.report("looking for a cluster to join, with the addresses of --join")
		return f, false, nil
	}
	if !w.unchanged(candidates) || len(candidates) < n.o.BootstrapExpect-1 {
		w.report(fmt.Sprintf("%d of %d nodes have met to form a cluster", len(candidates)+1, n.o.BootstrapExpect))
		return f, false, nil
	}
	list, err := n.newFoundation(candidates[:n.o.BootstrapExpect-1])
	if err != nil || list.proposer().identity != n.self {
		return f, false, err
	}
	founded, failure, err := n.attempt(ctx, list)
	if failure != nil {
		w.report(fmt.Sprintf("not all of %d nodes have accepted the initial voter set: %v", len(list.founders), failure))
	}
	if err != nil || !founded {
		return f, false, err
	}
	return n.founded(list), true, nil
}

// candidates returns the other nodes that expect as many initial voters as this node, lowest first. A node that has
// already voted is included: its vote may be released, and otherwise it rejects the request itself.
func (n *Node) candidates(members []member) []member {
	return slices.DeleteFunc(members, func(m member) bool {
		return m.standing == standingFormed || m.expect != n.o.BootstrapExpect
	})
}

// formed returns the ID of the cluster that gossip reports, if one of its members confirms it. It fails if there are two
// clusters, because this node must not choose between them.
func (n *Node) formed(ctx context.Context, members []member) (uuid.ID, error) {
	var id uuid.ID
	for _, m := range members {
		if m.standing != standingFormed || m.clusterID.IsZero() || m.clusterID == id {
			continue
		}
		met, err := n.peers.introduce(ctx, m.peerAddress)
		if err != nil || met.clusterID != m.clusterID {
			continue // gone meanwhile
		}
		if !id.IsZero() {
			return uuid.ID{}, fmt.Errorf("gossip knows two clusters, %s and %s: check --join", id, m.clusterID)
		}
		id = m.clusterID
	}
	if !n.o.ClusterID.IsZero() && !id.IsZero() && id != n.o.ClusterID {
		return uuid.ID{}, fmt.Errorf("%w: gossip knows %s, this directory is of %s", ErrOtherCluster, id, n.o.ClusterID)
	}
	return id, nil
}

// attempt requests the votes of all other initial voters, and bootstraps the cluster if it gets all of them. Otherwise
// failure gives the reason, and a later attempt may succeed.
func (n *Node) attempt(ctx context.Context, f *foundation) (founded bool, failure, err error) {
	if began, err := n.bootstrapVotes.propose(ctx, f); err != nil || !began {
		return false, nil, err
	}
	if err := n.o.crash("proposed"); err != nil {
		return false, nil, err
	}
	body := f.append(nil)
	asking, asked := errgroup.WithContext(ctx)
	for _, x := range f.founders {
		if x.identity != n.self {
			asking.Go(func() error {
				asked, cancel := context.WithTimeout(asked, bootstrapVoteTimeout)
				defer cancel()
				_, err := n.Call(asked, x.address, MethodPledge, body)
				return err
			})
		}
	}
	if failure := asking.Wait(); failure != nil {
		return false, failure, n.bootstrapVotes.abandon(ctx, f)
	}
	if err := n.o.crash("all pledged"); err != nil {
		return false, nil, err
	}
	founded, err = n.bootstrapVotes.decide(ctx, f)
	return founded, nil, err
}

// resolve finds out whether the list that this node voted for was committed. It releases the vote if the proposer
// abandoned the attempt.
func (n *Node) resolve(ctx context.Context, f *foundation, members []member) (founded bool, err error) {
	if f.proposer().identity == n.self {
		return true, nil
	}
	for _, m := range members {
		if m.standing == standingFormed && m.clusterID == f.clusterID && f.holds(m.identity) {
			return true, nil
		}
	}
	asking, cancel := context.WithTimeout(ctx, bootstrapVoteTimeout)
	defer cancel()
	body := appendIdentity(append([]byte(nil), f.clusterID[:]...), f.proposer().identity)
	answer, err := n.Call(asking, n.reach(f.proposer()), MethodOutcome, body)
	switch {
	case err != nil || len(answer) != 1:
		n.log.Debug("the proposer of the bootstrap does not respond", "cluster", f.clusterID, "err", err)
		return false, nil
	case answer[0] == outcomeAbandoned:
		n.log.Info("released from a bootstrap vote", "cluster", f.clusterID, "proposer", f.proposer().String())
		n.gossip.tell(func(m *member) { m.standing = standingEmpty })
		return false, n.bootstrapVotes.release(ctx, f)
	}
	return answer[0] == outcomeFounded, nil
}

// reach returns an initial voter's current address, which may have changed since the list was made.
func (n *Node) reach(x founder) string {
	if address, ok := n.gossip.find(x.identity); ok {
		return address
	}
	return x.address
}

func (n *Node) serveBootstrapVote(ctx context.Context, body []byte) ([]byte, error) {
	f, err := readFoundation(body)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrRefused, err)
	}
	if err := n.bootstrapVotes.accept(ctx, f); err != nil {
		return nil, err
	}
	n.gossip.tell(func(m *member) {
		if m.standing == standingEmpty {
			m.standing = standingVoted
		}
	})
	return nil, nil
}

func (n *Node) serveOutcome(ctx context.Context, body []byte) ([]byte, error) {
	if len(body) != 16+identityBytes || readIdentity(body[16:]) != n.self {
		return nil, fmt.Errorf("%w: this is %s", ErrRefused, n.self) // the request was meant for an earlier node at this address
	}
	outcome, err := n.bootstrapVotes.outcome(ctx, uuid.ID(body[:16]))
	return []byte{outcome}, err
}

// refuse records why this node cannot join, for Open and Form to return.
func (n *Node) refuse(err error) { n.refused.CompareAndSwap(nil, &err) }

func (n *Node) refusal() error {
	if err := n.refused.Load(); err != nil {
		return *err
	}
	return nil
}

// formWait remembers what Form has seen and logged between steps.
type formWait struct {
	node  *Node
	seen  []member
	since time.Time // when seen last changed
	text  string
	said  time.Time
}

// unchanged reports whether the set of candidates has been stable for long enough.
func (w *formWait) unchanged(candidates []member) bool {
	now := w.node.o.Now()
	same := slices.EqualFunc(w.seen, candidates, func(a, b member) bool { return a.identity == b.identity })
	if !same || w.since.IsZero() {
		w.seen, w.since = candidates, now
	}
	return now.Sub(w.since) >= formUnchanged
}

// report logs what the node is waiting for, whenever that changes and periodically.
func (w *formWait) report(text string) {
	now := w.node.o.Now()
	if text == w.text && now.Sub(w.said) < formReport {
		return
	}
	w.text, w.said = text, now
	w.node.log.Info("waiting for a cluster", "state", text)
}
