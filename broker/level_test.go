package broker

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/cluster"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
	"github.com/chronik-stream/chronik/raftmeta"
)

// upTo returns the levels of a release.
func upTo(level uint16) raftmeta.Levels { return raftmeta.Levels{Min: raftmeta.FirstLevel, Max: level} }

// TestPlanRaise tries every mix of releases and states for three brokers.
func TestPlanRaise(t *testing.T) {
	type broker struct {
		newest uint16
		active bool
	}
	var kinds []broker
	for _, newest := range []uint16{1, 6, 7, 8} {
		kinds = append(kinds, broker{newest, true}, broker{newest, false})
	}
	for i := range len(kinds) * len(kinds) * len(kinds) {
		brokers := []broker{kinds[i%len(kinds)], kinds[i/len(kinds)%len(kinds)], kinds[i/len(kinds)/len(kinds)]}
		img := raftmeta.NewImage()
		apply := func(cmd raftmeta.Command) raftmeta.Result {
			next, result, err := raftmeta.Apply(img, img.Index()+1, 1, cmd)
			if err != nil {
				t.Fatalf("%+v: %T: %v", brokers, cmd, err)
			}
			img = next
			return result
		}
		apply(&raftmeta.InitCluster{ClusterID: uuid.ID{1}})
		var oldRunning []int32
		oldDown := false
		for i, b := range brokers {
			id := int32(i + 1)
			epoch := apply(&raftmeta.RegisterBroker{ID: id, Incarnation: uuid.ID{byte(id)}, Levels: upTo(b.newest)}).BrokerEpoch
			if b.active {
				apply(&raftmeta.ActivateBroker{ID: id, Epoch: epoch})
			}
			if b.newest < 7 && b.active {
				oldRunning = append(oldRunning, id)
			}
			oldDown = oldDown || b.newest < 7 && !b.active
		}
		raise, tooOld := planRaise(img)
		if !slices.Equal(tooOld, oldRunning) {
			t.Fatalf("%+v: too old %v", brokers, tooOld)
		}
		if len(tooOld) > 0 {
			continue
		}
		apply(raise)
		if again, _ := planRaise(img); raise.IgnoreFenced != oldDown || img.FeatureLevel() != 7 || again != nil {
			t.Fatalf("%+v: %+v leads to level %d, and then %+v", brokers, raise, img.FeatureLevel(), again)
		}
	}
}

// releases is a virtual cluster whose nodes each play a release.
type releases struct {
	*virtualCluster
	newest map[int32]uint16 // the highest level of each node's next run
	keys   map[int32][]byte // its gossip key
}

// formedAt runs a test on a cluster that the release with a level has formed.
func formedAt(t *testing.T, level uint16, test func(t *testing.T, c releases)) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		c := releases{newest: map[int32]uint16{1: level, 2: level, 3: level}, keys: map[int32][]byte{}}
		c.virtualCluster = startVirtual(t, 1, nil, func(o *Options) { o.levels, o.GossipKey = upTo(c.newest[o.NodeID]), c.keys[o.NodeID] })
		time.Sleep(time.Second)
		test(t, c)
	})
}

// roll restarts nodes in turn with the release that has a level.
func (c releases) roll(newest uint16, ids ...int32) {
	c.t.Helper()
	for _, id := range ids {
		c.node(id).shutDown()
		c.newest[id] = newest
		c.node(id).start()
	}
}

func (c releases) expectLevel(id int32, want uint16) {
	c.t.Helper()
	if got := c.node(id).b.meta.Image().FeatureLevel(); got != want {
		c.t.Fatalf("node %d is at level %d, want %d", id, got, want)
	}
}

// expectNoStart restarts a node with this release, which must fail.
func (c releases) expectNoStart(id int32, because string) {
	c.t.Helper()
	n := c.node(id)
	n.shutDown()
	c.newest[id] = 8
	n.launch()
	n.over = true
	if err := n.stopped(c.t); err == nil || !strings.Contains(err.Error(), because) {
		c.t.Fatalf("the start ended with %v", err)
	}
}

