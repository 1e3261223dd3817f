package cluster

import (
	"slices"
	"time"

	"github.com/chronik-stream/chronik/raftmeta"
)

// A broker that sends heartbeats may still be unable to work. The controller decides that from what all brokers say about
// themselves and their links, and the decision binds the controller too (replication.md 5.7). The danger is a false alarm, so a
// broker is at fault only if most brokers are healthy without it: if all are slow at once, nothing moves.

// The reasons for which a broker is sick, as labels of the metric of fencings.
const (
	sickUnwell      = "unwell"
	sickUnreachable = "unreachable"
)

const (
	// settleTime is how long a broker must have been active and heard before its links count, and how long the controller
	// waits after a fault of most brokers. When a network partition ends, links recover one by one, within pingTimeout.
	settleTime = pingTimeout + pingTick
	// firstHoldSessions is for how many session timeouts a fenced broker must be healthy before it returns. That time doubles up
	// to maxHold whenever it is fenced again within holdMemory, so that it cannot flap. A restart resets it.
	firstHoldSessions = 4
	maxHold           = 30 * time.Second
	holdMemory        = time.Minute
	// deafSessions is for how many session timeouts the controller doubts a silence that is probably its own fault, such as that
	// of most brokers while it still leads. The pings need that long to show it.
	deafSessions = 4
	// tooManySlowWrites takes 2 s to reach, so one sync of a second does not move the controller role.
	tooManySlowWrites = 4
)

// brokerView is what the controller knows of one broker.
type brokerView struct {
	id     int32
	epoch  int64
	health health
	alive  bool // it sends heartbeats or answers pings, and has loaded its logs
	active bool
	steady bool // it has been active and heard for settleTime
}

// clusterView is all brokers, as the controller self sees them.
type clusterView struct {
	self    int32
	brokers []brokerView
}

// link returns for how long a ping between two brokers is overdue, in the worse direction.
func link(a, b *brokerView) wait {
	return max(a.health.waitsFor(b.id, b.epoch), b.health.waitsFor(a.id, a.epoch))
}

// symptom returns what is wrong with a broker, or "".
func (v *clusterView) symptom(p *brokerView) string {
	switch {
	case p.health.Unwell != "":
		return sickUnwell
	case p.id == v.self && v.controllerIsCutOff(p), p.id != v.self && v.isCutOff(p):
		return sickUnreachable
	}
	return ""
}

// controllerIsCutOff reports whether the controller has lost its links to most brokers that are alive.
func (v *clusterView) controllerIsCutOff(self *brokerView) bool {
	alive, lost := 0, 0
	for i := range v.brokers {
		if other := &v.brokers[i]; other != self && other.alive {
			alive++
			if link(self, other).lost() {
				lost++
			}
		}
	}
	return self.steady && lost >= 2 && 2*lost > alive
}

// isCutOff reports whether a broker has lost its links to two others. One link is neither end's fault, but a broker cannot work
// without the one to the controller, over which it gets the metadata. That link must be lost for twice as long, by when it has
// shown whether the controller loses others too.
func (v *clusterView) isCutOff(p *brokerView) bool {
	lost := 0
	for i := range v.brokers {
		other := &v.brokers[i]
		switch waits := link(p, other); {
		case !waits.late() || !other.alive || p.active && !(p.steady && other.steady):
		case other.id == v.self && (!p.active || waits >= 2*lostTicks):
			return true
		case waits.lost() && other.active:
			lost++
		}
	}
	return lost >= 2
}

// stumbles reports whether a ping between a broker and an active one is late, but not lost. That shows packet loss or pauses,
// which may never last long enough to be a symptom.
func (v *clusterView) stumbles(p *brokerView) bool {
	return slices.ContainsFunc(v.brokers, func(other brokerView) bool {
		waits := link(p, &other)
		return waits.late() && !waits.lost() && other.alive && other.active
	})
}

// worksWithout reports whether most brokers show no sign of trouble if p is left out. Early signs count, because brokers
// notice a common fault at different times. Only a controller that is sick may count on brokers that it has fenced.
func (v *clusterView) worksWithout(p *brokerView) bool {
	able := func(other *brokerView) bool {
		well := other.alive && other.health.Unwell == "" && !other.health.Slow
		return other.id != p.id && well && (other.active || p.id == v.self || !p.active)
	}
	healthy := 0
	for i := range v.brokers {
		one := &v.brokers[i]
		cut := slices.ContainsFunc(v.brokers, func(other brokerView) bool {
			return link(one, &other).late() && able(&other) && other.active
		})
		if able(one) && !cut {
			healthy++
		}
	}
	return 2*healthy > len(v.brokers)
}

// controllerDelaysCommits reports whether the controller's disk is slow, while most brokers could commit metadata quickly without
// it. The leader appends each entry before it sends it, so every offset commit of the cluster waits for that disk several times.
// The others write right after it, and may look quick only because it has waited for a stall that they share. So any of their calls counts.
func (v *clusterView) controllerDelaysCommits() bool {
	slow, quick := false, 0
	for _, p := range v.brokers {
		if p.id == v.self {
			slow = p.health.SlowWrites >= tooManySlowWrites
		} else if p.alive && p.active && p.health.Condition == (Condition{}) {
			quick++
		}
	}
	return slow && 2*quick > len(v.brokers)
}

