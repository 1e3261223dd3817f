package groups

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-stream/chronik/raftmeta"
)

func TestSurvivorTakesOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, newMemStore())
		a, b := r.consume("a", ""), r.consume("b", "")
		time.Sleep(20 * time.Second)
		if got := owners(t, a, b); !slices.Equal(got, []int{6, 6}) {
			t.Errorf("two members have %v partitions", got)
		}
		b.kill()
		time.Sleep(testSession + testHeartbeat + 100*time.Millisecond)
		owners(t, a)
		if d := r.coordinator().Describe(DescribeRequest{Group: "g"}); d.State != Stable || len(d.Members) != 1 {
			t.Errorf("group is %+v", d)
		}
	})
}

func TestStaticMemberRestartsQuietly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, newMemStore())
		a, b := r.consume("a", "ia"), r.consume("b", "ib")
		time.Sleep(20 * time.Second)
		before := [][]int32{a.assigned(), b.assigned()}
		for range 3 { // each in turn, so that the leader is among them
			a.kill()
			time.Sleep(testSession / 2)
			a = r.consume("a", "ia")
			time.Sleep(time.Second)
			b.kill()
			b = r.consume("b", "ib")
			time.Sleep(time.Second)
		}
		owners(t, a, b)
		if diff := cmp.Diff(before, [][]int32{a.assigned(), b.assigned()}); diff != "" {
			t.Errorf("assignment moved (-before +after):\n%s", diff)
		}
		if g, _ := r.store.Group("", "g"); g.Generation != 1 {
			t.Errorf("generation = %d after restarts, want 1", g.Generation)
		}
	})
}

// TestTheLogSaysWhyAGroupRebalances checks that the reason is logged at info level, on one line whatever the client
// sends.
func TestTheLogSaysWhyAGroupRebalances(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		store := newMemStore()
		c, err := New(Options{Store: store, TopicName: topicName, Logger: slog.New(slog.NewJSONHandler(&out, nil))})
		if err != nil {
			t.Fatal(err)
		}
		c.SetShards(ownedBy(store.view(), 1))
		out.Reset()
		c.Join(JoinRequest{
			Group: "g", Version: 3, ClientID: "app\x1b[31m", ClientHost: "/192.0.2.1", SessionTimeout: 10_000, RebalanceTimeout: 10_000, ProtocolType: "consumer",
			Protocols: []raftmeta.GroupProtocol{{Name: "range"}}, Reason: "first\nlevel=ERROR " + strings.Repeat("é", 200),
		}, func(JoinReply) {})
		var line struct{ Level, Msg, Group, Cause, Member, Client, Host, Reason, State string }
		if err := json.Unmarshal(out.Bytes(), &line); err != nil {
			t.Fatalf("%v in %q", err, out.String())
		}
		if !strings.HasPrefix(line.Member, "app?[31m-") {
			t.Errorf("member = %q", line.Member)
		}
		line.Member = ""
		want := line
		want.Level, want.Msg, want.Group, want.Cause = "INFO", "group begins to rebalance", "g", "a new member joined"
		want.Client, want.Host, want.State = "app?[31m", "/192.0.2.1", "Empty"
		want.Reason = "first?level=ERROR " + strings.Repeat("é", 118) // 254 bytes, because a character is not split
		if diff := cmp.Diff(want, line); diff != "" {
			t.Errorf("logged (-want +got):\n%s", diff)
		}
	})
}

func TestManyMembersNeedFewRounds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := newMemStore()
		store.delay = 5 * time.Millisecond
		r := newRig(t, store)
		var all []*consumer
		for i := range 100 {
			all = append(all, r.consume(fmt.Sprintf("c%03d", i), ""))
			time.Sleep(20 * time.Millisecond)
		}
		time.Sleep(10 * time.Second)
		d := r.coordinator().Describe(DescribeRequest{Group: "g"})
		if d.State != Stable || len(d.Members) != 100 {
			t.Errorf("group is %v with %d members", d.State, len(d.Members))
		}
		if g, _ := store.Group("", "g"); g.Generation != 1 {
			t.Errorf("100 members that start together took %d rounds, want 1", g.Generation)
		}
		owners(t, all...)
		// A second wave of joins finds a Stable group. Every member rejoins, and it still takes only a few rounds.
		for i := range 100 {
			all = append(all, r.consume(fmt.Sprintf("d%03d", i), ""))
		}
		time.Sleep(30 * time.Second)
		owners(t, all...)
		if g, _ := store.Group("", "g"); g.Generation > 3 {
			t.Errorf("100 more members took %d rounds, want at most 2", g.Generation-1)
		}
	})
}

