package groups

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
	"github.com/chronik-stream/chronik/raftmeta"
)

// beater is a member of the consumer protocol that a test moves by hand.
type beater struct {
	r *rig
	ConsumerHeartbeatRequest
	told []partition
}

func (r *rig) beater(id string) *beater {
	return &beater{r: r, ConsumerHeartbeatRequest: ConsumerHeartbeatRequest{
		Group: "g", Version: 1, MemberID: id, RebalanceTimeout: 20_000, Topics: []string{"logs"}, Owned: []partition{}, Sees: func(string) bool { return true },
	}}
}

// beat sends a heartbeat, and does not act on the assignment.
func (b *beater) beat() error {
	done := make(chan ConsumerHeartbeatReply, 1)
	b.r.coordinator().ConsumerHeartbeat(b.ConsumerHeartbeatRequest, func(r ConsumerHeartbeatReply) { done <- r })
	r := <-done
	if r.Err == nil {
		b.Epoch, b.told = r.Epoch, r.Assignment
	}
	return r.Err
}

func (b *beater) at(epoch int32) *beater {
	other := *b
	other.Epoch = epoch
	return &other
}

func (b *beater) commit(version int16, p partition) error {
	offsets := []raftmeta.CommittedOffset{{TopicID: p.TopicID, Partition: p.Partition}}
	return b.r.coordinator().Commit(b.r.t.Context(), CommitRequest{Group: "g", Version: version, MemberID: b.MemberID, Generation: b.Epoch, Retention: -1, Offsets: offsets}).Errs[0]
}

// follow lets members obey their assignments for four seconds, and checks how many partitions each ends up with.
func follow(t *testing.T, each int, members ...*beater) {
	t.Helper()
	for range 4 {
		time.Sleep(time.Second)
		for _, b := range members {
			wantErr(t, b.MemberID, b.beat(), nil)
			b.Owned = b.told
		}
	}
	for _, b := range members {
		if len(b.Owned) != each {
			t.Fatalf("%s has %d partitions, want %d", b.MemberID, len(b.Owned), each)
		}
	}
}

func wantErr(t *testing.T, what string, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Fatalf("%s: %v, want %v", what, got, want)
	}
}

func inRig(t *testing.T, test func(*testing.T, *rig), change ...func(*Config)) {
	synctest.Test(t, func(t *testing.T) { test(t, newRig(t, newMemStore(), change...)) })
}

func TestHeartbeatsThatAreRejected(t *testing.T) {
	inRig(t, func(t *testing.T, r *rig) {
		follow(t, 12, r.beater("a"))
		index := r.store.latest().Index()
		for want, changes := range map[error][]func(*beater){
			kerr.InvalidRequest: {
				func(b *beater) { b.Group = "" }, func(b *beater) { b.MemberID = "" }, func(b *beater) { b.Owned = nil }, func(b *beater) { b.Topics = nil },
				func(b *beater) { b.Epoch = -2 }, func(b *beater) { b.Epoch = -3 }, func(b *beater) { b.Rack = new(strings.Repeat("r", 1<<15)) },
				func(b *beater) { b.Topics = slices.Repeat([]string{"logs"}, 300_000) },
			},
			kerr.InvalidRegularExpression: {func(b *beater) { b.Regex = new("a)|(b") }, func(b *beater) { b.Regex = new(strings.Repeat(".{999}", 50)) }},
			kerr.UnsupportedAssignor:      {func(b *beater) { b.Assignor = new("mine") }},
			kerr.GroupIDNotFound:          {func(b *beater) { b.Group, b.Epoch = "other", 1 }},
			kerr.UnknownMemberID:          {func(b *beater) { b.MemberID, b.Epoch = "b", 1 }},
			kerr.FencedMemberEpoch:        {func(b *beater) { b.Epoch = 9 }},
			kerr.GroupMaxSizeReached:      {func(b *beater) { b.MemberID = "b" }},
		} {
			for i, change := range changes {
				b := r.beater("a")
				change(b)
				wantErr(t, fmt.Sprint("case ", i), b.beat(), want)
			}
		}
		if r.store.latest().Index() != index {
			t.Error("a refusal has changed the group")
		}
	}, func(c *Config) { c.Consumer.MaxSize = 1 })
}

