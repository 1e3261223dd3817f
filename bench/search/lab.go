package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/bench/host"
	"github.com/chronik-stream/chronik/integration/fleet"
)

// The timeouts around a measurement. Each is far above the expected time, and reaching one is an error.
const (
	startTimeout = 90 * time.Second
	indexTimeout = 5 * time.Minute
	idleTimeout  = 2 * time.Minute
)

// partitions is the default for topics. With six, no node has all the work.
const partitions = 6

// lab is the cluster for one part of the benchmark. Its first node leads all topics and gets all requests.
type lab struct {
	fleet  *fleet.Fleet
	kafka  *kgo.Client
	before host.Usage // the usage when mark was called
}

func (b *bench) newLab(ctx context.Context, nodes int, settings ...string) (_ *lab, err error) {
	dir, err := os.MkdirTemp(b.dir, "lab-")
	if err != nil {
		return nil, err
	}
	l := &lab{}
	l.fleet, err = fleet.New(fleet.Options{
		Binary: b.Bin, Dir: dir, Nodes: nodes, Direct: true, Settings: append(settings, "log.flush.mode="+b.Flush),
	})
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, l.close())
		}
	}()
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	if err := l.fleet.Start(ctx); err != nil {
		return nil, err
	}
	l.kafka, err = kgo.NewClient(
		kgo.SeedBrokers(l.fleet.Bootstrap()...), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0),
		kgo.MaxBufferedRecords(100_000), kgo.ProducerBatchCompression(kgo.Lz4Compression()),
	)
	return l, err
}

// close ends the nodes and removes their data, which the disk would otherwise have to write during the next part.
func (l *lab) close() error {
	if l.kafka != nil {
		l.kafka.Close()
	}
	var err error
	for _, n := range l.fleet.Nodes() {
		if n.Process() != nil && !n.Running() {
			err = errors.Join(err, fmt.Errorf("node %d has died: %s", n.ID, n.LogTail(100)))
		}
	}
	err = errors.Join(err, l.fleet.Close())
	for _, n := range l.fleet.Nodes() {
		err = errors.Join(err, os.RemoveAll(n.DataDir))
	}
	return err
}

func (l *lab) usage() (host.Usage, error) {
	var pids []int
	for _, n := range l.fleet.Nodes() {
		pids = append(pids, n.Process().PID())
	}
	return host.ReadUsage(pids...)
}

// mark begins a measurement.
func (l *lab) mark() (err error) {
	l.before, err = l.usage()
	return err
}

// spent returns the nodes' CPU time since mark, and the share of the machine that other processes used.
func (l *lab) spent() (cpu time.Duration, foreign float64, err error) {
	now, err := l.usage()
	return now.Broker - l.before.Broker, now.ForeignSince(l.before), err
}

// searchable returns the configs of a topic that is searchable by these fields.
func searchable(fields string) map[string]string {
	return map[string]string{"search.enable": "true", "search.fields": fields, "search.key": "true"}
}

// createTopic creates a topic with a replica on every node. Its records never expire, whatever their timestamps.
func (l *lab) createTopic(ctx context.Context, name string, partitions int, configs map[string]string) error {
	t := kmsg.NewCreateTopicsRequestTopic()
	t.Topic, t.NumPartitions, t.ReplicationFactor = name, -1, -1
	for p := range partitions {
		a := kmsg.NewCreateTopicsRequestTopicReplicaAssignment()
		a.Partition = int32(p)
		for _, n := range l.fleet.Nodes() {
			a.Replicas = append(a.Replicas, n.ID)
		}
		t.ReplicaAssignment = append(t.ReplicaAssignment, a)
	}
	config := func(name, value string) {
		c := kmsg.NewCreateTopicsRequestTopicConfig()
		c.Name, c.Value = name, kmsg.StringPtr(value)
		t.Configs = append(t.Configs, c)
	}
	config("retention.ms", "-1")
	for name, value := range configs {
		config(name, value)
	}
	req := kmsg.NewPtrCreateTopicsRequest()
	req.TimeoutMillis, req.Topics = int32(startTimeout.Milliseconds()), append(req.Topics, t)
	resp, err := req.RequestWith(ctx, l.kafka)
	if err != nil {
		return err
	}
	if t := resp.Topics[0]; t.ErrorCode != 0 {
		return fmt.Errorf("create topic %s: %w: %v", name, kerr.ErrorForCode(t.ErrorCode), t.ErrorMessage)
	}
	return l.awaitLeaders(ctx, name, partitions)
}

func (l *lab) awaitLeaders(ctx context.Context, topic string, partitions int) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	return fleet.Eventually(ctx, func() error {
		all, err := l.fleet.Node(1).Topic(ctx, topic)
		if err != nil {
			return err
		}
		led := 0
		for _, p := range all {
			if p.Leader == 1 && len(p.ISR) == len(l.fleet.Nodes()) {
				led++
			}
		}
		if led != partitions {
			return fmt.Errorf("%d of the %d partitions of topic %s are ready", led, partitions, topic)
		}
		return nil
	})
}

func (l *lab) setConfig(ctx context.Context, topic, name, value string) error {
	responses, err := kadm.NewClient(l.kafka).AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: name, Value: &value}}, topic)
	if err != nil {
		return err
	}
	return responses[0].Err
}

// fill produces n records as fast as possible.
func (l *lab) fill(ctx context.Context, topic string, n int, recordOf func(i int) *kgo.Record) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	for i := 0; i < n && ctx.Err() == nil; i++ {
		r := recordOf(i)
		r.Topic = topic
		l.kafka.Produce(ctx, r, func(_ *kgo.Record, err error) {
			if err != nil {
				fail(err)
			}
		})
	}
	err := l.kafka.Flush(ctx)
	if cause := context.Cause(ctx); cause != nil {
		err = cause
	}
	if err != nil {
		return fmt.Errorf("fill topic %s: %w", topic, err)
	}
	return nil
}

const (
	idleLook  = 500 * time.Millisecond
	idleShare = 0.05 // of a core; a node without work uses less
)

// awaitIdle waits until the nodes have finished writing and merging.
func (l *lab) awaitIdle(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, idleTimeout)
	defer cancel()
	tick := time.NewTicker(idleLook)
	defer tick.Stop()
	last, err := l.usage()
	for err == nil {
		select {
		case <-ctx.Done():
			return fmt.Errorf("the nodes do not come to rest: %w", ctx.Err())
		case <-tick.C:
		}
		var now host.Usage
		now, err = l.usage()
		if (now.Broker - last.Broker).Seconds() < idleShare*float64(len(l.fleet.Nodes()))*now.At.Sub(last.At).Seconds() {
			return err
		}
		last = now
	}
	return err
}
