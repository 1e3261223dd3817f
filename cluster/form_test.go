package cluster

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"

	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

func TestNodeAloneFoundsAtOnce(t *testing.T) {
	p := newPlace(t, 1)
	h := startAll(t, 1, p)[0]
	activate(t, h)
	id := h.ClusterID()
	h.kill()
	h = startAll(t, 1, p)[0] // at another peer port
	if h.ClusterID() != id {
		t.Errorf("cluster %s became %s", id, h.ClusterID())
	}
	members, err := h.meta.Members()
	if err != nil || len(members) != 1 || members[0].Address != h.Peers().Address() {
		t.Errorf("members = %v, %v", members, err)
	}
	activate(t, h)
}

func TestThreeNodesFormOneCluster(t *testing.T) {
	seed := testutil.Seed(t)
	order := rand.New(rand.NewPCG(seed, 0)).Perm(3)
	var places []*place
	for _, i := range order {
		places = append(places, newPlace(t, int32(i+1)))
	}
	hosts := startAll(t, 3, places...)
	oneCluster(t, hosts...)
	members, err := hosts[0].meta.Members()
	if err != nil || len(members) != 3 {
		t.Fatalf("members = %v, %v", members, err)
	}
	activate(t, hosts...)
}

// errCrash simulates the death of a process at a step of the protocol.
var errCrash = errors.New("crashed here")

// TestCrashWhileForming kills one node at each step of the pledge protocol, and restarts it on its directory at another
// address. One cluster of three must still form.
func TestCrashWhileForming(t *testing.T) {
	lines := map[string]int32{ // the node that dies
		"proposed": 1, "all pledged": 1, "before the pledge of 1": 1, "after the pledge of 1": 1,
		"before the pledge of 2": 2, "after the pledge of 2": 2,
	}
	for line, victim := range lines {
		t.Run(line, func(t *testing.T) {
			t.Parallel()
			crashWhileForming(t, line, victim)
		})
	}
}

func crashWhileForming(t *testing.T, line string, victim int32) {
	ctx := testContext(t)
	died := make(chan struct{})
	var once sync.Once
	var hosts []*host
	var join []string
	for node := int32(1); node <= 3; node++ {
		p := newPlace(t, node)
		if node == victim {
			p.options = func(o *Options) {
				o.crash = func(at string) error {
					if at != line && at != fmt.Sprintf("%s-%s", line, p.directory) {
						return nil
					}
					once.Do(func() { close(died) })
					return errCrash
				}
			}
		}
		h, err := p.open(3, join...)
		if err != nil {
			t.Fatal(err)
		}
		join = append(join, h.GossipAddress())
		hosts = append(hosts, h)
	}
	started := make([]chan error, 3)
	start := func(i int) {
		started[i] = make(chan error, 1)
		go func() { started[i] <- hosts[i].start(ctx) }()
	}
	for i := range hosts {
		start(i)
	}
	select {
	case <-died:
	case <-ctx.Done():
		t.Fatal("the line was never reached")
	}
	at := int(victim - 1)
	hosts[at].kill()
	<-started[at]
	p := hosts[at].place
	p.options = nil
	var err error
	hosts[at], err = p.openOn(restartAddress(t, hosts[at]), 3, slices.Delete(slices.Clone(join), at, at+1)...)
	if err != nil {
		t.Fatal(err)
	}
	start(at)
	for i := range hosts {
		if err := <-started[i]; err != nil {
			t.Fatalf("node %d: %v", i+1, err)
		}
	}
	oneCluster(t, hosts...)
	members, err := hosts[0].meta.Members()
	if err != nil || len(members) != 3 {
		t.Errorf("members = %v, %v", members, err)
	}
}

// restartAddress returns a new address for a killed node, or its former one under the race detector. Raft 1.7.3 reads a
// peer's id in updateLastAppended without the lock under which it changes the address, which is harmless and is reported.
func restartAddress(t *testing.T, h *host) string {
	t.Helper()
	if raceEnabled {
		return h.Peers().Address()
	}
	return reservedAddress(t)
}

