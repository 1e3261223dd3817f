package cluster

import (
	"context"
	"fmt"
	"path"
	"time"

	"github.com/chronik-stream/chronik/raftmeta"
)

// A node that is about to stop may first request a shutdown permit, and keep serving until the cluster can do without
// it (replication.md 5.6). The node enforces the timeout: when it can wait no longer, it stops requesting the permit
// and shuts down like any other node.

const (
	// turnPoll is how often the controller decides which broker gets the shutdown permit, which takes a pass over all
	// partitions, and how often a node checks whether it has the permit.
	turnPoll = 100 * time.Millisecond
	// turnNotice is how often a waiting node logs what it is waiting for.
	turnNotice = 10 * time.Second
)

// Needed returns the brokers that must not stop now, each with a reason for the operator. Setups that have no
// redundancy to wait for block no broker: a partition with one replica, or a cluster of two nodes.
func Needed(im *raftmeta.Image, votes Votes) map[int32]string {
	needed := map[int32]string{}
	if voters := max(len(votes.Up)+len(votes.Away), votes.Wanted); voters >= 3 && len(votes.Up)-1 <= voters/2 {
		for _, id := range votes.Up {
			needed[id] = fmt.Sprintf("the metadata log needs %d of %d voters, and only %v are up", voters/2+1, voters, votes.Up)
		}
	}
	for t := range im.AllTopics() {
		for i := range t.Partitions {
			p := &t.Partitions[i]
			others := min(im.MinInSyncOf(t, p), len(p.Replicas)-len(p.Adding)-1)
			if len(p.ISR) > others {
				continue
			}
			for _, id := range p.ISR {
				if needed[id] == "" {
					needed[id] = fmt.Sprintf("%s:%d needs %d of its replicas %v in sync, and only %v are", path.Join(t.Tenant, t.Name), i, others, p.Replicas, p.ISR)
				}
			}
		}
	}
	return needed
}

// giveTurn grants the shutdown permit to one of the brokers that requested it. It trusts the metadata image only when
// that reflects everything known here: this controller has had a heartbeat from every active broker, and no action is
// due. The previous broker's stop is such an action until it is applied.
func (l *liveness) giveTurn(im *raftmeta.Image, votes func() Votes, now time.Time) {
	if now.Sub(l.turned) < turnPoll {
		return
	}
	l.follow(im, now)
	var asking []int32
	for b := range im.Brokers() {
		if b.State != raftmeta.Active {
			continue
		}
		s := l.sessions[b.ID]
		if _, _, due := s.verdict(b, now, l.timeout); due || !s.beaten {
			return
		}
		if s.wantShutdown {
			asking = append(asking, b.ID)
		}
	}
	if len(asking) == 0 {
		return
	}
	l.turned = now
	needed := Needed(im, votes())
	for _, id := range asking {
		if needed[id] == "" {
			l.sessions[id].hasTurn = true
			return
		}
	}
}

// AwaitTurn waits until the controller has begun this broker's shutdown, the broker is fenced or without a controller,
// or ctx ends. Call Leave afterward.
func (n *Node) AwaitTurn(ctx context.Context) {
	n.broker.change(func() { n.broker.leaving, n.broker.patient = true, true })
	ticker := time.NewTicker(turnPoll)
	defer ticker.Stop()
	notice := time.NewTimer(time.Second)
	defer notice.Stop()
	for {
		im := n.metadata().Image()
		if self, ok := im.Broker(n.o.NodeID); !ok || self.State != raftmeta.Active || n.Isolated() {
			return
		}
		select {
		case <-ticker.C:
		case <-notice.C:
			n.log.Info("delaying shutdown until it is safe to stop; a second signal ends the wait", "needed", Needed(im, n.Votes())[n.o.NodeID])
			notice.Reset(turnNotice)
		case <-ctx.Done():
			n.log.Warn("stopping without a shutdown permit", "needed", Needed(im, n.Votes())[n.o.NodeID])
			return
		}
	}
}
