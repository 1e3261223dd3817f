package cluster

import "testing"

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
		n.o.GossipListen = "127.0.0.1:7946"
		n.o.BootstrapExpect = c.expect
		n.claimed(hello{kind: c.kind})
		if got := n.claim.Load() != nil; got != c.claimed {
			t.Errorf("hello %q with %d initial voters: claimed is %v, want %v", c.kind, c.expect, got, c.claimed)
		}
	}
}
