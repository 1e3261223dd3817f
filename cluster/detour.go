package cluster

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
)

// A link is broken if one of its ends cannot reach the other, while a third node works with both. Neither end is at fault, so
// neither is fenced. Calls go through the third node, and a leader stops waiting for its follower at the other end
// (replication.md 5.7).

// thirdLocked returns a node that works with both this node and p, or nil.
func (n *Node) thirdLocked(p *pinged) (third *pinged) {
	self := n.broker.currentEpoch()
	for _, other := range n.pings.peers {
		worksWithSelf := !other.late() && n.isFresh(other) && !other.health.waitsFor(n.o.NodeID, self).late()
		missedByPeer := n.isFresh(p) && p.health.waitsFor(other.broker, other.epoch).late()
		worksWithPeer := !missedByPeer && !other.health.waitsFor(p.broker, p.epoch).late()
		works := other != p && worksWithSelf && worksWithPeer
		if works && (third == nil || other.broker < third.broker) {
			third = other
		}
	}
	return third
}

// BrokenLinks returns the brokers, in order, whose link with this node is broken in either direction. A link does not count while one
// of its ends is unwell, which explains it.
func (n *Node) BrokenLinks() (brokers []int32) {
	if n.health().Unwell != "" {
		return nil
	}
	self := n.broker.currentEpoch()
	n.pings.mu.Lock()
	defer n.pings.mu.Unlock()
	for _, p := range n.pings.peers {
		lostSelf := n.isFresh(p) && p.health.waitsFor(n.o.NodeID, self).lost()
		unwell := n.isFresh(p) && p.health.Unwell != ""
		if (p.lost() || lostSelf) && !unwell && n.thirdLocked(p) != nil {
			brokers = append(brokers, p.broker)
		}
	}
	slices.Sort(brokers)
	return brokers
}

// chooseRoutesLocked ends the calls that are waiting on a link that has broken, so that their callers can retry.
func (n *Node) chooseRoutesLocked() {
	for _, p := range n.pings.peers {
		switch {
		case p.lost() && n.thirdLocked(p) != nil:
			p.endDirect()
		case p.direct.Err() != nil:
			p.direct, p.endDirect = context.WithCancel(context.Background())
		}
	}
}

// route describes how to call a broker.
type route struct {
	broker int32
	via    string          // peer address of the third node; empty for a direct call
	direct context.Context // ends when a direct call has become pointless
}

func (n *Node) routeTo(address string) route {
	n.pings.mu.Lock()
	defer n.pings.mu.Unlock()
	for _, p := range n.pings.peers {
		if p.address != address {
			continue
		}
		if p.direct.Err() == nil {
			return route{direct: p.direct}
		}
		if third := n.thirdLocked(p); third != nil && p.lost() {
			return route{broker: p.broker, via: third.address}
		}
	}
	return route{direct: context.Background()}
}

// callAround is call, through a third node if the link is broken. The methods of the Raft group always go directly: a node
// that the controller cannot reach does not get the metadata, so it must not seem healthy.
func (n *Node) callAround(ctx context.Context, address string, method Method, body []byte) ([]byte, error) {
	lane := n.lane(method)
	if method < MethodLogEnd {
		return n.call(ctx, lane, address, method, body)
	}
	r := n.routeTo(address)
	if r.via != "" {
		header := binary.BigEndian.AppendUint32([]byte{byte(method)}, uint32(r.broker))
		return n.call(ctx, lane, r.via, methodForward, append(header, body...))
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(r.direct, cancel)()
	return n.call(ctx, lane, address, method, body)
}

// forwardHeader is the size of what precedes the body in methodForward: the method, and the broker's id int32.
const forwardHeader = 5

// serveForward makes a call for another node, and never forwards it again.
func (n *Node) serveForward(ctx context.Context, body []byte) ([]byte, error) {
	if len(body) < forwardHeader || Method(body[0]) == methodForward {
		return nil, fmt.Errorf("%w: not a call to forward", ErrRefused)
	}
	method, broker := Method(body[0]), int32(binary.BigEndian.Uint32(body[1:]))
	address, known := n.PeerAddress(broker)
	if !known {
		return nil, errProbe
	}
	return n.call(ctx, n.lane(method), address, method, body[forwardHeader:])
}
