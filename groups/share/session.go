package share

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/partition/manager"
	"github.com/chronik-stream/chronik/raftmeta"
)

// Session is the share session of one member on this node. It remembers the partitions to fetch from, and ends with its
// connection. Its errors wrap Kafka's.
type Session struct {
	node      *Node
	group     raftmeta.GroupKey
	key       sessionKey
	holder    *holder // shared with the session that it has replaced, whose records it keeps
	ended     context.Context
	markEnded context.CancelFunc

	// These are guarded by Node.mu.
	epoch          int32                     // of the next request
	partitions     []raftmeta.TopicPartition // ascending; replaced, never modified
	turn           int                       // counts the fetches, so that each partition is the first in turn
	servedTurn     int                       // the last that has acquired records
	turnsElsewhere int                       // see busyElsewhere
	elsewhereSince time.Time
	memory         budget.Reservation
	unwatch        func() bool
}

type sessionKey struct{ group, member string }

// The session epochs that open and close a session.
const (
	OpenEpoch  = 0
	CloseEpoch = -1
)

const sessionBytes, sessionPartitionBytes = 1024, 24

// reject returns an error that wraps a Kafka code, but has only its own text.
func reject(code *kerr.Error, format string, args ...any) error {
	return fmt.Errorf("%s%.0w", fmt.Sprintf(format, args...), code)
}

// Open starts a member's session, in place of an earlier one. The session ends when connection does.
func (n *Node) Open(connection context.Context, g raftmeta.GroupKey, member string) (*Session, error) {
	s := &Session{node: n, group: g, key: sessionKey{g.ID, member}, holder: new(holder), epoch: 1}
	n.mu.Lock()
	defer n.mu.Unlock()
	old := n.sessions[g.Tenant][s.key]
	if limit := n.o.Settings.Broker().ShareGroup.MaxSessions; old == nil && len(n.sessions[g.Tenant]) >= limit {
		return nil, reject(kerr.ShareSessionLimitReached, "the tenant has %d share sessions on this node, as many as group.share.max.share.sessions allows", limit)
	}
	var err error
	s.memory, err = n.o.Sessions.Reserve(g.Tenant, sessionBytes+int64(len(g.ID)+len(member)))
	if err != nil {
		return nil, reject(kerr.ShareSessionLimitReached, "%v", err)
	}
	if old != nil {
		s.holder = old.holder
		old.removeLocked()
	}
	if n.sessions[g.Tenant] == nil {
		n.sessions[g.Tenant] = map[sessionKey]*Session{}
	}
	n.sessions[g.Tenant][s.key] = s
	s.ended, s.markEnded = context.WithCancel(n.life)
	s.unwatch = context.AfterFunc(connection, s.Close)
	return s, nil
}

// Continue returns the session for a request with an epoch other than OpenEpoch, and counts that request.
func (n *Node) Continue(g raftmeta.GroupKey, member string, epoch int32) (*Session, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	s := n.sessions[g.Tenant][sessionKey{g.ID, member}]
	switch {
	case epoch == OpenEpoch, s != nil && epoch != CloseEpoch && epoch != s.epoch:
		return nil, kerr.InvalidShareSessionEpoch
	case s == nil:
		return nil, kerr.ShareSessionNotFound
	}
	s.epoch = s.epoch%math.MaxInt32 + 1
	return s, nil
}

// Partitions returns the number of partitions in a member's session.
func (n *Node) Partitions(g raftmeta.GroupKey, member string) int {
	n.mu.Lock()
	defer n.mu.Unlock()
	if s := n.sessions[g.Tenant][sessionKey{g.ID, member}]; s != nil {
		return len(s.partitions)
	}
	return 0
}

// Update adds partitions to the session and removes others. It may reorder both lists. A session that outgrows its
// budget is closed.
func (s *Session) Update(add, forget []raftmeta.TopicPartition) error {
	compare := raftmeta.TopicPartition.Compare
	slices.SortFunc(forget, compare)
	s.node.mu.Lock()
	next := slices.Concat(s.partitions, add)
	slices.SortFunc(next, compare)
	next = slices.DeleteFunc(slices.Compact(next), func(p raftmeta.TopicPartition) bool {
		_, found := slices.BinarySearchFunc(forget, p, compare)
		return found
	})
	var err error
	if more := sessionPartitionBytes * int64(len(next)-len(s.partitions)); more > 0 && s.ended.Err() == nil {
		err = s.memory.Grow(more)
	} else {
		s.memory.Shrink(max(-more, 0))
	}
	if err == nil && !slices.Equal(next, s.partitions) {
		s.partitions = slices.Clone(next)
	}
	s.node.mu.Unlock()
	if err != nil {
		s.Close()
		return reject(kerr.ShareSessionLimitReached, "%v", err)
	}
	return nil
}

// Close ends the session and releases its records, unless a later session has replaced it.
func (s *Session) Close() {
	n := s.node
	n.mu.Lock()
	current := n.sessions[s.group.Tenant][s.key] == s
	if current {
		s.removeLocked()
	}
	n.mu.Unlock()
	if !current || n.life.Err() != nil { // a shutdown must not count as a failed delivery
		return
	}
	for _, q := range n.queuesOf(s.group) {
		q.releaseAll(s.holder)
	}
}

func (s *Session) removeLocked() {
	s.markEnded()
	s.unwatch()
	s.memory.Release()
	sessions := s.node.sessions
	delete(sessions[s.group.Tenant], s.key)
	if len(sessions[s.group.Tenant]) == 0 {
		delete(sessions, s.group.Tenant)
	}
}

// Ack acknowledges the offsets from First to Last, with one type for all of them or one for each.
type Ack struct {
	First, Last int64
	Types       []int8
}

