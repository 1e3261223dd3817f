package groups

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/raftmeta"
)

// runWith runs a coordinator of all groups until the test ends.
func runWith(t *testing.T, o Options) *Coordinator {
	store := newMemStore()
	o.Store, o.TopicName = store, topicName
	c, err := New(o)
	if err != nil {
		t.Fatal(err)
	}
	c.SetShards(ownedBy(store.view(), 1))
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- c.Run(ctx) }()
	t.Cleanup(func() { cancel(); <-done })
	return c
}

// errOfJoin returns the error that a join gets at once; nil if it waits for its rebalance.
func errOfJoin(c *Coordinator, req JoinRequest) error {
	req.SessionTimeout, req.RebalanceTimeout, req.ProtocolType = 10_000, 10_000, "consumer"
	errs := make(chan error, 1)
	c.Join(req, func(r JoinReply) { errs <- r.Err })
	if len(errs) == 0 {
		return nil
	}
	return <-errs
}

func TestUnsavedMembersAreWithinTheBudget(t *testing.T) {
	small, large := []raftmeta.GroupProtocol{{Name: "p"}}, []raftmeta.GroupProtocol{{Name: "p", Metadata: make([]byte, 5000)}}
	for name, join := range map[string]func(i int) JoinRequest{
		"members of one group": func(int) JoinRequest { return JoinRequest{Group: "g", Version: 3, Protocols: large} },
		"groups":               func(i int) JoinRequest { return JoinRequest{Group: fmt.Sprint(i), Version: 5, Protocols: small} },
		"unused member ids": func(int) JoinRequest {
			return JoinRequest{Group: "g", Version: 5, ClientID: strings.Repeat("c", 2000), Protocols: small}
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				pool := budget.New(budget.Options{}).NewPool("members", 100_000)
				c := runWith(t, Options{Memory: pool})
				for i := 0; !errors.Is(errOfJoin(c, join(i)), kerr.GroupMaxSizeReached); i++ {
					if i == 100 {
						t.Fatalf("100 joins were admitted, and hold %d bytes", pool.Used())
					}
				}
				other := join(0)
				other.Tenant = "acme"
				if err := errOfJoin(c, other); errors.Is(err, kerr.GroupMaxSizeReached) {
					t.Errorf("another tenant: %v", err)
				}
				c.Forget("acme")
				time.Sleep(time.Hour)
				if pool.Used() != 0 {
					t.Errorf("%d bytes are reserved after all sessions ended", pool.Used())
				}
			})
		})
	}
}

func TestAFullStoreRejectsOnlyNewMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var full error
		c := runWith(t, Options{Admit: func(string, string, int) error { return full }})
		join := func(member string) error {
			errs := make(chan error, 1)
			c.ConsumerHeartbeat(ConsumerHeartbeatRequest{
				Group: "g", Version: 1, MemberID: member, Topics: []string{"t"}, Owned: []raftmeta.TopicPartition{},
			}, func(r ConsumerHeartbeatReply) { errs <- r.Err })
			return <-errs
		}
		if err := join("a"); err != nil {
			t.Fatal(err)
		}
		full = raftmeta.ErrLimitExceeded
		if err := join("a"); err != nil {
			t.Errorf("a member that joins again: %v", err)
		}
		if err := join("b"); !errors.Is(err, kerr.GroupMaxSizeReached) {
			t.Errorf("a new member: %v", err)
		}
		if err := errOfJoin(c, JoinRequest{Group: "classic"}); !errors.Is(err, kerr.GroupMaxSizeReached) {
			t.Errorf("a new classic member: %v", err)
		}
	})
}

func TestAMemberKeepsNoMoreThanItWasChargedFor(t *testing.T) {
	if names := nameSet(make([]string, 10_000)); cap(names) > 2 {
		t.Errorf("one name keeps room for %d", cap(names))
	}
	if protocols := cloneProtocols(make([]raftmeta.GroupProtocol, 10_000)); cap(protocols) > 2 {
		t.Errorf("one protocol keeps room for %d", cap(protocols))
	}
	var owned claim
	for i := range int32(10_000) {
		owned = append(owned, partition{Partition: i})
	}
	m := &reader{}
	m.Held = []raftmeta.HeldPartition{{TopicPartition: owned[5000]}}
	if kept := owned.bounded(m); cap(kept) > 2*maxForeignClaims || !slices.Contains(kept, owned[5000]) || m.holdsJust(kept) {
		t.Errorf("of 10,000 claimed partitions %v are kept", kept)
	}
}

func TestMatchesOfAGroupAreCounted(t *testing.T) {
	c, regex := newConsumerGroup(), ".*"
	c.patterns[regex] = &pattern{subscribers: 3, topics: make([]string, 10)}
	c.members["old"] = &reader{Consumer: raftmeta.Consumer{ConsumerProfile: raftmeta.ConsumerProfile{Regex: regex}}}
	for member, want := range map[string]int{"old": 0, "new": 30} {
		beat := &beatEvent{ConsumerHeartbeatRequest: ConsumerHeartbeatRequest{MemberID: member, Regex: &regex}}
		if got := c.matchesWith(beat); got != want {
			t.Errorf("member %s: %d matches, want %d", member, got, want)
		}
	}
}
