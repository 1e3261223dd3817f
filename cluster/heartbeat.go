package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/raftmeta"
)

// brokerState is the state of the broker that this node's heartbeats report.
type brokerState struct {
	contact atomic.Pointer[time.Time] // last contact with a Raft leader; nil before Run
	leased  atomic.Pointer[time.Time] // send time of the last heartbeat that a remote controller acknowledged; see Leased
	known   atomic.Pointer[time.Time] // see current; nil for never

	exclusion atomic.Pointer[exclusion] // nil if this broker was never excluded
	learning  atomic.Pointer[knowledge] // the index to apply before known advances; nil if none

	mu        sync.Mutex // guards the fields below
	epoch     int64      // of the registration, -1 before
	loaded    bool
	condition Condition
	resigned  time.Time // until when it counts as unwell for having resigned as the controller
	leaving   bool
	patient   bool          // it waits for a shutdown permit before leaving
	released  chan struct{} // closed when the controller lets this broker stop
	free      bool          // released is closed
	kick      chan struct{} // signaled when a heartbeat is due at once
}

func (b *brokerState) init() {
	b.epoch, b.released, b.kick = -1, make(chan struct{}), make(chan struct{}, 1)
}

func (b *brokerState) change(change func()) {
	b.mu.Lock()
	change()
	b.mu.Unlock()
	b.beatNow()
}

// beatNow has the next heartbeat sent without waiting for the interval.
func (b *brokerState) beatNow() {
	select {
	case b.kick <- struct{}{}:
	default:
	}
}

// SetBroker sets the broker epoch with which this incarnation registered, and starts the heartbeats.
func (n *Node) SetBroker(epoch int64) { n.broker.change(func() { n.broker.epoch = epoch }) }

// SetLoaded records that the logs are loaded, so heartbeats stop asking to stay fenced.
func (n *Node) SetLoaded() {
	n.broker.change(func() { n.broker.loaded = true })
	n.checkKeys() // so that a node which is ready has stopped accepting an earlier key if it can
}

func (b *brokerState) isLoaded() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.loaded
}

func (b *brokerState) currentEpoch() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.epoch
}

func (b *brokerState) wantsToServe() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.loaded && !b.leaving
}

// SetCondition sets what this broker knows of its own state. The controller takes a broker that is unwell out of service if the
// others can do without it, and one that has failed in any case (replication.md 5.4).
func (n *Node) SetCondition(c Condition) {
	b := &n.broker
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.condition.Unwell != c.Unwell {
		n.log.Warn("this broker's health changed", "unwell", c.Unwell)
		b.beatNow()
	}
	b.condition = c
}

func (b *brokerState) currentCondition(now time.Time) Condition {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.condition.Unwell == "" && now.Before(b.resigned) {
		return Condition{Unwell: causeUnreachable}
	}
	return b.condition
}

// Private tagged fields of heartbeats, numbered far above Kafka's own. In a request, auditTag carries the sender's last
// fingerprint (log index uint64, hash [32]), the empty patientTag means that the sender is waiting for a shutdown
// permit, clockTag carries its time in ms, and healthTag its health as JSON, if anything is wrong. In a response, the empty
// divergedTag means that the sender's state differs from the majority's, and indexTag carries the log index uint64 that the controller has applied.
const (
	auditTag    = 10_000
	patientTag  = 10_001
	clockTag    = 10_002
	healthTag   = 10_003
	divergedTag = 10_000
	indexTag    = 10_001
)

