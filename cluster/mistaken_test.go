package cluster

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/internal/base/uuid"
)

func TestWhichCallsKeepANewNodeFromFounding(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		kind    byte
		expect  int
		claimed bool
	}{
		{kindRaft, 1, true},
		{kindRaft, 3, true},
		{kindKafka, 1, true},  // the lost member was the Raft leader
		{kindKafka, 3, false}, // another initial voter has finished first
	} {
		var n Node
		n.o.PeerListen = "127.0.0.1:7946"
		n.o.BootstrapExpect = c.expect
		n.claimed(hello{kind: c.kind}, true)
		if got := n.claim.Load() != nil; got != c.claimed {
			t.Errorf("hello %q with %d initial voters: claimed is %v, want %v", c.kind, c.expect, got, c.claimed)
		}
	}
}

// A cluster of one yields only to a caller with its key, and only while it is new.
func TestWhichCallsStopASingleNode(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		restarted    bool
		age          time.Duration
		callerKey    peerKey
		stops, warns bool
	}{
		"new":                  {callerKey: derivePeerKey(keyA), stops: true},
		"old":                  {callerKey: derivePeerKey(keyA), age: youngFor + time.Minute, warns: true},
		"restarted":            {callerKey: derivePeerKey(keyA), restarted: true, warns: true},
		"caller has other key": {callerKey: derivePeerKey(keyB)},
		"caller has no key":    {},
	} {
		var age atomic.Int64
		p := newPlace(t, 1)
		p.options = func(o *Options) {
			o.GossipKey = keyA
			o.Now = func() time.Time { return time.Now().Add(time.Duration(age.Load())) }
		}
		h := startAll(t, 1, p)[0]
		if c.restarted {
			h.kill()
			h = startAll(t, 1, p)[0]
		}
		age.Store(int64(c.age))
		caller := openPeers(t, newKeyring(c.callerKey))
		caller.SetClusterID(uuid.ID{7})
		if _, _, err := caller.dial(t.Context(), kindRaft, h.Peers().Address(), identity{3, uuid.ID{3}}); err == nil {
			t.Fatalf("%s: the call was accepted", name)
		}
		stops := len(h.fatal) > 0
		warns := strings.Contains(strings.Join(h.Warnings(), ""), "looks for its node 3")
		if stops != c.stops || warns != c.warns {
			t.Errorf("%s: the node stops: %v, and warns: %v", name, stops, warns)
		}
		h.kill()
	}
}

func TestJoinAddressesNeedAPort(t *testing.T) {
	for address, valid := range map[string]bool{"n1:7946": true, "[::1]:7946": true, "n1": false, "10.0.0.1": false, ":7946": false, "n1:0": false, "n1:x": false} {
		o := Options{Join: []string{address}}
		if rejected := strings.Contains(o.Validate().Error(), "join address"); rejected == valid {
			t.Errorf("%q is rejected: %v", address, rejected)
		}
	}
}
