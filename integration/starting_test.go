package integration

import (
	"context"
	"errors"
	"fmt"
	"net"
	"syscall"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/integration/fleet"
)

// TestANodeThatStartsTurnsClientsAway starts one node of three, which cannot become ready. It must reject clients
// instead of keeping them waiting.
func TestANodeThatStartsTurnsClientsAway(t *testing.T) {
	if isReference() {
		t.Skip("the reference is one broker")
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	f, err := fleet.New(fleet.Options{Binary: brokerBinary(t), Dir: t.TempDir(), Direct: true})
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	first := f.Node(1)
	if err := first.Launch(); err != nil {
		t.Fatal(err)
	}
	err = fleet.Eventually(ctx, func() error {
		nc, err := new(net.Dialer).DialContext(ctx, "tcp", first.Kafka)
		if err == nil {
			defer nc.Close()
			_ = nc.SetDeadline(time.Now().Add(time.Second))
			_, err = nc.Read(make([]byte, 1))
		}
		if !errors.Is(err, syscall.ECONNRESET) {
			return fmt.Errorf("a client hears %v, and no reset", err)
		}
		return nil
	})
	if err := errors.Join(err, f.Start(ctx), fleet.Eventually(ctx, func() error { return first.Check(ctx) })); err != nil {
		t.Fatal(err)
	}
}
