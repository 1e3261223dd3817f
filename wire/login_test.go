package wire

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func handshakeAPI(handle func(*Request)) API { return API{Key: 17, Max: 1, Handle: handle} }

// startGuarded starts a server that serves heartbeats only to authenticated clients. Authentication takes a handshake.
func startGuarded(t *testing.T, o Options) *testServer {
	t.Helper()
	o.LoginFirst, o.Strict = true, true
	return startServer(t, o, heartbeatAPI(echo), handshakeAPI(func(r *Request) {
		if r.Body.(*kmsg.SASLHandshakeRequest).Mechanism == "right" {
			r.UpdateSession(func(s *Session) { s.Principal = "User:alice" })
		}
		r.Reply(kmsg.NewPtrSASLHandshakeResponse())
	}))
}

func handshakeRequest(mechanism string) *kmsg.SASLHandshakeRequest {
	req := kmsg.NewPtrSASLHandshakeRequest()
	req.Version, req.Mechanism = 1, mechanism
	return req
}

func TestNothingIsServedBeforeALogin(t *testing.T) {
	s := startGuarded(t, Options{})
	c := s.dial()
	c.send(heartbeats(0, 1))
	c.closed()

	c = s.dial() // a graceful close: the response to the allowed request comes first
	c.send(append(frame(handshakeRequest("wrong"), 0), heartbeats(1, 2)...))
	c.receive(handshakeRequest(""), 0)
	c.closed()

	c = s.dial()
	c.send(append(frame(handshakeRequest("right"), 0), heartbeats(1, 3)...))
	c.receive(handshakeRequest(""), 0)
	c.expectEcho(1, 3)

	c = s.dial() // a Produce may be large if authentication is not required
	c.send([]byte{0, 2, 0, 0, 0, 0, 0, 9, 0, 0, 0, 0})
	c.closed()
	s.finish()
	if got := metricValue(s.metrics.closed[closedNoLogin]); got != 2 {
		t.Errorf("%v connections were closed for want of a login, want 2", got)
	}
}

// TestGuestsMakeRoom checks that, with too many unauthenticated connections, only the oldest is closed.
func TestGuestsMakeRoom(t *testing.T) {
	s := newTestServer(t, Options{LoginFirst: true}, heartbeatAPI(echo))
	guest := func(ip string, id uint64) *conn { return &conn{ip: ip, id: id} }
	if s.addGuest(guest("quiet", 1)) != nil {
		t.Fatal("the first one has to go")
	}
	for id := range uint64(maxGuests - 1) {
		if s.addGuest(guest("loud", 2+id)) != nil {
			t.Fatalf("%d have to make room", id)
		}
	}
	if out := s.addGuest(guest("new", 5000)); out == nil || out.id != 2 || len(s.guests) != maxGuests {
		t.Errorf("%+v makes room", out)
	}
}

func TestBareTokens(t *testing.T) {
	s := startServer(t, Options{Strict: true}, heartbeatAPI(echo), handshakeAPI(func(r *Request) {
		r.Tokens(func(r *Request) {
			if len(r.Raw) == 0 {
				r.Tokens(nil)
			}
			r.ReplyToken(append([]byte("got "), r.Raw...))
		})
		r.Reply(kmsg.NewPtrSASLHandshakeResponse())
	}))
	c := s.dial()
	c.send(frame(handshakeRequest(""), 0))
	c.receive(handshakeRequest(""), 0)
	for _, token := range []string{"a", "a longer one", ""} {
		c.send(append(binary.BigEndian.AppendUint32(nil, uint32(len(token))), token...))
		answer := make([]byte, lengthSize+4+len(token))
		if _, err := io.ReadFull(c.nc, answer); err != nil || string(answer[lengthSize:]) != "got "+token {
			t.Fatalf("%q is answered with %q, %v", token, answer, err)
		}
	}
	c.send(heartbeats(7, 8))
	c.expectEcho(7, 8)
}

// TestLastResponse checks that the last response may be late, and that no later request is served.
func TestLastResponse(t *testing.T) {
	col := newCollector()
	s := startServer(t, Options{Strict: true}, heartbeatAPI(func(r *Request) {
		r.Last(errors.New("enough"))
		col.handle(r)
	}))
	c := s.dial()
	c.send(heartbeats(0, 2))
	r := col.next(t)
	time.AfterFunc(20*time.Millisecond, func() { echo(r) })
	c.expectEcho(0, 1)
	c.closed()
	if len(col.each) != 0 {
		t.Error("the next request was handled")
	}
}

func TestSecureMeetsAConnectionFirst(t *testing.T) {
	s := startGuarded(t, Options{Secure: func(ctx context.Context, nc net.Conn) (net.Conn, Peer, error) {
		var first [1]byte
		if _, err := io.ReadFull(nc, first[:]); err != nil {
			return nil, Peer{}, err
		}
		switch first[0] {
		case 'a':
			return nc, Peer{Principal: "User:alice"}, nil
		case 'w':
			return struct{ net.Conn }{nc}, Peer{Principal: "User:alice"}, nil // as with TLS, there is no descriptor to read from
		case 's':
			<-ctx.Done()
			return nil, Peer{}, ctx.Err()
		}
		return nil, Peer{}, errors.New("nobody")
	}})
	for _, first := range []string{"a", "w"} {
		c := s.dial()
		c.send([]byte(first))
		c.send(heartbeats(0, 3))
		c.expectEcho(0, 3)
	}
	c := s.dial()
	c.send([]byte("x"))
	c.closed()
	slow := s.dial()
	slow.send([]byte("s")) // and the shutdown does not wait for it
	s.finish()
}