// TestMoreNodesThanInitialVoters lets five nodes that expect three meet at random: one group forms, and the
// others join it.
func TestMoreNodesThanInitialVoters(t *testing.T) {
	seed := testutil.Seed(t)
	random := rand.New(rand.NewPCG(seed, 0))
	ctx := testContext(t)
	var hosts []*host
	var join []string
	for _, i := range random.Perm(5) {
		h, err := newPlace(t, int32(i+1)).open(3, join...)
		if err != nil {
			t.Fatal(err)
		}
		join = []string{h.GossipAddress()} // a chain: no node knows all the others at the start
		hosts = append(hosts, h)
	}
	formed := make(chan Formation, len(hosts))
	for _, h := range hosts {
		go func() {
			f, err := h.Form(ctx)
			if err != nil {
				t.Errorf("node %d: %v", h.place.node, err)
			}
			formed <- f
		}()
	}
	founders, clusters := 0, map[uuid.ID]bool{}
	for range hosts {
		f := <-formed
		clusters[f.ClusterID] = true
		if f.Founders != nil {
			founders++
		}
	}
	if founders != 3 || len(clusters) != 1 {
		t.Errorf("%d founders of %d clusters", founders, len(clusters))
	}
}

// TestPledgesThatOverlap runs the messages of two proposers that share an initial voter, in every order. At most one
// list forms a cluster, and an unneeded voter is released.
func TestPledgesThatOverlap(t *testing.T) {
	ctx := testContext(t)
	for order := range 2 {
		keepers := map[int32]*bootstrapVotes{}
		ids := map[int32]identity{}
		for node := int32(1); node <= 5; node++ {
			p := newPlace(t, node)
			o := Options{NodeID: node, DirectoryID: p.directory, DataDir: p.dir, BootstrapExpect: 3}.withDefaults()
			k, err := openBootstrapVotes(&o)
			if err != nil {
				t.Fatal(err)
			}
			keepers[node], ids[node] = k, k.self
		}
		list := func(nodes ...int32) *foundation {
			f := &foundation{clusterID: newID(t)}
			for _, node := range nodes {
				f.founders = append(f.founders, founder{ids[node], fmt.Sprint("h:", node)})
			}
			return f
		}
		a, b := list(1, 2, 3), list(2, 3, 5)
		ask := func(f *foundation) (all bool) {
			all = true
			for _, x := range f.founders[1:] {
				if err := keepers[x.node].accept(ctx, f); err != nil {
					if !errors.Is(err, ErrRefused) {
						t.Fatal(err)
					}
					all = false
				}
			}
			return all
		}
		for _, f := range []*foundation{a, b} {
			if began, err := keepers[f.proposer().node].propose(ctx, f); err != nil || !began {
				t.Fatal(began, err)
			}
		}
		first, second := a, b
		if order == 1 {
			first, second = b, a
		}
		founded := 0
		for _, f := range []*foundation{first, second} {
			keeper := keepers[f.proposer().node]
			if !ask(f) {
				if err := keeper.abandon(ctx, f); err != nil {
					t.Fatal(err)
				}
				continue
			}
			ok, err := keeper.decide(ctx, f)
			if err != nil {
				t.Fatal(err)
			}
			if ok {
				founded++
			}
		}
		if founded > 1 {
			t.Fatalf("order %d: both lists were founded", order)
		}
		for node, k := range keepers {
			given, err := k.current(ctx)
			if err != nil || given == nil {
				continue
			}
			outcome, err := keepers[given.proposer().node].outcome(ctx, given.clusterID)
			if err != nil || outcome == outcomeOpen {
				t.Errorf("order %d: node %d stays in doubt: %d %v", order, node, outcome, err)
			}
		}
	}
}