// heartbeat builds the next heartbeat. It returns false before the broker is registered.
func (n *Node) heartbeat(meta *raftmeta.Node) (*kmsg.BrokerHeartbeatRequest, bool) {
	own, b := n.health(), &n.broker
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.epoch < 0 {
		return nil, false
	}
	image := meta.Image()
	req := kmsg.NewPtrBrokerHeartbeatRequest()
	req.BrokerID, req.BrokerEpoch = n.o.NodeID, b.epoch
	req.CurrentMetadataOffset = int64(image.Index())
	req.WantFence = !b.loaded || own.Unwell != ""
	req.WantShutdown = b.leaving
	req.UnknownTags.Set(clockTag, appendUint64(nil, uint64(n.o.Now().UnixMilli())))
	if b.loaded && (own.Condition != Condition{} || len(own.Overdue) > 0) {
		text, _ := json.Marshal(own) // it has only strings and numbers
		req.UnknownTags.Set(healthTag, text)
	}
	if b.patient {
		req.UnknownTags.Set(patientTag, []byte{})
	}
	if audit := image.Audit(); audit.Index > 0 {
		req.UnknownTags.Set(auditTag, append(appendUint64(nil, audit.Index), audit.Hash[:]...))
	}
	return req, true
}

func isPatient(req *kmsg.BrokerHeartbeatRequest) (found bool) {
	req.UnknownTags.Each(func(tag uint32, _ []byte) { found = found || tag == patientTag })
	return found
}

// readHealth finds the sender's health in a heartbeat.
func readHealth(req *kmsg.BrokerHeartbeatRequest) (h health) {
	req.UnknownTags.Each(func(tag uint32, value []byte) {
		if tag == healthTag && json.Unmarshal(value, &h) != nil {
			h = health{}
		}
	})
	return h
}

// readAudit finds the fingerprint in a heartbeat.
func readAudit(req *kmsg.BrokerHeartbeatRequest) (raftmeta.Audit, bool) {
	var audit raftmeta.Audit
	found := false
	req.UnknownTags.Each(func(tag uint32, value []byte) {
		if tag != auditTag || len(value) != 8+len(audit.Hash) {
			return
		}
		index, hash, _ := readUint64(value)
		audit, found = raftmeta.Audit{Index: index, Hash: raftmeta.Hash(hash)}, true
	})
	return audit, found
}

// touch notes a contact with a Raft leader.
func (n *Node) touch() { n.touchedAt(n.o.Now()) }

// touchedAt records a contact at the given time, unless a later one is known.
func (n *Node) touchedAt(at time.Time) {
	for {
		known := n.broker.contact.Load()
		if known != nil && !at.After(*known) || n.broker.contact.CompareAndSwap(known, &at) {
			return
		}
	}
}

// watchContact records when Raft last had contact with a leader, or was the leader itself.
func (n *Node) watchContact(meta *raftmeta.Node) {
	if last := meta.LastContact(); !last.IsZero() {
		n.touchedAt(n.o.Now().Add(-time.Since(last)))
	}
}

