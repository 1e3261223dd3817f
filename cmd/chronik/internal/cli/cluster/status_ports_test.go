package cluster

import (
	"fmt"
	"net"
	"slices"
	"testing"

	"github.com/chronik-stream/chronik/internal/service/apitypes"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// TestBlockedPorts closes each subset of five ports, on the main listener and on another.
func TestBlockedPorts(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	testutil.Must(t, err)
	defer listener.Close()
	port := int32(listener.Addr().(*net.TCPAddr).Port)
	for closed := range 1 << 5 {
		var onMain, onOther []apitypes.Broker
		var want []int32
		for id := range int32(5) {
			host := "127.0.0.1"
			if closed&(1<<id) != 0 {
				host = "127.0.0.2" // nothing listens there
				want = append(want, id)
			}
			onMain = append(onMain, apitypes.Broker{ID: id, State: "active", Host: host, Port: port})
			addresses := apitypes.Addresses(fmt.Sprintf(`{"OUTSIDE":"%s:%d"}`, host, port))
			onOther = append(onOther, apitypes.Broker{ID: id, State: "active", Host: "127.0.0.2", Port: port, Listeners: addresses})
		}
		if len(want) > 2 {
			want = nil
		}
		for _, brokers := range [][]apitypes.Broker{onMain, onOther} {
			var got []int32
			for _, p := range blockedPorts(t.Context(), brokers, []string{listener.Addr().String()}) {
				got = append(got, p.Nodes...)
			}
			if !slices.Equal(got, want) {
				t.Errorf("ports %05b closed: blames %v, want %v", closed, got, want)
			}
		}
	}
}