// Acknowledge applies a member's acknowledgments for one partition, all or none. They count once the Commit has
// succeeded. mayRenew says whether the request has announced renewals.
func (s *Session) Acknowledge(h *manager.Partition, acks []Ack, mayRenew bool) (*Commit, error) {
	c := s.node.Config(s.group)
	runs, err := runsOf(acks, mayRenew, c.Renew)
	if err != nil {
		return nil, err
	}
	q, err := s.node.queue(s.group, h)
	if errors.Is(err, errNoState) {
		err = ErrNotHeld
	}
	if err != nil {
		return nil, err
	}
	return q.acknowledge(runs, s.holder, q.policy(&c))
}

// runsOf validates acknowledgments.
func runsOf(acks []Ack, mayRenew, groupRenews bool) (runs []run, _ error) {
	var end int64
	for _, a := range acks {
		if a.First < end || a.Last < a.First || a.Last == math.MaxInt64 || len(a.Types) != 1 && int64(len(a.Types)) != a.Last-a.First+1 {
			return nil, reject(kerr.InvalidRequest, "acknowledgments must ascend, and have one type or one for each offset")
		}
		end = a.Last + 1
		for i, ack := range a.Types {
			r := run{first: a.First + int64(i), end: a.First + int64(i) + 1, ack: ack}
			if len(a.Types) == 1 {
				r.end = end
			}
			switch n := len(runs) - 1; {
			case ack < ackGap || ack > ackRenew || ack == ackRenew && !mayRenew:
				return nil, reject(kerr.InvalidRequest, "acknowledgment type %d is not valid in this request", ack)
			case ack == ackRenew && !groupRenews:
				return nil, reject(kerr.InvalidRecordState, "the group's share.renew.acknowledge.enable is false")
			case n >= 0 && runs[n].end == r.first && runs[n].ack == ack:
				runs[n].end = r.end
			default:
				runs = append(runs, r)
			}
		}
	}
	return runs, nil
}

// Request says what a fetch wants.
type Request struct {
	MaxRecords int64 // a limit, also within a batch
	MaxBytes   int
	Until      time.Time       // the end of the wait for records
	Interrupt  <-chan struct{} // ends that wait early

	// Find returns the replica of a partition that the client may read. It is called for each attempt.
	Find func(raftmeta.TopicPartition) (*manager.Partition, error)
	// Lasting reports the errors after which a client could only retry at once. They do not end the wait.
	Lasting func(error) bool
}

// Fetch acquires records, and waits until there are any. It returns the partitions that have records or an error.
func (s *Session) Fetch(ctx context.Context, req Request) []Fetched {
	n := s.node
	n.mu.Lock()
	s.turn++
	f := fetch{Session: s, Request: req, order: s.partitions, first: s.turn, wake: make(chan struct{}, 1), joined: map[*queue]bool{}}
	n.mu.Unlock()
	defer f.leave()
	wait := req.Until.Sub(n.o.Now())
	if q := s.holder.suspects.Load(); q != nil && q.isRetriedBy(s.holder) {
		// A client that fetches ahead would take further records into the crash that these may cause. The wait is short,
		// because its acknowledgment of them follows this response.
		f.order, wait = nil, min(wait, retryPause)
	} else {
		s.holder.suspects.CompareAndSwap(q, nil)
	}
	timeout := time.NewTimer(wait)
	defer timeout.Stop()
	for first, last := true, false; ; first = false {
		found := f.look(ctx)
		if slices.ContainsFunc(found, func(p Fetched) bool { return len(p.Acquired) > 0 }) {
			n.mu.Lock()
			s.servedTurn = f.first
			n.mu.Unlock()
		}
		if last || slices.ContainsFunc(found, func(p Fetched) bool { return p.Err == nil || !req.Lasting(p.Err) }) {
			return found
		}
		if first && wait > 0 && len(f.order) > 0 {
			if known, busy := s.busyElsewhere(ctx); busy {
				timeout.Reset(min(max(known, minWait), req.Until.Sub(n.o.Now())))
			}
		}
		select {
		case <-f.wake:
		case <-n.o.Host.Contact().Done(): // Find now sends the client away
			last = true
		case <-timeout.C:
			return found
		case <-req.Interrupt:
			return found
		case <-s.ended.Done():
			return found
		}
	}
}

type fetch struct {
	*Session
	Request
	order  []raftmeta.TopicPartition
	first  int
	wake   chan struct{}
	joined map[*queue]bool
}

// look goes through the partitions once. The fetch waits in each from before it looks there, so it misses no record.
func (f *fetch) look(ctx context.Context) (found []Fetched) {
	c, fenced := f.node.Config(f.group), f.node.o.MayBeFenced()
	left := allowance{records: f.MaxRecords, bytes: f.MaxBytes, reads: maxReads, empty: true}
	for i := 0; i < len(f.order) && left.records > 0 && (left.empty || left.bytes > 0); i++ {
		p := Fetched{TopicPartition: f.order[(f.first+i)%len(f.order)]}
		h, err := f.Find(p.TopicPartition)
		var q *queue
		if err == nil && !fenced {
			q, err = f.node.open(ctx, f.group, h)
		}
		p.Err = err
		if q != nil {
			if !f.joined[q] {
				f.joined[q] = true
				q.join(f.wake)
			}
			p = q.acquire(ctx, f.Session, &c, &left)
		}
		if p.Err != nil || len(p.Acquired) > 0 {
			found = append(found, p)
		}
	}
	return found
}

func (f *fetch) leave() {
	for q := range f.joined {
		q.leave(f.wake)
	}
}
