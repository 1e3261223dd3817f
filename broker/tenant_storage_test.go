package broker

import (
	"testing"

	"github.com/chronik-stream/chronik/partition/manager"
	"github.com/chronik-stream/chronik/raftmeta"
)

func TestTenantStorageCountsIndexes(t *testing.T) {
	t.Parallel()
	n := startNode(t, nil)
	n.addUser("boss", "right")
	acme := n.addTenant("acme", nil)
	acme.createTopic("t", 1, "search.enable", "true", "index.interval.bytes", "0")
	c := acme.raw()
	for range 10 {
		if p := c.produce(9, -1, "t", 0, testBatch(t, nil, "some words")); p.ErrorCode != 0 {
			t.Fatalf("%+v", p)
		}
	}
	topic, _ := n.b.meta.Image().Topic("acme", "t")
	log := n.b.host.Get(manager.Key{Topic: topic.ID}).Replica.Log()
	if got := log.IndexSize(); got < 9*8 {
		t.Errorf("the indexes of a segment with 10 batches have %d bytes", got)
	}
	ofLog := float64(log.Size() + log.IndexSize())
	until(t, "the search index does not count", func() bool { return n.metric("chronik_tenant_stored_bytes") > ofLog })
	off := raftmeta.ConfigChange{Ops: []raftmeta.ConfigOp{{Key: "search.enable", Value: "false"}}}
	n.propose(&raftmeta.SetTopicConfig{ID: topic.ID, Change: off})
	until(t, "turning search off frees nothing", func() bool { return n.metric("chronik_tenant_stored_bytes") == ofLog })
}
