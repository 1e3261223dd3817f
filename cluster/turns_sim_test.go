package cluster

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/raftmeta"
)

// TestTurnsInAnyOrder signals simulated nodes at random, while commands take their time, followers lag, and controllers
// change or die. No shutdown permit may leave a partition short of replicas or the metadata log without a majority, and
// in the end each node has had one.
func TestTurnsInAnyOrder(t *testing.T) {
	seeds, turns := 1000, 0
	if testing.Short() || raceEnabled { // the simulation has one goroutine
		seeds = 100
	}
	for seed := range seeds {
		w := newTurnWorld(t, seed)
		for range 300 {
			w.disturb()
			w.tick()
		}
		for calm := 0; slices.ContainsFunc(w.nodes, func(n *turnNode) bool { return n.asks || !n.runs }); calm++ {
			w.tick()
			if calm > 2000 {
				w.fail("a node waits for ever")
			}
		}
		turns += w.turns
	}
	if turns < 3*seeds {
		t.Errorf("%d turns in %d seeds are too few to show anything", turns, seeds)
	}
}

// turnWorld uses the controller's real rules and metadata. Its nodes are all voters, and only send heartbeats, stop,
// start and catch up.
type turnWorld struct {
	t       *testing.T
	seed    int
	chance  *rand.Rand
	now     time.Time
	im      *raftmeta.Image
	live    *liveness
	pending []turnProposal // in the order of the log
	nodes   []*turnNode
	members []raftmeta.Member
	minISR  int
	turns   int
	story   []string
}

type turnProposal struct {
	action
	seen []raftmeta.Partition // when it was made
}

type turnNode struct {
	id         int32
	epoch      int64
	runs, asks bool
	beat       time.Time
}

var turnTopic, turnDirectory = uuid.ID{1}, uuid.ID{2}

func newTurnWorld(t *testing.T, seed int) *turnWorld {
	w := &turnWorld{t: t, seed: seed, chance: rand.New(rand.NewPCG(uint64(seed), 0)), now: time.Unix(0, 0), im: raftmeta.NewImage()}
	w.changeController()
	w.apply(&raftmeta.InitCluster{ClusterID: uuid.ID{3}})
	for id := range int32(3 + 2*w.chance.IntN(2)) {
		n := &turnNode{id: id + 1}
		w.nodes = append(w.nodes, n)
		w.members = append(w.members, raftmeta.Member{Server: raftmeta.Server{ID: ServerID(n.id, turnDirectory)}, Voter: true})
		w.start(n)
		w.apply(&raftmeta.ActivateBroker{ID: n.id, Epoch: n.epoch})
	}
	assignments, replicas := make([][]int32, 1+w.chance.IntN(4)), 1+w.chance.IntN(3)
	for i := range assignments {
		for _, at := range w.chance.Perm(len(w.nodes))[:replicas] {
			assignments[i] = append(assignments[i], w.nodes[at].id)
		}
	}
	w.minISR = 1 + w.chance.IntN(3)
	w.apply(&raftmeta.CreateTopic{ID: turnTopic, Name: "t", Assignments: assignments, Config: map[string]string{"min.insync.replicas": fmt.Sprint(w.minISR)}})
	return w
}

func (w *turnWorld) oneIn(n int) bool { return w.chance.IntN(n) == 0 }

func (w *turnWorld) tell(format string, args ...any) {
	w.story = append(w.story, fmt.Sprintf("%6d ms ", w.now.UnixMilli())+fmt.Sprintf(format, args...))
}

func (w *turnWorld) fail(format string, args ...any) {
	w.tell(format, args...)
	w.t.Fatalf("seed %d:\n%s", w.seed, strings.Join(w.story, "\n"))
}

func (w *turnWorld) apply(command raftmeta.Command) (result raftmeta.Result) {
	var err error
	w.im, result, err = raftmeta.Apply(w.im, w.im.Index()+1, 1, command)
	w.tell("%+v %s: %v", command, nameOf(command), err)
	return result
}

func (w *turnWorld) partitions() []raftmeta.Partition {
	topic, _ := w.im.TopicByID(turnTopic)
	return topic.Partitions
}

// serves is a node's true state, whatever the controller believes.
func (w *turnWorld) serves(id int32) bool {
	b, _ := w.im.Broker(id)
	return w.nodes[id-1].runs && b.State == raftmeta.Active
}

