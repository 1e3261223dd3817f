package broker

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/testkit/memfs"
	"github.com/chronik-stream/chronik/raftmeta"
)

// sickness is a fault that leaves a node running. integration/chaos/sick has the same faults on real nodes, and those that would
// stop the clock of a bubble, such as a frozen file system.
type sickness struct {
	name  string
	begin func(victim *virtualNode) (cure func())
}

// networkSicknesses is how many of the first sicknesses end with virtualNet.heal.
const networkSicknesses = 4

var sicknesses = []sickness{
	{"inbound", onLinks(func(net *virtualNet, own, other string) { net.impair(net.firewalled, way{other, own}) })},
	{"outbound", onLinks(func(net *virtualNet, own, other string) { net.impair(net.firewalled, way{own, other}) })},
	{"mtu", onLinks(func(net *virtualNet, own, other string) {
		net.impair(net.smallMTU, way{own, other})
		net.impair(net.smallMTU, way{other, own})
	})},
	{"link", func(n *virtualNode) func() {
		n.c.between(n, n.neighbor(), false, false)
		return n.c.net.heal
	}},
	{"fsync", func(n *virtualNode) func() {
		cured := make(chan struct{})
		n.disk.OnOp(func(op memfs.Op) error {
			if op.Kind == memfs.OpSync {
				<-cured
			}
			return nil
		})
		return func() { close(cured) }
	}},
	{"descriptors", func(n *virtualNode) func() {
		n.disk.OnOp(func(op memfs.Op) error {
			if op.Kind == memfs.OpOpen && op.Name == n.dir+"/"+lockFile { // the logs would retry under a lock
				return syscall.EMFILE
			}
			return nil
		})
		return func() { n.disk.OnOp(func(memfs.Op) error { return nil }) }
	}},
}

func (n *virtualNode) neighbor() *virtualNode { return n.c.nodes[int(n.id)%len(n.c.nodes)] }

func onLinks(impair func(net *virtualNet, own, other string)) func(*virtualNode) func() {
	return func(n *virtualNode) func() {
		for _, other := range n.c.nodes {
			if other != n {
				impair(n.c.net, virtualIP(n.id), virtualIP(other.id))
			}
		}
		return n.c.net.heal
	}
}

// watchFencings returns a function that lists the brokers which have stopped being active since the call, once for each time.
func (c *virtualCluster) watchFencings(at *virtualNode) (list func() []int32) {
	var fenced []int32
	var watching sync.WaitGroup
	done := make(chan struct{})
	watching.Go(func() {
		for out := map[int32]bool{}; ; {
			for b := range at.b.meta.Image().Brokers() {
				if b.State != raftmeta.Active && !out[b.ID] {
					fenced = append(fenced, b.ID)
				}
				out[b.ID] = b.State != raftmeta.Active
			}
			select {
			case <-done:
				return
			case <-time.After(20 * time.Millisecond):
			}
		}
	})
	return func() []int32 {
		close(done)
		watching.Wait()
		return fenced
	}
}

// TestVirtualSickNode checks that one sick node or link stalls clients for less than ten seconds. The sick node is fenced once,
// and is the only one that is unready or named by the status. A broken link between two followers of the controller fences neither.
func TestVirtualSickNode(t *testing.T) {
	for _, nodes := range []int32{3, 5} {
		for _, s := range sicknesses {
			for _, isController := range []bool{true, false} {
				t.Run(fmt.Sprintf("%d nodes, %s, controller %v", nodes, s.name, isController), func(t *testing.T) {
					inBubble(t, func(t *testing.T) {
						c := startVirtualOf(t, nodes, 1, nil, func(o *Options) { o.strictWire = false })
						time.Sleep(30 * time.Second) // until all nodes vote
						c.checkSickness(s, isController)
					})
				})
			}
		}
	}
}

