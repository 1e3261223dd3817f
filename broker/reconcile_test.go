package broker

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/partition/manager"
	"github.com/chronik-stream/chronik/raftmeta"
)

// TestCorruptPartition starts with a partition whose identity is unreadable. Only that partition is unavailable, it has
// one pending retry however often the node reconciles, and deleting the topic removes all of it.
func TestCorruptPartition(t *testing.T) {
	n := startNode(t, nil)
	n.createTopic("damaged", 1)
	n.createTopic("sound", 1)
	id := n.topicID("damaged")
	n.raw().produce(9, -1, "damaged", 0, testBatch(t, nil, "a"))
	n.stop()
	meta := filepath.Join(n.dir, "log", "damaged-0", "partition.metadata")
	if err := os.WriteFile(meta, []byte("nonsense"), 0o600); err != nil {
		t.Fatal(err)
	}
	n.start()

	if got := n.raw().produce(9, -1, "damaged", 0, testBatch(t, nil, "b")); got.ErrorCode != kerr.KafkaStorageError.Code {
		t.Errorf("produce to the damaged partition: code %d", got.ErrorCode)
	}
	if got := n.raw().produce(9, -1, "sound", 0, testBatch(t, nil, "b")); got.ErrorCode != 0 {
		t.Errorf("produce to its neighbour: code %d", got.ErrorCode)
	}
	for range 5 {
		n.b.host.Registered()
	}
	if retries := n.b.deadlines.Len(); retries != 1 {
		t.Errorf("%d retries are pending, want 1", retries)
	}

	req := kmsg.NewPtrDeleteTopicsRequest()
	req.TopicNames = []string{"damaged"}
	if got := n.raw().ask(req, 5).(*kmsg.DeleteTopicsResponse).Topics[0].ErrorCode; got != 0 {
		t.Fatalf("delete: code %d", got)
	}
	if _, err := n.b.host.Find(manager.Key{Topic: id, Number: 0}); err != nil {
		t.Errorf("after the deletion: %v", err)
	}
}

// TestRecreatedBetweenTwoLooks deletes and recreates a topic between two reconciliations. The node must remove the old
// directories before it creates the new ones.
func TestRecreatedBetweenTwoLooks(t *testing.T) {
	for name, look := range map[string]func(*manager.Host){"changes": (*manager.Host).CatchUp, "everything": (*manager.Host).Registered} {
		t.Run(name, func(t *testing.T) {
			n := startNode(t, nil)
			n.createTopic("again", 2)
			old := n.topicID("again")
			release := n.b.host.Hold()
			n.propose(&raftmeta.DeleteTopic{ID: old})
			n.propose(&raftmeta.CreateTopic{ID: uuid.ID{1}, Name: "again", Assignments: [][]int32{{n.b.nodeID}, {n.b.nodeID}}})
			release()
			look(n.b.host)
			for number := range int32(2) {
				if h, err := n.b.host.Find(manager.Key{Topic: uuid.ID{1}, Number: number}); err != nil || h == nil {
					t.Errorf("partition %d of the new topic: %v", number, err)
				}
			}
			if strays, _ := filepath.Glob(filepath.Join(n.dir, "log", "*-stray")); len(strays) > 0 {
				t.Errorf("kept as strays: %v", strays)
			}
		})
	}
}

// TestAStartDoesNotLiveThroughThePast checks that a host which has not begun ignores the intermediate images while a
// start replays the log. Acting on them could delete the only good copy of a partition.
func TestAStartDoesNotLiveThroughThePast(t *testing.T) {
	n := startNode(t, nil)
	ctx, end := context.WithCancel(t.Context())
	past := manager.New(ctx, manager.Options{
		NodeID: n.b.nodeID, Epoch: n.b.brokerEpoch.Load, Meta: n.b.meta, Settings: n.b.settings, Logs: n.b.logs, Losses: n.b.losses,
		Link: n.b.cluster.Peers().Link, OutOfTouch: n.b.cluster.OutOfTouch, Deadlines: n.b.deadlines, Tasks: &n.b.tasks,
		Now: n.b.now, Logger: n.b.logger, Registerer: prometheus.NewRegistry(),
	})
	ended := make(chan error, 1)
	go func() { ended <- past.Run(ctx) }()
	n.propose(&raftmeta.CreateTopic{ID: uuid.ID{1}, Name: "past", Assignments: [][]int32{{n.b.nodeID}}})
	until(t, "the node does not hold the new topic", func() bool { return n.b.host.Get(manager.Key{Topic: uuid.ID{1}}) != nil })
	<-time.After(100 * time.Millisecond)
	if held := past.All(); len(held) > 0 {
		t.Errorf("%d replicas were taken", len(held))
	}
	end()
	if err := <-ended; err != nil {
		t.Error(err)
	}
}
