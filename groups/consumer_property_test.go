package groups

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"pgregory.net/rapid"

	"github.com/chronik-stream/chronik/raftmeta"
)

// TestMixedGroups runs members of both protocols against the state machine and the real metadata. Members join, leave,
// crash and change subscriptions, responses get lost, writes fail, and the coordinator moves. At every step no partition
// has two owners, no member of the consumer protocol is rejected, and the Store has the group's state. Without further
// faults, the group settles and stops writing.
func TestMixedGroups(t *testing.T) {
	fewerChecks(t, 100)
	rapid.Check(t, func(t *rapid.T) {
		w := &mixedWorld{t: t, table: newTable(), now: time.Unix(1e9, 0), g: newGroup("", "g"), faults: true}
		w.rng = rand.New(rand.NewPCG(rapid.Uint64().Draw(t, "seed"), 0))
		w.classicShare = w.rng.IntN(4)
		for range 600 { // less than a session
			w.disturb()
			w.check()
		}
		w.faults = false
		w.leaveAlone(150)
		w.checkSettled()
		index := w.table.latest().Index()
		w.reload()
		w.leaveAlone(60)
		if w.table.latest().Index() != index {
			t.Fatalf("a settled group wrote to the log at its next coordinator")
		}
		w.checkSettled()
	})
}

type mixedWorld struct {
	t            *rapid.T
	rng          *rand.Rand
	table        *table
	now          time.Time
	g            *group
	apps         [5]*app // nil where none runs
	classicShare int     // of 4 new members
	ids          int
	faults       bool
}

// app is a process with a consumer in it.
type app struct {
	classic, eager bool
	id, instance   string
	epoch          int32
	topics         []string
	reads          []partition
	waits          bool // for an answer

	told     []partition // consumer protocol: its assignment
	reported []partition // nil if the next heartbeat must be a full one
	joined   *JoinReply  // the classic protocol: it has to sync
	member   bool        // it need not join
}

func (w *mixedWorld) around() surroundings {
	return surroundings{w.table.latest().Catalog(""), DefaultConfig().Consumer}
}

func (w *mixedWorld) step(do func(fx *effects)) {
	if w.g.consumers != nil {
		w.g.consumers.see(w.now, w.around())
	}
	var fx effects
	do(&fx)
	if fx.op != nil && fx.op.kind == opDowngrade {
		for _, m := range w.g.consumers.members {
			if m.Epoch != fx.op.group.Generation {
				w.t.Fatalf("the group becomes classic in generation %d, and leaves %s behind in %d", fx.op.group.Generation, m.ID, m.Epoch)
			}
		}
	}
	fx.deliver()
}

func (w *mixedWorld) handle(ev event) { w.step(func(fx *effects) { w.g.handle(w.now, ev, fx) }) }

func (w *mixedWorld) pass(d time.Duration) {
	w.now = w.now.Add(d)
	if at := w.g.deadline(); !at.IsZero() && !w.now.Before(at) {
		w.step(func(fx *effects) { w.g.tick(w.now, fx) })
	}
}

func (w *mixedWorld) newID() string {
	w.ids++
	return fmt.Sprint("m", w.ids)
}

func (w *mixedWorld) disturb() {
	slot, topics := w.rng.IntN(len(w.apps)), [][]string{{"logs"}, {"news"}, {"logs", "news"}}[w.rng.IntN(3)]
	w.pass(50 * time.Millisecond)
	switch a, dice := w.apps[slot], w.rng.IntN(100); {
	case dice < 30:
		w.save()
	case dice < 32:
		if w.g.op != nil && dice == 30 {
			w.write()
		}
		w.reload()
	case dice < 33:
		logs, _ := w.table.latest().TopicByID(logsTopic)
		w.table.must(&raftmeta.CreatePartitions{ID: logsTopic, ExpectedCount: int32(len(logs.Partitions)), Assignments: [][]int32{{1}}})
	case a == nil && dice < 45:
		a = &app{classic: w.rng.IntN(4) < w.classicShare, eager: slot%2 == 0, topics: topics}
		w.apps[slot] = a
		if slot < 2 {
			a.instance = fmt.Sprint("i", slot)
		}
		if !a.classic {
			a.id = w.newID()
		}
	case a == nil || a.waits:
	case dice < 37:
		w.apps[slot] = nil
		if w.rng.IntN(8) > 0 { // else it crashes
			w.leave(a)
		}
	case dice < 39:
		a.topics, a.reported, a.member, a.joined = topics, nil, false, nil
	default:
		w.act(a)
	}
}

func (w *mixedWorld) leaveAlone(seconds int) {
	for range seconds {
		w.pass(time.Second)
		for _, a := range w.apps {
			if a != nil && !a.waits {
				w.act(a)
			}
		}
		for w.g.op != nil {
			w.save()
		}
		w.checkReaders()
	}
}

func (w *mixedWorld) coordEpoch() int32 {
	return w.table.latest().Shard(raftmeta.ShardOf("", "g")).Epoch
}

