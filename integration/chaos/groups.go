package chaos

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/integration/fleet"
	"github.com/chronik-stream/chronik/internal/base/deadline"
)

// groupOf is the group that reads a topic.
func groupOf(topic string) string { return topic + "-readers" }

// startGroups starts a group for each topic. Its members join and leave and commit what they read, while another client
// polls its offsets.
func (w *Workload) startGroups(ctx, _ context.Context) error {
	for _, t := range w.topics {
		for range membersEach {
			rng := w.chance()
			w.readers.Go(func() error { return w.beMembers(ctx, t, rng) })
		}
		cl, err := kgo.NewClient(clientOptions(w.seeds)...)
		if err != nil {
			return err
		}
		w.closing = append(w.closing, cl.Close)
		w.readers.Go(func() error { w.askCommitted(ctx, kadm.NewClient(cl), t); return nil })
	}
	return nil
}

// beMembers runs one member after another, so that the group also rebalances without faults. Each uses a random
// protocol, so the group alternates between classic, mixed and consumer protocol.
func (w *Workload) beMembers(ctx context.Context, t Topic, rng *rand.Rand) error {
	for ctx.Err() == nil {
		life, end := context.WithTimeout(ctx, memberLeaves/2+time.Duration(rng.Int64N(int64(memberLeaves))))
		err := w.beMember(life, t, rng.IntN(2) == 0)
		end()
		if err != nil {
			return err
		}
	}
	return nil
}

func (w *Workload) beMember(ctx context.Context, t Topic, classic bool) error {
	m := &member{w: w, topic: t, group: groupOf(t.Name), next: map[Partition]int64{}, given: map[Partition]time.Duration{}}
	options := clientOptions(w.seeds)
	if !classic {
		options = append(options, kgo.ServerSideBalancer())
	}
	cl, err := kgo.NewClient(append(options, kgo.ConsumerGroup(m.group), kgo.ConsumeTopics(t.Name),
		kgo.DisableAutoCommit(), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.Balancers(kgo.RangeBalancer()),
		kgo.BlockRebalanceOnPoll(), kgo.SessionTimeout(6*time.Second), kgo.HeartbeatInterval(200*time.Millisecond),
		kgo.FetchMaxWait(200*time.Millisecond), kgo.OnPartitionsAssigned(m.assigned), kgo.OnPartitionsRevoked(m.revoked),
		kgo.OnPartitionsLost(m.revoked))...)
	if err != nil {
		return err
	}
	defer cl.CloseAllowingRebalance()
	for ctx.Err() == nil {
		fetches := cl.PollRecords(ctx, 2000)
		m.take(ctx, cl, fetches)
		cl.AllowRebalance()
	}
	return nil
}

// member is one session of a group member.
type member struct {
	w     *Workload
	topic Topic
	group string

	mu    sync.Mutex                  // guards the fields below, which callbacks share with the loop
	next  map[Partition]int64         // the offset that must come next
	given map[Partition]time.Duration // when each partition that has not been read yet was assigned
}

func (m *member) assigned(_ context.Context, cl *kgo.Client, given map[string][]int32) {
	name, generation := cl.GroupMetadata()
	a := Assigned{Member: name, Generation: generation}
	m.mu.Lock()
	for _, p := range given[m.topic.Name] {
		at := Partition{m.topic.Name, p}
		a.Partitions = append(a.Partitions, at)
		delete(m.next, at)
		m.given[at] = m.w.ledger.Now()
	}
	m.mu.Unlock()
	m.w.ledger.SawAssigned(m.group, a)
}

func (m *member) revoked(_ context.Context, _ *kgo.Client, taken map[string][]int32) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, p := range taken[m.topic.Name] {
		delete(m.next, Partition{m.topic.Name, p})
		delete(m.given, Partition{m.topic.Name, p})
	}
}

