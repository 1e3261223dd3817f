package index

import (
	"fmt"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/index/chunk"
	"github.com/chronik-stream/chronik/index/indexer"
)

func TestChoiceOfReplicas(t *testing.T) {
	at := func(node int32, change func(*replica)) replica {
		r := replica{node: node, known: true, Status: indexer.Status{IndexedTo: 100, HighWatermark: 100, Active: true}}
		change(&r)
		return r
	}
	good := func(*replica) {}
	for name, c := range map[string]struct {
		need     int64
		replicas []replica
		want     int32
	}{
		"this node first":              {0, []replica{at(2, good), at(1, good), at(3, good)}, 1},
		"unless it is behind the need": {100, []replica{at(1, func(r *replica) { r.IndexedTo = 99 }), at(2, good)}, 2},
		"or has stopped before it":     {100, []replica{at(1, func(r *replica) { r.IndexedTo, r.Active = 99, false }), at(2, func(r *replica) { r.IndexedTo, r.Lag = 50, time.Hour })}, 2},
		"unless it has gaps":           {0, []replica{at(1, func(r *replica) { r.Missing = []chunk.Range{{End: 5}} }), at(2, good)}, 2},
		"even if that is behind":       {100, []replica{at(1, func(r *replica) { r.Missing = []chunk.Range{{End: 5}} }), at(2, func(r *replica) { r.IndexedTo = 99 })}, 2},
		"unless it has stopped":        {0, []replica{at(1, func(r *replica) { r.Active, r.IndexedTo = false, 90 }), at(2, good)}, 2},
		"stopped, but with all":        {0, []replica{at(1, func(r *replica) { r.Active = false }), at(2, good)}, 1},
		"stopped, and outdated":        {0, []replica{at(1, func(r *replica) { r.Active, r.Degraded = false, true }), at(2, good)}, 2},
		"unless it is catching up":     {0, []replica{at(1, func(r *replica) { r.Lag = time.Hour }), at(2, good)}, 2},
		"unless it let a search wait":  {0, []replica{at(1, func(r *replica) { r.slow = true }), at(2, good)}, 2},
		"unless it lags seconds more":  {0, []replica{at(1, func(r *replica) { r.Lag = 2 * time.Second }), at(2, good)}, 2},
		"but not a moment more":        {0, []replica{at(1, func(r *replica) { r.Lag = time.Second / 2 }), at(2, good)}, 1},
		"then the least lag":           {0, []replica{at(2, func(r *replica) { r.Lag = 3 * time.Second }), at(3, good)}, 3},
		"what is known":                {0, []replica{{node: 1}, at(2, func(r *replica) { r.Lag = time.Hour })}, 2},
	} {
		choice := choice{self: 1, need: c.need}
		if got := choice.order(c.replicas)[0].node; got != c.want {
			t.Errorf("%s: node %d, not %d", name, got, c.want)
		}
	}
	late := func(r *replica) { r.From = 50 }
	for latest, want := range map[bool]int32{false: 1, true: 2} {
		c := choice{self: 1, latest: latest}
		if got := c.order([]replica{at(1, late), at(2, good)})[0].node; got != want {
			t.Errorf("this node's index begins later, search.start=latest %t: node %d, not %d", latest, got, want)
		}
	}
	chosen := map[string]map[int32]bool{}
	for i := range 40 {
		preference := fmt.Sprint(i % 20)
		c := choice{self: 1, preference: preference}
		if chosen[preference] == nil {
			chosen[preference] = map[int32]bool{}
		}
		chosen[preference][c.order([]replica{at(1+int32(i)%2, good), at(2-int32(i)%2, good)})[0].node] = true
	}
	nodes := map[int32]bool{}
	for preference, of := range chosen {
		if len(of) != 1 {
			t.Errorf("preference %s goes to %v", preference, of)
		}
		for node := range of {
			nodes[node] = true
		}
	}
	if len(nodes) != 2 {
		t.Error("all preferences go to one node")
	}
}

func TestAllNodesSearchATieredPartitionOnOneReplica(t *testing.T) {
	used := map[int32]bool{}
	for partition := range int32(20) {
		chosen := map[int32]bool{}
		for self := range int32(4) { // node 0 has no replica
			c := choice{self: self, id: indexer.ID{Partition: partition}, tiered: true}
			node := c.order([]replica{{node: 1, known: true}, {node: 2, known: true}, {node: 3, known: true}})[0].node
			chosen[node], used[node] = true, true
		}
		if len(chosen) != 1 {
			t.Errorf("partition %d is searched on %v", partition, chosen)
		}
	}
	if len(used) != 3 {
		t.Errorf("all partitions are searched on %v", used)
	}
}

func TestWhoIndexes(t *testing.T) {
	leader := indexer.Status{IndexedTo: 1000, HighWatermark: 1000, Active: true}
	for name, c := range map[string]struct {
		isr      []int32
		follower *indexer.Status
		want     bool
	}{
		"alone":                              {[]int32{1}, nil, true},
		"nothing known of the follower":      {[]int32{1, 2}, nil, true},
		"the follower is far behind":         {[]int32{1, 2}, &indexer.Status{IndexedTo: 200, Lag: time.Minute, Active: true}, true},
		"the follower has caught up":         {[]int32{1, 2}, &indexer.Status{IndexedTo: 990, Lag: 200 * time.Millisecond, Active: true}, false},
		"a burst, the follower is ahead":     {[]int32{1, 2}, &indexer.Status{IndexedTo: 1500, Lag: 10 * time.Second, Active: true}, false},
		"the follower has gaps":              {[]int32{1, 2}, &indexer.Status{IndexedTo: 1000, Active: true, Missing: []chunk.Range{{From: 0, End: 9}}}, true},
		"the follower does not index":        {[]int32{1, 2}, &indexer.Status{IndexedTo: 1000}, true},
		"the follower is not in sync at all": {[]int32{1}, &indexer.Status{IndexedTo: 1000, Active: true}, true},
	} {
		got := indexes(Replicas{Leader: 1, ISR: c.isr}, func(node int32) (indexer.Status, bool) {
			if node == 1 {
				return leader, true
			}
			if c.follower == nil {
				return indexer.Status{}, false
			}
			return *c.follower, true
		})
		if got != c.want {
			t.Errorf("%s: %t", name, got)
		}
	}
}
