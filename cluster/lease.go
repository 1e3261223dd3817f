package cluster

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Leased tells whether the controller can hardly have given to others what this broker has: it answered a
// heartbeat that was sent less than SessionTimeout ago, and it fences for silence no earlier than that after
// it heard the last one. A successor starts all sessions afresh, later still.
//
// It is for reads whose answer must not be outdated, by a broker that is cut off or was paused and does not
// know yet that others have taken over. Nothing that is written may depend on it: clocks may run at
// different rates, and an operator may move things at any time. Epochs decide who is right, this bounds for
// how long somebody can be wrong and not know (replication.md 1, 5.5).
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

// renew takes the controller's answer to a heartbeat that was sent at a time for what it says of the lease.
func (b *brokerState) renew(sent time.Time, resp *kmsg.BrokerHeartbeatResponse) {
	switch {
	case resp.ErrorCode != 0:
	case resp.IsFenced:
		b.leased.Store(nil)
	default:
		b.leased.Store(&sent)
	}
}