func TestRestartKeepsStable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, newMemStore())
		a, b := r.consume("a", ""), r.consume("b", "ib")
		time.Sleep(20 * time.Second)
		for range 3 {
			r.halt()
			time.Sleep(2 * testSession) // longer than any session, but no member may expire because of it
			r.start()
			time.Sleep(20 * time.Second)
		}
		owners(t, a, b)
		if g, _ := r.store.Group("", "g"); g.Generation != 1 || r.store.saved("g") != 1 {
			t.Errorf("generation = %d after restarts, want 1; saved %d times", g.Generation, r.store.saved("g"))
		}
		// Sessions expire even if no request touches the group.
		a.kill()
		b.kill()
		r.halt()
		r.start()
		time.Sleep(testSession + time.Second)
		if g, _ := r.store.Group("", "g"); len(g.Members) != 0 || g.EmptySince == 0 || g.Generation < 2 {
			t.Errorf("after everybody fell silent: %+v", g)
		}
	})
}

// loner joins a group as its only member, with version 3, and syncs.
func (r *rig) loner(t *testing.T, group string) JoinReply {
	t.Helper()
	j := r.join(JoinRequest{
		Group: group, Version: 3, ClientID: "c", SessionTimeout: 10_000, RebalanceTimeout: 60_000, ProtocolType: "consumer",
		Protocols: []raftmeta.GroupProtocol{{Name: "range", Metadata: subscriptionOf("logs")}},
	})
	if j.Err != nil {
		t.Fatalf("join: %v", j.Err)
	}
	if s := r.sync(SyncRequest{Group: group, Version: 3, MemberID: j.MemberID, Generation: j.Generation}); s.Err != nil {
		t.Fatalf("sync: %v", s.Err)
	}
	return j
}

func (r *rig) commit(group, member string, generation int32, offsets ...raftmeta.CommittedOffset) []error {
	return r.coordinator().Commit(context.Background(), CommitRequest{
		Group: group, Version: 8, MemberID: member, Generation: generation, Retention: -1, Offsets: offsets,
	}).Errs
}

// TestQueueIsBounded checks that requests wait for a group's save only up to a limit, and no longer than their context.
func TestQueueIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, newMemStore())
		r.store.delay = time.Second
		j := r.join(JoinRequest{
			Group: "g", Version: 0, SessionTimeout: 10_000, RebalanceTimeout: -1, ProtocolType: "consumer",
			Protocols: []raftmeta.GroupProtocol{{Name: "range"}, {Name: "range", Metadata: []byte("twice")}},
		})
		sync := SyncRequest{Group: "g", MemberID: j.MemberID, Generation: j.Generation}
		answers := make(chan error, 2*maxQueued)
		tally := func() map[error]int {
			errs := map[error]int{}
			for len(answers) > 0 {
				errs[<-answers]++
			}
			return errs
		}
		for range maxQueued + 3 { // one commit starts the save, and two exceed the queue
			r.coordinator().Sync(sync, func(reply SyncReply) { answers <- reply.Err })
		}
		if diff := cmp.Diff(map[error]int{kerr.RebalanceInProgress: 2}, tally()); diff != "" {
			t.Errorf("refused syncs (-want +got):\n%s", diff)
		}
		r.coordinator().Join(JoinRequest{Group: "g", Version: 3, SessionTimeout: 10_000}, func(reply JoinReply) { answers <- reply.Err })
		if diff := cmp.Diff(map[error]int{kerr.CoordinatorLoadInProgress: 1}, tally()); diff != "" {
			t.Errorf("refused join (-want +got):\n%s", diff)
		}
		time.Sleep(2 * time.Second)
		if diff := cmp.Diff(map[error]int{nil: maxQueued + 1}, tally()); diff != "" {
			t.Errorf("answered syncs (-want +got):\n%s", diff)
		}
		// A leaving member waits no longer than its context allows.
		done := make(chan error, 1)
		r.coordinator().Join(JoinRequest{
			Group: "g", MemberID: j.MemberID, SessionTimeout: 10_000, ProtocolType: "consumer", Protocols: []raftmeta.GroupProtocol{{Name: "range"}},
		}, func(reply JoinReply) { done <- reply.Err })
		<-done
		sync.Generation++
		r.coordinator().Sync(sync, func(SyncReply) {})
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
		defer cancel()
		leave := LeaveRequest{Group: "g", Version: 3, Members: []LeaveMember{{MemberID: j.MemberID}}}
		if got := r.coordinator().Leave(ctx, leave); got.Err != kerr.CoordinatorNotAvailable {
			t.Errorf("leave: %+v", got)
		}
		if err := r.coordinator().Delete(ctx, "", "g"); err != kerr.CoordinatorNotAvailable {
			t.Errorf("delete: %v", err)
		}
		if _, err := r.coordinator().DeleteOffsets(ctx, "", "g", nil); err != kerr.CoordinatorNotAvailable {
			t.Errorf("delete offsets: %v", err)
		}
	})
}

