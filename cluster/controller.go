package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire"
)

// controller is the additional role of the Raft leader: it tracks which brokers are alive and proposes the resulting
// changes. It acts only after a barrier in its term and stops at the first sign that the term is over
// (replication.md 4.4, I23). Its state is only in memory, and the next controller rebuilds it.
type controller struct {
	n    *Node
	wake chan struct{} // signaled when a step is due at once

	started   time.Time
	clockLead atomic.Int64 // see Node.ClockLead

	mu     sync.Mutex // guards the fields below; never held across a proposal
	live   *liveness  // nil while this node is not the controller
	audits *audits
	leads  map[int32]time.Duration // of this node's clock over each other broker's
	odd    uint64                  // newest index for which a disagreement was reported
}

const (
	// leadPoll is how often a busy controller checks for due work.
	leadPoll = 20 * time.Millisecond
	// barrierTimeout bounds the wait of a new leader for its own log.
	barrierTimeout = 10 * time.Second
	// proposeTimeout limits one proposal of the controller. The next step repeats a failed one.
	proposeTimeout = 5 * time.Second
	// maxProposals limits the controller's proposals in flight.
	maxProposals = 64
)

func (c *controller) init(n *Node) { c.n, c.wake, c.started = n, make(chan struct{}, 1), n.o.Now() }

