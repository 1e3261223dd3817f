package wire

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// holding answers a heartbeat immediately, and throttles the connection for as many seconds as the correlation id.
func holding(r *Request) {
	r.Throttle(time.Duration(r.CorrelationID) * time.Second)
	r.Throttle(time.Nanosecond) // the longest counts
	r.Reply(kmsg.NewPtrHeartbeatResponse())
}

func TestThrottledConnectionIsNotRead(t *testing.T) {
	bubble(t, Options{}, holding, func(t *testing.T, b *bubbled) {
		c, start := b.dial(), time.Now()
		c.send(heartbeats(2, 5)) // together
		for id, wait := int32(2), time.Duration(0); id < 5; id++ {
			resp := c.receive(heartbeat(), id).(*kmsg.HeartbeatResponse)
			if resp.ThrottleMillis != id*1000 || time.Since(start) != wait {
				t.Errorf("answer %d after %v, want %v; it says to wait %d ms", id, time.Since(start), wait, resp.ThrottleMillis)
			}
			wait += time.Duration(id) * time.Second
		}
	})
}

func TestThrottleHasABound(t *testing.T) {
	bubble(t, Options{}, func(r *Request) {
		r.UpdateSession(func(s *Session) { s.MaxThrottle = 3 * time.Second })
		holding(r)
	}, func(t *testing.T, b *bubbled) {
		c, start := b.dial(), time.Now()
		c.send(heartbeats(100, 102))
		if resp := c.receive(heartbeat(), 100).(*kmsg.HeartbeatResponse); resp.ThrottleMillis != 3000 {
			t.Errorf("the answer says to wait %d ms", resp.ThrottleMillis)
		}
		c.receive(heartbeat(), 101)
		if time.Since(start) != 3*time.Second {
			t.Errorf("the next one was read after %v", time.Since(start))
		}
	})
}

// TestThrottledConnectionLives checks that a throttled connection still sends pending responses, detects a close, and
// does not delay a shutdown.
func TestThrottledConnectionLives(t *testing.T) {
	col := newCollector()
	s := startServer(t, Options{Strict: true}, heartbeatAPI(func(r *Request) {
		if r.CorrelationID == 1 {
			col.handle(r)
			return
		}
		r.Throttle(time.Hour)
		r.Reply(kmsg.NewPtrHeartbeatResponse())
	}))
	c := s.dial()
	c.send(heartbeats(1, 3))
	late := col.next(t)
	until(t, "the connection is not held back", func() bool { return metricValue(s.metrics.throttles) == 1 })
	late.Reply(kmsg.NewPtrHeartbeatResponse())
	c.receive(heartbeat(), 1)
	c.receive(heartbeat(), 2)
	c.nc.Close()
	until(t, "nobody notices that the client is gone", func() bool { return metricValue(s.metrics.connections) == 0 })
	c = s.dial()
	c.send(heartbeats(2, 4))
	c.receive(heartbeat(), 2)
	s.finish()
}

func until(t *testing.T, what string, done func() bool) {
	t.Helper()
	testutil.Eventually(t, patience, what, done)
}
