// Package indexnode gives the tests of search a node with real logs and indexes, without a broker around them. The node
// leads its own replica of each partition.
package indexnode

import (
	"context"
	"log/slog"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/chronik-stream/chronik/index/indexer"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/partition"
	"github.com/chronik-stream/chronik/partition/core"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/wire/record"
)

// Node has the logs and the indexes of one broker.
type Node struct {
	IndexDir string
	Keeper   *indexer.Keeper // set by NewKeeper
	Replicas map[indexer.ID]*partition.Replica

	t    testing.TB
	id   int32
	logs *log.Dir
}

// New returns a node without partitions. Its logs are closed when the test ends.
func New(t testing.TB, id int32) *Node {
	logs, err := log.OpenDir(log.DirOptions{Path: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	n := &Node{IndexDir: t.TempDir(), Replicas: map[indexer.ID]*partition.Replica{}, t: t, id: id, logs: logs}
	stop := Run(func(ctx context.Context) { logs.Run(ctx) })
	t.Cleanup(func() {
		stop()
		logs.Close()
	})
	return n
}

// Run runs tasks until the function that it returns is called.
func Run(tasks ...func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	for _, task := range tasks {
		running.Go(func() { task(ctx) })
	}
	return func() {
		cancel()
		running.Wait()
	}
}

// NewKeeper sets n.Keeper, as a broker does when it starts, and returns its task for Run.
func (n *Node) NewKeeper() func(context.Context) {
	keeper, err := indexer.New(indexer.Options{
		Dir: n.IndexDir, Logger: slog.New(slog.DiscardHandler), Now: time.Now, Registerer: prometheus.NewRegistry(),
		Settings: func() indexer.Settings { return indexer.Settings{CPUPercent: 400} },
	})
	if err != nil {
		n.t.Fatal(err)
	}
	n.Keeper = keeper
	return func(ctx context.Context) { keeper.Run(ctx) }
}

// RemoveIndexes must be called while no keeper runs.
func (n *Node) RemoveIndexes() {
	if err := os.RemoveAll(n.IndexDir); err != nil {
		n.t.Fatal(err)
	}
}

// Open adds a replica, but not its index.
func (n *Node) Open(topic string, id indexer.ID) {
	l, err := n.logs.Open(log.Ident{Topic: topic, TopicID: id.Topic, Partition: id.Partition}, log.Config{FlushMode: log.OS, Retention: -1, RetentionBytes: -1})
	if err != nil {
		n.t.Fatal(err)
	}
	replica := partition.New(l)
	if err := replica.Lead(n.id, core.View{Replicas: []int32{n.id}, ISR: []int32{n.id}, MinISR: 1}, time.Now()); err != nil {
		n.t.Fatal(err)
	}
	n.Replicas[id] = replica
}

// Batch encodes records. The log gives them their offsets.
func Batch(t testing.TB, records ...mapping.Record) []byte {
	t.Helper()
	batch := record.NewBuilder(record.Spec{})
	for i, r := range records {
		if err := batch.Add(&record.Record{Offset: int64(i), Timestamp: r.Timestamp, Key: r.Key, Value: r.Value}); err != nil {
			t.Fatal(err)
		}
	}
	raw, err := batch.Build(nil)
	if err != nil {
		t.Fatal(err)
	}
	return raw
}

// Append returns when a batch is committed.
func (n *Node) Append(id indexer.ID, batch []byte) {
	n.t.Helper()
	done := make(Ack, 1)
	if _, err := n.Replicas[id].Append(batch, partition.AcksAll, done); err != nil {
		n.t.Fatal(err)
	}
	if err := <-done; err != nil {
		n.t.Fatal(err)
	}
}

// Ack receives the result of an append.
type Ack chan error

// Acked is called by the replica.
func (a Ack) Acked(_ log.Appended, err error) { a <- err }

// WaitIndexed waits until the indexes have all records.
func (n *Node) WaitIndexed() {
	n.t.Helper()
	ctx, cancel := context.WithTimeout(n.t.Context(), 20*time.Second)
	defer cancel()
	for id, replica := range n.Replicas {
		shard := n.Shard(ctx, id)
		if err := shard.Wait(ctx, replica.Offsets().LastStable); err != nil {
			n.t.Fatalf("node %d has not indexed partition %d: %v, %+v", n.id, id.Partition, err, shard.Status())
		}
	}
}

// Shard waits until the index of a partition is open.
func (n *Node) Shard(ctx context.Context, id indexer.ID) *indexer.Shard {
	for ctx.Err() == nil {
		if shard := n.Keeper.Shard(id); shard != nil {
			return shard
		}
		time.Sleep(time.Millisecond) // no event says it
	}
	n.t.Fatalf("the index of partition %d is not open", id.Partition)
	return nil
}
