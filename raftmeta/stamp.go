package raftmeta

import "fmt"

// stamp identifies an entry by the incarnation of the broker that proposed it, and by a sequence number.
//
// A broker that does not learn an entry's outcome still sends the next one, and the old entry may arrive last. An offset
// commit of 10 after an acknowledged 20 would then move the group backward (I42). So the metadata records the last
// sequence of each incarnation, and ignores an entry that arrives after a later one, or after a new registration of its
// broker. Its proposer has either been told that the outcome is unknown, or is dead.
//
// Two kinds of entries have no stamp: those of an unregistered broker, and the controller's own, which are never
// forwarded. Their commands have their own preconditions, or are idempotent.
type stamp struct {
	broker   int32
	epoch    int64  // broker epoch of the proposer
	sequence uint64 // from 1 on; 0 is no stamp
}

func (s *stamp) fields(c *coder) {
	c.int32(&s.broker)
	c.int64(&s.epoch)
	c.uint64(&s.sequence)
	if c.decoding && c.err == nil && s.sequence == 0 {
		c.corrupt("entry number 0")
	}
}

func (s stamp) String() string {
	return fmt.Sprintf("%d of broker %d in epoch %d", s.sequence, s.broker, s.epoch)
}

// admit records an entry's stamp, or returns false if the entry is superseded.
func (e *edit) admit(s stamp) bool {
	if s.sequence == 0 {
		return true
	}
	b, err := e.currentBroker(s.broker, s.epoch)
	if err != nil || s.sequence <= e.sequence(b.ID) {
		return false
	}
	e.putSequence(b.ID, s.sequence)
	return true
}

// SetProposer sets this process's broker ID and epoch, with which its entries are stamped from now on. Without it,
// proposals with an unknown outcome can be reordered.
func (n *Node) SetProposer(broker int32, epoch int64) { n.proposals.setProposer(broker, epoch) }

func (p *proposals) setProposer(broker int32, epoch int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.last.broker != broker || p.last.epoch != epoch { // an incarnation's sequence never restarts
		p.last = stamp{broker: broker, epoch: epoch}
	}
}

// nextStamp returns the stamp for a new entry. A retried entry keeps its stamp.
func (p *proposals) nextStamp() stamp {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.last.epoch != 0 {
		p.last.sequence++
	}
	return p.last
}
