package cluster

import (
	"time"

	"github.com/chronik-stream/chronik/raftmeta"
)

// liveness is the controller's view of which brokers are alive (replication.md 5.3, 5.6). It has no clock and no
// goroutine: the caller feeds it heartbeats and asks for the resulting actions. A new controller starts with a new
// liveness, so every session restarts, except that of the previous controller (4.4).
type liveness struct {
	timeout     time.Duration                                           // SessionTimeout
	self        int32                                                   // the controller's broker
	pinged      func(broker int32, epoch int64) (_ health, recent bool) // for brokers whose heartbeats do not arrive
	sessions    map[int32]*session
	looked      time.Time // when step was called last
	commonFault time.Time // when a broker last had a symptom that most others shared
	turned      time.Time // when giveTurn last ran

	delaysCommits bool // the controller should hand over its role, although it is not sick

	predecessor predecessor // used only to start the first sessions
}

// predecessor is the last Raft leader that a node followed. The zero value is none.
type predecessor struct {
	broker int32
	heard  time.Time
}

// sessionStart returns when a broker's session starts under a new controller. The old controller's session starts early,
// because it has already been silent. Otherwise its clients would wait for an election and then a whole session. It
// still gets half a session to reach the new controller.
func (p predecessor) sessionStart(broker int32, now time.Time, timeout time.Duration) time.Time {
	if p.heard.IsZero() || broker != p.broker {
		return now
	}
	return now.Add(-min(max(now.Sub(p.heard), 0), timeout/2))
}

// session is the state of one registered incarnation of a broker.
type session struct {
	epoch        int64
	heard        time.Time // of the last heartbeat, or when the session began
	beaten       bool      // at least one heartbeat has arrived
	applied      int64     // index of the metadata log that the broker has applied
	wantFence    bool
	wantShutdown bool
	patient      bool // it is waiting for a shutdown permit
	hasTurn      bool
	refused      bool // its peer port refused a connection since the last heartbeat: the process is gone

	health health

	// The fields below belong to diagnose.
	sick        string        // why it should not serve, or ""
	held        bool          // it may not return yet
	excused     bool          // its silence does not count yet
	hold        time.Duration // how long it must be healthy before it returns
	wellSince   time.Time     // while it is not active
	activeSince time.Time     // zero while it is not active
	heardSince  time.Time
	quietAt     time.Time // when it last missed heartbeats without being fenced
	lateAt      time.Time // when its heartbeat, or a ping between it and the controller, was last late while it was active

	stopping      time.Time // when it was first seen shutting down
	shutdownIndex uint64    // metadata index that shows the shutdown
}

// stopLimit is how long a broker that is shutting down waits for the others to learn of it.
const stopLimit = 5 * time.Second

func newLiveness(timeout time.Duration) *liveness {
	return &liveness{timeout: timeout, self: -1, pinged: func(int32, int64) (health, bool) { return health{}, false }, sessions: map[int32]*session{}}
}

// sound holds the contents of one heartbeat.
type sound struct {
	broker       int32
	epoch        int64
	applied      int64
	wantFence    bool
	wantShutdown bool
	patient      bool
	health       health
}

// judgement is the result of a heartbeat. At most one of stale and unknown is set, and then no other field is.
type judgement struct {
	unknown        bool // the broker has not registered
	stale          bool // another incarnation has registered since
	early          bool // its registration is newer than this node's metadata
	fenced         bool // or otherwise out of service against its will
	caughtUp       bool
	shouldShutdown bool
	due            bool // the controller should step now
}

// follow updates the sessions to match the registered brokers.
func (l *liveness) follow(im *raftmeta.Image, now time.Time) {
	seen := 0
	for b := range im.Brokers() {
		seen++
		s := l.sessions[b.ID]
		if s == nil || s.epoch != b.Epoch {
			s = &session{epoch: b.Epoch, heard: l.predecessor.sessionStart(b.ID, now, l.timeout), heardSince: now}
			l.sessions[b.ID] = s
		}
		if b.State != raftmeta.ShuttingDown {
			s.stopping = time.Time{}
		} else if s.stopping.IsZero() {
			s.stopping, s.shutdownIndex = now, im.Index()
		}
	}
	l.predecessor = predecessor{}
	if seen == len(l.sessions) {
		return
	}
	for id := range l.sessions {
		if _, ok := im.Broker(id); !ok {
			delete(l.sessions, id)
		}
	}
}

// hear processes a heartbeat.
func (l *liveness) hear(im *raftmeta.Image, in sound, now time.Time) judgement {
	l.follow(im, now)
	b, ok := im.Broker(in.broker)
	switch {
	case !ok:
		return judgement{unknown: true}
	case in.epoch < b.Epoch:
		return judgement{stale: true}
	case in.epoch > b.Epoch:
		return judgement{early: true}
	}
	s := l.sessions[b.ID]
	if s.beaten && b.State == raftmeta.Active && now.Sub(s.heard) > l.timeout/4 { // one retransmission is enough for that
		s.lateAt = now
	}
	s.heard, s.beaten, s.refused = now, true, false
	s.applied, s.wantShutdown, s.patient, s.health = in.applied, in.wantShutdown, in.patient, in.health
	s.wantFence = in.wantFence && (in.health.Unwell == "" || in.health.Failed) // otherwise diagnose decides
	letGo := in.wantShutdown && l.mayStop(im, b, s, now)
	s.hasTurn = s.hasTurn || letGo // a fenced broker may stop at once; a pending activation must not make it count as staying
	_, _, due := s.verdict(b, now, l.timeout)
	fenced := b.State == raftmeta.Fenced || b.State == raftmeta.ShuttingDown && !in.wantShutdown
	return judgement{fenced: fenced, caughtUp: in.applied >= b.Epoch, due: due, shouldShutdown: letGo}
}

