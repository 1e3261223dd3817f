package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"
)

const (
	joinBackoff    = 200 * time.Millisecond
	maxJoinBackoff = 5 * time.Second
	// rejoinInterval is how often to retry members that went silent and Join addresses that do not respond. After a
	// network partition, each side has given up on the other.
	rejoinInterval = 5 * time.Second
	// firstJoin is how long Open waits to learn whether another node rejects this one.
	firstJoin = 3 * time.Second
)

// keepJoined looks for the others until ctx ends. The result of the first round goes to first.
func (n *Node) keepJoined(ctx context.Context, first chan<- error) {
	backoff := joinBackoff
	said := ""
	for {
		err := n.joinOnce(ctx)
		select {
		case first <- err:
		default:
		}
		said = n.reportJoin(said, err)
		n.callVoters(ctx)
		pause := rejoinInterval
		if members, _ := n.gossip.view(); len(members) == 0 {
			pause, backoff = backoff, min(2*backoff, maxJoinBackoff)
		} else {
			backoff = joinBackoff
		}
		timer := time.NewTimer(pause)
		select {
		case <-timer.C:
		case <-ctx.Done():
			timer.Stop()
			return
		}
	}
}

// reportJoin logs the status of the search for other nodes if it has changed, and returns that status.
func (n *Node) reportJoin(said string, err error) string {
	now := ""
	switch {
	case err != nil:
		now = err.Error()
	case len(n.o.Join) > 0:
		now = "joined"
	}
	switch {
	case now == said:
	case err != nil:
		n.log.Warn("not all gossip addresses respond yet; retrying", "err", err)
	case said != "":
		n.log.Info("all gossip addresses answer")
	}
	return now
}

// joinOnce tries to join every address that is currently missing from gossip. A permanent rejection is recorded, and
// refusal returns it.
func (n *Node) joinOnce(ctx context.Context) error {
	var errs []error
	for _, address := range n.gossip.missing(n.o.Join) {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if _, err := n.gossip.list.Join([]string{address}); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", address, n.judgeJoin(ctx, err)))
		}
	}
	if address := n.gossip.takeTwin(); address != "" {
		if err := n.checkTwin(ctx, address); err != nil {
			n.refuse(err)
		}
	}
	return errors.Join(errs...)
}

// missing lists the addresses to call: lost members, and those of join that no live member has.
func (g *gossip) missing(join []string) []string {
	here := map[string]bool{}
	for _, node := range g.list.Members() {
		here[node.Address()] = true
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	addresses := slices.Sorted(maps.Values(g.lost))
	for _, address := range join {
		if !slices.Contains(addresses, address) {
			addresses = append(addresses, address)
		}
	}
	return slices.DeleteFunc(addresses, func(a string) bool { return here[a] })
}

// judgeJoin interprets a failed join. Gossip may remember a node that no longer exists, so a node that reportedly has
// this node's ID is checked on its peer port. Otherwise a wiped node could not return.
func (n *Node) judgeJoin(ctx context.Context, err error) error {
	taken, foreign := n.gossip.objections()
	switch {
	case foreign != nil:
		err = fmt.Errorf("%w: node %d is of cluster %s, this directory of %s. What to do: correct --join or --data-dir; "+
			"to add a node to another cluster, start it on an empty directory", ErrOtherCluster, foreign.node, foreign.clusterID, n.ClusterID())
		n.foreign.Store(&err)
		if !n.o.HasState { // otherwise the node may find its own cluster without that address; see checkPlace
			n.refuse(err)
		}
	case taken != nil:
		met, _ := n.peers.introduce(ctx, taken.peerAddress)
		if met.identity != taken.identity {
			n.gossip.bury(*taken)
			return fmt.Errorf("the directory %s of this node id is still remembered, waiting until it is forgotten", taken.directory)
		}
		err = fmt.Errorf("%w: node id %d with directory %s answers at %s, this is directory %s",
			ErrNodeIDTaken, taken.node, taken.directory, taken.peerAddress, n.o.DirectoryID)
		n.refuse(err)
	}
	return err
}

// objections returns and clears the conflicts that NotifyMerge found.
func (g *gossip) objections() (taken, foreign *member) {
	g.mu.Lock()
	defer g.mu.Unlock()
	taken, foreign = g.taken, g.foreign
	g.taken, g.foreign = nil, nil
	return taken, foreign
}

func (g *gossip) takeTwin() string {
	g.mu.Lock()
	defer g.mu.Unlock()
	address := g.twin
	g.twin = ""
	return address
}

// bury records that another directory with this node's ID is dead, regardless of what gossip reports.
func (g *gossip) bury(m member) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if len(g.stale) < maxLost {
		g.stale[m.directory] = true
	}
}
