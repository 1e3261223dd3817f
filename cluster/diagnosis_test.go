package cluster

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/internal/testkit/testutil"
	"github.com/chronik-stream/chronik/raftmeta"
)

// outbreak plays faults against a controller, which is broker 1. Each broker notices a fault with a delay of its own.
type outbreak struct {
	*script
	brokers []int32
	unwell  map[int32]time.Time    // from when
	cut     map[[2]int32]time.Time // when the first unanswered ping from one broker to another was sent
	healed  map[[2]int32]time.Time
	slow    map[int32]int // Condition.SlowWrites
	deaf    bool          // the controller gets no heartbeats of others
	silent  int32         // it gets none of this broker
	actions []string
}

func newOutbreak(t *testing.T, size int32) *outbreak {
	o := &outbreak{script: newScript(t), unwell: map[int32]time.Time{}, cut: map[[2]int32]time.Time{}, healed: map[[2]int32]time.Time{}}
	for id := range size {
		o.brokers = append(o.brokers, id+1)
	}
	o.active(o.brokers...)
	o.live.self = 1
	o.live.pinged = func(broker int32, _ int64) (health, bool) { return o.healthOf(broker), true }
	o.play(5 * time.Second)
	return o
}

func (o *outbreak) healthOf(id int32) (h health) {
	h.SlowWrites = o.slow[id]
	if since, ok := o.unwell[id]; ok && o.now.After(since) {
		h.Unwell = "its disk hangs"
	}
	if since, ok := o.unwell[id]; ok && o.now.After(since.Add(-time.Second)) {
		h.Slow = true
	}
	for _, other := range o.brokers {
		way := [2]int32{id, other}
		end, healing := o.healed[way]
		if since, ok := o.cut[way]; ok && o.now.Sub(since) >= pingTick && (!healing || o.now.Before(end)) {
			h.Overdue = append(h.Overdue, overdue{other, o.epoch(other), wait(o.now.Sub(since) / pingTick)})
		}
	}
	return h
}

// play runs the controller for a time, or until it resigns.
func (o *outbreak) play(d time.Duration) {
	for end := o.now.Add(d); o.now.Before(end) && !slices.Contains(o.actions, "resign"); o.after(100 * time.Millisecond) {
		for _, id := range o.brokers {
			if h := o.healthOf(id); id == 1 || !o.deaf && id != o.silent {
				o.beat(id, func(in *sound) { in.health, in.wantFence = h, h.Unwell != "" })
			}
		}
		for _, a := range o.live.step(o.image(), o.now) {
			if a.reason == slowDisk {
				o.actions = append(o.actions, "hand over")
				continue
			}
			if a.command == nil {
				o.actions = append(o.actions, "resign")
				continue
			}
			o.actions = append(o.actions, fmt.Sprint(nameOf(a.command), " ", a.broker))
			o.do(a.command)
		}
	}
}

// TestOnlyTheSickBrokerIsExcluded checks, for any size, victim and order in which the brokers notice a fault, that the controller
// excludes exactly the broker at fault, once, and nothing if no single broker is.
func TestOnlyTheSickBrokerIsExcluded(t *testing.T) {
	rng := rand.New(rand.NewPCG(testutil.Seed(t), 0))
	for round := range 60 {
		size := 3 + rng.Int32N(5)
		victim, kind := 1+rng.Int32N(size), round%6
		far := (victim+rng.Int32N(size-1))%size + 1
		t.Run(fmt.Sprintf("kind %d, broker %d of %d, far end %d", kind, victim, size, far), func(t *testing.T) {
			o := newOutbreak(t, size)
			soon := func() time.Time { return o.now.Add(time.Duration(rng.Int64N(int64(pingTicks * pingTick)))) }
			cut := func(lost func(from, to int32) bool) {
				for _, from := range o.brokers {
					for _, to := range o.brokers {
						if from != to && lost(from, to) {
							o.cut[[2]int32{from, to}] = soon()
						}
					}
				}
			}
			excluded := victim
			switch kind {
			case 0:
				o.unwell[victim] = soon()
			case 1: // it loses large packets
				cut(func(from, to int32) bool { return from == victim || to == victim })
			case 2: // its peer port is blocked
				cut(func(_, to int32) bool { return to == victim })
				o.deaf = victim == 1
			case 3:
				cut(func(from, to int32) bool { return from == victim && to == far || from == far && to == victim })
				excluded = 0
				if min(victim, far) == 1 {
					excluded = max(victim, far)
				}
			case 4:
				excluded = 0
				for _, id := range o.brokers {
					o.unwell[id] = soon()
				}
			case 5:
				excluded = 0
				cut(func(int32, int32) bool { return true })
			}
			o.play(10 * time.Second)
			want := map[int32][]string{0: nil, 1: {"resign"}}[excluded]
			if excluded > 1 {
				want = []string{fmt.Sprint("FenceBroker ", excluded)}
			}
			if kind == 5 { // the links recover one by one
				for way := range o.cut {
					o.healed[way] = o.now.Add(time.Duration(rng.Int64N(int64(pingTimeout))))
				}
				o.play(5 * time.Second)
			}
			if !slices.Equal(o.actions, want) {
				t.Errorf("%v, want %v", o.actions, want)
			}
		})
	}
}