// diagnose decides for each session whether the broker is sick, whether it may return, and whether its silence counts.
func (l *liveness) diagnose(im *raftmeta.Image, now time.Time) {
	v := clusterView{self: l.self}
	for b := range im.Brokers() {
		v.brokers = append(v.brokers, l.examine(b, l.sessions[b.ID], now))
	}
	working := 0
	for i := range v.brokers {
		p := &v.brokers[i]
		s := l.sessions[p.id]
		s.sick = v.symptom(p)
		if p.active || s.sick != "" || s.refused || l.isQuiet(s, now) || v.stumbles(p) {
			s.wellSince = now
		}
		if s.sick != "" && !v.worksWithout(p) {
			s.sick, l.commonFault = "", now
		}
		if p.active && p.alive && p.health.Unwell == "" {
			working++
		}
		if p.active && slices.ContainsFunc(v.brokers, func(self brokerView) bool { return self.id == v.self && link(p, &self).late() }) {
			s.lateAt = now
		}
	}
	l.delaysCommits = v.controllerDelaysCommits()
	deaf := l.isDeaf(im, now)
	for _, p := range v.brokers {
		s := l.sessions[p.id]
		if p.active && now.Sub(l.commonFault) < settleTime { // it may only be the last to recover
			s.sick = ""
		}
		early := !p.active && now.Sub(s.heard) <= l.timeout && now.Sub(s.wellSince) < s.hold
		s.held = s.sick != "" || early && 2*working > len(v.brokers) && !isMissed(im, p.id)
		learning := !s.beaten && p.health.SlowWrites > 0 // it must store the new term before it knows where to send heartbeats
		s.excused = (deaf || learning || l.mayLosePackets(&v, &p, now)) && now.Sub(s.heard) <= deafSessions*l.timeout
	}
}

// isQuiet reports whether a broker has missed heartbeats, though perhaps not for a whole session.
func (l *liveness) isQuiet(s *session, now time.Time) bool { return now.Sub(s.heard) > l.timeout/2 }

// isDeaf reports whether the controller has lately missed heartbeats of most brokers that are not fenced.
func (l *liveness) isDeaf(im *raftmeta.Image, now time.Time) bool {
	serving, quiet := 0, 0
	for b := range im.Brokers() {
		s := l.sessions[b.ID]
		if b.State == raftmeta.Fenced {
			s.quietAt = time.Time{}
			continue
		}
		serving++
		if b.ID != l.self && l.isQuiet(s, now) {
			s.quietAt = now
		}
		if now.Sub(s.quietAt) < deafSessions*l.timeout {
			quiet++
		}
	}
	return l.sessions[l.self] != nil && quiet >= 2 && 2*quiet > serving
}

// mayLosePackets reports whether the controller may be to blame if it misses heartbeats of p: the other brokers reach p, and the
// controller's link to one of them has lately been slow too.
func (l *liveness) mayLosePackets(v *clusterView, p *brokerView, now time.Time) (may bool) {
	for _, other := range v.brokers {
		if other.id == p.id || other.id == v.self || !other.active {
			continue
		}
		if link(p, &other).late() {
			return false
		}
		may = may || now.Sub(l.sessions[other.id].lateAt) < delayTicks*pingTick
	}
	return may
}

// examine describes a broker, and keeps track of how long it has been active.
func (l *liveness) examine(b *raftmeta.Broker, s *session, now time.Time) brokerView {
	heard := s.beaten && now.Sub(s.heard) <= l.timeout
	p := brokerView{id: b.ID, epoch: b.Epoch, health: s.health, alive: heard, active: b.State == raftmeta.Active}
	if !heard {
		p.health, p.alive = l.pinged(b.ID, b.Epoch)
		s.heardSince = now
	}
	p.alive = p.alive && !s.wantFence
	switch {
	case p.active && s.activeSince.IsZero():
		s.activeSince = now
	case !p.active && !s.activeSince.IsZero():
		if now.Sub(s.activeSince) > holdMemory {
			s.hold = 0
		}
		s.hold = min(max(2*s.hold, firstHoldSessions*l.timeout), maxHold)
		s.activeSince = time.Time{}
	}
	p.steady = now.Sub(s.heardSince) >= settleTime && (b.ID == l.self || p.active && now.Sub(s.activeSince) >= settleTime)
	return p
}

// holdsLastReplica reports whether fencing a broker would leave a partition without a leader.
func holdsLastReplica(im *raftmeta.Image, broker int32) bool {
	for t := range im.AllTopics() {
		for i := range t.Partitions {
			p := &t.Partitions[i]
			canLead := func(id int32) bool { return isActive(im, id) && !slices.Contains(p.Unverified, id) }
			if p.Leader == broker && len(p.ISR) == 1 && !slices.ContainsFunc(p.ELR, canLead) {
				return true
			}
		}
	}
	return false
}

// isMissed reports whether a partition waits for a broker, to have a leader or enough replicas in sync.
func isMissed(im *raftmeta.Image, broker int32) bool {
	for t := range im.AllTopics() {
		for i := range t.Partitions {
			if slices.Contains(t.Partitions[i].ELR, broker) {
				return true
			}
		}
	}
	return false
}

func isActive(im *raftmeta.Image, id int32) bool {
	b, ok := im.Broker(id)
	return ok && b.State == raftmeta.Active
}
