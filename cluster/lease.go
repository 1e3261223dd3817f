package cluster

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Leased reports whether the controller is very unlikely to have reassigned this broker's roles. The controller
// acknowledged a heartbeat that was sent less than SessionTimeout ago, and it fences a silent broker no sooner than
// SessionTimeout after its last heartbeat. A new controller restarts all sessions, which ends them even later.
//
// The lease guards reads that must not be stale on a broker that is partitioned or was paused, and does not yet know
// that other brokers have taken over. No write may depend on it: clocks may run at different rates, and an operator may
// move things at any time. Epochs ensure correctness; the lease only bounds how long a broker can be out of date
// without knowing it (replication.md 1, 5.5).
//
// The controller has the lease while most voters have recently accepted it as their leader. Raft's own state is not
// enough, because a paused controller is still the leader by that when it resumes.
func (n *Node) Leased() bool {
	if meta := n.metadata(); meta != nil && meta.LedWithin(n.o.SessionTimeout) {
		return true
	}
	sent := n.broker.leased.Load()
	return sent != nil && n.o.Now().Sub(*sent) < n.o.SessionTimeout
}

// renew updates the lease from the controller's response to the heartbeat sent at the given time.
func (b *brokerState) renew(sent time.Time, resp *kmsg.BrokerHeartbeatResponse) {
	switch {
	case resp.ErrorCode != 0:
	case resp.IsFenced:
		b.leased.Store(nil)
	default:
		b.leased.Store(&sent)
	}
}
