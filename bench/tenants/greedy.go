package main

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/bench/load"
)

// greedy is the tenant that uses as many resources as it can.
type greedy struct {
	addresses
	log io.Writer
}

var phases = []struct {
	name string
	run  func(g greedy, ctx context.Context, window time.Duration) error
}{
	{"only computes, and sends nothing", greedy.compute},
	{"fills every budget", greedy.fill},
	{"retries at every limit", greedy.retry},
	{"floods the node with large requests", greedy.flood},
}

// backoff is the default retry.backoff.ms of Kafka's clients.
const backoff = 100 * time.Millisecond

// A resource grows with each call of grow, which gets a new number each time, until the node rejects a call.
type resource struct {
	name string
	grow func(c *conn, i int) error
}

var resources = []resource{
	{"partitions", func(c *conn, i int) error { return c.createTopic(fmt.Sprint("t", i), 1000) }},
	{"offsets", func(c *conn, i int) error {
		return c.commit(fmt.Sprint("g", i), "t0", 1000, 0, strings.Repeat("x", 100))
	}},
	{"group members", growMembers},
	{"ACLs", growACLs},
	{"transactional ids", growTransactionalIDs},
	{"fetch sessions", growFetchSessions},
	{"producers", growProducers},
	{"disk", func(c *conn, _ int) error { return c.produce("bulk", largeBatch()) }},
}

func (g greedy) run(ctx context.Context, name string, window time.Duration) error {
	for _, p := range phases {
		if p.name == name {
			return p.run(g, ctx, window)
		}
	}
	return fmt.Errorf("no phase is called %q", name)
}

// compute is the control: it shows what the greedy client costs the quiet tenant just by sharing the machine. It keeps
// one core busy for half of the time.
func (greedy) compute(_ context.Context, window time.Duration) error {
	const step = 10 * time.Millisecond
	for range window / (2 * step) {
		for began := time.Now(); time.Since(began) < step; {
		}
		time.Sleep(step)
	}
	return nil
}

// fill grows one resource after another as fast as it can, and gives the indexer the largest documents that it takes.
func (g greedy) fill(ctx context.Context, _ time.Duration) error {
	c, err := g.dial(greedyTenant)
	if err != nil {
		return err
	}
	defer c.Close()
	err = errors.Join(c.createTopic("logs", 1, "search.enable=true"), c.createTopic("bulk", 1, "flush.mode=os"))
	for _, value := range []string{`{"a":[` + strings.Repeat("1,", 90_000) + "1]}", strings.Repeat("a ", 300_000)} {
		for range 3 {
			err = errors.Join(err, c.produce("logs", load.BatchOf([][]byte{[]byte(value)}, time.Now().UnixMilli()).Bytes))
		}
	}
	if err != nil {
		return err
	}
	for _, r := range resources {
		began, i := time.Now(), 0
		for err = nil; err == nil && ctx.Err() == nil; i++ {
			err = r.grow(c, i)
		}
		if _, rejected := errors.AsType[*kerr.Error](err); !rejected {
			return fmt.Errorf("%s: request %d got no error code: %w", r.name, i, errors.Join(err, ctx.Err()))
		}
		fmt.Fprintf(g.log, "  %s: request %d was rejected after %.1f s: %.40s\n", r.name, i, time.Since(began).Seconds(), err)
	}
	return nil
}

// retry holds all the connections that it can get, and keeps asking for more of each resource.
func (g greedy) retry(ctx context.Context, window time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, window)
	defer cancel()
	var clients sync.WaitGroup
	defer clients.Wait()
	for _, r := range resources {
		c, err := g.dial(greedyTenant)
		if err != nil {
			return err
		}
		clients.Go(func() {
			for i := 1_000_000; ctx.Err() == nil; i++ {
				_ = r.grow(c, i) // rejected, unless something has expired
				time.Sleep(backoff)
			}
		})
	}
	var held []net.Conn // until the process ends
	for range descriptors / 2 {
		if c, err := net.Dial("tcp", g.http); err == nil {
			held = append(held, c)
		}
	}
	for ctx.Err() == nil {
		if c, err := g.dial(greedyTenant); err == nil {
			held = append(held, c)
		} else {
			time.Sleep(backoff)
		}
	}
	fmt.Fprintf(g.log, "  connections: opened %d\n", len(held))
	return nil
}