// refuse records that a broker's peer port refused a connection. It reports whether that was not already known.
func (l *liveness) refuse(broker int32, epoch int64) bool {
	s := l.sessions[broker]
	if s == nil || s.epoch != epoch || s.refused {
		return false
	}
	s.refused = true
	return true
}

// mayStop reports whether a broker that asked to shut down may stop now. By then it leads only partitions that no other
// broker can lead, because the rest were handed over when the shutdown began. The other brokers should have learned of
// the shutdown, so that they do not wait for this one, but they cannot delay it indefinitely.
func (l *liveness) mayStop(im *raftmeta.Image, b *raftmeta.Broker, s *session, now time.Time) bool {
	switch {
	case b.State == raftmeta.Fenced:
		return true
	case b.State != raftmeta.ShuttingDown:
		return false
	case now.Sub(s.stopping) >= stopLimit:
		return true
	}
	for other := range im.Brokers() {
		if other.ID == b.ID || other.State != raftmeta.Active {
			continue
		}
		if l.sessions[other.ID].applied < int64(s.shutdownIndex) {
			return false
		}
	}
	return true
}

// slowDisk is the reason for which a controller hands over its role and keeps its partitions.
const slowDisk = "slow disk"

// action is a command that results from a change in broker liveness.
type action struct {
	broker  int32
	command raftmeta.Command // nil if the controller must give up its role
	reason  string
}

// step returns the actions that are due at now. Each step repeats an action until the metadata image reflects it, since
// proposing it twice is harmless.
func (l *liveness) step(im *raftmeta.Image, now time.Time) []action {
	l.forgive(now)
	l.follow(im, now)
	l.diagnose(im, now)
	if own := l.sessions[l.self]; own != nil && own.sick != "" {
		return []action{{broker: l.self, reason: own.sick}}
	}
	var actions []action
	if l.delaysCommits {
		actions = append(actions, action{broker: l.self, reason: slowDisk})
	}
	for b := range im.Brokers() {
		s := l.sessions[b.ID]
		command, reason, due := s.verdict(b, now, l.timeout)
		if !due {
			continue
		}
		// A sick broker keeps the partitions that no other can lead, as it does during a shutdown.
		if reason == s.sick && !s.wantFence && holdsLastReplica(im, b.ID) {
			command = &raftmeta.BeginShutdown{ID: b.ID, Epoch: b.Epoch}
		}
		actions = append(actions, action{b.ID, command, reason})
	}
	return actions
}

// interval returns the time from a step to the next. It is long only while every broker is active, wants to stay, and
// has half its session left, because timers are most of an idle node's CPU time.
func (l *liveness) interval(im *raftmeta.Image, now time.Time) time.Duration {
	for b := range im.Brokers() {
		s := l.sessions[b.ID]
		if _, _, due := s.verdict(b, now, l.timeout/2); due || s.wantShutdown || b.State != raftmeta.Active {
			return leadPoll
		}
	}
	return l.timeout / 8 // half of the gap that forgive treats as a pause
}

// forgive excludes the time during which this process was paused from each broker's session timeout. After a pause, the
// other brokers' heartbeats are still waiting in its sockets (replication.md 12).
func (l *liveness) forgive(now time.Time) {
	pause := now.Sub(l.looked)
	first := l.looked.IsZero()
	l.looked = now
	if first || pause <= l.timeout/4 {
		return
	}
	for _, s := range l.sessions {
		s.heard = s.heard.Add(pause)
		if s.heard.After(now) {
			s.heard = now
		}
	}
}

// verdict decides which command, if any, a broker's state calls for.
func (s *session) verdict(b *raftmeta.Broker, now time.Time, timeout time.Duration) (raftmeta.Command, string, bool) {
	silent := now.Sub(s.heard) > timeout
	fence := &raftmeta.FenceBroker{ID: b.ID, Epoch: b.Epoch}
	ready := s.beaten && !silent && !s.refused && !s.wantFence && !s.wantShutdown && !s.held && s.applied >= b.Epoch
	switch {
	case b.State == raftmeta.Fenced:
		if ready {
			return &raftmeta.ActivateBroker{ID: b.ID, Epoch: b.Epoch}, "ready", true
		}
	case s.refused:
		return fence, "refused", true
	case silent && !s.excused:
		return fence, "silent", true
	case b.State == raftmeta.ShuttingDown && ready: // it was sick, and only a fenced broker can be activated
		return fence, "recovered", true
	case b.State == raftmeta.Active && s.wantShutdown && (!s.patient || s.hasTurn):
		return &raftmeta.BeginShutdown{ID: b.ID, Epoch: b.Epoch}, "stopping", true
	case b.State == raftmeta.Active && s.beaten && s.wantFence:
		return fence, sickUnwell, true
	case b.State == raftmeta.Active && s.sick != "":
		return fence, s.sick, true
	}
	return nil, "", false
}