func TestFailedSavesKeepTheGroupFromAdvancing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, newMemStore())
		var failures atomic.Int32
		failures.Store(3)
		r.store.fail = func(raftmeta.Command) error {
			if failures.Add(-1) >= 0 {
				return errors.New("disk on fire")
			}
			return nil
		}
		a, b := r.consume("a", ""), r.consume("b", "")
		time.Sleep(6 * time.Second)
		if _, ok := r.store.Group("", "g"); ok && failures.Load() >= 0 {
			t.Error("group was saved by a store that fails")
		}
		time.Sleep(60 * time.Second)
		owners(t, a, b)
	})
}

func TestHangingSaveIsGivenUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, newMemStore())
		r.store.delay = time.Hour
		j := r.join(JoinRequest{
			Group: "g", Version: 3, SessionTimeout: 10_000, RebalanceTimeout: 10_000,
			ProtocolType: "consumer", Protocols: []raftmeta.GroupProtocol{{Name: "range"}},
		})
		began := time.Now()
		s := r.sync(SyncRequest{Group: "g", MemberID: j.MemberID, Generation: j.Generation})
		if s.Err != kerr.CoordinatorNotAvailable || time.Since(began) != 10*time.Second {
			t.Errorf("sync: %v after %v", s.Err, time.Since(began))
		}
		if d := r.coordinator().Describe(DescribeRequest{Group: "g"}); d.State == Stable {
			t.Error("group is Stable, but not saved")
		}
	})
}

// TestShutdownCompletesAllRequests stops the coordinator while joins, syncs and commits wait, some for a save.
func TestShutdownCompletesAllRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, newMemStore())
		j := r.loner(t, "busy")
		r.store.delay = time.Hour
		answers := make(chan error, 10)
		join := func(group, instance string) {
			r.coordinator().Join(JoinRequest{
				Group: group, Version: 3, InstanceID: instance, SessionTimeout: 10_000, RebalanceTimeout: 60_000,
				ProtocolType: "consumer", Protocols: []raftmeta.GroupProtocol{{Name: "range"}},
			}, func(reply JoinReply) { answers <- reply.Err })
		}
		join("g", "")      // waits for the first round's end
		join("busy", "ia") // waits for the other member to join
		r.coordinator().Leave(t.Context(), LeaveRequest{Group: "busy", Version: 3, Members: []LeaveMember{{MemberID: j.MemberID}}})
		time.Sleep(time.Millisecond)
		go func() { answers <- r.commit("simple", "", -1, raftmeta.CommittedOffset{TopicID: logsTopic})[0] }()
		synctest.Wait()
		r.stop()
		<-r.served
		join("after", "")
		answers <- r.coordinator().Heartbeat(HeartbeatRequest{Group: "busy", MemberID: j.MemberID})
		answers <- r.coordinator().Heartbeat(HeartbeatRequest{Group: "unheard", MemberID: "m"})
		answers <- r.commit("busy", "", -1, raftmeta.CommittedOffset{})[0]
		answers <- r.coordinator().Delete(t.Context(), "", "busy")
		answers <- r.coordinator().Fetch(FetchRequest{Group: "busy"}).Err
		// "busy" finished its round when the other member left, so that join succeeded.
		got := map[error]int{}
		r.store.delay = 0
		time.Sleep(2 * time.Hour)
		synctest.Wait()
		for len(answers) > 0 {
			got[<-answers]++
		}
		if diff := cmp.Diff(map[error]int{nil: 2, kerr.CoordinatorNotAvailable: 7}, got); diff != "" {
			t.Errorf("answers (-want +got):\n%s", diff)
		}
		if list := r.coordinator().List("", ListFilter{}); list != nil {
			t.Errorf("listed after the end: %v", list)
		}
	})
}

