package drills

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/integration/fleet"
	"github.com/chronik-stream/chronik/internal/base/deadline"
)

const (
	// Each partition has about 4 MB, which take over a minute at copyRate.
	partitionRecords = 4000
	copyRate         = "40000" // bytes per second
	leastCopy        = time.Minute
	// longestPause is well below leastCopy and the 10 s for which a follower may lag, so that a wait for either fails the drill.
	longestPause = 8 * time.Second
)

// drillOperations does what docs/operate/operations.md describes to four nodes with default configs, while a producer with acks=all
// writes to every partition. It logs the producer's longest pause in each operation.
func drillOperations(t *testing.T) {
	t.Parallel()
	s := &site{t: t, dir: t.TempDir(), vars: map[string]string{}}
	var err error
	s.Fleet, err = fleet.New(fleet.Options{Binary: binary, Dir: s.dir, Nodes: 4, Founders: 3, Direct: true})
	must(t, err)
	full := s.Node(2)
	must(t, fleet.MountSmall(full.DataDir, smallDisk))
	t.Cleanup(func() { must(t, fleet.Unmount(full.DataDir)) })
	t.Cleanup(func() { must(t, s.Close()) })
	for _, n := range s.Others(4) {
		must(t, n.Launch())
	}
	for _, n := range s.Others(4) {
		must(t, n.AwaitReady(s.bounded()))
	}
	must(t, s.Node(4).Start(s.bounded()))
	s.vars["CHRONIK_BOOTSTRAP_SERVER"], s.vars["CHRONIK_HTTP"] = s.Node(1).Kafka, "http://"+s.Node(1).HTTP
	s.awaitWell()
	s.run("chronik topic create orders -p 1", "chronik cluster reassign orders --replicas 2,4,1 --wait",
		"chronik topic create single -p 1 -r 1", "chronik cluster reassign single --replicas 1 --wait")
	w := startWriter(s, "orders", "single")
	s.run("chronik cluster config set follower.replication.throttled.rate=" + copyRate)

	copying := func(name string, lines ...string) {
		began := time.Now()
		w.during(name, func() { s.run(lines...) })
		if took := time.Since(began); took < leastCopy {
			t.Errorf("%s took only %v", name, took)
		}
	}
	const awaitMoves = `until chronik status | grep ' 0 moving'; do sleep 1; done`
	w.during("cancel", func() {
		s.run("chronik cluster reassign single --replicas 4", "sleep 3", "chronik cluster reassign --cancel | grep 'cancelled: 1'")
	})
	copying("reassign one replica", "chronik cluster reassign single --replicas 3 --wait")
	copying("add replicas", "chronik topic alter single -r 3", awaitMoves)
	s.run("chronik cluster config delete follower.replication.throttled.rate", "chronik cluster reassign single --replicas 3,1,2 --wait",
		"chronik cluster config set follower.replication.throttled.rate="+copyRate)
	copying("drain", "chronik cluster drain 4 --wait")
	s.run("chronik cluster config delete follower.replication.throttled.rate")
	w.during("remove a node", func() {
		must(t, s.Node(4).Stop(s.bounded()))
		s.run("until chronik cluster remove 4; do sleep 1; done") // it must be fenced first
		s.awaitWell()
	})
	w.during("full disk", func() { s.fillAndFree(full) })
	w.during("rolling restart", func() {
		for _, n := range s.Others(4) {
			s.run(fmt.Sprint("chronik cluster may-stop --wait ", n.ID))
			must(t, n.Stop(s.bounded()))
			must(t, n.Start(s.bounded()))
			s.awaitWell()
		}
	})
	w.during("move a node", func() {
		n := s.Node(3)
		s.run("chronik cluster may-stop --wait 3")
		must(t, n.Stop(s.bounded()))
		must(t, os.Rename(n.DataDir, n.DataDir+"-moved"))
		n.DataDir += "-moved"
		must(t, n.Readdress("127.0.0.33"))
		must(t, n.Start(s.bounded()))
		s.awaitWell()
	})
	w.during("elect and transfer", func() { s.run("chronik cluster elect", "chronik cluster transfer-leadership") })
	w.during("add a node", func() {
		must(t, s.Node(4).Wipe())
		must(t, s.Node(4).Start(s.bounded()))
		s.awaitWell()
	})
	copying("rebalance", "chronik cluster rebalance --throttle "+copyRate)
	w.verify()
}

