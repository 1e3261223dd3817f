package broker

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
	"github.com/chronik-stream/chronik/raftmeta"
)

// upTo returns the levels of a release.
func upTo(level uint16) raftmeta.Levels { return raftmeta.Levels{Min: raftmeta.FirstLevel, Max: level} }

// TestPlanRaise tries every mix of releases and states for three brokers.
func TestPlanRaise(t *testing.T) {
	type broker struct {
		newest          uint16
		active, gossips bool
	}
	var kinds []broker
	for _, newest := range []uint16{1, 5, 6, 7} {
		kinds = append(kinds, broker{newest, true, false}, broker{newest, false, false})
		if newest < 7 {
			kinds = append(kinds, broker{newest, false, true})
		}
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
		var earlier, oldRunning []int32
		var oldDown, previousRuns bool
		for i, b := range brokers {
			id := int32(i + 1)
			epoch := apply(&raftmeta.RegisterBroker{ID: id, Incarnation: uuid.ID{byte(id)}, Levels: upTo(b.newest)}).BrokerEpoch
			if b.active {
				apply(&raftmeta.ActivateBroker{ID: id, Epoch: epoch})
			}
			if b.gossips {
				earlier = append(earlier, id)
			}
			runs := b.active || b.gossips
			if b.newest < 6 && runs {
				oldRunning = append(oldRunning, id)
			}
			oldDown = oldDown || b.newest < 6 && !runs
			previousRuns = previousRuns || b.newest == 6 && runs
		}
		raise, tooOld := planRaise(img, earlier)
		possible := len(oldRunning) == 0 && !(oldDown && previousRuns)
		if !slices.Equal(tooOld, oldRunning) || (raise != nil) != possible {
			t.Fatalf("%+v: raise %+v, too old %v", brokers, raise, tooOld)
		}
		if raise == nil {
			continue
		}
		apply(raise)
		if again, _ := planRaise(img, earlier); raise.IgnoreFenced != oldDown || img.FeatureLevel() != 6 || again != nil {
			t.Fatalf("%+v: %+v leads to level %d, and then %+v", brokers, raise, img.FeatureLevel(), again)
		}
	}
}

// releases is a virtual cluster whose nodes each play a release.
type releases struct {
	*virtualCluster
	newest map[int32]uint16 // the highest level of each node's next run
}

// formedAt runs a test on a cluster that the release with a level has formed.
func formedAt(t *testing.T, level uint16, test func(t *testing.T, c releases)) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		c := releases{newest: map[int32]uint16{1: level, 2: level, 3: level}}
		c.virtualCluster = startVirtual(t, 1, nil, func(o *Options) { o.levels = upTo(c.newest[o.NodeID]) })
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

func TestVirtualRollFromALowLevel(t *testing.T) {
	for _, level := range []uint16{1, 4} {
		t.Run(fmt.Sprint(level), func(t *testing.T) {
			formedAt(t, level, func(t *testing.T, c releases) {
				c.roll(6, 1, 2, 3)
				c.expectLevel(3, level)
				for id := int32(1); id <= 3; id++ {
					c.roll(7, id)
					c.expectLevel(id, 6)
					if open := c.node(id).b.settings.Resolved().Bool(ingestEnable); open != (level >= 4) {
						t.Errorf("node %d accepts records over HTTP: %t", id, open)
					}
				}
				c.roll(6, 1) // a rollback
			})
		})
	}
}

func TestVirtualRollPastAnOldBrokerThatIsDown(t *testing.T) {
	formedAt(t, 3, func(t *testing.T, c releases) {
		c.roll(6, 1, 2)
		c.node(3).shutDown()
		c.roll(7, 1)
		time.Sleep(5 * time.Second)
		c.expectLevel(1, 3) // node 2 could not apply the command
		if c.node(1).b.settings.Resolved().Bool(ingestEnable) {
			t.Error("node 1 accepts records over HTTP")
		}
		c.roll(7, 2)
		c.expectLevel(2, 6)
		c.newest[3] = 7
		c.node(3).start()
	})
}

func TestVirtualLevelRisesWhenTheOldBrokerIsUpgraded(t *testing.T) {
	formedAt(t, 5, func(t *testing.T, c releases) {
		c.roll(6, 1, 2)
		c.node(3).shutDown()
		c.roll(7, 1)
		c.newest[3] = 6
		c.node(3).start()
		c.eventually(5*time.Second, "the level stays", func() bool { return c.node(1).b.meta.Image().FeatureLevel() == 6 })
	})
}

func TestVirtualUpgradeOfAStoppedCluster(t *testing.T) {
	formedAt(t, 5, func(t *testing.T, c releases) {
		for _, n := range c.nodes {
			n.crash()
			c.newest[n.id] = 7
		}
		c.node(1).launch()
		c.node(2).launch()
		for id := int32(1); id <= 2; id++ { // node 3 counts as active until the controller fences it
			c.node(id).await()
			c.expectLevel(id, 6)
		}
	})
}

func TestVirtualRunningOldNodeStopsTheStart(t *testing.T) {
	formedAt(t, 5, func(t *testing.T, c releases) {
		n := c.node(1)
		n.shutDown()
		c.newest[1] = 7
		n.launch()
		n.over = true
		if err := n.stopped(t); err == nil || !strings.Contains(err.Error(), "nodes [2 3] run release 0.4 or older") {
			t.Fatalf("the start ended with %v", err)
		}
		c.newest[1] = 5
		n.start()
		c.expectLevel(1, 5)
	})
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
