package wire

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// handshakeTimeout bounds Options.Secure.
	handshakeTimeout = 10 * time.Second
	// loginTimeout bounds the time until a client has authenticated, if that is required.
	loginTimeout = 30 * time.Second
	// loginBytes limits the size of a frame before authentication.
	loginBytes = 64 << 10
	// maxGuests limits the connections that have not authenticated yet. One more closes the oldest from the address
	// that has the most.
	maxGuests = 2000
)

// beforeLogin reports whether an API may be used before authentication.
func beforeLogin(key int16) bool {
	return key == keyAPIVersions || key == int16(kmsg.SASLHandshake) || key == int16(kmsg.SASLAuthenticate)
}

// greet sets up the connection before the first frame.
func (c *conn) greet() *closeError {
	peer, end := c.secure()
	if end == nil && peer.Principal == "" && (c.port.LoginFirst || peer.LoginFirst) {
		c.receiveGuest()
	}
	return end
}

// secure calls Options.Secure for the connection.
func (c *conn) secure() (Peer, *closeError) {
	if c.port.Secure == nil {
		return Peer{}, nil
	}
	ctx, cancel := context.WithTimeout(c.readCtx, handshakeTimeout)
	defer cancel()
	nc, peer, err := c.port.Secure(ctx, c.nc)
	if err != nil {
		if end := c.stoppedOr(err); end.reason != closedError {
			return peer, end
		}
		return peer, &closeError{closedHandshake, err}
	}
	if peer.Gone != nil {
		context.AfterFunc(c.ctx, peer.Gone)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lastRead = time.Now()
	if c.stop != nil {
		return peer, c.stop
	}
	s := *c.session
	s.Tenant, s.Principal, s.Terms, s.Encrypted = peer.Tenant, peer.Principal, peer.Terms, nc != c.nc
	s.Ended = peer.Ended
	s.PeerEnded = peer.Ended
	c.session = &s
	c.published.Store(&s)
	if s.Encrypted {
		c.useLocked(nc)
	}
	return peer, nil
}

// CloseEnded closes the connections whose authentication has ended; see Session.Ended. It finds those that send no request.
func (s *Server) CloseEnded() {
	s.eachConn(func(c *conn) {
		if session := c.published.Load(); session != nil && session.Ended != nil && session.Ended() {
			c.stopReading(closing(closedNoLogin, "its user, token or certificate was revoked or has expired"))
		}
	})
}

// receiveGuest tightens the limits of a connection that must authenticate first.
func (c *conn) receiveGuest() {
	c.in.limit = min(c.in.limit, loginBytes)
	c.in.most = c.in.limit
	c.guest = time.AfterFunc(loginTimeout, func() {
		c.stopReading(closing(closedNoLogin, "no login within %v", loginTimeout))
	})
	if other := c.srv.addGuest(c); other != nil {
		other.stopReading(closing(closedNoLogin, "%d connections have yet to log in, most of them from %s", maxGuests, other.ip))
	}
}

// loginFrame handles a frame of a connection that has not authenticated yet, or is doing so with bare tokens. Other
// connections bypass it, because it would grow their goroutine's stack, which is slow to shrink.
func (c *conn) loginFrame(frame []byte) (end *closeError) {
	switch {
	case c.tokens != nil:
		end = c.token(frame)
	case beforeLogin(readHeader(frame).key):
		end = c.request(frame)
	default:
		end = closing(closedNoLogin, "%s came before authentication, which this port requires", kmsg.NameForKey(readHeader(frame).key))
	}
	if c.guest != nil && c.session.Principal != "" {
		c.admit()
	}
	return end
}

// admit lifts the limits after authentication.
func (c *conn) admit() {
	c.forgetGuest()
	c.in.limit, c.in.most = c.srv.o.MaxRequestBytes, c.srv.o.MaxRequestBytes
}

func (c *conn) forgetGuest() {
	if c.guest == nil {
		return
	}
	c.guest.Stop()
	c.guest = nil
	c.srv.mu.Lock()
	defer c.srv.mu.Unlock()
	delete(c.srv.guests, c)
}

// addGuest registers an unauthenticated connection. It returns the connection to evict to make room, if any.
func (s *Server) addGuest(c *conn) *conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.guests[c] = struct{}{}
	if len(s.guests) <= maxGuests {
		return nil
	}
	of := map[string]int{}
	for guest := range s.guests {
		of[guest.ip]++
	}
	var out *conn
	for guest := range s.guests {
		if out == nil || of[guest.ip] > of[out.ip] || of[guest.ip] == of[out.ip] && guest.id < out.id {
			out = guest
		}
	}
	delete(s.guests, out)
	return out
}

// Tokens passes the next frames to handle as bare tokens instead of requests. Request.Raw holds each token, and
// ReplyToken responds to it. Clients authenticate this way after version 0 of SaslHandshake. nil switches back to
// requests. Call it only inside Handle.
func (r *Request) Tokens(handle func(*Request)) {
	r.conn.tokens = handle
	r.conn.in.least = headerSize
	if handle != nil {
		r.conn.in.least = 0
	}
}

// token takes one bare frame.
func (c *conn) token(frame []byte) (end *closeError) {
	r := &Request{Session: c.session, ClientID: c.clientID, Raw: frame, Size: len(frame), Received: c.lastRead, conn: c}
	defer func() {
		if p := recover(); p != nil {
			end = c.panicked(r, p)
		}
	}()
	c.port.metrics.requestBytes.Add(float64(lengthSize + len(frame)))
	if end := c.enqueue(r); end != nil {
		return end
	}
	r.started = time.Now()
	c.tokens(r)
	if c.srv.o.Strict && c.in.cur.refs.Load() == 1 {
		poison(frame)
	}
	return nil
}

// ReplyToken responds to a bare token with another token.
func (r *Request) ReplyToken(token []byte) {
	if !r.claim("ReplyToken") {
		return
	}
	c := newChunk(lengthSize + len(token))
	b := append(append(c.b[:0], 0, 0, 0, 0), token...)
	setFrameLength(b, len(token))
	c.b = b
	r.reply, r.wireBytes, r.heapBytes = c, len(b), len(b)
	r.conn.publish(r)
}

// Last closes the connection after the response to this request, which may still be sent later.
func (r *Request) Last(reason error) {
	r.conn.stopReading(&closeError{closedByHandler, reason})
}
