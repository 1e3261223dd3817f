package groups

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-stream/chronik/raftmeta"
)

func TestCommitsOfAnOldGenerationAreFenced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, newMemStore())
		j := r.loner(t, "g")
		at := func(offset int64) raftmeta.CommittedOffset {
			return raftmeta.CommittedOffset{TopicID: logsTopic, Offset: offset, LeaderEpoch: 7, Metadata: "m"}
		}
		if got := r.commit("g", j.MemberID, 1, at(10), raftmeta.CommittedOffset{TopicID: goneTopic}); !slices.Equal(got, []error{nil, raftmeta.ErrUnknownTopic}) {
			t.Fatalf("commit: %v", got)
		}

		// The commit is in flight to the store while the member leaves and another one takes over.
		r.store.delay = time.Second
		late := make(chan []error, 1)
		r.store.fail = func(cmd raftmeta.Command) error {
			if _, ok := cmd.(*raftmeta.CommitOffsets); ok {
				r.store.fail = nil
				r.coordinator().Leave(t.Context(), LeaveRequest{Group: "g", Version: 3, Members: []LeaveMember{{MemberID: j.MemberID}}})
				r.loner(t, "g")
			}
			return nil
		}
		go func() { late <- r.commit("g", j.MemberID, 1, at(11)) }()
		if got := <-late; !slices.Equal(got, []error{kerr.UnknownMemberID}) {
			t.Errorf("late commit: %v, want UNKNOWN_MEMBER_ID", got)
		}
		if got := r.commit("g", j.MemberID, 1, at(12)); !slices.Equal(got, []error{kerr.UnknownMemberID}) {
			t.Errorf("later commit: %v, want UNKNOWN_MEMBER_ID", got)
		}
		want := at(10)
		got := r.coordinator().Fetch(FetchRequest{Group: "g", Keys: []OffsetKey{{logsTopic, 0}, {logsTopic, 1}}}).Offsets
		want.CommittedAt = got[0].CommittedAt
		none := raftmeta.CommittedOffset{TopicID: logsTopic, Partition: 1, Offset: -1, LeaderEpoch: -1}
		if diff := cmp.Diff([]raftmeta.CommittedOffset{want, none}, got); diff != "" {
			t.Errorf("fetched (-want +got):\n%s", diff)
		}
	})
}

// TestLateCommitOfAReplacedMember replaces a static member while its commit is in flight. The store reports an unknown
// member, but the group knows that the member is fenced.
func TestLateCommitOfAReplacedMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, newMemStore())
		a := r.consume("a", "ia")
		time.Sleep(5 * time.Second)
		id, generation := a.member()
		r.store.fail = func(cmd raftmeta.Command) error {
			if _, ok := cmd.(*raftmeta.CommitOffsets); ok {
				a.kill()
				r.consume("a", "ia")
				time.Sleep(time.Second)
			}
			return nil
		}
		got := r.coordinator().Commit(t.Context(), CommitRequest{
			Group: "g", MemberID: id, InstanceID: "ia", Generation: generation, Retention: -1, Offsets: bothTopics,
		})
		if !slices.Equal(got.Errs, []error{kerr.FencedInstanceID, kerr.FencedInstanceID}) {
			t.Errorf("late commit: %v, want FENCED_INSTANCE_ID", got.Errs)
		}
		r.store.fail = func(raftmeta.Command) error { return errors.New("disk on fire") }
		if got := r.commit("simple", "", -1, bothTopics...); !slices.Equal(got, []error{kerr.CoordinatorNotAvailable, kerr.CoordinatorNotAvailable}) {
			t.Errorf("failed commit: %v", got)
		}
		if e := r.coordinator().inMemory(groupKey{"", "simple"}); e != nil {
			t.Error("a group that could not be created is still there")
		}
	})
}

func TestCommitLimitsAndRetention(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, newMemStore(), func(c *Config) { c.OffsetMetadataMaxBytes = 4 })
		now := time.Now().UnixMilli()
		got := r.coordinator().Commit(t.Context(), CommitRequest{Generation: -1, Retention: 5000, Offsets: []raftmeta.CommittedOffset{
			{TopicID: logsTopic, Offset: 1, Metadata: "12345"}, {TopicID: logsTopic, Offset: 1, Metadata: "漢字𝄞𝄞"},
			{TopicID: logsTopic, Partition: 1, Offset: 2, Metadata: "漢字𝄞"},
		}})
		if !slices.Equal(got.Errs, []error{kerr.OffsetMetadataTooLarge, kerr.OffsetMetadataTooLarge, nil}) {
			t.Errorf("codes: %v", got.Errs)
		}
		want := []raftmeta.CommittedOffset{{
			TopicID: logsTopic, Partition: 1, Offset: 2, Metadata: "漢字𝄞", CommittedAt: now, ExpiresAt: now + 5000,
		}}
		if diff := cmp.Diff(want, r.coordinator().Fetch(FetchRequest{All: true}).Offsets); diff != "" {
			t.Errorf("offsets of the group without a name (-want +got):\n%s", diff)
		}
	})
}

// TestAbandonedCommit cancels a commit while its group is being deleted.
func TestAbandonedCommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, newMemStore())
		r.commit("g", "", -1, raftmeta.CommittedOffset{TopicID: logsTopic})
		r.store.delay = 5 * time.Second
		r.store.fail = func(cmd raftmeta.Command) error {
			if _, ok := cmd.(*raftmeta.DeleteGroup); ok {
				return errors.New("disk on fire")
			}
			return nil
		}
		deleted := make(chan error, 1)
		go func() { deleted <- r.coordinator().Delete(context.Background(), "", "g") }()
		synctest.Wait()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		got := r.coordinator().Commit(ctx, CommitRequest{Group: "g", Generation: -1, Offsets: make([]raftmeta.CommittedOffset, 1)})
		if !slices.Equal(got.Errs, []error{kerr.CoordinatorNotAvailable}) {
			t.Errorf("abandoned commit: %v", got.Errs)
		}
		if err := <-deleted; err != kerr.CoordinatorNotAvailable {
			t.Errorf("failed delete: %v", err)
		}
		r.store.fail = nil
		if err := r.coordinator().Delete(t.Context(), "", "g"); err != nil {
			t.Errorf("the abandoned commit still counts: delete says %v", err)
		}
	})
}

// TestAbandonedTooLate cancels commits whose result is already being delivered. A grant is returned, and the entry of a
// deleted group does not affect its successor.
func TestAbandonedTooLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, newMemStore())
		c, key := r.coordinator(), groupKey{"", "g"}
		r.commit("g", "", -1, bothTopics...)
		e, _ := c.lock(key, false)
		ev := &commitEvent{generation: -1, reply: func(error) {}}
		e.g.handle(time.Now(), ev, &effects{})
		e.mu.Unlock()
		if err := c.Delete(t.Context(), "", "g"); err != kerr.NonEmptyGroup {
			t.Errorf("delete during a commit: %v", err)
		}
		c.abandonCommit(e, ev)
		if err := c.Delete(t.Context(), "", "g"); err != nil {
			t.Errorf("delete after the commit was given up: %v", err)
		}
		r.commit("g", "", -1, bothTopics...)
		successor := c.inMemory(key)
		c.abandonCommit(e, &commitEvent{generation: -1})
		if successor == nil || successor == e || c.inMemory(key) != successor {
			t.Error("the deleted group took its successor away")
		}
	})
}