func (w *turnWorld) start(n *turnNode) {
	run := uuid.ID{byte(n.id), byte(w.im.Index()), byte(w.im.Index() >> 8)}
	n.runs, n.asks = true, false
	n.epoch = w.apply(&raftmeta.RegisterBroker{
		ID: n.id, Incarnation: run, Previous: n.epoch, StorageIDs: []uuid.ID{turnDirectory}, KafkaHost: "h", KafkaPort: 1, PeerAddress: "h:2",
	}).BrokerEpoch
}

// changeController commits a part of what the old one has proposed, as Raft may.
func (w *turnWorld) changeController() {
	for len(w.pending) > 0 && w.oneIn(2) {
		w.commit()
	}
	w.pending, w.live = nil, newLiveness(1200*time.Millisecond)
	w.tell("a new controller")
}

// disturb injects only faults that a controller could learn of in time. A node dies only while it is the controller, and
// a follower falls behind only between proposals.
func (w *turnWorld) disturb() {
	n, all := w.nodes[w.chance.IntN(len(w.nodes))], w.oneIn(100)
	for _, other := range w.nodes {
		if other.runs && !other.asks && (all || other == n && w.oneIn(10)) {
			other.asks = true
			w.tell("node %d asks", other.id)
		}
	}
	if w.oneIn(30) {
		w.changeController()
		if w.oneIn(3) {
			n.runs = false
			w.tell("node %d was the old one, and is dead", n.id)
		}
	}
	if len(w.pending) == 0 && w.oneIn(20) {
		w.setInSync(w.chance.IntN(len(w.partitions())), n.id, false)
	}
}

// setInSync adds a follower to the ISR or removes it, as its leader would.
func (w *turnWorld) setInSync(number int, id int32, in bool) {
	p := w.partitions()[number]
	if p.Leader == raftmeta.NoLeader || p.Leader == id || !w.serves(p.Leader) || !w.serves(id) || !slices.Contains(p.Replicas, id) || slices.Contains(p.ISR, id) == in {
		return
	}
	alter := &raftmeta.AlterPartition{
		TopicID: turnTopic, Partition: int32(number), Leader: p.Leader, BrokerEpoch: w.nodes[p.Leader-1].epoch, LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch,
	}
	for _, r := range p.Replicas {
		if slices.Contains(p.ISR, r) != (r == id) {
			alter.ISR = append(alter.ISR, raftmeta.ISRMember{ID: r, BrokerEpoch: w.nodes[r-1].epoch})
		}
	}
	w.apply(alter)
}

func (w *turnWorld) tick() {
	w.now = w.now.Add(leadPoll)
	for _, n := range w.nodes {
		switch {
		case !n.runs && w.oneIn(20):
			w.start(n)
		case n.runs && (w.oneIn(4) || w.now.Sub(n.beat) > w.live.timeout/2):
			in := sound{broker: n.id, epoch: n.epoch, applied: int64(w.im.Index()), wantShutdown: n.asks, patient: n.asks}
			n.beat, n.runs = w.now, !w.live.hear(w.im, in, w.now).shouldShutdown
		}
		if w.oneIn(4) {
			w.setInSync(w.chance.IntN(len(w.partitions())), n.id, true)
		}
	}
	w.live.giveTurn(w.im, func() Votes { return votesOf(w.members, w.im, len(w.members)) }, w.now)
	for _, a := range w.live.step(w.im, w.now) {
		if !slices.ContainsFunc(w.pending, func(p turnProposal) bool { return p.broker == a.broker }) {
			w.pending = append(w.pending, turnProposal{a, w.partitions()})
		}
	}
	for len(w.pending) > 0 && w.oneIn(3) {
		w.commit()
	}
}

// commit applies the oldest proposal, and checks it if it is a shutdown permit.
func (w *turnWorld) commit() {
	a := w.pending[0]
	w.pending = w.pending[1:]
	served := w.serves(a.broker)
	w.apply(a.command)
	if _, turn := a.command.(*raftmeta.BeginShutdown); !turn || !served || w.serves(a.broker) {
		return
	}
	w.turns++
	serving := func(ids []int32) []int32 {
		return slices.DeleteFunc(slices.Clone(ids), func(id int32) bool { return !w.serves(id) })
	}
	if left := serving([]int32{1, 2, 3, 4, 5}[:len(w.nodes)]); len(left) <= len(w.nodes)/2 {
		w.fail("only %v of %d voters are left", left, len(w.nodes))
	}
	for i, p := range w.partitions() { // a partition that the node has joined in the meantime is no worse off than before
		if left := serving(p.ISR); slices.Contains(a.seen[i].ISR, a.broker) && len(left) < min(w.minISR, len(p.Replicas)-1) {
			w.fail("of the replicas %v of partition %d only %v are left in sync", p.Replicas, i, left)
		}
	}
}
