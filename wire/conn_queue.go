package wire

import "time"

// enqueue reserves a request's position in the reply order. It fails if the connection was stopped after the request
// was read: the reply would never be written, so the request must not take effect.
func (c *conn) enqueue(r *Request) *closeError {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stop != nil {
		return c.stop
	}
	c.port.metrics.inFlight.Inc()
	if c.tail == nil {
		c.head = r
	} else {
		c.tail.next = r
	}
	c.tail = r
	c.count++
	c.bytes += int64(r.Size)
	c.current = r
	return nil
}

// publish marks a response as ready. It wakes the writer if the response is next in order, unless the reader is about
// to write it. That saves a goroutine switch for each request that is completed inside its handler.
func (c *conn) publish(r *Request) {
	r.took.Store(int64(time.Since(r.started)))
	c.mu.Lock()
	if c.closed || r.dropped {
		c.mu.Unlock()
		r.drop()
		return
	}
	r.ready = true
	c.readyBytes += r.wireBytes
	c.bytes += int64(r.heapBytes)
	if r.closing != nil {
		c.stopLocked(r.closing)
	}
	wake := c.head == r && c.current != r && !c.writing
	if wake && c.writerDone == nil {
		c.writerDone = make(chan struct{})
		go c.writeLoop()
	}
	c.mu.Unlock()
	if wake {
		select {
		case c.wakeWriter <- struct{}{}:
		default: // the writer is already signaled
		}
	}
}

// writeLoop is the writer goroutine; run waits for it.
func (c *conn) writeLoop() {
	defer close(c.writerDone)
	for {
		select {
		case <-c.wakeWriter:
			c.flush()
		case <-c.ctx.Done():
			return
		}
	}
}

func (c *conn) canWriteLocked() bool {
	return !c.writing && !c.closed && c.head != nil && c.head.ready
}

// flush writes the ready replies in order. If another goroutine is already writing, it leaves them to that one.
func (c *conn) flush() {
	c.mu.Lock()
	if !c.canWriteLocked() {
		c.mu.Unlock()
		return
	}
	c.writing = true
	for {
		batch, cut := c.takeLocked()
		if batch == nil && cut == nil {
			break
		}
		c.mu.Unlock()
		dropAll(cut)
		n, err := c.out.write(batch)
		now := time.Now()
		c.port.metrics.responseBytes.Add(float64(n))
		c.mu.Lock()
		c.forgetWrittenLocked(batch, now)
		c.mu.Unlock()
		dropAll(batch)
		if err != nil {
			c.abort(socketClosed(err)) // writing stays set, so nothing follows a half-written reply
			return
		}
		c.mu.Lock()
	}
	c.writing = false
	c.mu.Unlock()
}

// takeLocked removes the consecutive ready requests from the head of the queue. If one of them is a Close, the batch
// ends there, and it and all later requests are dropped; cut holds the dropped requests that had a response.
func (c *conn) takeLocked() (batch, cut *Request) {
	var last *Request
	for r := c.head; r != nil && r.ready && r.closing == nil; r = r.next {
		last = r
		c.readyBytes -= r.wireBytes
	}
	if last != nil {
		batch = c.head
		c.head, last.next = last.next, nil
	}
	if c.head == nil {
		c.tail = nil
	} else if c.head.ready && c.head.closing != nil {
		cut = c.cutLocked()
	}
	return batch, cut
}

func (c *conn) cutLocked() (answered *Request) {
	for r := c.head; r != nil; {
		next := r.next
		r.next = nil
		r.dropped = true
		c.count--
		c.port.metrics.inFlight.Dec()
		c.bytes -= int64(r.Size)
		c.allowed -= r.allowed
		if r.ready {
			c.readyBytes -= r.wireBytes
			c.bytes -= int64(r.heapBytes)
			r.next, answered = answered, r
		}
		r = next
	}
	c.head, c.tail = nil, nil
	c.signalSpaceLocked()
	return answered
}

// forgetWrittenLocked forgets requests whose replies were written, or failed to be.
func (c *conn) forgetWrittenLocked(batch *Request, now time.Time) {
	for r := batch; r != nil; r = r.next {
		c.count--
		c.port.metrics.inFlight.Dec()
		c.bytes -= int64(r.Size + r.heapBytes)
		c.allowed -= r.allowed
		if r.api != nil {
			c.port.metrics.apis[r.Key].observe(r, now)
		}
	}
	c.lastWrite = now
	c.signalSpaceLocked()
}

func (c *conn) signalSpaceLocked() {
	if !c.spaceWanted {
		return
	}
	c.spaceWanted = false
	select {
	case c.space <- struct{}{}:
	default:
	}
}

func dropAll(first *Request) {
	for r := first; r != nil; {
		next := r.next
		r.next = nil
		r.drop()
		r = next
	}
}
