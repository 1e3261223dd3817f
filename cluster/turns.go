package cluster

import (
	"context"
	"fmt"
	"path"
	"time"

	"github.com/chronik-stream/chronik/raftmeta"
)

// A node that is to stop may ask for its turn first, and serve on until the cluster can do without it (replication.md 5.6). The node keeps the
// time: when it can wait no longer it stops asking, and is let go like any other.

const (
	// turnPoll is how often the controller looks whose turn it is, which takes a pass over all partitions, and a node whether it has come.
	turnPoll = 100 * time.Millisecond
	// turnNotice is how often a node that waits says what for.
	turnNotice = 10 * time.Second
)

// Needed tells of each broker that must not stop now why, in words for an operator. What is as good as it gets holds nobody: a partition of
// one replica, a cluster of two nodes.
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
			others := min(im.MinInSync(t, len(p.Replicas)), len(p.Replicas)-len(p.Adding)-1)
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

// giveTurn lets one of the brokers go that ask. It trusts the table only when that says all that is known here: every active broker was heard by
// this controller, and nothing is due, as the stop of the one before is until it is applied.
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

// AwaitTurn returns when the controller has begun to hand this broker's work over, when the broker is of no use anyway, or with ctx. Leave must
// follow.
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