func (w *mixedWorld) write() {
	if op := w.g.op; op.change != nil {
		op.change.CoordEpoch = w.coordEpoch()
		w.table.must(op.change)
	} else {
		w.table.put(*op.group)
	}
}

func (w *mixedWorld) save() {
	if w.g.op != nil {
		w.write()
		w.step(func(fx *effects) { w.g.endOperation(w.now, nil, fx) })
	}
}

func (w *mixedWorld) reload() {
	w.step(func(fx *effects) { w.g.close(w.now, errReadAgain, fx) })
	w.g = newGroup("", "g")
	if saved, ok := w.table.latest().Group("", "g"); ok {
		w.g = restoreGroup(saved, w.now)
	}
}

func (w *mixedWorld) leave(a *app) {
	req := ConsumerHeartbeatRequest{MemberID: a.id, Epoch: leaveEpoch}
	if a.instance != "" {
		req.Epoch, req.InstanceID = awayEpoch, &a.instance
	}
	if !a.classic {
		w.handle(&beatEvent{ConsumerHeartbeatRequest: req, reply: func(ConsumerHeartbeatReply) {}})
	} else if a.instance == "" {
		w.handle(&leaveEvent{LeaveRequest{Version: 3, Members: []LeaveMember{{MemberID: a.id}}}, func(LeaveReply) {}})
	}
}

func (w *mixedWorld) act(a *app) {
	switch {
	case !a.classic:
		w.beat(a)
	case a.joined != nil:
		w.sync(a)
	case !a.member:
		w.join(a)
	case w.g.consumers == nil:
		w.refused(a, w.g.heartbeat(w.now, a.id, a.instance, a.epoch))
	default:
		w.step(func(fx *effects) {
			w.refused(a, w.g.classicBeat(w.now, HeartbeatRequest{MemberID: a.id, InstanceID: a.instance, Generation: a.epoch}, fx))
		})
	}
}

// beat simulates a client that takes new partitions at once, but revokes them and reports changes at random times.
func (w *mixedWorld) beat(a *app) {
	if w.rng.IntN(2) == 0 {
		a.reads = a.told
	}
	req := ConsumerHeartbeatRequest{MemberID: a.id, Epoch: a.epoch, RebalanceTimeout: -1}
	if a.instance != "" {
		req.InstanceID = &a.instance
	}
	if a.reported == nil {
		req.RebalanceTimeout, req.Topics = 60_000, a.topics
	}
	if a.reported == nil || !slices.Equal(a.reported, a.reads) && w.rng.IntN(2) == 0 {
		req.Owned = append([]partition{}, a.reads...)
		a.reported = req.Owned
	}
	a.waits = true
	w.handle(&beatEvent{ConsumerHeartbeatRequest: req, around: w.around(), reply: func(r ConsumerHeartbeatReply) {
		a.waits = false
		switch {
		case errors.Is(r.Err, kerr.CoordinatorNotAvailable), errors.Is(r.Err, kerr.UnreleasedInstanceID), w.faults && w.rng.IntN(8) == 0:
			a.reported = nil
		case r.Err == nil && a.epoch > 0 && w.faults && w.rng.IntN(8) == 0: // the response is lost, and the client continues without it
		case r.Err != nil || r.Epoch < max(a.epoch, 1):
			w.t.Fatalf("%s in epoch %d heard %+v", a.id, a.epoch, r)
		default:
			a.epoch = r.Epoch
			if r.Assignment != nil {
				a.told, a.reads = r.Assignment, slices.Concat(a.reads, r.Assignment)
				slices.SortFunc(a.reads, partition.Compare)
				a.reads = slices.Compact(a.reads)
			}
		}
	}})
}

func (w *mixedWorld) codec() *consumerGroup { return &consumerGroup{surroundings: w.around()} }

func (w *mixedWorld) refused(a *app, err error) bool {
	switch err {
	case nil, kerr.RebalanceInProgress, kerr.MemberIDRequired, kerr.CoordinatorNotAvailable, kerr.NotCoordinator:
	case kerr.UnknownMemberID, kerr.FencedInstanceID:
		a.id, a.reads = "", nil
	case kerr.IllegalGeneration:
		a.reads = nil
	default:
		w.t.Fatalf("%s heard what ends an application: %v", a.id, err)
	}
	a.waits, a.member = false, a.member && err == nil
	return err != nil
}

