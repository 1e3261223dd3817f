package cluster

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// TestAResponseWithoutAnIndexProvesNothing (I18) checks that a node is current only once it has applied the controller's
// index, which a response without an index cannot show.
func TestAResponseWithoutAnIndexProvesNothing(t *testing.T) {
	n := &Node{o: Options{SessionTimeout: time.Second, Now: time.Now}}
	if err := n.heartbeatAnswer(kmsg.NewPtrBrokerHeartbeatResponse(), time.Now()); err != nil {
		t.Fatal(err)
	}
	if n.OutOfTouch() || !n.MayBeFenced() {
		t.Errorf("out of touch %v, may be fenced %v", n.OutOfTouch(), n.MayBeFenced())
	}
}

// TestAFormerControllerProvesNothingToItself (I18) covers a deposed controller, which responds to its own heartbeats
// until Raft ends its term.
func TestAFormerControllerProvesNothingToItself(t *testing.T) {
	hosts := startAll(t, 3, newPlace(t, 1), newPlace(t, 2), newPlace(t, 3))
	activate(t, hosts...)
	controller := leaderOf(t, hosts...)
	eventually(t, "the controller is up to date", func() bool { return !controller.MayBeFenced() })
	for _, h := range without(hosts, controller) {
		h.kill()
	}
	alone := time.Now()
	eventually(t, "its term ends", func() bool { return !controller.isController() })
	if at := controller.current(); at.After(alone) {
		t.Errorf("up to date %v after the others had gone", at.Sub(alone))
	}
}
