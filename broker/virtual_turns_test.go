package broker

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

const turnWait = 20 * time.Second

// takingTurns runs a test in virtual time on three brokers that wait for a shutdown permit, with a topic "t" that node 1
// leads.
func takingTurns(t *testing.T, test func(t *testing.T, c *virtualCluster, hurry func()), configs ...string) {
	inBubble(t, func(t *testing.T) {
		hurry := make(chan struct{})
		c := startVirtual(t, 1, nil, func(o *Options) { o.TurnWait, o.Hurry = turnWait, hurry })
		c.create("t", 1, configs...)
		test(t, c, func() { close(hurry) })
	})
}

func (n *virtualNode) hasEnded() bool { return len(n.done) > 0 }

// TestVirtualTurns signals all nodes to stop at once. Each one stops only when the previous one is back and has caught
// up.
func TestVirtualTurns(t *testing.T) {
	takingTurns(t, func(t *testing.T, c *virtualCluster, hurry func()) {
		defer hurry()
		c.alterBrokers("follower.replication.throttled.rate", "400000")
		for _, n := range c.nodes {
			n.stop()
		}
		var values []string
		for range c.nodes {
			c.eventually(5*time.Second, "nobody stops", func() bool { return slices.ContainsFunc(c.nodes, (*virtualNode).hasEnded) })
			n := c.nodes[slices.IndexFunc(c.nodes, (*virtualNode).hasEnded)]
			n.shutDown()
			for range 8 {
				values = append(values, fmt.Sprint(len(values), strings.Repeat("v", 256<<10)))
				if _, err := c.produce(c.leader("t"), "t", nil, time.Second, values[len(values)-1]); err != nil {
					t.Fatalf("while node %d is away: %v", n.id, err)
				}
			}
			n.start()
			if ready, settled := n.b.health.Ready(), n.b.health.Settled(); ready != nil || settled == nil {
				t.Errorf("node %d has records to copy; ready: %v, settled: %v", n.id, ready, settled)
			}
			c.eventually(10*time.Second, "the node does not settle", func() bool {
				if isr := n.partition("t", 0).ISR; len(isr) < 2 {
					t.Fatalf("only %v are in sync", isr)
				}
				return n.b.health.Settled() == nil
			})
		}
		c.settled("t", 5*time.Second)
		if !slices.Equal(c.node(1).values("t"), values) {
			t.Error("the topic does not hold what was written")
		}
	}, "follower.replication.throttled.replicas", "*")
}

// TestVirtualTurnNeverComes stops node 1 while node 3 is permanently gone.
func TestVirtualTurnNeverComes(t *testing.T) {
	for name, end := range map[string]struct {
		by          func(c *virtualCluster, hurry func())
		least, most time.Duration
	}{
		"the time is over": {func(*virtualCluster, func()) {}, turnWait, turnWait + 6*time.Second},
		"a second signal":  {func(_ *virtualCluster, hurry func()) { hurry() }, time.Second, 7 * time.Second},
		"no controller":    {func(c *virtualCluster, _ func()) { c.node(2).crash() }, 10 * time.Second, turnWait - time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			takingTurns(t, func(t *testing.T, c *virtualCluster, hurry func()) {
				c.node(3).shutDown()
				began := time.Now()
				c.node(1).stop()
				time.Sleep(time.Second)
				c.mustProduce("t", nil, time.Second, "still served")
				end.by(c, hurry)
				c.node(1).shutDown()
				if took := time.Since(began); took < end.least || took > end.most {
					t.Errorf("the stop took %v, want %v to %v", took, end.least, end.most)
				}
			})
		})
	}
}
