package wire

import (
	"net"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

func TestRequestsOfAClientThatHasLeft(t *testing.T) {
	large := testutil.WithLongString(&kmsg.HeartbeatRequest{Version: 4, Group: testutil.Long}, largeRequestBytes/stringCopies)
	for name, c := range map[string]struct {
		req    kmsg.Request
		active string
		served bool
	}{
		"large, in a flood": {large, "quiet", false},
		"large":             {large, "greedy", true},
		"small":             {heartbeat(), "quiet", true},
		"produce":           {produceTo(1000), "quiet", true},
	} {
		t.Run(name, func(t *testing.T) {
			node := budget.New(budget.Options{Process: budget.Process{MemoryBytes: 512 << 20}})
			held, err := node.Memory.Reserve("greedy", node.Memory.Largest()*3/4)
			testutil.Must(t, err)
			defer held.Release()
			served := make(chan *Request, 2)
			handle := func(r *Request) {
				r.UpdateSession(func(s *Session) { s.Tenant = "greedy" })
				_ = r.conn.nc.SetReadDeadline(time.Now().Add(time.Minute))
				if err := r.conn.in.raw.Read(hungUp); err != nil {
					t.Error(err)
				}
				node.Turns.Active(c.active)
				served <- r
				r.NoReply()
			}
			client := startServer(t, Options{Budget: node}, heartbeatAPI(handle), API{Max: 9, Handle: handle}).dial()
			client.send(heartbeats(0, 1), frame(c.req, 1))
			testutil.Must(t, client.nc.(*net.TCPConn).CloseWrite())
			client.gone()
			if len(served) == 2 != c.served {
				t.Errorf("%d of 2 requests were served", len(served))
			}
		})
	}
}
