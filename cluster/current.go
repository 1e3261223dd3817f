package cluster

import "time"

// knowledge is the controller's metadata index at the time that it responded to a heartbeat.
type knowledge struct {
	sent  time.Time // when the heartbeat was sent
	index uint64    // of the metadata log
}

// learn records the index from a heartbeat response. It takes effect once this node has applied that index.
func (n *Node) learn(k knowledge) {
	n.broker.learning.CompareAndSwap(nil, &k) // keep a pending earlier index, which will be reached sooner
}

// current returns when this node's metadata was last as new as the controller's, or nil if it never was. Neither a
// heartbeat response nor contact with the Raft leader is enough: after a network partition, a node gets both up to a
// second before Raft has caught it up. Until then it still believes that it leads partitions that other brokers have
// taken over.
func (n *Node) current() *time.Time {
	if k := n.broker.learning.Load(); k != nil && n.metadata().Image().Index() >= k.index && n.broker.learning.CompareAndSwap(k, nil) {
		n.broker.known.Store(&k.sent)
	}
	return n.broker.known.Load()
}

// MayBeFenced reports whether other brokers may have taken over this node's partitions: its metadata has not been known
// to be current for half a session. The controller may have received its last heartbeat slightly earlier.
func (n *Node) MayBeFenced() bool {
	at := n.current()
	return at == nil || n.o.Now().Sub(*at) > n.o.SessionTimeout/2
}

// MayBeStale reports whether this node may lack metadata that was committed more than a session ago. The lease alone does not
// rule that out: the controller can activate a returning broker before Raft has caught it up.
func (n *Node) MayBeStale() bool {
	if n.metadata().LedWithin(n.o.SessionTimeout) {
		return false
	}
	at := n.current()
	return at == nil || n.o.Now().Sub(*at) > n.o.SessionTimeout
}
