package groups

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"pgregory.net/rapid"

	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/raftmeta"
)

// sharer is a member of the share group "g". As clients do, it sends its subscription only when it joins.
type sharer struct {
	r        *rig
	id       string
	epoch    int32
	assigned []partition
	told     int // responses with an assignment
}

func (s *sharer) beat() error {
	req := ConsumerHeartbeatRequest{Group: "g", Version: 1, MemberID: s.id, Epoch: s.epoch}
	if s.epoch == joinEpoch {
		req.Topics = []string{"logs"}
	}
	done := make(chan ConsumerHeartbeatReply, 1)
	s.r.coordinator().ShareHeartbeat(req, func(r ConsumerHeartbeatReply) { done <- r })
	r := <-done
	if r.Err == nil {
		s.epoch = r.Epoch
	}
	if r.Assignment != nil {
		s.assigned = r.Assignment
		s.told++
	}
	return r.Err
}

func (s *sharer) leave(t *testing.T) {
	t.Helper()
	s.epoch = leaveEpoch
	wantErr(t, "leave", s.beat(), nil)
}

func inShareRig(t *testing.T, test func(*testing.T, *rig), change ...func(*Config)) {
	inRig(t, func(t *testing.T, r *rig) {
		r.store.must(&raftmeta.RaiseFeatureLevel{Level: raftmeta.MinLevel})
		test(t, r)
	}, change...)
}

func resetShares(step raftmeta.ShareStep) *raftmeta.ResetShares {
	return &raftmeta.ResetShares{Group: "g", Step: step, Positions: []raftmeta.SharePosition{{TopicPartition: partition{TopicID: logsTopic}}}}
}

func TestMembersSharePartitionsAcrossARestart(t *testing.T) {
	inShareRig(t, func(t *testing.T, r *rig) {
		r.store.delay = 10 * time.Millisecond
		var members []*sharer
		for i := range 2 * testPartitions {
			m := &sharer{r: r, id: fmt.Sprint("m", i)}
			wantErr(t, "join", m.beat(), nil)
			if g, _ := r.store.Group("", "g"); !g.IsShare() || len(g.Consumer.Members) != i+1 {
				t.Fatalf("member %d got a response before it was stored: %+v", i, g)
			}
			members = append(members, m)
		}
		round := func(wait time.Duration, want int) (told int) {
			t.Helper()
			time.Sleep(wait)
			holders := map[partition]int{}
			for _, m := range members {
				m.told = 0
				wantErr(t, m.id, m.beat(), nil)
				told += m.told
				for _, p := range m.assigned {
					holders[p]++
				}
			}
			if got := slices.Collect(maps.Values(holders)); !slices.Equal(got, slices.Repeat([]int{want}, testPartitions)) {
				t.Fatalf("members of each partition: %v, want %d", got, want)
			}
			return told
		}
		round(time.Second, len(members)) // one heartbeat each is enough, since no member waits for a revocation
		index := r.store.latest().Index()
		if told := round(5*time.Second, len(members)); told != 0 {
			t.Errorf("%d assignments were repeated", told)
		}
		r.halt()
		r.start()
		round(5*time.Second, len(members))
		if r.store.latest().Index() != index {
			t.Error("a stable group has written to the store")
		}
		members = members[:3]
		time.Sleep(30 * time.Second)
		for _, m := range members {
			wantErr(t, m.id, m.beat(), nil)
		}
		round(30*time.Second, len(members))
		if g, _ := r.store.Group("", "g"); len(g.Consumer.Members) != len(members) {
			t.Errorf("%d members are left after the sessions of the others have ended", len(g.Consumer.Members))
		}
	})
}

func TestShareEpochs(t *testing.T) {
	inShareRig(t, func(t *testing.T, r *rig) {
		a, b := &sharer{r: r, id: "a"}, &sharer{r: r, id: "b"}
		wantErr(t, "no group", (&sharer{r: r, id: "a", epoch: 1}).beat(), kerr.GroupIDNotFound)
		wantErr(t, "a", a.beat(), nil)
		time.Sleep(time.Second)
		wantErr(t, "b", b.beat(), nil)
		missed := *a
		wantErr(t, "a", a.beat(), nil)
		wantErr(t, "after a lost response", missed.beat(), nil)
		if missed.epoch != a.epoch || len(missed.assigned) != testPartitions {
			t.Errorf("after a lost response: %+v, want %+v", missed, a)
		}
		wantErr(t, "a later epoch", (&sharer{r: r, id: "a", epoch: 99}).beat(), kerr.FencedMemberEpoch)
		wantErr(t, "a static leave", (&sharer{r: r, id: "a", epoch: awayEpoch}).beat(), kerr.InvalidRequest)
		wantErr(t, "a stranger", (&sharer{r: r, id: "c", epoch: a.epoch}).beat(), kerr.UnknownMemberID)
		wantErr(t, "one too many", (&sharer{r: r, id: "c"}).beat(), kerr.GroupMaxSizeReached)
	}, func(c *Config) { c.Share.Membership.MaxSize = 2 })
}

