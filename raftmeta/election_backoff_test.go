package raftmeta

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-stream/chronik/raftmeta/raftstore"
)

// slowVotes is a store that takes long to record a term or a vote.
type slowVotes struct {
	raftstore.Store
	delay *atomic.Int64
}

func (s slowVotes) Set(key, value []byte) error {
	time.Sleep(time.Duration(s.delay.Load()))
	return s.Store.Set(key, value)
}

func (s slowVotes) SetUint64(key []byte, value uint64) error {
	time.Sleep(time.Duration(s.delay.Load()))
	return s.Store.SetUint64(key, value)
}

func TestElectionsEndOnSlowDisks(t *testing.T) {
	for delay := 100 * time.Millisecond; delay < 2*time.Second; delay *= 2 {
		synctest.Test(t, func(t *testing.T) {
			var slow atomic.Int64
			c := newClusterWith(t, func(o *Options) {
				o.Timeouts = clusterTimeouts
				o.wrapStore = func(s raftstore.Store) raftstore.Store { return slowVotes{s, &slow} }
			})
			c.propose(t, &InitCluster{ClusterID: testID(1)})
			time.Sleep(time.Second)
			old := c.leader(t)
			slow.Store(int64(delay))
			for _, transport := range c.transports {
				transport.Disconnect(old.transport.LocalAddr())
			}
			c.transports[old.ServerID()].DisconnectAll()
			var successor *Node
			began := time.Now()
			for ; successor == nil && time.Since(began) < 10*time.Minute; time.Sleep(100 * time.Millisecond) {
				for _, n := range c.nodes {
					if n != old && n.IsLeader() {
						successor = n
					}
				}
			}
			t.Logf("with writes of %v, the election took %v", delay, time.Since(began))
			slow.Store(0)
			if successor == nil {
				t.Fatal("no election has ended")
			}
			if got := successor.raft.ReloadableConfig().ElectionTimeout; got != clusterTimeouts.Election {
				t.Errorf("the election timeout stays at %v", got)
			}
		})
	}
}
