package broker

import (
	"context"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/partition/manager"
	"github.com/chronik-stream/chronik/wire/record"
)

// TestFetchOfWhatIsCompactedAway reads a topic whose records were all compacted away. A control batch advances a modern
// client to the end. An older client waits at its offset without spinning.
func TestFetchOfWhatIsCompactedAway(t *testing.T) {
	n := startNode(t, nil)
	n.createTopic("t", 1)
	c := n.raw()
	builder := record.NewBuilder(record.Spec{})
	for i := range int64(3) { // without keys, which a compacted topic cannot keep
		if err := builder.Add(&record.Record{Offset: i, Timestamp: time.Now().UnixMilli(), Value: []byte("v")}); err != nil {
			t.Fatal(err)
		}
	}
	batch, err := builder.Build(nil)
	if err != nil {
		t.Fatal(err)
	}
	if got := c.produce(9, -1, "t", 0, batch); got.ErrorCode != 0 {
		t.Fatalf("produce: code %d", got.ErrorCode)
	}
	l := n.b.host.Get(manager.Key{Topic: n.topicID("t"), Number: 0}).Replica.Log()
	n.compact("t", l)
	for version := int16(0); version <= kmsg.NewPtrFetchRequest().MaxVersion(); version++ {
		for from := range int64(3) {
			got := c.ask(fetchRequest("t", n.topicID("t"), 0, from), version).(*kmsg.FetchResponse).Topics[0].Partitions[0]
			if version < firstFetchWithMarkers && len(got.RecordBatches) == 0 && got.ErrorCode == 0 {
				continue
			}
			b, rest, err := record.Next(got.RecordBatches)
			if err != nil || len(rest) > 0 || b.Check() != nil || !b.IsControl() || b.NextOffset() != 3 || b.LeaderEpoch() != l.EpochAt(2) {
				t.Errorf("v%d from %d: code %d, %d bytes, %v", version, from, got.ErrorCode, len(got.RecordBatches), err)
			}
		}
		if got := c.ask(fetchRequest("t", n.topicID("t"), 0, 3), version).(*kmsg.FetchResponse).Topics[0].Partitions[0]; len(got.RecordBatches) > 0 || got.ErrorCode != 0 {
			t.Errorf("v%d at the end: code %d, %d bytes", version, got.ErrorCode, len(got.RecordBatches))
		}
	}
}

// compact enables compaction on a topic and compacts all of l.
func (n *testNode) compact(topic string, l *log.Log) {
	n.t.Helper()
	policy := "compact"
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "cleanup.policy", Value: &policy}},
	}}
	if code := n.raw().ask(req, 1).(*kmsg.IncrementalAlterConfigsResponse).Resources[0].ErrorCode; code != 0 {
		n.t.Fatalf("alter configs: code %d", code)
	}
	if err := l.Roll(); err != nil {
		n.t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(n.t.Context(), 20*time.Second)
	defer cancel()
	for {
		stats, err := l.Compact(ctx) // a closed segment is eligible once its indexes are on disk too
		if err != nil {
			n.t.Fatal(err)
		}
		if stats.CleanedTo == l.EndOffset() {
			return
		}
	}
}
