package broker

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/testkit/memfs"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/raftmeta"
)

// ledger is what was acknowledged, by offset.
type ledger struct {
	mu    sync.Mutex // guards acked
	acked map[int64]string
}

func newLedger() *ledger { return &ledger{acked: map[int64]string{}} }

func (l *ledger) add(at int64, value string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.acked[at] = value
}

// check compares with what a topic holds. Each acknowledged record is at its offset.
func (l *ledger) check(t *testing.T, values []string) {
	t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	for at, value := range l.acked {
		if at >= int64(len(values)) || values[at] != value {
			t.Errorf("record %s was acknowledged at offset %d of %d, and is not there", value, at, len(values))
		}
	}
}

// write produces on several connections at once, one record after the other on each, until stop is closed.
func (c *virtualCluster) write(topic string, writers int, book *ledger, stop <-chan struct{}) (wait func()) {
	var running sync.WaitGroup
	for w := range writers {
		running.Go(func() {
			for i := 0; ; i++ {
				select {
				case <-stop:
					return
				case <-time.After(5 * time.Millisecond):
				}
				value := fmt.Sprintf("%d-%d", w, i)
				if at, err := c.produce(c.leader(topic), topic, nil, time.Second, value); err == nil {
					book.add(at, value)
				}
			}
		})
	}
	return running.Wait
}

// TestVirtualBlackout cuts the power of all three machines during writes. In mode sync, every acknowledged record
// survives (I29).
func TestVirtualBlackout(t *testing.T) {
	seeds := uint64(4)
	if testing.Short() || raceEnabled {
		seeds = 1
	}
	for seed := range seeds {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				c := startVirtual(t, seed, nil)
				c.create("t", 1)
				book := newLedger()
				for range 3 {
					stop := make(chan struct{})
					wait := c.write("t", 4, book, stop)
					time.Sleep(time.Duration(200+c.rng.IntN(1000)) * time.Millisecond)
					c.blackout()
					close(stop)
					wait()
					c.settled("t", time.Minute)
					book.check(t, c.all("t"))
				}
				if len(book.acked) < 100 {
					t.Errorf("only %d records were acknowledged", len(book.acked))
				}
			})
		})
	}
}

// blackout cuts the power of all machines at once, during a sync if one starts soon, and restarts them.
func (c *virtualCluster) blackout() {
	c.t.Helper()
	c.cutPower(c.nodes...)
	for _, n := range c.nodes {
		n.launch()
	}
	for _, n := range c.nodes {
		n.await()
	}
}

// cutPower cuts the power of some machines at once: just before the first one syncs, or else while all goroutines are
// blocked.
func (c *virtualCluster) cutPower(victims ...*virtualNode) {
	c.t.Helper()
	rng := rand.New(rand.NewPCG(c.rng.Uint64(), 0))
	left := 1 + c.rng.IntN(5)
	survived := make(chan []*memfs.FS, 1)
	var disks []*memfs.FS
	var machines []*virtualMachine
	for _, n := range victims {
		disks, machines = append(disks, n.disk), append(machines, n.machine)
	}
	var mu sync.Mutex // guards left
	disks[0].OnOp(func(op memfs.Op) error {
		mu.Lock()
		defer mu.Unlock()
		if op.Kind != memfs.OpSync {
			return nil
		}
		left--
		if left != 0 {
			return nil
		}
		for _, m := range machines { // first, so that no write from here on is acknowledged
			m.die(powerLost)
		}
		var after []*memfs.FS
		for _, d := range disks {
			after = append(after, d.Crash(rng))
		}
		survived <- after
		return nil
	})
	var after []*memfs.FS
	select {
	case after = <-survived:
	case <-time.After(time.Second):
		disks[0].OnOp(nil)
	}
	for i, n := range victims {
		n.boots++
		n.endRun(powerLost, func(m *memfs.FS) *memfs.FS {
			if after != nil {
				return after[i]
			}
			return m.Crash(c.rng)
		})
	}
}

