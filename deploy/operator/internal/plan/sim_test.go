package plan

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"runtime"
	"slices"
	"strconv"
	"testing"
)

const seeds = 100_000

// TestSeeds plays each seed against a cluster, a CA rotation, a listener and a namespace deletion.
// CHRONIK_PLAN_SEED=N plays one and prints its actions.
func TestSeeds(t *testing.T) {
	if seed, err := strconv.ParseUint(os.Getenv("CHRONIK_PLAN_SEED"), 10, 64); err == nil {
		if err := play(seed, t.Logf); err != nil {
			t.Fatal(err)
		}
		return
	}
	workers := runtime.GOMAXPROCS(0)
	for worker := range workers {
		t.Run(fmt.Sprint(worker), func(t *testing.T) {
			t.Parallel()
			for seed := worker; seed < seeds; seed += workers {
				if err := play(uint64(seed), nil); err != nil {
					t.Fatalf("CHRONIK_PLAN_SEED=%d: %v", seed, err)
				}
			}
		})
	}
}

func play(seed uint64, log func(string, ...any)) error {
	rng := rand.New(rand.NewPCG(seed, 0))
	return errors.Join(playCluster(rng, log), playCA(rng), playListener(rng), playNamespaceDeletion(rng))
}

// playCluster disturbs a cluster for a while, then expects it to reach its spec. The plan keeps no state, so a crash of
// the operator is an action that is decided and not taken, or time in which none is.
func playCluster(rng *rand.Rand, log func(string, ...any)) error {
	w := &world{rng: rng, want: Wanted{Nodes: 3 + rng.IntN(3), VolumeBytes: 1}}
	w.want.DeleteVolumes, w.want.Rebalance, w.want.Upgrade = w.chance(2), !w.chance(4), w.chance(2)
	w.onlineResize = w.chance(2)
	step := func(disturbed bool) (Kind, error) {
		w.advance(disturbed)
		if disturbed && w.chance(4) {
			w.disturb()
			w.advanceQuorum()
		}
		a := Next(w.observe(!disturbed || !w.chance(10)), w.want)
		if log != nil {
			log("%+v\n\t%+v\n\t%+v\n\t%+v", a, w.want, w.observed, w.observed.Cluster)
		}
		if disturbed && w.chance(5) {
			return Wait, nil
		}
		return a.Kind, w.perform(a)
	}
	if !w.chance(8) { // most seeds begin with a cluster that is as its spec says
		w.establish()
	}
	for range rng.IntN(40) {
		if _, err := step(true); err != nil {
			return err
		}
	}
	w.fixedSize = false
	if w.wanted.crashes || w.wanted.hangs {
		w.setRevision(revision{})
	}
	for range 300 {
		if kind, err := step(false); err != nil {
			return err
		} else if kind == Done {
			return w.converged()
		}
	}
	return fmt.Errorf("no convergence: %+v", Next(w.observe(true), w.want))
}

func (w *world) establish() {
	w.set, w.formed = &Set{Replicas: w.want.Nodes, VolumeBytes: 1}, true
	for range 4 {
		w.advance(false)
	}
	for node := range w.want.Nodes {
		w.claims[node].mark = Mark{"id", w.claims[node].broker.id, Member}
	}
}

func (w *world) setRevision(r revision) {
	r.number = w.wanted.number + 1
	w.wanted = r
	if w.set != nil {
		w.set.Stale = true
	}
}

// disturb changes the spec, or injects a fault.
func (w *world) disturb() {
	node := w.rng.IntN(maxNodes)
	pod, claim := &w.pods[node], &w.claims[node]
	// Losing a second copy before the first is replaced can lose the quorum, which no operator can repair.
	redundant := w.formed && !slices.ContainsFunc(w.claims[:], func(c simClaim) bool { return c.deleting }) &&
		!slices.ContainsFunc(w.brokers, func(b *simBroker) bool { return b.registered && w.claims[b.node].broker != b })
	switch w.rng.IntN(12) {
	case 0, 1:
		w.want.Nodes = 3 + w.rng.IntN(maxNodes-2)
	case 2, 3:
		w.setRevision(revision{crashes: w.chance(4), hangs: w.chance(6)})
	case 4:
		w.want.VolumeBytes++
		w.fixedSize = w.chance(4)
	case 5: // the pod stays ready
		if claim.broker != nil {
			claim.broker.synced = false
		}
	case 6:
		w.stop(node)
	case 7: // kubectl delete pod
		w.terminate(node)
	case 8: // the disk is emptied
		if redundant && pod.exists {
			w.stop(node)
			claim.broker = nil
		}
	case 9: // kubectl delete pvc, with or without the pod
		claim.deleting = claim.deleting || redundant && claim.exists
		if claim.deleting && w.chance(2) {
			w.terminate(node)
		}
	case 10: // kubectl scale statefulset
		if w.set != nil && w.formed {
			w.set.Replicas = node + 1
		}
	case 11: // kubectl delete statefulset --cascade=orphan
		if w.set != nil {
			w.set.Deleting = true
		}
	}
}