// TestARevocationOutlivesItsReason revokes partitions from a, returns them to its target, and then moves them to c,
// which must wait for a.
func TestARevocationOutlivesItsReason(t *testing.T) {
	inRig(t, func(t *testing.T, r *rig) {
		a, b, c := r.beater("a"), r.beater("b"), r.beater("c")
		follow(t, 12, a)
		follow(t, 0, b)
		wantErr(t, "a is told to revoke, b leaves, a has not revoked", errors.Join(a.beat(), b.at(leaveEpoch).beat(), a.beat()), nil)
		follow(t, 0, c)
		time.Sleep(17 * time.Second)
		wantErr(t, "after its rebalance timeout", a.beat(), kerr.UnknownMemberID)
		follow(t, 12, c)
	})
}

func TestOffsetsGoByMemberEpoch(t *testing.T) {
	inRig(t, func(t *testing.T, r *rig) {
		a, b, c := r.beater("a"), r.beater("b"), r.coordinator()
		follow(t, 12, a)
		old := a.at(a.Epoch)
		follow(t, 6, a, b)
		kept, lost := a.Owned[0], b.Owned[0]
		wantErr(t, "an old epoch, for what it kept", old.commit(9, kept), nil)
		wantErr(t, "an old epoch, for what it lost", old.commit(9, lost), kerr.StaleMemberEpoch)
		wantErr(t, "an epoch to come", a.at(99).commit(9, kept), kerr.StaleMemberEpoch)
		wantErr(t, "version 8", a.commit(8, kept), kerr.UnsupportedVersion)
		wantErr(t, "from outside", r.beater("").at(-1).commit(9, kept), kerr.UnknownMemberID)
		wantErr(t, "an old epoch that claims what it lost", old.beat(), kerr.FencedMemberEpoch)
		wantErr(t, "fetch in an old epoch", c.Fetch(FetchRequest{Group: "g", MemberID: "a", MemberEpoch: old.Epoch}).Err, kerr.StaleMemberEpoch)
		wantErr(t, "fetch", c.Fetch(FetchRequest{Group: "g", MemberID: "a", MemberEpoch: a.Epoch}).Err, nil)
		wantErr(t, "delete", c.Delete(t.Context(), "", "g"), kerr.NonEmptyGroup)
		errs, _ := c.DeleteOffsets(t.Context(), "", "g", []DeleteOffset{{"logs", logsTopic, 0}, {"news", newsTopic, 0}})
		if !slices.Equal(errs, []error{kerr.GroupSubscribedToTopic, nil}) {
			t.Errorf("deleting offsets: %v", errs)
		}
		wantErr(t, "b leaves", b.at(leaveEpoch).beat(), nil)
		follow(t, 12, a)
		wantErr(t, "an old epoch, for what it lost and got back", old.commit(9, lost), kerr.StaleMemberEpoch)

		time.Sleep(time.Hour)
		if got := c.List("", ListFilter{Types: []string{"Consumer"}}); !slices.Equal(got, []Listing{{"g", "consumer", Empty, ConsumerType}}) {
			t.Errorf("after the last session: %+v", got)
		}
		wantErr(t, "from outside, when it is empty", r.beater("").at(-1).commit(8, kept), nil)
		time.Sleep(r.config.OffsetsRetention + time.Hour)
		if got := c.List("", ListFilter{}); len(got) != 0 {
			t.Errorf("after the retention of its offsets: %+v", got)
		}
	})
}

