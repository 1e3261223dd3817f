package search

import (
	"context"
	"fmt"
	"reflect"
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/integration/fleet"
)

// TestNewReplicaCopiesTheIndex adds a second replica to a partition of 75,000 records, 70,000 of them in a sealed chunk.
// The new replica must return the same results as the first, without indexing all records.
func TestNewReplicaCopiesTheIndex(t *testing.T) {
	const total, perBatch = 75_000, 5000
	c := startCluster(t, 3, "_value:text", "search.cpu.percent=200", "log.segment.bytes=60000")
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	first, second := c.Node(1), c.Node(2)
	c.assign(ctx, t, 0, first.ID)
	for offset := 0; offset < total; offset += perBatch {
		records := make([]*kgo.Record, perBatch)
		for i := range records {
			records[i] = &kgo.Record{Value: strconv.AppendInt(nil, int64(offset+i), 10)}
		}
		c.produce(t, records)
	}
	eventually := func(what func() error) {
		t.Helper()
		if err := fleet.Eventually(ctx, what); err != nil {
			t.Fatal(err)
		}
	}
	eventually(func() error {
		sealed, err := metric(ctx, first, `chronik_search_chunks{state="sealed"}`)
		if err == nil && sealed == 0 {
			err = fmt.Errorf("node %d has not finished a part of its index", first.ID)
		}
		return err
	})

	// The new replica would take a minute to index everything itself.
	slow := []kadm.AlterConfig{{Op: kadm.SetConfig, Name: "search.cpu.percent", Value: kadm.StringPtr("5")}}
	if _, err := kadm.NewClient(c.client).AlterBrokerConfigs(ctx, slow, second.ID); err != nil {
		t.Fatal(err)
	}
	c.assign(ctx, t, 0, first.ID, second.ID)
	l := &load{cluster: c}
	eventually(func() error {
		docs, err := l.caughtUp(ctx, second, batchRecords)
		if err == nil && docs < total {
			err = fmt.Errorf("node %d has %d records in its indexes", second.ID, docs)
		}
		return err
	})
	copied, err := metric(ctx, second, "chronik_search_copied_chunks_total")
	if err != nil {
		t.Fatal(err)
	}
	if records, err := indexed(ctx, second); err != nil || copied == 0 || records >= total {
		t.Errorf("%d parts were copied, and %d records indexed, %v", copied, records, err)
	}
	for _, body := range []string{
		`{"track_total_hits":true,"size":0}`,
		`{"query":{"terms":{"_value":["7","65535","74999"]}}}`,
		`{"query":{"prefix":{"_value":"699"}},"sort":["_offset"],"size":200,"track_total_hits":true}`,
	} {
		var answers [2]*answer
		for i, n := range []*fleet.Node{first, second} {
			answers[i], err = ask(ctx, n, "partition=0&wait=hw", []byte(body))
			if err != nil {
				t.Fatal(err)
			}
		}
		if answers[0].Hits.Total.Value == 0 || answers[0].Shards.Failed > 0 || !reflect.DeepEqual(answers[0], answers[1]) {
			t.Errorf("%s: node %d answers %+v, and node %d %+v", body, first.ID, answers[0], second.ID, answers[1])
		}
	}
}

// assign reassigns a partition to nodes, and waits for the move.
func (c *cluster) assign(ctx context.Context, t *testing.T, partition int32, nodes ...int32) {
	t.Helper()
	admin, wanted := kadm.NewClient(c.client), kadm.AlterPartitionAssignmentsReq{}
	wanted.Assign(topic, partition, nodes)
	changed, err := admin.AlterPartitionAssignments(ctx, wanted)
	if err == nil {
		err = changed.Error()
	}
	if err != nil {
		t.Fatal(err)
	}
	err = fleet.Eventually(ctx, func() error {
		topics, err := admin.ListTopics(ctx, topic)
		if err != nil {
			return err
		}
		if p := topics[topic].Partitions[partition]; len(p.ISR) != len(nodes) || len(p.Replicas) != len(nodes) {
			return fmt.Errorf("the partition is on %v, of which %v are in sync, not on %v", p.Replicas, p.ISR, nodes)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}
