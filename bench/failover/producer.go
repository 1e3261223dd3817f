package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// quickOptions are the franz-go settings for a user who prefers a short failover to fewer requests.
//
// A silent node is replaced after 1.2 s. Produce requests time out shortly before that, and the client then requests
// metadata, which a broker holds until it can name the new leader. All other requests time out after a fifth of that,
// because the client may try the silent node first, twice.
func quickOptions() []kgo.Opt {
	return []kgo.Opt{
		kgo.ProduceRequestTimeout(800 * time.Millisecond),                             // default 10 s: how long the broker may wait for its followers
		kgo.RequestTimeoutOverhead(250 * time.Millisecond),                            // default 10 s: the extra time that any response may take
		kgo.MetadataMinAge(100 * time.Millisecond),                                    // default 5 s: the minimum interval between metadata requests
		kgo.DialTimeout(300 * time.Millisecond),                                       // default 10 s
		kgo.RetryBackoffFn(func(int) time.Duration { return 100 * time.Millisecond }), // default 250 ms and doubling
	}
}

// producer sends a record at a fixed pace to one partition at a time and remembers when each was acknowledged.
type producer struct {
	name  string
	id    uint32
	topic string
	cl    *kgo.Client
	asked metadataClock

	mu        sync.Mutex // guards the fields below
	partition int32
	next      uint64
	acks      []ack
	failed    error
}

// ack is a record that was acknowledged.
type ack struct {
	sequence  uint64
	partition int32
	offset    int64
	sent, at  time.Time
}

func newProducer(name string, id uint32, topic string, seeds []string, more ...kgo.Opt) (*producer, error) {
	p := &producer{name: name, id: id, topic: topic}
	var err error
	p.cl, err = kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(seeds...), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.WithHooks(&p.asked)}, more...)...)
	return p, err
}

// metadataClock is when a client last asked for metadata.
type metadataClock struct{ nanos atomic.Int64 }

// OnBrokerWrite implements kgo.HookBrokerWrite.
func (c *metadataClock) OnBrokerWrite(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	if key == int16(kmsg.Metadata) {
		c.nanos.Store(time.Now().UnixNano())
	}
}

// metadataMinAge is franz-go's default.
const metadataMinAge = 5 * time.Second

// settled reports whether the producer may refresh its metadata immediately, like one that has been running for a while.
// After a failover the stock producer cannot for several seconds. It sends the postponed refresh at the end of that
// time, and must then wait again.
func (p *producer) settled() bool {
	asked := p.asked.nanos.Load()
	return asked != 0 && time.Since(time.Unix(0, asked)) > metadataMinAge+300*time.Millisecond
}

// run sends until ctx ends, and returns when no request is in flight.
func (p *producer) run(ctx context.Context, every time.Duration) {
	tick := time.NewTicker(every)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			p.send(ctx)
		}
	}
}

func (p *producer) send(ctx context.Context) {
	p.mu.Lock()
	sequence, partition := p.next, p.partition
	p.next++
	p.mu.Unlock()
	sent := time.Now()
	record := &kgo.Record{Topic: p.topic, Partition: partition, Value: valueOf(p.id, sequence)}
	p.cl.Produce(ctx, record, func(r *kgo.Record, err error) {
		at := time.Now()
		p.mu.Lock()
		defer p.mu.Unlock()
		switch {
		case err == nil:
			p.acks = append(p.acks, ack{sequence, r.Partition, r.Offset, sent, at})
		case !errors.Is(err, context.Canceled) && p.failed == nil:
			p.failed = fmt.Errorf("the %s producer gave up a record: %w", p.name, err)
		}
	})
}

const valueSize = 4 + 8

func valueOf(producer uint32, sequence uint64) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint32(make([]byte, 0, valueSize), producer), sequence)
}

func readValue(value []byte) (producer uint32, sequence uint64, ok bool) {
	if len(value) != valueSize {
		return 0, 0, false
	}
	return binary.BigEndian.Uint32(value), binary.BigEndian.Uint64(value[4:]), true
}

// turn switches the producer to another partition.
func (p *producer) turn(partition int32) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.partition = partition
}

// ackedSince lists what was sent after a moment and has been acknowledged, in order of the acknowledgments.
func (p *producer) ackedSince(sent time.Time) ([]ack, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	var list []ack
	for i := len(p.acks) - 1; i >= 0 && !p.acks[i].at.Before(sent); i-- {
		if p.acks[i].sent.After(sent) {
			list = append(list, p.acks[i])
		}
	}
	return list, p.failed
}

// gap returns the longest time without an acknowledgment in a partition between from and to, and when it ended. The
// first gap begins at the last acknowledgment before from.
func (p *producer) gap(partition int32, from, to time.Time) (longest time.Duration, ended time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	var last time.Time
	for _, a := range p.acks {
		switch {
		case a.partition != partition || a.at.After(to):
			continue
		case a.at.After(from) && !last.IsZero() && a.at.Sub(last) > longest:
			longest, ended = a.at.Sub(last), a.at
		}
		last = a.at
	}
	return longest, ended
}

// take returns and clears the acknowledged records.
func (p *producer) take() []ack {
	p.mu.Lock()
	defer p.mu.Unlock()
	acks := p.acks
	p.acks = nil
	return acks
}