func TestAStaticConsumerIsWaitedFor(t *testing.T) {
	inRig(t, func(t *testing.T, r *rig) {
		a, next, b := r.beater("a"), r.beater("next"), r.beater("b")
		a.InstanceID, next.InstanceID = new("i"), new("i")
		follow(t, 6, a, b)
		wantErr(t, "the instance is in use", next.beat(), kerr.UnreleasedInstanceID)
		wantErr(t, "a leaves for a while", a.at(awayEpoch).beat(), nil)
		follow(t, 6, b)
		follow(t, 6, next, b)
		if !slices.Equal(next.Owned, a.Owned) || b.Epoch != a.Epoch {
			t.Errorf("the successor has %v in epoch %d, want %v in %d", next.Owned, b.Epoch, a.Owned, a.Epoch)
		}
		wantErr(t, "its former self", a.beat(), kerr.FencedInstanceID)
		r.coordinator().Leave(t.Context(), LeaveRequest{Group: "g", Version: 3, Members: []LeaveMember{{InstanceID: "i"}}})
		follow(t, 12, b)
	})
}

func TestAnExpressionFollowsTheTopics(t *testing.T) {
	inRig(t, func(t *testing.T, r *rig) {
		a := r.beater("a")
		a.Topics, a.Regex, a.Sees = nil, new("log.*|new"), func(topic string) bool { return topic != "log-secret" }
		follow(t, 12, a)
		for i, name := range []string{"log-more", "log-secret", "blog"} {
			r.store.must(&raftmeta.CreateTopic{ID: uuid.ID{10, byte(i)}, Name: name, Assignments: [][]int32{{1}}})
		}
		follow(t, 13, a)
		index := r.store.latest().Index()
		r.halt()
		r.start()
		a.Topics, a.Regex = []string{}, nil
		follow(t, 13, a)
		if r.store.latest().Index() != index {
			t.Error("the next coordinator has changed the group")
		}
		r.store.must(&raftmeta.DeleteTopic{ID: logsTopic})
		follow(t, 1, a)
		a.Regex = new("")
		follow(t, 0, a)
	})
}

func TestSkipEncodedKeepsTheRestOfADescription(t *testing.T) {
	inRig(t, func(t *testing.T, r *rig) {
		follow(t, 12, r.beater("a"))
		want := r.coordinator().Describe(DescribeRequest{Group: "g"})
		if m := want.Members[0]; len(m.Metadata) == 0 || len(m.Assignment) == 0 {
			t.Fatalf("the classic form is missing: %+v", m)
		}
		want.Members[0].Metadata, want.Members[0].Assignment = nil, nil
		if got := r.coordinator().Describe(DescribeRequest{Group: "g", SkipEncoded: true}); !reflect.DeepEqual(got, want) {
			t.Errorf("got %+v, want %+v", got, want)
		}
	})
}

func TestAGroupHasConfigsAndAnAssignorOfItsOwn(t *testing.T) {
	inRig(t, func(t *testing.T, r *rig) {
		a := r.beater("a")
		follow(t, 12, a)
		r.store.must(&raftmeta.SetConfig{Type: raftmeta.GroupResource, Name: "g", Change: raftmeta.ConfigChange{Ops: []raftmeta.ConfigOp{{Key: "consumer.session.timeout.ms", Value: "7000"}}}})
		a.Assignor = new("range")
		follow(t, 12, a)
		if d := r.coordinator().Describe(DescribeRequest{Group: "g"}); d.Protocol != "range" {
			t.Errorf("the assignor is %s", d.Protocol)
		}
		time.Sleep(8 * time.Second)
		wantErr(t, "after the group's session timeout", a.beat(), kerr.UnknownMemberID)
	})
}

