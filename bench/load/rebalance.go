package load

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"
)

const (
	memberTimeout  = time.Minute // the session timeout, and the time for all members to join
	heartbeatPause = 50 * time.Millisecond
)

// RebalanceOptions configures a Rebalancer.
type RebalanceOptions struct {
	Addr    string
	Topic   string // that all groups read
	Groups  int
	Members int // in each group
}

// Rebalancer runs many consumer groups whose members all join at the same moment, as after an outage. It is used from
// one goroutine.
type Rebalancer struct {
	members []*member
	rounds  int
}

type member struct {
	coordinated
	id         string // from the coordinator
	generation int32
	crowd      int // the expected number of members
	topic      string
}

// StartRebalancer connects every member to its coordinator. No member joins until Rebalance is called. The caller must
// call Close.
func StartRebalancer(ctx context.Context, o RebalanceOptions) (*Rebalancer, error) {
	r := &Rebalancer{}
	for i := range o.Groups * o.Members {
		group := fmt.Sprintf("%s-group-%d", o.Topic, i%o.Groups)
		r.members = append(r.members, &member{coordinated: coordinated{group: group, any: o.Addr}, crowd: o.Members, topic: o.Topic})
	}
	err := r.each(ctx, connectAtOnce, func(ctx context.Context, m *member) error {
		return retry(ctx, func() error { return m.reach(ctx) })
	})
	if err != nil {
		return nil, errors.Join(err, r.Close(ctx))
	}
	return r, nil
}

// Rebalance makes all members join with a new subscription. It returns when each member has its assignment in a
// generation that includes its whole group.
func (r *Rebalancer) Rebalance(ctx context.Context) error {
	r.rounds++
	return r.each(ctx, len(r.members), func(ctx context.Context, m *member) error {
		return m.follow(ctx, func(ctx context.Context) error { return m.settle(ctx, r.rounds) })
	})
}

// Close makes all members leave.
func (r *Rebalancer) Close(ctx context.Context) error {
	return r.each(ctx, len(r.members), func(ctx context.Context, m *member) error {
		return errors.Join(m.leave(ctx), m.hangUp())
	})
}

// each calls do for all members. The first failure cancels the others, which may be waiting for that member.
func (r *Rebalancer) each(ctx context.Context, atOnce int, do func(context.Context, *member) error) error {
	ctx, cancel := context.WithTimeout(ctx, controlDeadline)
	defer cancel()
	all, ctx := errgroup.WithContext(ctx)
	all.SetLimit(atOnce)
	for _, m := range r.members {
		all.Go(func() error { return do(ctx, m) })
	}
	return all.Wait()
}

// settle rejoins until all members are in the group. A member that joins late starts a new generation.
func (m *member) settle(ctx context.Context, round int) error {
	for {
		whole, err := m.join(ctx, round)
		if err == nil && !whole {
			err = m.awaitNext(ctx)
		}
		switch {
		case errors.Is(err, kerr.UnknownMemberID): // a new coordinator does not know the members that were still joining
			m.id = ""
		case !errors.Is(err, kerr.RebalanceInProgress):
			return err
		}
	}
}

// join takes part in one generation, and reports whether it includes all members.
func (m *member) join(ctx context.Context, round int) (whole bool, err error) {
	subscription := kmsg.NewConsumerMemberMetadata()
	subscription.Topics, subscription.UserData = []string{m.topic}, fmt.Append(nil, round)
	protocol := kmsg.NewJoinGroupRequestProtocol()
	protocol.Name, protocol.Metadata = "range", subscription.AppendTo(nil)
	req := kmsg.NewPtrJoinGroupRequest()
	req.Version, req.Group, req.MemberID, req.ProtocolType = 5, m.group, m.id, "consumer"
	req.SessionTimeoutMillis, req.RebalanceTimeoutMillis = int32(memberTimeout.Milliseconds()), int32(memberTimeout.Milliseconds())
	req.Protocols = append(req.Protocols, protocol)
	resp, err := m.c.Do(ctx, req)
	if err != nil {
		return false, err
	}
	joined := resp.(*kmsg.JoinGroupResponse)
	switch err := kerr.ErrorForCode(joined.ErrorCode); err {
	case kerr.MemberIDRequired:
		m.id = joined.MemberID
		return m.join(ctx, round)
	case nil:
		m.id, m.generation = joined.MemberID, joined.Generation
		return m.sync(ctx, joined.Members)
	default:
		return false, fmt.Errorf("join group %s: %w", m.group, err)
	}
}

// sync fetches the assignment. The leader assigns each member its own id and the size of the group.
func (m *member) sync(ctx context.Context, members []kmsg.JoinGroupResponseMember) (whole bool, err error) {
	req := kmsg.NewPtrSyncGroupRequest()
	req.Version, req.Group, req.Generation, req.MemberID = 3, m.group, m.generation, m.id
	for _, other := range members { // empty unless this member is the leader
		a := kmsg.NewSyncGroupRequestGroupAssignment()
		a.MemberID, a.MemberAssignment = other.MemberID, assignment(other.MemberID, len(members))
		req.GroupAssignment = append(req.GroupAssignment, a)
	}
	resp, err := m.c.Do(ctx, req)
	if err != nil {
		return false, err
	}
	synced := resp.(*kmsg.SyncGroupResponse)
	if err := kerr.ErrorForCode(synced.ErrorCode); err != nil {
		return false, fmt.Errorf("sync group %s: %w", m.group, err)
	}
	for size := 1; size <= m.crowd; size++ {
		if slices.Equal(synced.MemberAssignment, assignment(m.id, size)) {
			return size == m.crowd, nil
		}
	}
	return false, fmt.Errorf("%w: member %s of group %s was assigned %q", ErrVerify, m.id, m.group, synced.MemberAssignment)
}

func assignment(id string, size int) []byte { return fmt.Appendf(nil, "%s of %d", id, size) }

// awaitNext sends heartbeats until one reports a rebalance.
func (m *member) awaitNext(ctx context.Context) error {
	req := kmsg.NewPtrHeartbeatRequest()
	req.Version, req.Group, req.Generation, req.MemberID = 3, m.group, m.generation, m.id
	for {
		resp, err := m.c.Do(ctx, req)
		if err != nil {
			return err
		}
		if err := kerr.ErrorForCode(resp.(*kmsg.HeartbeatResponse).ErrorCode); err != nil {
			return fmt.Errorf("heartbeat in group %s: %w", m.group, err)
		}
		select {
		case <-time.After(heartbeatPause):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// leave leaves the group, so that the coordinator need not wait for the session timeout.
func (m *member) leave(ctx context.Context) error {
	if m.c == nil || m.id == "" {
		return nil
	}
	who := kmsg.NewLeaveGroupRequestMember()
	who.MemberID = m.id
	req := kmsg.NewPtrLeaveGroupRequest()
	req.Version, req.Group, req.Members = 3, m.group, append(req.Members, who)
	resp, err := m.c.Do(ctx, req)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.(*kmsg.LeaveGroupResponse).ErrorCode)
}