// converged checks the true state when the plan says that it is done.
func (w *world) converged() error {
	for node := range maxNodes {
		pod, c := w.pods[node], w.claims[node]
		if node >= w.want.Nodes {
			if pod.exists || w.want.DeleteVolumes && c.exists && !c.deleting && c.mark.Stage != "" {
				return fmt.Errorf("done, but node %d remains: %+v %+v", node, pod, c)
			}
			continue
		}
		if !pod.ready || pod.revision != w.wanted || c.deleting || c.capacity != w.want.VolumeBytes ||
			c.broker.draining || c.mark != (Mark{"id", c.broker.id, Member}) {
			return fmt.Errorf("done, but node %d is %+v %+v", node, pod, c)
		}
	}
	for _, b := range w.brokers {
		if b.registered && (b.node >= w.want.Nodes || w.claims[b.node].broker != b) {
			return fmt.Errorf("done, but broker %d is still registered", b.id)
		}
	}
	if w.want.Upgrade && int(w.level) != w.wanted.number {
		return fmt.Errorf("done, but the feature level is %d", w.level)
	}
	return nil
}

// playCA rotates a CA while the nodes load their files at different times. Each must always trust all others.
func playCA(rng *rand.Rand) error {
	type files struct{ signer, oldest, newest int } // the trusted CAs are a range
	var secret files
	var nodes [3]files
	for range 200 {
		if i := rng.IntN(4); i < len(nodes) {
			nodes[i] = secret
		}
		for _, a := range nodes {
			for _, b := range nodes {
				if a.signer < b.oldest || a.signer > b.newest {
					return fmt.Errorf("a node with %+v rejects one with %+v", b, a)
				}
			}
		}
		switch NextCA(CA{
			Due: secret.newest == 0, HasNext: secret.newest > secret.signer, HasPrevious: secret.oldest < secret.signer,
			Loaded: nodes == [3]files{secret, secret, secret}, Overlapped: rng.IntN(4) > 0,
		}) {
		case AddCA:
			secret.newest++
		case PromoteCA:
			secret.signer++
		case DropCA:
			secret.oldest++
		case KeepCA:
			if secret != (files{1, 1, 1}) {
				return fmt.Errorf("the rotation ends with %+v", secret)
			}
			return nil
		}
	}
	return errors.New("the rotation does not end")
}

// playListener checks that an advertised address is one that Kubernetes routes to the node.
func playListener(rng *rand.Rand) error {
	l := Listener{Type: []string{Internal, NodePort, LoadBalancer}[rng.IntN(3)], Port: 9094}
	e := Endpoint{PodName: "pod"}
	if rng.IntN(2) == 0 {
		e.HostIP, e.Ingress = "host", "balancer"
	}
	if rng.IntN(2) == 0 {
		e.NodePort = 30000
	}
	routed := map[string]int32{"pod": 9094, "host": e.NodePort, "balancer": 9094}
	host, port, known := l.Address(0, e)
	if known && routed[host] != port || !known && e.HostIP != "" && e.NodePort != 0 {
		return fmt.Errorf("%+v with %+v advertises %s:%d (%t)", l, e, host, port, known)
	}
	return nil
}

// playNamespaceDeletion deletes a topic's resource after its cluster, or after the operator. Only a topic that asks to
// be deleted may wait for an operator, and none for a cluster.
func playNamespaceDeletion(rng *rand.Rand) error {
	deleteTopic, operatorRuns := rng.IntN(2) == 0, rng.IntN(2) == 0
	finalizer := Finalizes(deleteTopic, true)
	if operatorRuns {
		finalizer = Finalizes(deleteTopic, false)
	}
	if finalizer && (operatorRuns || !deleteTopic) {
		return errors.New("a finalizer blocks the namespace")
	}
	return nil
}