func (c *virtualCluster) checkSickness(s sickness, isController bool) {
	probes := c.uptimeProbes()
	victim := c.node(c.controller())
	if !isController {
		victim = victim.neighbor()
	}
	named, fenced := []int32{victim.id}, []int32{victim.id}
	if s.name == "link" {
		named, fenced = append(named, victim.neighbor().id), nil
		if isController {
			fenced = named[1:2:2]
		}
	}
	healthy := victim.neighbor().neighbor()
	fencings := c.watchFencings(healthy)
	stall := watch(c.t, probes, func() {
		time.Sleep(time.Second)
		defer s.begin(victim)()
		time.Sleep(20 * time.Second)
		var blamed []int32
		for _, p := range healthy.b.status.Cluster().Problems {
			blamed = append(blamed, p.Nodes...)
		}
		slices.Sort(blamed)
		if !slices.Equal(slices.Compact(blamed), slices.Sorted(slices.Values(named))) {
			c.t.Errorf("the status names %v, want %v: %+v", blamed, named, healthy.b.status.Cluster().Problems)
		}
		for _, n := range c.nodes {
			if err := n.b.health.Ready(); (err != nil) != slices.Contains(fenced, n.id) {
				c.t.Errorf("node %d is ready: %v; %v are fenced", n.id, err, fenced)
			}
		}
	})
	c.awaitFullISRs()
	if got := fencings(); !slices.Equal(got, fenced) {
		c.t.Errorf("fenced %v, want %v", got, fenced)
	}
	c.t.Log("stall:", stall)
	if stall >= 10*time.Second {
		c.t.Error("the stall is too long")
	}
}

// TestVirtualSickNodeKeepsItsLastReplicas checks that a sick node hands over what it can, and still serves a topic that no other
// node has.
func TestVirtualSickNodeKeepsItsLastReplicas(t *testing.T) {
	virtually(t, func(t *testing.T, c *virtualCluster) {
		victim := c.node(c.controller()).neighbor()
		healthy := victim.neighbor()
		c.create("replicated", victim.id)
		create := &kmsg.CreateTopicsRequest{TimeoutMillis: 5000, Topics: []kmsg.CreateTopicsRequestTopic{{
			Topic: "alone", NumPartitions: -1, ReplicationFactor: -1,
			ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{victim.id}}},
		}}}
		if _, err := c.ask(victim.id, create, 7, 10*time.Second); err != nil {
			t.Fatal(err)
		}
		time.Sleep(5 * time.Second)
		cure := sicknesses[slices.IndexFunc(sicknesses, func(s sickness) bool { return s.name == "mtu" })].begin(victim)
		c.mustProduce("replicated", nil, 10*time.Second, string(make([]byte, 2000)))
		client := c.kafka()
		defer client.Close()
		ctx, cancel := context.WithTimeout(t.Context(), 12*time.Second)
		defer cancel()
		for range 10 {
			if err := client.ProduceSync(ctx, &kgo.Record{Topic: "alone"}).FirstErr(); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
		}
		cure()
		c.settled("replicated", 30*time.Second)
		c.settled("t", 30*time.Second)
		c.mustProduce("alone", nil, time.Second, "last")
		if problems := healthy.b.status.Cluster().Problems; len(problems) != 1 || problems[0].Kind != "single_replica" {
			t.Errorf("after the fault: %+v", problems)
		}
	})
}

// TestVirtualNothingMovesIfAllAreSick gives all nodes the same fault at once.
func TestVirtualNothingMovesIfAllAreSick(t *testing.T) {
	for _, s := range sicknesses {
		if s.name != "fsync" && s.name != "mtu" && s.name != "descriptors" {
			continue
		}
		t.Run(s.name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				c := startVirtual(t, 1, map[string]string{"replica.lag.time.max.ms": "60000"})
				probes := c.uptimeProbes()
				fencings, term := c.watchFencings(c.node(1)), c.node(1).b.meta.Term()
				watch(t, probes, func() {
					time.Sleep(5 * time.Second)
					for _, n := range c.nodes {
						defer s.begin(n)()
					}
					time.Sleep(20 * time.Second)
				})
				time.Sleep(10 * time.Second)
				if got := fencings(); len(got) > 0 || c.node(1).b.meta.Term() != term {
					t.Errorf("fenced %v; term %d after %d", got, c.node(1).b.meta.Term(), term)
				}
			})
		})
	}
}
