package quota

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/raftmeta"
)

// TestFair checks that brokers never use more than the whole limit together, that each can get a fair share, and that
// demand is met when capacity is available.
func TestFair(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		wants := rapid.SliceOfN(rapid.Float64Range(0, 1), 1, 8).Draw(t, "wants")
		wanted, taken := 0.0, 0.0
		for i := range wants {
			others := append(append([]float64{}, wants[:i]...), wants[i+1:]...)
			part := fair(others)
			if part < 1/float64(len(wants))-1e-9 || part > 1 {
				t.Fatalf("%d of %v may have %v", i, wants, part)
			}
			wanted, taken = wanted+wants[i], taken+min(part, wants[i])
		}
		if taken > 1+1e-9 || taken < min(wanted, 1)-1e-9 {
			t.Fatalf("%v of %v is taken of %v", taken, wanted, wants)
		}
	})
}

// cluster is three brokers that enforce one shared limit for alice.
type cluster struct {
	t     *testing.T
	image *raftmeta.Image
	nodes map[int32]*Keeper
	cut   atomic.Pointer[Keeper]
	taken atomic.Int64
	work  sync.WaitGroup
}

const wholeLimit = 1e6

func startThree(ctx context.Context, t *testing.T) *cluster {
	w := newWorld(t)
	c := &cluster{t: t, nodes: map[int32]*Keeper{}}
	for i := range int32(3) {
		id := i + 1
		w.apply(&raftmeta.RegisterBroker{ID: id, Incarnation: uuid.ID{byte(id)}, StorageIDs: []uuid.ID{{9, byte(id)}}})
		w.apply(&raftmeta.ActivateBroker{ID: id, Epoch: int64(2*i + 1)})
		var self *Keeper
		self = New(Options{NodeID: id, Image: func() *raftmeta.Image { return c.image }, Shared: func() bool { return true }, AskOthers: func(ctx context.Context, take func(int32, []byte)) {
			for id, other := range c.nodes {
				if cut := c.cut.Load(); other == self || cut != nil && (cut == self || cut == other) {
					continue
				}
				wants, _ := other.Wants(ctx, nil)
				take(id, wants)
			}
		}})
		c.nodes[id] = self
	}
	w.set("alice", "-", raftmeta.ProducerByteRate, wholeLimit)
	w.apply(&raftmeta.PutTenant{Tenant: raftmeta.Tenant{Name: "acme", Limits: map[string]int64{raftmeta.LimitSearchMS: 300}}})
	c.image = w.image
	for _, k := range c.nodes {
		c.work.Go(func() { _ = k.Run(ctx) })
	}
	return c
}

// load has alice write at a node as fast as her quota allows, until the returned function is called.
func (c *cluster) load(node int32) (end func()) {
	k := c.nodes[node]
	ctx, cancel := context.WithCancel(c.t.Context())
	c.work.Go(func() {
		limits := k.Of(Client{User: "alice"}, nil)
		for ctx.Err() == nil {
			const batch = 16 << 10
			wait := limits.Take(raftmeta.ProducerByteRate, batch, time.Now())
			c.taken.Add(batch)
			time.Sleep(max(wait, time.Millisecond))
		}
	})
	return cancel
}

// during returns the fraction of the limit that is used over the given seconds.
func (c *cluster) during(seconds int) float64 {
	before := c.taken.Load()
	time.Sleep(time.Duration(seconds) * time.Second)
	return float64(c.taken.Load()-before) / wholeLimit / float64(seconds)
}

// TestBrokersShareALimit moves the load between brokers. The total must stay within the limit, even if one broker is
// partitioned.
func TestBrokersShareALimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		c := startThree(ctx, t)
		check := func(what string, got, least, most float64) {
			t.Logf("%s: %.3f of the limit", what, got)
			if got < least || got > most {
				t.Errorf("want %.2f to %.2f", least, most)
			}
		}
		end := c.load(1)
		time.Sleep(time.Second)
		check("one broker", c.during(20), 0.95, 1.02)
		others := []func(){c.load(2), c.load(3)}
		time.Sleep(time.Second)
		check("three", c.during(20), 0.95, 1.02)
		c.cut.Store(c.nodes[3])
		time.Sleep(fresh + dealEvery)
		check("three, of which one is cut off", c.during(20), 0.95, 1.02)
		others[0]()
		time.Sleep(time.Second)
		check("two, one of them cut off", c.during(20), 0.5, 1.02)
		others[1]()
		c.cut.Store(nil)
		end()
		time.Sleep(2 * dealEvery)
		sum := 0.0
		for i := range 12 {
			end := c.load(int32(i%3 + 1))
			sum += c.during(5)
			end()
		}
		check("load that moves every 5 s", sum/12, 0.95, 1.02)
		cancel()
		c.work.Wait()
	})
}

// TestBrokersShareWork checks that a tenant that wants a core on each broker is held to its limit in total.
func TestBrokersShareWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		c := startThree(ctx, t)
		const search = 10 * time.Millisecond
		for _, asked := range [][]int32{{1}, {1, 2, 3}, {2, 3}} {
			during := func(d time.Duration) (cores float64) {
				for range d / search {
					for _, node := range asked {
						if w := c.nodes[node].Searching; w.Debt("acme") == 0 {
							w.Spend("acme", search)
							cores += float64(search) / float64(d)
						}
					}
					time.Sleep(search)
				}
				return cores
			}
			during(2 * savedWork)
			if part := during(time.Minute) / 0.3; part < 0.95 || part > 1.02 {
				t.Errorf("on %v: %.3f of the limit", asked, part)
			}
		}
		cancel()
		c.work.Wait()
	})
}
