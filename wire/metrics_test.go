package wire

import (
	"net"
	"slices"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
)

func TestEachListenerCountsItsOwnClients(t *testing.T) {
	reg := prometheus.NewRegistry()
	s := startServer(t, Options{Registerer: reg}, heartbeatAPI(func(r *Request) {
		echo(r)
		r.NoReply() // a violation
	}))
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	served := make(chan error, 1)
	go func() { served <- s.ServePort(t.Context(), ln, Port{Listener: "OTHER"}) }()
	s.addr = ln.Addr().String()
	c := s.dial()
	c.send(heartbeats(0, 2))
	c.expectEcho(0, 2)
	s.finish()
	if err := <-served; err != nil {
		t.Fatal(err)
	}

	moved := movedByListener(t, reg)
	if len(moved["PLAINTEXT"]) > 0 {
		t.Errorf("nobody came to PLAINTEXT, and it has counted %v", moved["PLAINTEXT"])
	}
	for _, name := range []string{"requests_total", "request_seconds", "request_bytes_total", "handler_violations_total"} {
		if !slices.Contains(moved["OTHER"], "chronik_wire_"+name) {
			t.Errorf("OTHER has not counted %s, only %v", name, moved["OTHER"])
		}
	}
}

// movedByListener names the counters and histograms that are above 0.
func movedByListener(t *testing.T, reg prometheus.Gatherer) map[string][]string {
	families, err := reg.Gather()
	if err != nil {
		t.Fatal(err)
	}
	moved := map[string][]string{}
	for _, family := range families {
		for _, m := range family.GetMetric() {
			for _, label := range m.GetLabel() {
				if label.GetName() == "listener" && (m.GetCounter().GetValue() > 0 || m.GetHistogram().GetSampleCount() > 0) {
					moved[label.GetValue()] = append(moved[label.GetValue()], family.GetName())
				}
			}
		}
	}
	return moved
}
