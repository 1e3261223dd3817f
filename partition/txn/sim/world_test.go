package sim

import (
	"fmt"
	"iter"
	"math"
	"math/rand/v2"
	"time"

	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/raftmeta"
)

const (
	brokers    = 3
	partitions = 2
	timeout    = 400 * time.Millisecond // of transactions
	faultsFor  = 2 * time.Second
	calmWithin = timeout + 10*time.Second // after the last fault (I40)
)

var (
	topic = uuid.ID{1}
	ids   = []string{"a", "b", "c", "worn"} // each is the name of its group, too
	// origin is the metadata that each run begins with. The id "worn" has few epochs left.
	origin = found()
)

// Stats counts what a run went through.
type Stats struct{ Steps, Commits, Aborts, TimedOut, Fenced, Elections, Moves, Restarts, Truncations, Reads int }

// violation is an invariant of replication.md 21 that does not hold.
type violation struct{ error }

// world is one run. Its actors are coroutines, and each runs alone until it sleeps.
type world struct {
	rnd    *rand.Rand
	now    time.Time
	agenda *deadline.Agenda[*actor]
	acting *actor
	healed bool
	stats  *Stats

	tables  []*raftmeta.Image // after each entry of the metadata log
	brokers [brokers]*broker
	judge
}

type actor struct {
	resume func() (struct{}, bool)
	stop   func()
	yield  func(struct{}) bool
}

// stopped unwinds an actor at the end of a run.
type stopped struct{}

// Play runs one seed, adds to stats, and returns the first violation. The same seed always gives the same run.
func Play(seed uint64, stats *Stats) (err error) {
	w := &world{rnd: rand.New(rand.NewPCG(seed, 17)), now: time.Unix(1e9, 0), agenda: deadline.NewAgenda[*actor](), stats: stats, tables: []*raftmeta.Image{origin}}
	defer w.stopActors()
	defer func() {
		switch caught := recover().(type) {
		case nil:
		case violation:
			err = caught
		default:
			panic(caught)
		}
	}()
	for i := range w.brokers {
		w.brokers[i] = w.newBroker(int32(i))
	}
	for _, id := range ids {
		w.spawn(func() { w.supervise(id) })
	}
	w.every(10*time.Millisecond, w.readSomewhere)
	w.every(time.Duration(50+w.rnd.IntN(300))*time.Millisecond, w.fault)
	w.runFor(faultsFor)
	w.healed = true
	for end := w.now.Add(calmWithin); !w.calm(); w.runFor(100 * time.Millisecond) {
		w.must(w.now.Before(end), "I40", "a transaction has not ended %v after the last fault", calmWithin)
	}
	w.checkEnd()
	return nil
}

func found() *raftmeta.Image {
	img := raftmeta.NewImage()
	apply := func(cmd raftmeta.Command) (result raftmeta.Result) {
		var err error
		img, result, err = raftmeta.Apply(img, img.Index()+1, 1, cmd)
		if err != nil {
			panic(fmt.Errorf("%T: %w", cmd, err))
		}
		return result
	}
	apply(&raftmeta.InitCluster{ClusterID: uuid.ID{9}})
	for id := range int32(brokers) {
		own := uuid.ID{2, byte(id)}
		run := apply(&raftmeta.RegisterBroker{ID: id, Incarnation: own, StorageIDs: []uuid.ID{own}})
		apply(&raftmeta.ActivateBroker{ID: id, Epoch: run.BrokerEpoch})
	}
	apply(&raftmeta.CreateTopic{ID: topic, Name: "t", Assignments: [][]int32{{1, 2, 0}, {2, 0, 1}}})
	for range math.MaxInt16 - 4 {
		apply(&raftmeta.InitTxn{TxnRequest: raftmeta.TxnRequest{CoordEpoch: img.Shard(0).Epoch, ID: "worn", Producer: raftmeta.NoProducer}})
	}
	return img
}

// table returns the committed metadata.
func (w *world) table() *raftmeta.Image { return w.tables[len(w.tables)-1] }

func (w *world) commit(cmd raftmeta.Command) (raftmeta.Result, error) {
	img, result, err := raftmeta.Apply(w.table(), w.table().Index()+1, 1, cmd)
	w.tables = append(w.tables, img)
	w.stats.TimedOut += result.Aborted
	w.checkOffsets()
	return result, err
}