func TestAGroupIDHasOneType(t *testing.T) {
	classic := JoinRequest{
		Group: "g", Version: 3, SessionTimeout: 10_000, RebalanceTimeout: 10_000, ProtocolType: "consumer",
		Protocols: []raftmeta.GroupProtocol{{Name: "range", Metadata: subscriptionOf("logs")}},
	}
	inShareRig(t, func(t *testing.T, r *rig) {
		a := &sharer{r: r, id: "a"}
		wantErr(t, "join", a.beat(), nil)
		for _, state := range []State{Stable, Empty} {
			wantErr(t, "classic join", r.join(classic).Err, kerr.InconsistentGroupProtocol)
			wantErr(t, "consumer join", r.beater("b").beat(), kerr.GroupIDNotFound)
			wantErr(t, "consumer leave", r.beater("a").at(leaveEpoch).beat(), kerr.GroupIDNotFound)
			wantErr(t, "commit", r.beater("").at(-1).commit(9, partition{TopicID: logsTopic}), kerr.GroupIDNotFound)
			left := r.c.Leave(t.Context(), LeaveRequest{Group: "g", Version: 3, Members: []LeaveMember{{MemberID: "a"}}})
			wantErr(t, "LeaveGroup", left.Members[0].Err, kerr.UnknownMemberID)
			_, err := r.c.DeleteOffsets(t.Context(), "", "g", nil)
			wantErr(t, "OffsetDelete", err, kerr.GroupIDNotFound)
			want := []Listing{{"g", "share", state, ShareType}}
			if got := r.c.List("", ListFilter{Types: []string{"Share"}}); !slices.Equal(got, want) {
				t.Errorf("listed %v, want %v", got, want)
			}
			if state == Stable {
				wantErr(t, "delete", r.c.Delete(t.Context(), "", "g"), kerr.NonEmptyGroup)
				a.leave(t)
			}
		}
		wantErr(t, "delete", r.c.Delete(t.Context(), "", "g"), nil)
		wantErr(t, "commit", r.beater("").at(-1).commit(9, partition{TopicID: logsTopic}), nil)
		wantErr(t, "into a classic group", (&sharer{r: r, id: "a"}).beat(), kerr.GroupIDNotFound)
		wantErr(t, "consumer join", r.beater("b").beat(), nil)
		wantErr(t, "into a consumer group", (&sharer{r: r, id: "a"}).beat(), kerr.GroupIDNotFound)
	})
	inShareRig(t, func(t *testing.T, r *rig) { // a reset creates the group while a classic one is only in memory
		joined := r.join(classic)
		r.store.must(resetShares(raftmeta.ShareReset))
		if r.sync(SyncRequest{Group: "g", MemberID: joined.MemberID, Generation: joined.Generation}).Err == nil {
			t.Error("the classic member got an assignment")
		}
		synctest.Wait()
		wantErr(t, "share join", (&sharer{r: r, id: "a"}).beat(), nil)
	})
}

func TestOnlyShareGroupsWithoutProgressExpire(t *testing.T) {
	inShareRig(t, func(t *testing.T, r *rig) {
		survives := func() bool {
			time.Sleep(r.config.OffsetsRetention + time.Hour)
			_, exists := r.store.Group("", "g")
			return exists
		}
		r.store.must(resetShares(raftmeta.ShareReset))
		r.store.must(resetShares(raftmeta.ShareDelete))
		if !survives() {
			t.Fatal("a group that a reset created has expired")
		}
		a := &sharer{r: r, id: "a"}
		wantErr(t, "join", a.beat(), nil)
		r.store.must(resetShares(raftmeta.ShareOpen))
		a.leave(t)
		if index := r.store.latest().Index(); !survives() || r.store.latest().Index() != index {
			t.Fatal("the coordinator tried to delete a group that has progress")
		}
		r.store.must(resetShares(raftmeta.ShareDelete))
		if survives() {
			t.Error("an empty group without progress is kept")
		}
	}, func(c *Config) { c.OffsetsRetention = time.Hour })
}

func TestEveryMemberGetsEveryPartitionUpToALimit(t *testing.T) {
	const partitions = 64
	for members, want := range map[int]int{1: partitions, maxSharedPairs / partitions: partitions, maxSharedPairs/partitions + 1: 1} {
		topic := wantedTopic{partitions: partitions}
		for m := range members {
			topic.subscribers = append(topic.subscribers, m)
		}
		for m, target := range assignShares([]wantedTopic{topic}, make([][]partition, members)) {
			if len(target) != want {
				t.Fatalf("member %d of %d has %d partitions, want %d", m, members, len(target), want)
			}
		}
	}
}

func TestShareAssignmentsCoverMembersAndPartitions(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		members := rapid.IntRange(1, 20).Draw(t, "members")
		var topics []wantedTopic
		for i := range rapid.IntRange(1, 3).Draw(t, "topics") {
			subscribers := rapid.SliceOfNDistinct(rapid.IntRange(0, members-1), 1, members, rapid.ID).Draw(t, "subscribers")
			slices.Sort(subscribers)
			topics = append(topics, wantedTopic{uuid.ID{byte(i)}, rapid.Int32Range(1, 6).Draw(t, "partitions"), subscribers})
		}
		assign := rapid.SampledFrom([]assignor{assignShares, spreadShares}).Draw(t, "assignor")
		targets := assign(topics, make([][]partition, members))
		for _, target := range targets {
			slices.SortFunc(target, partition.Compare)
		}
		holders := map[partition]int{}
		for m, target := range assign(topics, targets) {
			subscribes := func(w wantedTopic) bool { return slices.Contains(w.subscribers, m) }
			if len(target) == 0 && slices.ContainsFunc(topics, subscribes) {
				t.Fatalf("member %d has nothing", m)
			}
			for _, p := range target {
				holders[p]++
				if !subscribes(topics[p.TopicID[0]]) {
					t.Fatalf("member %d does not subscribe to %v", m, p)
				}
			}
		}
		for _, w := range topics {
			var counts []int
			for number := range w.partitions {
				counts = append(counts, holders[partition{TopicID: w.id, Partition: number}])
			}
			if slices.Min(counts) == 0 || slices.Max(counts) > slices.Min(counts)+1 {
				t.Fatalf("members of each partition: %v", counts)
			}
		}
	})
}