// TestAControllerThatLosesPacketsIsPatient checks that a silence of a few seconds counts only if the controller's other links are
// sound, or if another broker misses the silent one too.
func TestAControllerThatLosesPacketsIsPatient(t *testing.T) {
	for _, late := range []string{"", "ping", "heartbeat"} {
		for _, dead := range []bool{true, false} {
			o := newOutbreak(t, 3)
			switch way := [2]int32{3, 1}; late {
			case "ping":
				o.cut[way], o.healed[way] = o.now, o.now.Add(2*pingTick)
			case "heartbeat":
				o.silent = 3
				o.play(300 * time.Millisecond)
				o.silent = 0
			}
			o.play(3 * time.Second)
			o.silent = 2
			if dead {
				o.cut[[2]int32{3, 2}] = o.now.Add(pingTicks * pingTick)
			}
			o.play(2 * time.Second)
			if fenced := slices.Contains(o.actions, "FenceBroker 2"); fenced != (dead || late == "") {
				t.Errorf("late %q, dead %t: %v", late, dead, o.actions)
			}
		}
	}
}

// TestASlowDiskMovesOnlyTheControllerRole checks, for any set of slow disks, that no broker is fenced, and that the role moves only
// from a slow disk, and only if most brokers have quick ones.
func TestASlowDiskMovesOnlyTheControllerRole(t *testing.T) {
	for size := int32(1); size <= 5; size++ {
		for set := range 1 << size {
			o := newOutbreak(t, size)
			o.slow = map[int32]int{}
			for _, id := range o.brokers {
				if set>>(id-1)&1 == 1 {
					o.slow[id] = tooManySlowWrites
				}
			}
			o.play(3 * time.Second)
			var want []string
			if o.slow[1] > 0 && 2*len(o.slow) < int(size) {
				want = []string{"hand over"}
			}
			if got := slices.Compact(o.actions); !slices.Equal(got, want) {
				t.Errorf("%d brokers, slow %v: %v, want %v", size, o.slow, got, want)
			}
		}
	}
}

// TestANewControllerWaitsForASlowDisk checks that a broker which is still storing the new term is not fenced for that.
func TestANewControllerWaitsForASlowDisk(t *testing.T) {
	for _, slowWrites := range []int{0, 1} {
		o := newOutbreak(t, 3)
		clear(o.live.sessions)
		o.slow, o.silent = map[int32]int{2: slowWrites}, 2
		o.play(4 * time.Second)
		if fenced := slices.Contains(o.actions, "FenceBroker 2"); fenced != (slowWrites == 0) {
			t.Errorf("with %d slow writes: %v", slowWrites, o.actions)
		}
		o.play(time.Second)
		if !slices.Contains(o.actions, "FenceBroker 2") {
			t.Errorf("with %d slow writes, the controller still waits after 5 s", slowWrites)
		}
	}
}

// TestAFlappingBrokerReturnsLaterEachTime also checks that it returns at once if the cluster needs it.
func TestAFlappingBrokerReturnsLaterEachTime(t *testing.T) {
	o := newOutbreak(t, 3)
	fallSick := func(id int32) {
		o.unwell[id] = o.now
		o.play(time.Second)
		delete(o.unwell, id)
	}
	returnsAfter := func(want time.Duration) {
		t.Helper()
		began := o.now
		for !isActive(o.image(), 2) && o.now.Sub(began) < time.Minute {
			o.play(100 * time.Millisecond)
		}
		if took := o.now.Sub(began); (took - want).Abs() > 200*time.Millisecond {
			t.Errorf("it returned after %v, want %v", took, want)
		}
		o.play(time.Second)
	}
	for _, hold := range []time.Duration{4800, 9600, 19200, 30000, 30000} {
		fallSick(2)
		returnsAfter(hold * time.Millisecond)
	}
	o.play(holdMemory)
	fallSick(2)
	returnsAfter(4800 * time.Millisecond)
	fallSick(2)
	o.do(&raftmeta.FenceBroker{ID: 3, Epoch: o.epoch(3)})
	returnsAfter(0)
}