func (w *mixedWorld) join(a *app) {
	if a.eager {
		a.reads = nil
	}
	said := kmsg.ConsumerMemberMetadata{Version: 1, Topics: a.topics}
	for _, t := range w.codec().named(a.reads) {
		said.OwnedPartitions = append(said.OwnedPartitions, kmsg.ConsumerMemberMetadataOwnedPartition{Topic: t.Topic, Partitions: t.Partitions})
	}
	req := JoinRequest{
		Version: 8, MemberID: a.id, InstanceID: a.instance, SessionTimeout: 45_000, RebalanceTimeout: 60_000,
		ProtocolType: "consumer", Protocols: []raftmeta.GroupProtocol{{Name: "sticky", Metadata: said.AppendTo(nil)}},
	}
	a.waits = true
	w.handle(&joinEvent{JoinRequest: req, newID: w.newID(), maxSize: 1000, reply: func(r JoinReply) {
		if r.Err == kerr.RebalanceInProgress {
			w.t.Fatalf("the join of %s got an error that franz-go and librdkafka do not retry: %v", a.id, r.Err)
		}
		if !w.refused(a, r.Err) {
			a.id, a.epoch, a.joined = r.MemberID, r.Generation, &r
		} else if r.Err == kerr.MemberIDRequired {
			a.id = r.MemberID
		}
	}})
}

func (w *mixedWorld) sync(a *app) {
	req := SyncRequest{
		Version: 5, MemberID: a.id, InstanceID: a.instance, Generation: a.epoch,
		ProtocolType: a.joined.ProtocolType, Protocol: a.joined.Protocol, Assignments: w.lead(a.joined.Members),
	}
	a.waits, a.joined = true, nil
	w.handle(&syncEvent{req, func(r SyncReply) {
		if !w.refused(a, r.Err) {
			given, _ := w.codec().decodeAssignment(r.Assignment, "")
			a.member = !slices.ContainsFunc(a.reads, func(p partition) bool { return !has(given, p) })
			a.reads = given
		}
	}})
}

// lead assigns as a cooperative leader does: partitions that another member still owns must wait for the next round.
func (w *mixedWorld) lead(joined []JoinMember) (list []MemberAssignment) {
	c, owner := w.codec(), map[partition]int{}
	var members []*reader
	for i, j := range joined {
		profile, owned, _ := c.classicProfile(&member{protocols: []raftmeta.GroupProtocol{{Metadata: j.Metadata}}})
		members = append(members, &reader{Consumer: raftmeta.Consumer{ConsumerProfile: profile}})
		for _, p := range owned {
			owner[p] = i + 1
		}
	}
	for i, target := range assignRanges(c.wanted(members), make([][]partition, len(members))) {
		target = slices.DeleteFunc(target, func(p partition) bool { return owner[p] != 0 && owner[p] != i+1 })
		list = append(list, MemberAssignment{joined[i].MemberID, encodeAssignment(c.named(target))})
	}
	return list
}

func (w *mixedWorld) checkReaders() map[partition]*app {
	readers := map[partition]*app{}
	for _, a := range w.apps {
		for i := 0; a != nil && i < len(a.reads); i++ {
			if other := readers[a.reads[i]]; other != nil {
				w.t.Fatalf("%v is read by %+v and by %+v", a.reads[i], other, a)
			}
			readers[a.reads[i]] = a
		}
	}
	return readers
}

func (w *mixedWorld) check() {
	w.checkReaders()
	if w.g.consumers == nil || w.g.op != nil {
		return
	}
	saved, _ := w.table.latest().Group("", "g")
	w.step(func(*effects) {})
	if stored, have := DescribeSaved(w.table.latest(), saved), w.g.describe(true); !reflect.DeepEqual(stored, have) {
		w.t.Fatalf("-stored +in memory:\n%s", cmp.Diff(stored, have))
	}
	a := w.apps[w.rng.IntN(len(w.apps))]
	if a == nil || a.classic || len(a.reads) == 0 {
		return
	}
	commit := &raftmeta.CommitOffsets{CoordEpoch: w.coordEpoch(), Group: "g", MemberID: a.id, Generation: a.epoch}
	for _, p := range a.reads {
		commit.Offsets = append(commit.Offsets, raftmeta.CommittedOffset{TopicID: p.TopicID, Partition: p.Partition})
	}
	if _, err := w.table.apply(commit); err != nil {
		w.t.Fatalf("%+v cannot commit what it reads: %v", a, err)
	}
}

func (w *mixedWorld) checkSettled() {
	want, running, readers := Listing{State: Empty, Type: w.g.listing().Type}, 0, w.checkReaders()
	for _, a := range w.apps {
		if a == nil {
			continue
		}
		running++
		if running == 1 {
			want.State, want.Type = Stable, ClassicType
		}
		if !a.classic {
			want.Type = ConsumerType
		}
	}
	if got := w.g.listing(); got.State != want.State || got.Type != want.Type || w.g.size() != running {
		w.t.Fatalf("the group is %+v with %d members, want %+v with %d", got, w.g.size(), want, running)
	}
	if want.Type == ClassicType {
		return // these leaders do not watch the topics
	}
	for topic := range w.around().topics.All() {
		wants := func(a *app) bool { return a != nil && slices.Contains(a.topics, topic.Name) }
		for p := range int32(len(topic.Partitions)) {
			if by := readers[partition{TopicID: topic.ID, Partition: p}]; !wants(by) && (by != nil || slices.ContainsFunc(w.apps[:], wants)) {
				w.t.Fatalf("%s-%d is read by %+v", topic.Name, p, by)
			}
		}
	}
}
