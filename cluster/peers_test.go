package cluster

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync"
	"testing"
	"time"
)

// TestAHungLookUpHoldsUpNoOther has a name server that hangs while a node is down, and responds when it is back.
func TestAHungLookUpHoldsUpNoOther(t *testing.T) {
	type whileDown struct{}
	hung := make(chan struct{})
	hangs := sync.OnceFunc(func() { close(hung) })
	names := &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
		if ctx.Value(whileDown{}) != nil {
			hangs()
			<-t.Context().Done()
		}
		return nil, errors.New("the server's word")
	}}
	dial := dialFrom(&net.TCPAddr{}, names)
	var early sync.WaitGroup
	t.Cleanup(early.Wait)
	early.Go(func() { _, _ = dial(context.WithValue(t.Context(), whileDown{}, true), "tcp", "node1.invalid:9093") })
	<-hung

	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	if _, err := dial(ctx, "tcp", "node1.invalid:9093"); err == nil || !strings.Contains(err.Error(), "the server's word") {
		t.Errorf("the second call has not asked for itself: %v", err)
	}
}
