package broker

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// TestVirtualSharedQuota checks that with quota.scope=cluster a fast client gets its limit in total across all brokers,
// wherever its partitions' leaders are, and never more while a broker is partitioned or crashes.
func TestVirtualSharedQuota(t *testing.T) {
	const limit = 500_000
	inBubble(t, func(t *testing.T) {
		c := startVirtual(t, 1, nil)
		var topics []string
		for i, leader := range []int32{1, 1, 1, 2, 2, 3} {
			topics = append(topics, fmt.Sprint("t", i))
			c.create(topics[i], leader)
		}
		c.alterBrokers("quota.scope", "cluster")
		c.limitProducers(limit)
		measure := func(when string, load *virtualLoad, least, most float64) {
			time.Sleep(2 * time.Second) // the burst is used up
			before, began := load.bytes.Load(), time.Now()
			time.Sleep(10 * time.Second)
			part := float64(load.bytes.Load()-before) / limit / time.Since(began).Seconds()
			t.Logf("%s: %.3f of the limit", when, part)
			if part < least || part > most {
				t.Errorf("want %.2f to %.2f", least, most)
			}
		}
		load := c.startLoad(topics)
		measure("three brokers", load, 0.95, 1.02)
		c.cutOff(c.node(2), true, true)
		measure("one is cut off", load, 0.6, 1.02)
		c.cutOff(c.node(2), false, false)
		time.Sleep(10 * time.Second)
		measure("it is back", load, 0.95, 1.02)
		c.node(c.running()[0].cluster.Controller()).crash()
		measure("the controller has died", load, 0.6, 1.02)
		measure("two brokers", load, 0.95, 1.02)
		load.end()
		load = c.startLoad(topics[5:])
		measure("one topic", load, 0.95, 1.02)
		load.end()
	})
}

// TestVirtualReconnectingProducer opens a new connection for each request, so it never waits out a throttle time.
func TestVirtualReconnectingProducer(t *testing.T) {
	const limit, size = 10_000, 30_000
	inBubble(t, func(t *testing.T) {
		c := startVirtual(t, 1, nil)
		c.create("t", 1)
		c.limitProducers(limit) // through the leader
		began := time.Now()
		for range 12 {
			resp, err := c.ask(1, produceRequest(-1, "t", 0, testBatch(t, nil, strings.Repeat("v", size))), 9, 20*time.Second)
			if err != nil || resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode != 0 {
				t.Fatalf("%+v, %v", resp, err)
			}
		}
		// The last request waits for eleven others of 3 s each, less the burst of 10 s.
		if took := time.Since(began); took < 23*time.Second || took > 24*time.Second {
			t.Errorf("the requests took %v, want 23 s", took)
		}
	})
}

func (c *virtualCluster) limitProducers(bytes float64) {
	c.t.Helper()
	req := kmsg.NewPtrAlterClientQuotasRequest()
	req.Entries = []kmsg.AlterClientQuotasRequestEntry{{
		Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "user"}}, Ops: []kmsg.AlterClientQuotasRequestEntryOp{{Key: "producer_byte_rate", Value: bytes}},
	}}
	resp, err := c.ask(1, req, 1, 10*time.Second)
	if err != nil {
		c.t.Fatal(err)
	}
	if e := resp.(*kmsg.AlterClientQuotasResponse).Entries[0]; e.ErrorCode != 0 {
		c.t.Fatalf("quota: %s", deref(e.ErrorMessage))
	}
}

// virtualLoad is a producer for each of some topics, which sends the next batch as soon as the one before is acknowledged.
type virtualLoad struct {
	bytes atomic.Int64 // acknowledged
	end   func()
}

func (c *virtualCluster) startLoad(topics []string) *virtualLoad {
	ctx, cancel := context.WithCancel(context.Background())
	load, work := &virtualLoad{}, sync.WaitGroup{}
	for _, topic := range topics {
		req := produceRequest(-1, topic, 0, testBatch(c.t, nil, strings.Repeat("v", 16<<10)))
		req.SetVersion(9)
		frame := kmsg.NewRequestFormatter(kmsg.FormatterClientID("load")).AppendRequest(nil, req, 1)
		work.Go(func() {
			for ctx.Err() == nil {
				c.produceAgain(ctx, topic, req, frame, &load.bytes)
				time.Sleep(50 * time.Millisecond) // the leader is another one, or none
			}
		})
	}
	load.end = func() {
		cancel()
		work.Wait()
	}
	return load
}

// produceAgain sends a request to the topic's leader until it fails.
func (c *virtualCluster) produceAgain(ctx context.Context, topic string, req *kmsg.ProduceRequest, frame []byte, acknowledged *atomic.Int64) {
	conn, err := c.client.dial(ctx, "tcp", fmt.Sprintf("%s:%d", virtualIP(c.leader(topic)), kafkaPort))
	if err != nil {
		return
	}
	defer conn.Close()
	stop := context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Now()) })
	defer stop()
	for {
		_ = conn.SetDeadline(time.Now().Add(5 * time.Second))
		if _, err := conn.Write(frame); err != nil || ctx.Err() != nil {
			return
		}
		resp, err := readAnswer(conn, req)
		if err != nil || resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode != 0 {
			return
		}
		acknowledged.Add(int64(len(frame)))
	}
}