// TestVirtualPowerModeOS acknowledges writes without syncing them. A power loss on one machine still loses nothing: its
// replica, leader or not, is suspect and stays out of the ISR until it has caught up. After a power loss on all
// machines a common prefix survives, and the replicas continue from it (replication.md 11.4, 14.2).
func TestVirtualPowerModeOS(t *testing.T) {
	virtually(t, func(t *testing.T, c *virtualCluster) {
		c.create("u", 1, "flush.mode", "os")
		written, p := 0, &producer{id: 1000}
		write := func(n int) {
			for range n {
				c.mustProduce("u", p, 10*time.Second, strconv.Itoa(written))
				written++
			}
		}
		write(20)
		for _, victim := range []int32{1, 2, 3} {
			n := c.node(victim)
			n.losePower()
			c.eventually(5*time.Second, "no other leader", func() bool { return c.leader("u") > 0 && c.leader("u") != victim })
			write(20)
			n.start()
			if stop := n.b.logs.PreviousStop(); stop != (log.Stop{Suspect: true}) {
				t.Errorf("after a loss of power the previous stop is %+v", stop)
			}
			c.settled("u", 30*time.Second)
			write(1)
			c.expect("u", numbers(written))
		}
		c.blackout()
		c.settled("u", time.Minute)
		left := c.all("u")
		if !slices.Equal(left, numbers(len(left))) || len(left) > written {
			t.Errorf("what is left after a blackout is no prefix: %v", left)
		}
		t.Logf("%d of %d records survived the blackout", len(left), written)
		if at := c.mustProduce("u", nil, 5*time.Second, strconv.Itoa(len(left))); at != int64(len(left)) {
			t.Errorf("the next record is at %d, want %d", at, len(left))
		}
		c.settled("u", 10*time.Second)
	})
}

// TestVirtualRecoveryByHand checks that with unclean.recovery.strategy=None only an operator can elect a leader for a
// partition whose replicas may all have lost records. A topic that overrides the config recovers automatically.
func TestVirtualRecoveryByHand(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startVirtual(t, 1, map[string]string{"unclean.recovery.strategy": "None", "log.flush.mode": "os"})
		c.create("by-hand", 1)
		c.create("itself", 1, "unclean.recovery.strategy", "Balanced")
		for _, topic := range []string{"by-hand", "itself"} {
			c.mustProduce(topic, nil, 10*time.Second, "a")
		}
		c.blackout()
		c.settled("itself", time.Minute)
		time.Sleep(time.Minute)
		for _, n := range c.nodes {
			if p := n.partition("by-hand", 0); p.Leader != raftmeta.NoLeader {
				t.Fatalf("node %d knows a leader that nobody asked for: %+v", n.id, p)
			}
		}
		req := kmsg.NewPtrElectLeadersRequest()
		req.ElectionType = electUnclean
		req.Topics = []kmsg.ElectLeadersRequestTopic{{Topic: "by-hand", Partitions: []int32{0}}}
		resp, err := c.ask(2, req, 2, 10*time.Second)
		if err != nil {
			t.Fatal(err)
		}
		if answer := resp.(*kmsg.ElectLeadersResponse); len(answer.Topics) != 1 || answer.Topics[0].Partitions[0].ErrorCode != 0 {
			t.Errorf("the operator's election: %+v", answer)
		}
		c.settled("by-hand", time.Minute)
		c.mustProduce("by-hand", nil, 10*time.Second, "b")
	})
}

// TestVirtualRestarts restarts each node gracefully under load, several times. No acknowledged record is lost, no write
// waits long, and every shutdown is clean.
func TestVirtualRestarts(t *testing.T) {
	virtually(t, func(t *testing.T, c *virtualCluster) {
		book := newLedger()
		stop := make(chan struct{})
		wait := c.write("t", 3, book, stop)
		for range 2 {
			for _, n := range c.nodes {
				time.Sleep(300 * time.Millisecond)
				n.shutDown()
				time.Sleep(300 * time.Millisecond)
				n.start()
				if stop := n.b.logs.PreviousStop(); !stop.Clean {
					t.Errorf("after a stop in order the previous stop is %+v", stop)
				}
				c.eventually(20*time.Second, "the ISR is not full again", func() bool {
					return len(n.partition("t", 0).ISR) == 3
				})
			}
		}
		close(stop)
		wait()
		c.settled("t", 20*time.Second)
		book.check(t, c.all("t"))
		t.Logf("%d records acknowledged", len(book.acked))
	})
}