// drillUpgrade rolls three nodes from the previous release to this one under the same producer, and raises the feature level.
func drillUpgrade(t *testing.T) {
	t.Parallel()
	previous := os.Getenv("CHRONIK_PREVIOUS")
	if previous == "" {
		t.Fatal("CHRONIK_PREVIOUS must name the binary of the previous release: run make drills")
	}
	s := &site{t: t, dir: t.TempDir(), vars: map[string]string{}}
	var err error
	s.Fleet, err = fleet.New(fleet.Options{Binary: previous, Dir: s.dir, Direct: true})
	must(t, err)
	t.Cleanup(func() { must(t, s.Close()) })
	must(t, s.Start(s.bounded()))
	s.vars["CHRONIK_BOOTSTRAP_SERVER"], s.vars["CHRONIK_HTTP"] = s.Node(1).Kafka, "http://"+s.Node(1).HTTP
	s.run("chronik topic create orders -p 1", "chronik cluster reassign orders --replicas 1,2,3 --wait")
	w := startWriter(s, "orders")
	w.during("replace the binaries", func() {
		for _, n := range s.Nodes() {
			s.run(fmt.Sprint("chronik cluster may-stop --wait ", n.ID))
			must(t, n.Stop(s.bounded()))
			n.Binary = binary
			must(t, n.Start(s.bounded()))
			s.run("until chronik status --check; do sleep 1; done")
		}
	})
	w.during("raise the feature level", func() { s.run("chronik cluster upgrade") })
	s.awaitWell()
	w.verify()
}

// fillAndFree lets another program take the last byte of the node that leads orders, for longer than a follower may lag.
func (s *site) fillAndFree(n *fleet.Node) {
	leads := func(want bool) func() error {
		return func() error {
			partitions, err := s.Node(1).Topic(s.t.Context(), "orders")
			if err == nil && (partitions[0].Leader == n.ID) != want {
				err = fmt.Errorf("the leader is %d", partitions[0].Leader)
			}
			return err
		}
	}
	await(s.t, "the node to lead", leads(true))
	filler, err := os.Create(filepath.Join(n.DataDir, "other"))
	must(s.t, err)
	for block := make([]byte, 1<<20); len(block) > 0; {
		if _, err := filler.Write(block); errors.Is(err, syscall.ENOSPC) {
			block = block[:len(block)/2]
		} else {
			must(s.t, err)
		}
	}
	must(s.t, filler.Close())
	await(s.t, "another leader", leads(false))
	s.awaitVerdict("ChronikDiskFull", hasError)
	time.Sleep(15 * time.Second)
	must(s.t, os.Remove(filler.Name()))
	await(s.t, "the node to lead again", leads(true))
	s.awaitWell()
}

// writer produces numbered records to the first partition of some topics, one at a time.
type writer struct {
	s       *site
	stop    func()
	running sync.WaitGroup

	mu      sync.Mutex // guards the fields below
	acked   map[string]int
	longest time.Duration
}

func startWriter(s *site, topics ...string) *writer {
	w := &writer{s: s, acked: map[string]int{}}
	ctx, stop := context.WithCancel(s.t.Context())
	w.stop = stop
	s.t.Cleanup(w.running.Wait)
	for _, name := range topics {
		client, err := kgo.NewClient(kgo.SeedBrokers(s.Bootstrap()...), kgo.DefaultProduceTopic(name), kgo.ProducerBatchCompression(kgo.NoCompression()),
			kgo.MetadataMinAge(100*time.Millisecond), kgo.ProducerBatchMaxBytes(100_000))
		must(s.t, err)
		must(s.t, client.ProduceSync(s.bounded(), records(partitionRecords)...).FirstErr())
		context.AfterFunc(s.t.Context(), client.Close)
		w.running.Go(func() {
			for i := 0; deadline.Sleep(ctx, 50*time.Millisecond) == nil; i++ {
				began := time.Now()
				if err := client.ProduceSync(s.t.Context(), &kgo.Record{Key: fmt.Append(nil, i)}).FirstErr(); err != nil {
					s.t.Errorf("record %d of %s: %v", i, name, err)
					return
				}
				w.mu.Lock()
				w.acked[name]++
				w.longest = max(w.longest, time.Since(began))
				w.mu.Unlock()
			}
		})
	}
	return w
}

// during runs an operation, and checks the longest time that a record waited for its acknowledgment.
func (w *writer) during(name string, operation func()) {
	began := time.Now()
	operation()
	w.mu.Lock()
	before := maps.Clone(w.acked)
	w.mu.Unlock()
	await(w.s.t, "writes after "+name, func() error {
		w.mu.Lock()
		defer w.mu.Unlock()
		for topic, n := range before {
			if w.acked[topic] <= n+1 {
				return fmt.Errorf("%s takes no records", topic)
			}
		}
		return nil
	})
	w.mu.Lock()
	defer w.mu.Unlock()
	w.s.t.Logf("%s: took %v, longest pause %v", name, time.Since(began).Round(time.Second), w.longest.Round(time.Millisecond))
	if w.longest > longestPause {
		w.s.t.Errorf("%s stopped writes for %v", name, w.longest)
	}
	w.longest = 0
}

// verify checks that each topic has each acknowledged record once, in order.
func (w *writer) verify() {
	w.stop()
	w.running.Wait()
	for name, n := range w.acked {
		w.s.run(fmt.Sprintf(`cmp <(chronik consume %s --from %d --format '%%k\n') <(seq 0 %d)`, name, partitionRecords, n-1))
		w.s.t.Logf("%s has all %d acknowledged records", name, n)
	}
}
