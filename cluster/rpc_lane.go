package cluster

import "time"

// lane holds the resources that calls of one kind share, on both ends. Separate lanes keep a call from blocking one
// that it waits for: an enrollment waits for markers, and both wait for the metadata. The broker's other calls may take
// as long as a search.
type lane struct {
	links   *linkPool
	serving *gate
	timeout time.Duration // of a call whose context does not end earlier, and of its handler
}

const (
	// linksPerPeer is how many calls to one node can be in flight at once. Further calls wait.
	linksPerPeer       = 4
	brokerLinksPerPeer = 32
	txnLinksPerPeer    = 64
	// maxServing bounds the calls that are handled at once. Further callers are asked to retry.
	maxServing = 256
	// callTimeout is longer than an election plus a commit, so that a call can outlast a leader change.
	callTimeout = 15 * time.Second
	// brokerCallTimeout is a backstop. The broker sets its own deadlines, up to search.max.timeout.
	brokerCallTimeout = 15 * time.Minute
)

func newLane(peers *Peers, linksPerPeer int, timeout time.Duration) lane {
	return lane{links: newLinkPool(peers, linksPerPeer), serving: newGate(maxServing), timeout: timeout}
}

func (l *lane) close() {
	l.links.close()
	l.serving.close()
}

// lane returns the lane that a method uses.
func (n *Node) lane(m Method) *lane {
	switch {
	case m >= MethodOfBroker:
		return &n.brokerCalls
	case m == MethodEnrol:
		return &n.enrolments
	case m == MethodMarkers:
		return &n.markers
	case m == MethodProduce:
		return &n.produces
	}
	return &n.calls
}
