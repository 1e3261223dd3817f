package wire

// Poll is a request that waits for data, and may be completed without any.
type Poll interface {
	// Interrupt ends the wait. It must not block, and has no effect once the request has a response.
	Interrupt()
}

// SetPoll lets later requests of the connection interrupt this one. Only inside Handle.
func (r *Request) SetPoll(p Poll) { r.poll = p }

// InterruptPolls interrupts the connection's pending polls, whose responses must precede this request's. Call it only
// inside Handle.
func (r *Request) InterruptPolls() {
	var polls []Poll
	r.conn.mu.Lock()
	for queued := r.conn.head; queued != nil; queued = queued.next {
		if queued.poll != nil && !queued.ready {
			polls = append(polls, queued.poll)
		}
	}
	r.conn.mu.Unlock()
	for _, p := range polls {
		p.Interrupt()
	}
}
