package cluster

import (
	"context"
	"sync"
	"testing"
)

// TestSlowBrokerCallsDoNotBlockOthers keeps more calls waiting than the links can carry.
func TestSlowBrokerCallsDoNotBlockOthers(t *testing.T) {
	hosts := startAll(t, 1, newPlace(t, 1))
	h, address := hosts[0], hosts[0].Peers().Address()
	ctx, cancel := context.WithCancel(testContext(t))
	var slow sync.WaitGroup
	defer slow.Wait()
	defer cancel()
	for range 2 * brokerLinksPerPeer {
		slow.Go(func() {
			if _, err := h.Call(ctx, address, MethodOfBroker, nil); err == nil {
				t.Error("a call was answered that waits for its end")
			}
		})
	}
	for range brokerLinksPerPeer {
		<-h.slow
	}
	h.answerLogEnd(func([]byte) ([]byte, error) { return nil, nil })
	if _, err := h.Call(ctx, address, MethodLogEnd, nil); err != nil {
		t.Error(err)
	}
}
