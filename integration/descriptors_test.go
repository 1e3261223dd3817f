package integration

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// TestFewDescriptors gives a broker fewer file descriptors than it has partitions. It must warn, and serve all
// partitions, also after a restart, without reporting a disk failure.
func TestFewDescriptors(t *testing.T) {
	if isReference() {
		t.Skip("Kafka keeps every segment open")
	}
	const partitions, limit = 400, 256
	b := &broker{dir: t.TempDir()}
	t.Cleanup(func() { b.end(t) })
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for run := range 2 {
		if err := b.launch(ctx, "prlimit", fmt.Sprintf("--nofile=%d", limit), brokerBinary(t)); err != nil {
			t.Fatalf("run %d: %v", run, err)
		}
		if !strings.Contains(b.logTail(), "this process may open few files") {
			t.Errorf("run %d: the log does not tell of the limit", run)
		}
		cl, err := newFranz(b.kafka)
		if err != nil {
			t.Fatal(err)
		}
		if run == 0 {
			err = cl.create(ctx, "wide", partitions, 1, nil)
		}
		if err == nil {
			err = produceToEach(ctx, b.kafka, "wide", partitions)
		}
		cl.close()
		if err != nil {
			t.Fatalf("run %d: %v\n%s", run, err, b.logTail())
		}
		if status, body := b.get(t, "/healthz"); status != 200 {
			t.Errorf("run %d: /healthz says %d %s", run, status, body)
		}
		b.stop(t)
	}
}

// produceToEach writes one record to each partition and waits for all acknowledgments.
func produceToEach(ctx context.Context, address, topic string, partitions int32) error {
	cl, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		return err
	}
	defer cl.Close()
	var records []*kgo.Record
	for p := range partitions {
		records = append(records, &kgo.Record{Topic: topic, Partition: p, Value: []byte("v")})
	}
	return cl.ProduceSync(ctx, records...).FirstErr()
}