func TestRequestsThatMakeNoSense(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, newMemStore())
		c := r.coordinator()
		valid := JoinRequest{Group: "g", SessionTimeout: 6000, ProtocolType: "consumer", Protocols: []raftmeta.GroupProtocol{{Name: "range"}}}
		join := func(change func(*JoinRequest)) error {
			req := valid
			change(&req)
			return r.join(req).Err
		}
		got := map[string]error{
			"join without group":      join(func(r *JoinRequest) { r.Group = "" }),
			"join, session too short": join(func(r *JoinRequest) { r.SessionTimeout-- }),
			"join, session too long":  join(func(r *JoinRequest) { r.SessionTimeout = 1_800_001 }),
			"join, negative session":  join(func(r *JoinRequest) { r.SessionTimeout = -6000 }),
			"join, unknown member":    join(func(r *JoinRequest) { r.MemberID = "m" }),
			"join without protocols":  join(func(r *JoinRequest) { r.Protocols = nil }),
			"sync without group":      r.sync(SyncRequest{}).Err,
			"sync, unknown group":     r.sync(SyncRequest{Group: "g", MemberID: "m"}).Err,
			"heartbeat without group": c.Heartbeat(HeartbeatRequest{}),
			"heartbeat, unknown":      c.Heartbeat(HeartbeatRequest{Group: "g"}),
			"leave without group":     c.Leave(t.Context(), LeaveRequest{}).Err,
			"leave v3, unknown":       c.Leave(t.Context(), LeaveRequest{Group: "g", Version: 3, Members: []LeaveMember{{MemberID: "m"}}}).Err,
			"leave v2, unknown":       c.Leave(t.Context(), LeaveRequest{Group: "g", Version: 2, Members: []LeaveMember{{MemberID: "m"}}}).Err,
			"delete, unknown":         c.Delete(t.Context(), "", "g"),
			"describe v5, unknown":    c.Describe(DescribeRequest{Group: "g", Version: 5}).Err,
			"describe v6, unknown":    c.Describe(DescribeRequest{Group: "g", Version: 6}).Err,
		}
		_, got["delete offsets, unknown"] = c.DeleteOffsets(t.Context(), "", "g", nil)
		for _, v := range []int16{8, 9} {
			reply := c.Commit(t.Context(), CommitRequest{Group: "g", Version: v, Generation: 1, MemberID: "m", Offsets: make([]raftmeta.CommittedOffset, 1)})
			got[fmt.Sprintf("commit v%d, unknown", v)] = reply.Errs[0]
		}
		want := map[string]error{
			"join without group": kerr.InvalidGroupID, "join, session too short": kerr.InvalidSessionTimeout, "join, session too long": kerr.InvalidSessionTimeout, "join, negative session": kerr.InvalidSessionTimeout,
			"join, unknown member": kerr.UnknownMemberID, "join without protocols": kerr.InconsistentGroupProtocol,
			"sync without group": kerr.InvalidGroupID, "sync, unknown group": kerr.UnknownMemberID, "heartbeat without group": kerr.InvalidGroupID, "heartbeat, unknown": kerr.UnknownMemberID,
			"leave without group": kerr.InvalidGroupID, "leave v3, unknown": nil, "leave v2, unknown": kerr.UnknownMemberID,
			"delete, unknown": kerr.GroupIDNotFound, "delete offsets, unknown": kerr.GroupIDNotFound, "describe v5, unknown": nil, "describe v6, unknown": kerr.GroupIDNotFound,
			"commit v8, unknown": kerr.IllegalGeneration, "commit v9, unknown": kerr.GroupIDNotFound,
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("errors (-want +got):\n%s", diff)
		}
		if n := len(c.loaded()); n != 0 {
			t.Errorf("%d groups are left of refused requests", n)
		}
	})
}