// flood uses up the memory for requests: 64 connections send large ones without a pause, and half of them are slow to
// read the responses.
func (g greedy) flood(ctx context.Context, window time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, window)
	defer cancel()
	requests := []kmsg.Request{
		&kmsg.OffsetFetchRequest{Version: 8, Groups: slices.Repeat([]kmsg.OffsetFetchRequestGroup{{Group: "g0"}}, 100)},
		fetchRequest(50_000, -1),
		&kmsg.ConsumerGroupDescribeRequest{Groups: []string{"members"}},
		&kmsg.MetadataRequest{Version: 1},
		&kmsg.DescribeACLsRequest{Version: 1, ResourceType: 1, ResourcePatternType: 1, Operation: 1, PermissionType: 1},
		produceRequest("t0", make([]byte, 11<<20)),
		&kmsg.DescribeConfigsRequest{Version: 1, Resources: slices.Repeat([]kmsg.DescribeConfigsRequestResource{
			{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "t0"},
		}, 3000)},
	}
	const search = `{"size":50,"query":{"match_phrase":{"_value":"a a"}},"highlight":{"fields":{"*":{}}}}`
	clients := []func(slow bool) error{
		func(bool) error { _, err := g.search(ctx, greedyTenant, "/logs/_search", search); return err },
	}
	for _, req := range requests {
		frame := encode(req)
		clients = append(clients, func(slow bool) error { return g.pipeline(ctx, frame, slow) })
	}
	var all sync.WaitGroup
	for i := range 8 {
		for _, client := range clients {
			all.Go(func() {
				for ctx.Err() == nil {
					if client(i%2 == 0) != nil {
						time.Sleep(backoff)
					}
				}
			})
		}
	}
	all.Wait()
	return nil
}

// pipeline sends a request three times on a new connection, and reads the first response.
func (g greedy) pipeline(ctx context.Context, frame []byte, slow bool) error {
	c, err := g.dial(greedyTenant)
	if err != nil {
		return err
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { _ = c.Close() })()
	if err := errors.Join(c.send(frame), c.send(frame), c.send(frame)); err != nil {
		return err
	}
	if slow {
		time.Sleep(2 * time.Second)
	}
	_, err = c.receive()
	return err
}

func growMembers(c *conn, i int) error {
	req := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	req.Version, req.Group, req.MemberID, req.RebalanceTimeoutMillis = 1, "members", fmt.Sprint("m", i), 300_000
	req.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	for j := range 300 {
		req.SubscribedTopicNames = append(req.SubscribedTopicNames, fmt.Sprintf("%0200d", j))
	}
	resp, err := call[*kmsg.ConsumerGroupHeartbeatResponse](c, req)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.ErrorCode)
}

func growACLs(c *conn, i int) error {
	req := &kmsg.CreateACLsRequest{Version: 1}
	for j := range 1000 {
		req.Creations = append(req.Creations, kmsg.CreateACLsRequestCreation{
			ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: fmt.Sprintf("t%d-%d", i, j),
			ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral, Principal: "User:*", Host: "*",
			Operation: kmsg.ACLOperationRead, PermissionType: kmsg.ACLPermissionTypeAllow,
		})
	}
	resp, err := call[*kmsg.CreateACLsResponse](c, req)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.Results[0].ErrorCode)
}

func growTransactionalIDs(c *conn, i int) error {
	resp, err := call[*kmsg.InitProducerIDResponse](c, &kmsg.InitProducerIDRequest{
		Version: 1, TransactionalID: new(fmt.Sprintf("%020000d", i)), TransactionTimeoutMillis: 1000,
	})
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.ErrorCode)
}

// fetchRequest names many partitions. A session epoch of 0 asks for a new session.
func fetchRequest(partitions, sessionEpoch int32) *kmsg.FetchRequest {
	topic := kmsg.FetchRequestTopic{Topic: "t0"}
	for p := range partitions {
		topic.Partitions = append(topic.Partitions, kmsg.FetchRequestTopicPartition{Partition: p, PartitionMaxBytes: 1000})
	}
	return &kmsg.FetchRequest{
		Version: 7, ReplicaID: -1, MaxBytes: 1 << 20, SessionEpoch: sessionEpoch, Topics: []kmsg.FetchRequestTopic{topic},
	}
}

func growFetchSessions(c *conn, _ int) error {
	resp, err := call[*kmsg.FetchResponse](c, fetchRequest(5000, 0))
	if err == nil && resp.SessionID == 0 { // served, but without a session
		return kerr.FetchSessionIDNotFound
	}
	return err
}

func growProducers(c *conn, i int) error {
	const crcAt, checkedFrom, producerAt = 17, 21, 43 // positions in a batch
	batch := load.BatchOf([][]byte{{'x'}}, time.Now().UnixMilli()).Bytes
	binary.BigEndian.PutUint64(batch[producerAt:], uint64(1_000_000+i))
	clear(batch[producerAt+8 : producerAt+14]) // epoch and sequence
	binary.BigEndian.PutUint32(batch[crcAt:], crc32.Checksum(batch[checkedFrom:], crc32.MakeTable(crc32.Castagnoli)))
	return c.produce("bulk", batch)
}

var largeBatch = sync.OnceValue(func() []byte {
	value := make([]byte, 500_000)
	_, _ = rand.Read(value)
	return load.BatchOf([][]byte{value}, time.Now().UnixMilli()).Bytes
})
