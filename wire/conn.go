package wire

import (
	"context"
	"errors"
	"net"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Ready replies are written once they reach coalesceBytes, even if more requests are buffered.
const coalesceBytes = 32 << 10

// conn is one connection. Its reader goroutine reads requests, calls the handlers, and writes the replies that are
// ready when it would otherwise wait. Its writer goroutine, started by the first reply that was not made inside Handle,
// writes the replies that become ready later. The goroutine that writes sets writing, and continues until no reply is
// ready.
type conn struct {
	srv  *Server
	port *servedPort // the port that accepted it
	nc   net.Conn
	ip   string
	id   uint64 // Session.ConnID

	ctx    context.Context // of requests
	cancel context.CancelFunc
	// readCtx ends when nothing more is to be read; ctx ends later, or with it.
	readCtx    context.Context
	cancelRead context.CancelFunc

	published atomic.Pointer[Session] // a recent session, for other goroutines; may be nil

	// These belong to the reader goroutine.
	session  *Session
	in       *frameReader
	lastRead time.Time
	muted    time.Time      // nothing is read until this time; see Request.Throttle
	deadline time.Time      // of reads, as last set by the reader
	clientID string         // of the last request
	good     bool           // a valid request has arrived
	used     bool           // a request other than ApiVersions has arrived
	guest    *time.Timer    // closes the connection unless it authenticates; nil if it has, or need not
	tokens   func(*Request) // handles the next frames, which are not requests; see Request.Tokens
	endTurn  func(int64)    // for the current request, if it is large; see budget.Turns
	turnUsed int64          // that request's memory, which another goroutine may release before the time slice ends
	activeAt time.Time      // see noteActive

	out replyWriter // owned by the goroutine that set writing

	space      chan struct{} // signals the reader to check the queue again; capacity 1
	wakeWriter chan struct{} // capacity 1
	writerDone chan struct{} // nil until the writer goroutine exists, closed when it ended

	mu          sync.Mutex // guards the fields below, and the queue's fields in Request
	head, tail  *Request   // requests that were read and are not being written yet, oldest first
	count       int        // number of queued requests, including those being written
	bytes       int64      // memory of those requests and their replies
	allowed     int64      // the part of connAllowance that those requests hold
	readyBytes  int        // size of the replies that wait to be written
	current     *Request   // the request inside Handle, whose reply the reader will write
	writing     bool
	spaceWanted bool        // the reader waits for space
	stop        *closeError // nothing more is read
	closed      bool        // nothing more is written
	lastWrite   time.Time
}

func newConn(s *Server, nc net.Conn, ip string, id uint64, p *servedPort) *conn {
	c := &conn{
		srv: s, port: p, nc: nc, ip: ip, id: id,
		session: &Session{
			Listener: p.Listener, RemoteAddr: nc.RemoteAddr(), LocalAddr: nc.LocalAddr(), ConnID: id,
		},
		lastRead:   time.Now(),
		space:      make(chan struct{}, 1),
		wakeWriter: make(chan struct{}, 1),
	}
	c.ctx, c.cancel = context.WithCancel(s.ctx)
	c.readCtx, c.cancelRead = context.WithCancel(c.ctx)
	c.useLocked(nc)
	return c
}

// useLocked makes nc the connection to read from and write to.
func (c *conn) useLocked(nc net.Conn) {
	o := &c.srv.o
	c.nc = nc
	c.in = newFrameReader(nc, c.srv.budget, c, o.FirstRequestBytes, o.MaxRequestBytes, o.Strict)
	c.in.spare = c.srv.spare
	c.out = replyWriter{nc: nc, raw: c.in.raw, timeout: o.WriteTimeout}
}

// run is the reader goroutine. When it returns, the connection has no goroutine and no buffer left.
func (c *conn) run() {
	end := c.greet()
	if end == nil {
		end = c.readLoop()
	}
	c.finish(end)
}

// finish is separate from run, to keep the stack of an idle connection small.
func (c *conn) finish(end *closeError) {
	c.forgetGuest()
	c.stopReading(end)
	c.srv.logClosed(c, end) // logged before the peer sees the close, so that its connections are logged in order
	if end.reason == closedShutdown && !c.used {
		reset(c.nc)
	} else if end.reason.closesNormally() {
		c.drain(end.reason == closedShutdown)
		linger(c.nc, end.reason == closedShutdown)
	}
	c.abort(end)
	c.mu.Lock()
	writerDone := c.writerDone
	c.mu.Unlock()
	if writerDone != nil {
		<-writerDone
	}
	c.in.close()
	c.port.metrics.inFlight.Sub(float64(c.count)) // no other goroutine uses c anymore
	c.port.metrics.closed[end.reason].Inc()
}

func (c *conn) readLoop() *closeError {
	for {
		if end := c.beforeRead(); end != nil {
			return end
		}
		if !c.muted.IsZero() {
			c.rest()
			continue
		}
		frame, err := c.in.next()
		if err != nil {
			return c.stoppedOr(err)
		}
		if c.guest != nil || c.tokens != nil {
			if end := c.loginFrame(frame); end != nil {
				return end
			}
			continue
		}
		if end := c.request(frame); end != nil {
			return end
		}
	}
}

// beforeRead runs before the next request is read, or taken from the buffer. It writes the ready replies, unless they
// are small and more requests are coming, and waits while the connection has too much in flight. It returns a reason if
// reading must stop.
func (c *conn) beforeRead() *closeError {
	for {
		c.mu.Lock()
		c.current = nil
		end := c.stop
		full := c.count >= c.srv.o.MaxInFlight || c.bytes >= c.srv.o.MaxInFlightBytes
		waits := full || end != nil || !c.muted.IsZero() || !c.in.hasFrame()
		flush := c.canWriteLocked() && (waits || c.readyBytes >= coalesceBytes)
		c.spaceWanted = full
		c.mu.Unlock()
		switch {
		case flush:
			c.flush()
		case end != nil:
			return end
		case full:
			c.waitSpace()
		default:
			return nil
		}
	}
}

// waitSpace waits until a reply has been written. The handlers' own deadlines bound the wait.
func (c *conn) waitSpace() {
	select {
	case <-c.space:
	case <-c.readCtx.Done():
	}
}

// request handles one frame. It first reserves the request's place in the order of replies.
func (c *conn) request(frame []byte) (end *closeError) {
	h := readHeader(frame)
	r := &Request{
		Session: c.session, Key: h.key, Version: h.version, CorrelationID: h.correlationID,
		Size: len(frame), Received: c.lastRead, conn: c, tenant: c.session.Tenant,
	}
	defer func() {
		if c.endTurn != nil {
			c.endTurn(c.turnUsed)
			c.endTurn = nil
		}
		if p := recover(); p != nil {
			end = c.panicked(r, p)
		}
	}()
	c.port.metrics.requestBytes.Add(float64(lengthSize + len(frame)))
	if expires := c.session.Expires; !expires.IsZero() && c.lastRead.After(expires) && !beforeLogin(h.key) {
		return closing(closedNoLogin, "%s came after the login had expired", kmsg.NameForKey(h.key))
	}
	if c.session.Ended != nil && c.session.Ended() {
		return closing(closedNoLogin, "%s came after the user, token or certificate was revoked or had expired", kmsg.NameForKey(h.key))
	}
	api := c.srv.lookup(h.key)
	if api == nil || h.version < api.Min || h.version > api.Max {
		return c.unserved(r, api, frame)
	}
	clientID, body, err := h.readRest(frame)
	c.named(r, clientID)
	if err != nil {
		return r.rejected(closedBadRequest, err)
	}
	if end := r.decode(&api.API, body); end != nil {
		return end
	}
	if !c.good {
		c.welcome(r)
	}
	c.used = c.used || h.key != int16(kmsg.ApiVersions)
	c.noteActive(r)
	r.api = api
	if end := c.enqueue(r); end != nil {
		r.drop()
		return end
	}
	if api.Waits {
		c.flush()
	}
	r.started = time.Now()
	api.Handle(r)
	if c.srv.o.Strict && c.in.cur.refs.Load() == 1 {
		poison(frame)
	}
	return nil
}

// decode checks the body, reserves the memory that the request needs, and sets Body or Raw.
func (r *Request) decode(api *API, body []byte) *closeError {
	size, err := checkBody(r.Key, r.Version, body)
	if err != nil {
		return r.rejected(closedBadRequest, err)
	}
	memory := api.memoryFor(size) + int64(len(r.ClientID))
	if memory >= largeRequestBytes && r.abandoned() {
		return r.rejected(closedByClient, errAbandoned)
	}
	if err := r.Await(memory); err != nil {
		return r.rejected(closedNoMemory, err) // an error response would need the decoded request
	}
	if api.Raw {
		r.Raw = body
		return nil
	}
	r.Body = kmsg.RequestForKey(r.Key)
	r.Body.SetVersion(r.Version)
	if err := r.Body.ReadFrom(body); err != nil {
		return r.rejected(closedBadRequest, err)
	}
	return nil
}

// rejected returns the closeError for a request that was rejected before its handler.
func (r *Request) rejected(reason closeReason, err error) *closeError {
	r.drop()
	return closing(reason, "%s v%d from client %q: %w", kmsg.NameForKey(r.Key), r.Version, r.ClientID, err)
}

// named sets the request's client ID. It reuses the connection's string, because the ID rarely changes.
func (c *conn) named(r *Request, clientID []byte) {
	if c.clientID != string(clientID) {
		c.clientID = string(clientID)
	}
	r.ClientID = c.clientID
}

// welcome lifts the limits that apply before the first valid request.
func (c *conn) welcome(r *Request) {
	c.good = true
	if c.guest == nil {
		c.in.limit = c.srv.o.MaxRequestBytes
	}
	s := *c.session
	s.ClientID = r.ClientID
	r.Session, c.session = &s, &s
}

// unserved handles a request whose key or version is not served. It responds if the client could understand a response,
// and otherwise closes the connection, as Kafka does. It does not parse the body.
func (c *conn) unserved(r *Request, api *servedAPI, frame []byte) *closeError {
	clientID, _, _ := header{key: r.Key, version: r.Version}.readRest(frame)
	c.named(r, clientID)
	resp := unservedResponse(r.Key, r.Version, api)
	c.port.metrics.unsupported.Inc()
	if resp == nil {
		return closing(closedUnsupported, "api key %d (%s) version %d from client %q is not served",
			r.Key, kmsg.NameForKey(r.Key), r.Version, r.ClientID)
	}
	c.srv.logUnserved(c, r)
	if end := c.enqueue(r); end != nil {
		return end
	}
	r.started = time.Now()
	r.answer(resp)
	return nil
}

// panicked closes the connection after a panic in a handler. Earlier requests still get their replies.
func (c *conn) panicked(r *Request, p any) *closeError {
	if v, ok := p.(violation); ok {
		panic(v)
	}
	c.port.metrics.panics.Inc()
	c.srv.noteBug()
	c.srv.o.Logger.Error("panic in a handler", "api", kmsg.NameForKey(r.Key), "version", r.Version,
		"client", r.ClientID, "remote", c.session.RemoteAddr, "panic", p, "stack", string(debug.Stack()))
	end := closing(closedByPanic, "panic in the handler of %s: %v", kmsg.NameForKey(r.Key), p)
	if r.claimed.CompareAndSwap(false, true) {
		r.closing = end
		c.publish(r)
	}
	return end
}

// drain waits until the replies to all requests read so far are written, or the connection closes. Shutdown ends the
// wait at its deadline.
func (c *conn) drain(byShutdown bool) {
	var expired <-chan time.Time
	if !byShutdown {
		t := time.NewTimer(c.srv.o.WriteTimeout)
		defer t.Stop()
		expired = t.C
	}
	for {
		c.mu.Lock()
		c.current = nil
		done, flush := c.count == 0 || c.closed, c.canWriteLocked()
		c.spaceWanted = true
		c.mu.Unlock()
		if done {
			return
		}
		if flush {
			c.flush()
			continue
		}
		select {
		case <-c.space:
		case <-c.ctx.Done():
			return
		case <-expired:
			return
		}
	}
}

// stopReading makes the reader end as soon as it has returned from the handler it may be in.
func (c *conn) stopReading(end *closeError) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stopLocked(end)
}

func (c *conn) stopLocked(end *closeError) {
	if c.stop != nil {
		return
	}
	c.stop = end
	c.cancelRead()
	c.interruptLocked()
}

// stoppedOr returns the reason why reading was stopped, or else a closeError for err.
func (c *conn) stoppedOr(err error) *closeError {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stop != nil {
		return c.stop
	}
	return socketClosed(err)
}

// abort closes the connection immediately. Queued replies and future ones are dropped.
func (c *conn) abort(end *closeError) {
	c.mu.Lock()
	if c.closed {
		c.mu.Unlock()
		return
	}
	c.closed = true
	c.stopLocked(end)
	nc, dropped := c.nc, c.head
	c.head, c.tail = nil, nil
	var ready []*Request
	for r := dropped; r != nil; r = r.next {
		if r.ready {
			ready = append(ready, r)
		}
	}
	c.mu.Unlock()
	c.cancel()
	if end.reason == resetByHandler {
		reset(nc)
	}
	if err := nc.Close(); err != nil && !errors.Is(err, net.ErrClosed) {
		c.srv.o.Logger.Debug("close of a connection failed", "remote", c.session.RemoteAddr, "err", err)
	}
	for _, r := range ready {
		r.drop()
	}
}
