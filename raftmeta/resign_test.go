package raftmeta

import (
	"testing"
	"time"
)

func TestALeaderThatResignsIsReplaced(t *testing.T) {
	inVirtualCluster(t, func(t *testing.T, c *cluster, leader *Node) {
		leader.Resign(leader.Term(), 10*time.Second)
		if _, known := leader.Leader(); known || leader.IsLeader() {
			t.Error("it still counts as the leader")
		}
		time.Sleep(5 * time.Second)
		if c.leader(t) == leader {
			t.Error("it leads again")
		}
		c.catchUp(t)
	})
}

// TestAGroupInWhichAllResignRecovers matters because a node may be wrong about the health of the others.
func TestAGroupInWhichAllResignRecovers(t *testing.T) {
	inVirtualCluster(t, func(t *testing.T, c *cluster, leader *Node) {
		term := leader.Term()
		for _, n := range c.nodes {
			n.Resign(term, 3*time.Second)
		}
		time.Sleep(8 * time.Second)
		if next := c.leader(t); next.Term() <= term {
			t.Errorf("the leader has term %d, after %d", next.Term(), term)
		}
	})
}
