package chaos

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/integration/fleet"
)

// compactionFaults keep a node away while a key is deleted and its tombstone is purged. The node must not bring the
// key back (I51).
func compactionFaults() []FaultKind {
	return []FaultKind{
		{"absent past delete.retention.ms", absence(false)},
		{"replica moved away and back", absence(true)},
	}
}

const deletedKey = "a-deleted-key"

// missedTombstone is one such fault, on its own compacted topic.
type missedTombstone struct {
	*World
	partition Partition
	absent    *fleet.Node
	moved     bool // the replica is taken from the node and assigned again while the node is down
	client    *kgo.Client
}

func absence(moved bool) drawFault {
	return func(ctx context.Context, w *World, rng *rand.Rand) (*Fault, error) {
		t, err := anyNode(ctx, w, rng)
		if err != nil {
			return nil, err
		}
		m := &missedTombstone{World: w, partition: Partition{fmt.Sprint("compacted-", rng.Uint64()), 0}, absent: t.node, moved: moved}
		return &Fault{Target: t.String(), apply: m.deleteKey, bites: m.awaitPurge, heal: m.bringBack, proves: m.check}, nil
	}
}

func (m *missedTombstone) deleteKey(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(ctx, startDeadline)
	defer cancel()
	options := append(clientOptions(m.Fleet.Bootstrap()),
		kgo.DefaultProduceTopic(m.partition.Topic), kgo.UnknownTopicRetries(-1), kgo.ProducerBatchCompression(kgo.NoCompression()))
	m.client, err = kgo.NewClient(options...)
	if err != nil {
		return err
	}
	configs := map[string]*string{
		"cleanup.policy": new("compact"), "delete.retention.ms": new("100"), "segment.bytes": new("1024"),
		"min.cleanable.dirty.ratio": new("0.01"),
	}
	if _, err := kadm.NewClient(m.client).CreateTopic(ctx, 1, int16(len(m.ids())), configs, m.partition.Topic); err != nil {
		return err
	}
	m.faultTopics = []Topic{{m.partition.Topic, 1}}
	if err := m.produce(ctx, deletedKey, []byte("value")); err != nil {
		return err
	}
	if err := errors.Join(m.AwaitWhole(ctx), m.absent.Kill()); err != nil {
		return err
	}
	if m.moved {
		others := slices.DeleteFunc(m.ids(), func(id int32) bool { return id == m.absent.ID })
		if err := m.alterReplicas(ctx, m.partition, others); err != nil {
			return err
		}
	}
	return m.produce(ctx, deletedKey, nil)
}

func (m *missedTombstone) produce(ctx context.Context, key string, value []byte) error {
	return m.client.ProduceSync(ctx, &kgo.Record{Key: []byte(key), Value: value}).FirstErr()
}

// awaitPurge rolls a segment, and succeeds once only the absent node has the key.
func (m *missedTombstone) awaitPurge(ctx context.Context) error {
	if err := m.produce(ctx, "filler", make([]byte, 600)); err != nil {
		return err
	}
	if holders := m.holders(); !slices.Equal(holders, []int32{m.absent.ID}) {
		return fmt.Errorf("nodes %v have the key", holders)
	}
	return nil
}

func (m *missedTombstone) bringBack(ctx context.Context) error {
	m.client.Close()
	if m.moved {
		if err := m.alterReplicas(ctx, m.partition, m.ids()); err != nil {
			return err
		}
	}
	return start(ctx, m.absent)
}

// check runs when all replicas are in sync again. It runs only after awaitPurge has succeeded.
func (m *missedTombstone) check(ctx context.Context) error {
	if len(m.holders()) > 0 {
		m.Ledger.Complain("I51", m.partition, fmt.Sprintf("node %d is in sync and still has a deleted key", m.absent.ID))
	}
	m.faultTopics = nil
	return m.withAdmin(ctx, func(ctx context.Context, admin *kadm.Client) error {
		_, err := admin.DeleteTopics(ctx, m.partition.Topic)
		return err
	})
}

// holders lists the nodes with a segment that contains the key.
func (m *missedTombstone) holders() (ids []int32) {
	for _, n := range m.Fleet.Nodes() {
		segments, _ := filepath.Glob(filepath.Join(n.PartitionDir(m.partition.Topic, 0), "*.log"))
		if slices.ContainsFunc(segments, func(name string) bool {
			data, _ := os.ReadFile(name) // the cleaner may have just merged it into another
			return bytes.Contains(data, []byte(deletedKey))
		}) {
			ids = append(ids, n.ID)
		}
	}
	return ids
}