func TestVirtualRollFromALowLevel(t *testing.T) {
	for _, level := range []uint16{1, 6} {
		t.Run(fmt.Sprint(level), func(t *testing.T) {
			formedAt(t, level, func(t *testing.T, c releases) {
				c.roll(7, 1, 2, 3)
				c.expectLevel(3, level)
				for id := int32(1); id <= 3; id++ {
					c.roll(8, id)
					c.expectLevel(id, 7)
					if open := c.node(id).b.settings.Resolved().Bool(ingestEnable); open != (level >= 4) {
						t.Errorf("node %d accepts records over HTTP: %t", id, open)
					}
				}
				c.roll(7, 1) // a rollback
			})
		})
	}
}

func TestVirtualRollPastAnOldBrokerThatIsDown(t *testing.T) {
	formedAt(t, 6, func(t *testing.T, c releases) {
		c.roll(7, 1, 2)
		c.node(3).shutDown()
		c.roll(8, 1)
		c.expectLevel(1, 7)
		c.newest[3] = 7
		c.node(3).start()
	})
}

func TestVirtualUpgradeOfAStoppedCluster(t *testing.T) {
	formedAt(t, 5, func(t *testing.T, c releases) {
		for _, n := range c.nodes {
			n.crash()
			c.newest[n.id] = 8
		}
		c.node(1).launch()
		c.node(2).launch()
		for id := int32(1); id <= 2; id++ { // node 3 counts as active until the controller fences it
			c.node(id).await()
			c.expectLevel(id, 7)
		}
	})
}

func TestVirtualRunningOldNodeStopsTheStart(t *testing.T) {
	formedAt(t, 6, func(t *testing.T, c releases) {
		c.expectNoStart(1, "nodes [2 3] run release 0.5 or older")
		c.newest[1] = 6
		c.node(1).start()
		c.expectLevel(1, 6)
	})
}

// Below level 7, nodes with different gossip keys can work together.
func TestVirtualRaiseLocksOutNoNodeWithAnotherKey(t *testing.T) {
	key := []byte("0123456789abcdef")
	for name, other := range map[string][]byte{"another key": []byte("fedcba9876543210"), "no key": nil} {
		t.Run(name, func(t *testing.T) {
			formedAt(t, 6, func(t *testing.T, c releases) {
				c.keys[1], c.keys[2], c.keys[3] = key, key, other
				c.roll(7, 1, 2, 3)
				c.expectNoStart(1, fmt.Sprintf("%q on node 3", cluster.GossipKeyID(other)))
				c.newest[1] = 7
				c.node(1).start()
				c.expectLevel(1, 6)
				c.keys[3] = key
				c.roll(7, 3)
				c.roll(8, 1)
				c.expectLevel(1, 7)
			})
		})
	}
}

func TestRaisingKeepsIngestAsItWas(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		static, stored string
		status         int
	}{
		"not set":        {status: http.StatusForbidden},
		"set at start":   {static: "true", status: http.StatusCreated},
		"set in cluster": {stored: "true", status: http.StatusCreated},
	} {
		t.Run(name, func(t *testing.T) {
			n := &testNode{t: t, dir: t.TempDir(), options: Options{levels: upTo(raftmeta.TransactionLevel)}}
			n.start()
			if c.stored != "" {
				testutil.Must(t, n.b.changeConfig(t.Context(), "", raftmeta.ConfigOp{Key: ingestEnable, Value: c.stored}))
			}
			n.stop()
			n.options.levels = raftmeta.SupportedLevels
			if c.static != "" {
				n.options.Config = map[string]string{ingestEnable: c.static}
			}
			n.start()
			n.expectWeb("", "POST /t/_doc", "{}", c.status, "")

			testutil.Must(t, n.b.changeConfig(t.Context(), "", raftmeta.ConfigOp{Kind: raftmeta.ConfigDelete, Key: ingestEnable}))
			n.stop()
			n.start()
			n.expectWeb("", "POST /t/_doc", "{}", http.StatusCreated, "")
		})
	}
}