// take records the consumed records and commits them. A member's first offset shows which committed offset it received.
func (m *member) take(ctx context.Context, cl *kgo.Client, fetches kgo.Fetches) {
	name, _ := cl.GroupMetadata()
	fetches.EachPartition(func(f kgo.FetchTopicPartition) {
		p := Partition{f.Topic, f.Partition}
		for _, r := range f.Records {
			m.w.ledger.saw(p, r)
			m.step(name, p, r.Offset)
		}
	})
	for _, e := range fetches.Errors() {
		m.w.complainOfFetch(Partition{e.Topic, e.Partition}, -1, e.Err)
	}
	if !fetches.Empty() {
		m.commit(ctx, cl, fetches)
	}
}

func (m *member) step(name string, p Partition, offset int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	want, reading := m.next[p]
	if began, first := m.given[p]; first {
		m.w.ledger.SawCommitted(m.group, CommittedSeen{Partition: p, Offset: beginning(offset), By: name, Start: began})
		delete(m.given, p)
	} else if reading && offset != want {
		m.w.ledger.Complain("I9", p, fmt.Sprintf("a member of %s was given offset %d after %d", m.group, offset, want-1))
	}
	m.next[p] = offset + 1
}

// beginning returns the committed offset that makes a member start at offset. A member without one starts at the
// beginning.
func beginning(offset int64) int64 {
	if offset == 0 {
		return -1
	}
	return offset
}

// commit commits what was read. The client may retry, which is harmless because a commit is idempotent.
func (m *member) commit(ctx context.Context, cl *kgo.Client, fetches kgo.Fetches) {
	var last []*kgo.Record
	began := m.w.ledger.Now()
	fetches.EachPartition(func(f kgo.FetchTopicPartition) {
		if n := len(f.Records); n > 0 {
			last = append(last, f.Records[n-1])
		}
	})
	ctx, cancel := context.WithTimeout(ctx, 2*askTimeout)
	defer cancel()
	outcome := commitOutcome(cl.CommitRecords(ctx, last...))
	name, _ := cl.GroupMetadata()
	for _, r := range last {
		m.w.ledger.SawCommit(m.group, Commit{Partition: Partition{r.Topic, r.Partition}, Offset: r.Offset + 1, Member: name, Start: began, Outcome: outcome})
	}
}

func commitOutcome(err error) Outcome {
	switch {
	case err == nil:
		return Acked
	case errors.Is(err, kerr.IllegalGeneration), errors.Is(err, kerr.UnknownMemberID), errors.Is(err, kerr.RebalanceInProgress),
		errors.Is(err, kerr.StaleMemberEpoch):
		return Refused
	}
	return Unknown
}

// askCommitted polls the group's offsets from a client that is not a member.
func (w *Workload) askCommitted(ctx context.Context, adm *kadm.Client, t Topic) {
	for deadline.Sleep(ctx, 2*probeEvery) == nil {
		_ = w.committed(ctx, adm, t, true) // the next round retries
	}
}

func (w *Workload) committed(ctx context.Context, adm *kadm.Client, t Topic, bystander bool) error {
	began := w.ledger.Now()
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	offsets, err := adm.FetchOffsets(ctx, groupOf(t.Name))
	if err := errors.Join(err, offsets.Error()); err != nil {
		return err
	}
	for _, p := range t.partitions() {
		seen := CommittedSeen{Partition: p, Offset: -1, By: "a bystander", Start: began, Bystander: bystander}
		if at, ok := offsets.Lookup(p.Topic, p.Index); ok {
			seen.Offset = at.At
		}
		w.ledger.SawCommitted(groupOf(t.Name), seen)
	}
	return nil
}

// SettledOffsets fetches the offsets of every group after all network partitions have healed, so every response must be
// up to date.
func (w *Workload) SettledOffsets(ctx context.Context) error {
	cl, err := kgo.NewClient(clientOptions(w.seeds)...)
	if err != nil {
		return err
	}
	defer cl.Close()
	for _, t := range w.topics {
		err = errors.Join(err, fleet.Eventually(ctx, func() error { return w.committed(ctx, kadm.NewClient(cl), t, false) }))
	}
	return err
}
