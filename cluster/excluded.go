package cluster

import (
	"errors"
	"fmt"
	"time"

	"github.com/chronik-stream/chronik/raftmeta"
)

// exclusion is the word of the controller, or of a node in touch with it, that this broker is not active. A node whose disk or
// link has failed learns it only this way, because it gets no more metadata.
type exclusion struct {
	index        uint64 // of the metadata log
	since, heard time.Time
}

// noteExclusion ignores that a broker is not active while it starts or stops.
func (n *Node) noteExclusion(index uint64) {
	if !n.broker.wantsToServe() {
		return
	}
	now := n.o.Now()
	next := exclusion{index, now, now}
	if e, _ := n.exclusion(); e != nil {
		next.index, next.since = max(index, e.index), e.since
	}
	n.broker.exclusion.Store(&next)
}

// exclusion returns nil unless the cluster is known to work without this broker. The knowledge expires, so no node stays
// excluded while the cluster has no controller. stale means that this node's own metadata does not show the exclusion yet.
func (n *Node) exclusion() (_ *exclusion, stale bool) {
	e := n.broker.exclusion.Load()
	if e == nil || n.o.Now().Sub(e.heard) >= pingFresh {
		return nil, false
	}
	im := n.metadata().Image()
	self, ok := im.Broker(n.o.NodeID)
	active := ok && self.State == raftmeta.Active
	if active && im.Index() >= e.index {
		return nil, false
	}
	return e, active
}

// Excluded returns an error, with the cause, while the controller has taken this broker out of service and the other nodes work
// without it.
func (n *Node) Excluded() error {
	if e, _ := n.exclusion(); e == nil {
		return nil
	}
	const excluded = "the cluster works without this node"
	if cause := n.Unwell(); cause != "" {
		return fmt.Errorf("%s, because %s", excluded, cause)
	}
	return errors.New(excluded + " until it has been healthy for a while")
}

// Unwell returns why this broker cannot work, or "". Unreachable brokers are its own problem only once it is excluded.
func (n *Node) Unwell() string {
	own := n.health()
	if e, _ := n.exclusion(); own.Unwell != "" || e == nil {
		return own.Unwell
	}
	var cut []int32
	for b := range n.metadata().Image().Brokers() {
		theirs, _ := n.pingedHealth(b.ID, b.Epoch)
		waits := max(own.waitsFor(b.ID, b.Epoch), theirs.waitsFor(n.o.NodeID, n.broker.currentEpoch()))
		if b.State == raftmeta.Active && waits.lost() {
			cut = append(cut, b.ID)
		}
	}
	switch {
	case len(cut) > 1:
		return causeUnreachable
	case len(cut) == 1:
		return fmt.Sprint("it cannot exchange data with node ", cut[0])
	}
	return ""
}

const causeUnreachable = "it cannot exchange data with the other nodes"