// watch runs the controller whenever this server leads, until ctx ends.
func (c *controller) watch(ctx context.Context) error {
	meta := c.n.metadata()
	changed, stop := meta.WatchLeader()
	defer stop()
	var followed predecessor
	following := false
	for {
		leader, known := meta.Leader()
		if following { // the library keeps the last contact until another leader or a candidate appears
			followed.heard = c.n.o.Now().Add(leadPoll - time.Since(meta.LastContact()))
		}
		following = known && leader.ID != meta.ServerID()
		if following {
			followed.broker = brokerOf(leader.ID)
		}
		var retry <-chan time.Time
		if meta.IsLeader() {
			c.lead(ctx, meta, meta.Term(), followed)
			followed, retry = predecessor{}, time.After(leadPoll)
		}
		select {
		case <-changed:
		case <-retry:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// lead runs one term as the controller. When it returns, all work of that term has stopped.
func (c *controller) lead(ctx context.Context, meta *raftmeta.Node, number uint64, after predecessor) {
	ready, cancel := context.WithTimeout(ctx, barrierTimeout)
	err := meta.Barrier(ready)
	cancel()
	if errors.Is(err, context.DeadlineExceeded) && c.n.Unwell() != "" {
		c.resign(meta, number, sickUnwell)
	}
	if err != nil || !stillLeads(meta, number) {
		return
	}
	t := newTerm(ctx, c, meta, number)
	c.begin(after)
	defer c.finish()
	defer t.close()
	c.n.log.Info("this node is the controller", "term", number)
	c.n.broker.beatNow() // its own heartbeats were rejected until now, and startup waits for one
	t.running.Go(func() { t.keepMembers(t.ctx) })
	t.running.Go(func() { t.recoverPartitions(t.ctx) })
	t.running.Go(func() { t.compareLogs(t.ctx) })
	t.running.Go(func() { t.keepDraining(t.ctx) })
	t.run()
	c.n.log.Info("this node is not the controller any more", "term", number)
}

// resign ends a term because this node is sick. It then asks its successor to fence it, which would otherwise have to watch its
// links for a while.
func (c *controller) resign(meta *raftmeta.Node, term uint64, reason string) {
	c.n.log.Warn("this node cannot work, and leaves the controller role to another", "term", term, "reason", reason)
	meta.Resign(term, handOverTime)
	if reason == sickUnreachable {
		c.n.broker.change(func() { c.n.broker.resigned = c.n.o.Now().Add(handOverTime) })
	}
}

func stillLeads(meta *raftmeta.Node, term uint64) bool { return meta.IsLeader() && meta.Term() == term }

func (c *controller) begin(after predecessor) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.live, c.audits = newLiveness(c.n.o.SessionTimeout), newAudits()
	c.live.self, c.live.pinged = c.n.o.NodeID, c.n.pingedHealth
	c.live.predecessor, c.leads = after, map[int32]time.Duration{}
	c.n.metrics.controller.Set(1)
}

func (c *controller) finish() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.live, c.audits = nil, nil
	c.n.metrics.controller.Set(0)
}

// step returns the actions that are due now, and the time until the next step.
func (c *controller) step(im *raftmeta.Image) ([]action, time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if audit := im.Audit(); audit.Index > 0 {
		c.noteLocked(c.n.o.NodeID, audit, im)
	}
	now := c.n.o.Now()
	c.live.giveTurn(im, c.n.Votes, now)
	actions := c.live.step(im, now)
	return actions, c.live.interval(im, now)
}

// refused records that a liveness probe's connection to a broker was refused.
func (c *controller) refused(broker int32, epoch int64) {
	c.mu.Lock()
	news := c.live != nil && c.live.refuse(broker, epoch)
	c.mu.Unlock()
	if news {
		c.stepSoon()
	}
}

func (c *controller) stepSoon() {
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

// noteLocked compares a fingerprint, and reports whether its sender must stop.
func (c *controller) noteLocked(broker int32, audit raftmeta.Audit, im *raftmeta.Image) bool {
	brokers := 0
	for range im.Brokers() {
		brokers++
	}
	minority, differ := c.audits.note(broker, audit, brokers)
	if !differ {
		return false
	}
	if audit.Index > c.odd {
		c.odd = audit.Index
		c.n.metrics.divergences.Inc()
		c.n.log.Error("brokers hold different metadata at the same index", "index", audit.Index, "broker", broker, "wrong", minority)
	}
	if slices.Contains(minority, c.n.o.NodeID) {
		go c.n.o.Fatal(errDiverged) // does not return, and must not hold the lock
	}
	return slices.Contains(minority, broker)
}

// serveHeartbeat handles a broker's heartbeat. It only touches memory, so it may run on the connection's reader.
func (n *Node) serveHeartbeat(r *wire.Request) {
	r.Reply(n.controller.heartbeat(r.Body.(*kmsg.BrokerHeartbeatRequest)))
}

func (c *controller) heartbeat(req *kmsg.BrokerHeartbeatRequest) *kmsg.BrokerHeartbeatResponse {
	resp := kmsg.NewPtrBrokerHeartbeatResponse()
	meta := c.n.metadata()
	if meta == nil || !meta.IsLeader() {
		resp.ErrorCode = kerr.NotController.Code
		return resp
	}
	im := meta.Image()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.live == nil { // elected, but the barrier has not completed
		resp.ErrorCode = kerr.NotController.Code
		return resp
	}
	j := c.live.hear(im, sound{
		broker: req.BrokerID, epoch: req.BrokerEpoch, applied: req.CurrentMetadataOffset,
		wantFence: req.WantFence, wantShutdown: req.WantShutdown, patient: isPatient(req), health: readHealth(req),
	}, c.n.o.Now())
	switch {
	case j.unknown:
		resp.ErrorCode = kerr.BrokerIDNotRegistered.Code
	case j.stale:
		resp.ErrorCode = kerr.StaleBrokerEpoch.Code
	case j.early:
		resp.ErrorCode = kerr.NotController.Code
	}
	if !j.unknown && req.BrokerID != c.n.o.NodeID {
		c.compareClocksLocked(req)
	}
	resp.UnknownTags.Set(indexTag, appendUint64(nil, im.Index()))
	resp.IsFenced, resp.IsCaughtUp, resp.ShouldShutdown = j.fenced, j.caughtUp, j.shouldShutdown
	if audit, ok := readAudit(req); ok && resp.ErrorCode == 0 && c.noteLocked(req.BrokerID, audit, im) {
		resp.UnknownTags.Set(divergedTag, []byte{})
	}
	if j.due {
		c.stepSoon()
	}
	return resp
}

// term is this node's time as the controller in one Raft term. Work that starts in a term ends with it.
type term struct {
	c       *controller
	meta    *raftmeta.Node
	number  uint64
	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup
	probes  map[int32]*probe
	joined  chan struct{} // signaled when a broker has become active

	mu       sync.Mutex // guards inFlight
	inFlight map[any]bool
}

func newTerm(ctx context.Context, c *controller, meta *raftmeta.Node, number uint64) *term {
	t := &term{c: c, meta: meta, number: number, probes: map[int32]*probe{}, joined: make(chan struct{}, 1), inFlight: map[any]bool{}}
	t.ctx, t.cancel = context.WithCancel(ctx)
	return t
}

func (t *term) close() {
	t.cancel()
	t.running.Wait()
}

func (t *term) over() bool { return t.ctx.Err() != nil || !stillLeads(t.meta, t.number) }

// run steps until the term is over.
func (t *term) run() {
	next := time.NewTimer(leadPoll)
	defer next.Stop()
	balance := time.NewTicker(t.c.n.o.BalanceInterval)
	defer balance.Stop()
	uneven := false // a broker has joined since the last balancing
	for !t.over() {
		t.mu.Lock()
		unsettled := maps.Clone(t.inFlight) // these may commit after the image is read, and would then be proposed again
		t.mu.Unlock()
		im := t.meta.Image()
		actions, interval := t.c.step(im)
		for _, a := range actions {
			if a.command == nil || !unsettled[a.broker] {
				t.act(a)
			}
		}
		t.probeAll(im)
		if uneven {
			interval = leadPoll
		}
		next.Reset(interval)
		select {
		case <-next.C:
		case <-t.c.wake:
		case <-balance.C:
			t.balance(t.meta.Image())
		case <-t.joined:
			uneven = true
		case <-t.ctx.Done():
		}
		if uneven { // balance now, before clients arrive and would notice the moves
			uneven = !t.wish(evenShards(t.meta.Image()))
		}
	}
}

// act proposes a command that results from a change in broker liveness.
func (t *term) act(a action) {
	if a.reason == slowDisk {
		t.start(slowDisk, t.handOver)
		return
	}
	if a.command == nil {
		t.c.resign(t.meta, t.number, a.reason)
		return
	}
	t.propose(a.broker, a.command, func(err error) {
		if err != nil {
			return
		}
		switch a.command.(type) {
		case *raftmeta.FenceBroker:
			t.c.n.metrics.fencings.WithLabelValues(a.reason).Inc()
		case *raftmeta.ActivateBroker:
			select {
			case t.joined <- struct{}{}:
			default:
			}
		}
		t.c.n.log.Info("controller changed a broker", "broker", a.broker, "change", nameOf(a.command), "reason", a.reason)
	})
}

// handOver transfers Raft leadership away from a slow disk.
func (t *term) handOver(ctx context.Context) {
	t.c.n.log.Warn("this node's disk delays every change of the metadata, so it hands over the controller role")
	if err := t.meta.TransferLeadership(ctx, nil); err != nil {
		t.c.n.log.Warn("no other node has taken the controller role, trying again later", "err", err)
		<-ctx.Done() // each attempt holds up proposals, so they are rare
	}
}

// propose starts a proposal without waiting, unless start declines.
func (t *term) propose(about any, command raftmeta.Command, done func(error)) (sent bool) {
	return t.start(about, func(ctx context.Context) {
		err := t.proposeNow(ctx, command)
		if done != nil {
			done(err)
		}
	})
}

// start runs work in the background, for at most proposeTimeout. It does nothing if work about the same thing, or too much in
// all, is in flight; a later step then retries.
func (t *term) start(about any, work func(context.Context)) (started bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.inFlight[about] || len(t.inFlight) >= maxProposals {
		return false
	}
	t.inFlight[about] = true
	t.running.Go(func() {
		ctx, cancel := context.WithTimeout(t.ctx, proposeTimeout)
		defer cancel()
		work(ctx)
		t.mu.Lock()
		delete(t.inFlight, about)
		t.mu.Unlock()
	})
	return true
}

// proposeNow proposes a command in this term only.
func (t *term) proposeNow(ctx context.Context, command raftmeta.Command) error {
	if t.over() {
		return raftmeta.ErrNotLeader
	}
	_, err := t.meta.ProposeAsLeader(ctx, command)
	var rejection raftmeta.Rejection
	outcome := "committed"
	switch {
	case errors.As(err, &rejection):
		outcome = "rejected"
		t.c.n.log.Debug("a proposal of the controller was superseded", "command", nameOf(command), "err", err)
	case err != nil:
		outcome = "failed"
		t.c.n.log.Warn("a proposal of the controller failed", "command", nameOf(command), "err", err)
	}
	t.c.n.metrics.proposals.WithLabelValues(outcome).Inc()
	return err
}

// nameOf returns a command's name for log messages, such as FenceBroker.
func nameOf(command raftmeta.Command) string {
	return strings.TrimPrefix(fmt.Sprintf("%T", command), "*raftmeta.")
}