func TestListAndDescribe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, newMemStore())
		c := r.coordinator()
		r.loner(t, "stable")
		r.commit("simple", "", -1, raftmeta.CommittedOffset{TopicID: logsTopic})
		r.store.put(raftmeta.Group{ID: "old", Generation: 4, ProtocolType: "connect", EmptySince: 1})
		r.store.must(&raftmeta.PutTenant{Tenant: raftmeta.Tenant{Name: "acme"}})
		r.store.put(raftmeta.Group{Tenant: "acme", ID: "other"})
		all := []Listing{{"old", "connect", Empty, "classic"}, {"simple", "", Empty, "classic"}, {"stable", "consumer", Stable, "classic"}}
		if diff := cmp.Diff(all, c.List("", ListFilter{Types: []string{"Consumer", "Classic"}})); diff != "" {
			t.Errorf("all groups (-want +got):\n%s", diff)
		}
		if diff := cmp.Diff(all[2:], c.List("", ListFilter{States: []string{"stable", "Dead"}})); diff != "" {
			t.Errorf("stable groups (-want +got):\n%s", diff)
		}
		if got := c.List("", ListFilter{Types: []string{"share"}}); len(got) != 0 {
			t.Errorf("share groups: %v", got)
		}
		if d := c.Describe(DescribeRequest{Group: "old", Version: 6}); d.Err != nil || d.State != Empty || d.ProtocolType != "connect" {
			t.Errorf("group that is only saved: %+v", d)
		}
		if got := c.Delete(t.Context(), "", "stable"); got != kerr.NonEmptyGroup {
			t.Errorf("delete of a group with members: %v", got)
		}
		if got := c.Delete(t.Context(), "", "simple"); got != nil {
			t.Errorf("delete: %v", got)
		}
		if got := c.Delete(t.Context(), "", "simple"); got != kerr.GroupIDNotFound {
			t.Errorf("delete again: %v", got)
		}
		if got := c.Fetch(FetchRequest{Group: "simple", All: true}); len(got.Offsets) != 0 {
			t.Errorf("offsets outlive their group: %v", got)
		}
	})
}

// TestRequestBuffersMayBeReused checks that request data is copied.
func TestRequestBuffersMayBeReused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, newMemStore())
		buf := []byte("metadata")
		j := r.join(JoinRequest{
			Group: "g", Version: 3, SessionTimeout: 10_000, RebalanceTimeout: 60_000, ProtocolType: "consumer",
			Protocols: []raftmeta.GroupProtocol{{Name: "range", Metadata: buf}},
		})
		copy(buf, "ASSIGNED")
		r.sync(SyncRequest{Group: "g", MemberID: j.MemberID, Generation: 1, Assignments: []MemberAssignment{{j.MemberID, buf}}})
		clear(buf)
		m := r.coordinator().Describe(DescribeRequest{Group: "g"}).Members[0]
		if string(m.Metadata) != "metadata" || string(m.Assignment) != "ASSIGNED" {
			t.Errorf("metadata %q, assignment %q", m.Metadata, m.Assignment)
		}
	})
}

func TestOptions(t *testing.T) {
	if _, err := New(Options{SaveTimeout: -1, MaxConcurrentSaves: -1}); err == nil {
		t.Error("nonsense is accepted")
	}
	reg := prometheus.NewRegistry()
	if _, err := New(Options{Store: newMemStore(), TopicName: topicName, Registerer: reg}); err != nil {
		t.Fatal(err)
	}
	found, err := reg.Gather()
	if err != nil || len(found) == 0 {
		t.Errorf("metrics: %d, %v", len(found), err)
	}
	if a, b := randomMemberID("c"), randomMemberID("c"); a == b || len(a) != len("c-")+36 {
		t.Errorf("member ids %q and %q", a, b)
	}
}