func TestAGroupThatCannotMigrateStaysAsItIs(t *testing.T) {
	for want, allowed := range map[string]bool{"migration.policy": false, "malformed": true} { // these members assign in JSON
		inRig(t, func(t *testing.T, r *rig) {
			old := r.consume("old", "")
			time.Sleep(10 * time.Second)
			if err := r.beater("a").beat(); !errors.Is(err, kerr.GroupIDNotFound) || !strings.Contains(err.Error(), want) {
				t.Errorf("%v, want %s", err, want)
			}
			time.Sleep(10 * time.Second)
			if _, generation := old.member(); generation != 1 {
				t.Errorf("the classic member is in generation %d", generation)
			}
		}, func(c *Config) { c.Consumer.Upgrade = allowed })
	}
}

func TestMembersNeverSeeAFailedWrite(t *testing.T) {
	for _, failure := range []error{errLost, raftmeta.ErrOutcomeUnknown, raftmeta.ErrNotLeader} {
		inRig(t, func(t *testing.T, r *rig) {
			a, b := r.beater("a"), r.beater("b")
			follow(t, 12, a)
			r.store.fail = func(raftmeta.Command) error { return failure }
			wantErr(t, failure.Error(), b.beat(), kerr.CoordinatorNotAvailable)
			r.store.fail = nil
			follow(t, 6, a, b)
		})
	}
}

// TestOnlyChangesAreWritten: 100 members read 400 partitions.
func TestOnlyChangesAreWritten(t *testing.T) {
	inRig(t, func(t *testing.T, r *rig) {
		r.store.must(&raftmeta.CreatePartitions{ID: logsTopic, ExpectedCount: testPartitions, Assignments: slices.Repeat([][]int32{{1}}, 400-testPartitions)})
		commands, changes := 0, 0
		r.store.delay = 4 * time.Millisecond
		r.store.applied = func(cmd raftmeta.Command, _ *raftmeta.Image, _ error) {
			commands, changes = commands+1, changes+len(cmd.(*raftmeta.AlterConsumerGroup).Put)
		}
		costs := func(what string, mostCommands, mostChanges int) {
			t.Logf("%s: %d commands with %d changes of members", what, commands, changes)
			if commands > mostCommands || changes > mostChanges {
				t.Errorf("want at most %d with %d", mostCommands, mostChanges)
			}
			commands, changes = 0, 0
		}
		all := make([]*beater, 100)
		var joins sync.WaitGroup
		for i := range all {
			all[i] = r.beater(fmt.Sprint("m", i))
			joins.Go(func() { _ = all[i].beat() }) // follow tells
		}
		joins.Wait()
		costs("all join at once", 2, 100)
		follow(t, 4, all...)
		costs("they get their partitions", 102, 202)
		follow(t, 4, all...)
		costs("they stay", 0, 0)
		wantErr(t, "leave", all[0].at(leaveEpoch).beat(), nil)
		for _, b := range all[1:] {
			wantErr(t, "the others take over", b.beat(), nil)
			b.Owned = b.told
		}
		all[0] = r.beater("again")
		follow(t, 4, all...)
		costs("one restarts", 16, 22)
	})
}

// FuzzClassicMember checks that an upgrade either parses or rejects whatever a classic member and its leader have sent.
func FuzzClassicMember(f *testing.F) {
	f.Add(subscriptionOf("logs"), encodeAssignment([]TopicPartitions{{Topic: "logs", Partitions: []int32{1, 1, 0}}}))
	around := surroundings{newTable().latest().Catalog(""), DefaultConfig().Consumer}
	testutil.Fuzz(f, func(t *testing.T, subscription, assignment []byte) {
		g := restoreGroup(&raftmeta.Group{Generation: 1, ProtocolType: "consumer", Protocol: "mine", Members: []raftmeta.GroupMember{
			{ID: "m", Protocols: []raftmeta.GroupProtocol{{Name: "mine", Metadata: subscription}}, Assignment: assignment},
		}}, time.Time{})
		if err := g.upgrade(time.Time{}, around, false, &effects{}); (err == nil) != (g.consumers != nil) || g.size() != 1 {
			t.Fatalf("%v, and the group is %+v", err, g.describe(true))
		}
	})
}
