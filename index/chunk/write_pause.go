package chunk

import "time"

// enoughToWrite is the number of unwritten documents that is worth a file without waiting for more.
const enoughToWrite = 500

// Bleve removes merged segments only after a write during which the index did not change, and a write of several
// batches always changes it. So each run of pauses is followed by a few writes without one.
const pausedWrites, promptWrites = 8, 3

// writePause holds back Bleve's persister after each write, so that small batches share a file. Each file costs several
// syncs and a merge. Bleve's own pause is unsuitable, because the merger can end it and a caller that waits for the disk
// cannot.
type writePause struct {
	length time.Duration
	ended  chan struct{} // holds a token if the current or the next pause is to end at once
	writes int           // used only by the persister
}

func newWritePause(length time.Duration) writePause {
	return writePause{length: length, ended: make(chan struct{}, 1)}
}

func (p *writePause) wait() {
	turn := p.writes % (pausedWrites + promptWrites)
	p.writes++
	if turn >= pausedWrites {
		return
	}
	select {
	case <-p.ended:
	case <-time.After(p.length):
	}
}

// end lets the persister write all batches that were applied before the call.
func (p *writePause) end() {
	select {
	case p.ended <- struct{}{}:
	default:
	}
}
