package cluster

import "time"

// lane is what calls of one kind share, on both ends. No call may be in the way of one that it waits for: an enrolment waits for
// markers, and both for the metadata. What else the broker asks of others may take as long as a search.
type lane struct {
	links   *linkPool
	serving *gate
	timeout time.Duration // of a call whose context does not end earlier, and of its handler
}

const (
	// linksPerPeer is how many calls to one node can be on their way at once; more wait for their turn.
	linksPerPeer       = 4
	brokerLinksPerPeer = 32
	txnLinksPerPeer    = 64
	// maxServing bounds the calls that are handled at once; more are told to come again.
	maxServing = 256
	// callTimeout is longer than an election and a commit, so that an answer is worth waiting for.
	callTimeout = 15 * time.Second
	// brokerCallTimeout is for calls that forgot a deadline: the broker has its own, up to search.max.timeout.
	brokerCallTimeout = 15 * time.Minute
)

func newLane(peers *Peers, linksPerPeer int, timeout time.Duration) lane {
	return lane{links: newLinkPool(peers, linksPerPeer), serving: newGate(maxServing), timeout: timeout}
}

func (l *lane) close() {
	l.links.close()
	l.serving.close()
}

// lane is the one that a method uses.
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