// beat sends the heartbeats. They use their own connection, so that other requests cannot delay them.
func (n *Node) beat(ctx context.Context) error {
	ticker := time.NewTicker(n.o.HeartbeatInterval)
	defer ticker.Stop()
	var to *Link
	defer func() {
		if to != nil {
			to.Close()
		}
	}()
	failing := ""
	for {
		meta := n.metadata()
		n.watchContact(meta)
		var err error
		if req, ok := n.heartbeat(meta); ok {
			to, err = n.sendHeartbeat(ctx, meta, to, req)
			failing = n.reportBeat(ctx, failing, err)
		}
		select {
		case <-ticker.C:
		case <-n.broker.kick:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// reportBeat counts a heartbeat, logs its outcome if that has changed, and returns the outcome's text.
func (n *Node) reportBeat(ctx context.Context, said string, err error) string {
	if err == nil {
		n.metrics.heartbeats.WithLabelValues("answered").Inc()
		if said != "" {
			n.log.Info("the controller answers heartbeats")
		}
		return ""
	}
	if ctx.Err() != nil {
		return said
	}
	n.metrics.heartbeats.WithLabelValues("failed").Inc()
	if said == "" {
		n.log.Warn("heartbeats fail, trying on", "err", err)
	}
	return err.Error()
}

// sendHeartbeat sends a heartbeat to the controller, and returns the link to use next time.
func (n *Node) sendHeartbeat(ctx context.Context, meta *raftmeta.Node, to *Link, req *kmsg.BrokerHeartbeatRequest) (*Link, error) {
	leader, ok := meta.Leader()
	if !ok {
		return to, errors.New("the Raft group has no leader")
	}
	ctx, cancel := context.WithTimeout(ctx, n.o.SessionTimeout/2) // one lost response must not cost the session
	defer cancel()
	if leader.ID == meta.ServerID() {
		sent := n.o.Now()
		answer := n.controller.heartbeat(req)
		if err := meta.ConfirmLead(ctx); err != nil { // without leadership, its response to itself proves nothing (I18)
			return to, err
		}
		return to, n.heartbeatAnswer(answer, sent)
	}
	if address := n.addressOf(leader); to == nil || to.Address() != address {
		if to != nil {
			to.Close()
		}
		to = n.peers.Link(address)
	}
	sent := n.o.Now()
	resp, err := to.Do(ctx, req)
	if err != nil {
		return to, err
	}
	answer := resp.(*kmsg.BrokerHeartbeatResponse)
	n.broker.renew(sent, answer)
	return to, n.heartbeatAnswer(answer, sent)
}

// heartbeatAnswer acts on the controller's response to a heartbeat.
func (n *Node) heartbeatAnswer(resp *kmsg.BrokerHeartbeatResponse, sent time.Time) error {
	err := kerr.ErrorForCode(resp.ErrorCode)
	switch {
	case errors.Is(err, kerr.StaleBrokerEpoch):
		err = fmt.Errorf("another run of broker %d has registered: %w", n.o.NodeID, err)
		n.o.Fatal(err)
		return err
	case err != nil:
		return err
	}
	n.touch()
	heard := knowledge{sent: sent}
	resp.UnknownTags.Each(func(tag uint32, value []byte) {
		switch tag {
		case divergedTag:
			n.o.Fatal(errDiverged)
		case indexTag:
			heard.index, _, _ = readUint64(value)
		}
	})
	if heard.index > 0 { // without the controller's index, this node cannot know that it is current
		n.current() // frees the slot if the previous index has been applied
		n.learn(heard)
	}
	if resp.IsFenced {
		n.noteExclusion(heard.index)
	}
	if resp.ShouldShutdown {
		n.broker.mu.Lock()
		if n.broker.leaving && !n.broker.free {
			n.broker.free = true
			close(n.broker.released)
		}
		n.broker.mu.Unlock()
	}
	return nil
}

// errDiverged stops a node (replication.md 4.2, I20). Its files stay for diagnosis.
var errDiverged = errors.New("the metadata of this node differ from what the other nodes agree on: " +
	"move its data directory aside and replace the node (docs/operate/recovery.md)")

// Leave performs a graceful shutdown (replication.md 5.6). It returns when the controller allows the broker to stop, or
// with ctx's error if that takes too long. Run must be running. In either case the node announces by gossip that it is
// leaving, and transfers Raft leadership if it has it.
func (n *Node) Leave(ctx context.Context) error {
	n.broker.mu.Lock()
	registered, released := n.broker.epoch >= 0, n.broker.released
	n.broker.mu.Unlock()
	n.broker.change(func() { n.broker.leaving, n.broker.patient = true, false })
	var err error
	if registered {
		select {
		case <-released:
		case <-ctx.Done():
			err = fmt.Errorf("leave: the controller has not confirmed the shutdown: %w", ctx.Err())
		}
	}
	return errors.Join(err, n.handOverLead(), n.gossip.leave(goodbye))
}

const (
	goodbye      = time.Second     // for gossip to spread that this node leaves
	handOverTime = 3 * time.Second // for another server to win the election
)

// handOverLead makes another server the Raft leader, if this one is and there is another.
func (n *Node) handOverLead() error {
	meta := n.metadata()
	if meta == nil || !meta.IsLeader() {
		return nil
	}
	members, err := meta.Members()
	if err != nil {
		return err
	}
	voters := 0
	for _, m := range members {
		if m.Voter {
			voters++
		}
	}
	if voters < 2 {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), handOverTime)
	defer cancel()
	if err := meta.TransferLeadership(ctx, nil); err != nil {
		n.log.Warn("the Raft leadership was not handed over, the others will elect", "err", err)
	}
	return nil
}