func (w *world) fault() {
	if w.healed {
		return
	}
	switch b := w.brokers[w.rnd.IntN(brokers)]; w.rnd.IntN(4) {
	case 0:
		w.moveCoordinator(ids[w.rnd.IntN(len(ids))])
	case 1:
		b.restart()
	default:
		w.elect(w.rnd.Int32N(partitions), b.id)
	}
}

func (w *world) moveCoordinator(id string) {
	shard := raftmeta.ShardOf("", id)
	now := w.table().Shard(shard)
	_, err := w.commit(&raftmeta.MoveShard{Shard: shard, Epoch: now.Epoch, To: (now.Owner + 1) % brokers})
	w.check(err)
	w.stats.Moves++
}

func (w *world) elect(number, leader int32) {
	if partitionIn(w.table(), number).Leader == leader {
		return
	}
	_, err := w.commit(&raftmeta.Reassign{TopicID: topic, Partition: number, Replicas: []int32{leader, (leader + 1) % brokers, (leader + 2) % brokers}})
	w.check(err)
	_, err = w.commit(&raftmeta.ElectLeader{TopicID: topic, Partition: number})
	w.check(err)
	w.stats.Elections++
}

func partitionIn(img *raftmeta.Image, number int32) *raftmeta.Partition {
	t, _ := img.TopicByID(topic)
	return &t.Partitions[number]
}

func (w *world) spawn(act func()) {
	a := &actor{}
	a.resume, a.stop = iter.Pull(func(yield func(struct{}) bool) {
		defer func() {
			if caught := recover(); caught != nil && caught != (stopped{}) {
				panic(caught)
			}
		}()
		a.yield = yield
		act()
	})
	w.agenda.Add(a, w.now)
}

func (w *world) every(d time.Duration, act func()) {
	w.spawn(func() {
		for {
			w.sleep(d)
			act()
		}
	})
}

// sleep yields to the other actors for 0.5 to 1.5 times d.
func (w *world) sleep(d time.Duration) {
	a := w.acting
	w.agenda.Add(a, w.now.Add(d/2+time.Duration(w.rnd.Int64N(int64(d)))))
	if !a.yield(struct{}{}) {
		panic(stopped{})
	}
}

// travel simulates network delay. It is usually short, but sometimes lasts for several transactions.
func (w *world) travel() {
	w.sleep(2 * time.Millisecond)
	if w.mishap(0.01) {
		w.sleep(80 * time.Millisecond)
	}
}

// perhapsAgain sometimes delivers a duplicate of a message much later.
func (w *world) perhapsAgain(arrive func()) {
	if w.mishap(0.15) {
		w.busy++
		w.spawn(func() {
			w.sleep(60 * time.Millisecond)
			arrive()
			w.busy--
		})
	}
}

// await waits a limited time for a condition.
func (w *world) await(happened func() bool) bool {
	for end := w.now.Add(100 * time.Millisecond); !happened() && w.now.Before(end); {
		w.sleep(3 * time.Millisecond)
	}
	return happened()
}

func (w *world) chance(p float64) bool { return w.rnd.Float64() < p }
func (w *world) mishap(p float64) bool { return !w.healed && w.chance(p) }

func (w *world) runFor(d time.Duration) {
	for end := w.now.Add(d); w.now.Before(end); {
		a, wait, due := w.agenda.Next(w.now)
		w.now = w.now.Add(wait)
		if due {
			w.acting = a
			w.stats.Steps++
			a.resume()
		}
	}
}

func (w *world) stopActors() {
	never := w.now.Add(time.Hour)
	for a, _, due := w.agenda.Next(never); due; a, _, due = w.agenda.Next(never) {
		a.stop()
	}
}

func (w *world) must(holds bool, invariant, format string, args ...any) {
	if !holds {
		panic(violation{fmt.Errorf("%s: %s", invariant, fmt.Sprintf(format, args...))})
	}
}

// check fails the run on an error that is never expected.
func (w *world) check(err error) { w.must(err == nil, "unexpected", "%v", err) }
