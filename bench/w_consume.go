package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/chronik-stream/chronik/bench/host"
	"github.com/chronik-stream/chronik/bench/load"
)

// catchUpCase reads a topic from its start to its end, over and over, out of the page cache.
type catchUpCase struct {
	consumers int
}

func (c catchUpCase) run(ctx context.Context, l *lab, t Target, w *workload) ([]Row, error) {
	o, ends, consumer, err := c.begin(ctx, l, t)
	if err != nil {
		return nil, err
	}
	s := stream{progress: consumer.Read, failed: [2]<-chan struct{}{consumer.Failed()}}
	// Data that has not been read recently may have left the page cache.
	row, err := l.warmWindow(ctx, t, w, s, sum(ends)*int64(c.consumers))
	res, stopErr := consumer.Stop()
	if err := errors.Join(err, stopErr); err != nil {
		return nil, err
	}
	if res.Checked == 0 {
		return nil, errors.New("no CRC was verified")
	}
	return []Row{row}, errors.Join(load.Sample(ctx, o, ends, samplesPerPartition), deleteTopic(ctx, t, o))
}

// coldCase reads a topic from the disk. It reads only once, because the data is cached afterward.
type coldCase struct{ consumers int }

func (c coldCase) run(ctx context.Context, l *lab, t Target, w *workload) ([]Row, error) {
	o, err := fillCase.begin(ctx, l, t)
	if err != nil {
		return nil, err
	}
	ends, err := fill(ctx, o, l.o.FillBytes)
	if err != nil {
		return nil, err
	}
	if err := t.Chill(); err != nil {
		return nil, err
	}
	before, err := host.ReadUsage(t.PIDs()...)
	if err != nil {
		return nil, err
	}
	consumer, err := load.StartConsumer(ctx, load.ConsumeOptions{
		Addr: o.Addr, Topic: o.Topic, Partitions: o.Partitions, Consumers: c.consumers, Sent: o.Batches[0], Limit: o.Limit + patience(l.o.FillBytes),
	})
	if err != nil {
		return nil, err
	}
	got, err := consumer.StopAt(ends)
	after, usageErr := host.ReadUsage(t.PIDs()...)
	mem, memErr := host.ReadMemory(t.PIDs()...)
	if err := errors.Join(err, usageErr, memErr); err != nil {
		return nil, err
	}
	if want := sum(ends) * int64(c.consumers); got.Total.Records != want || got.Checked == 0 {
		return nil, fmt.Errorf("%w: %d of %d records came back, %d CRCs verified", load.ErrVerify, got.Total.Records, want, got.Checked)
	}
	if read, whole := after.Disks.Read-before.Disks.Read, got.Total.Bytes/int64(c.consumers); read < whole*9/10 {
		return nil, fmt.Errorf("the disk was read for %d of %d MB only: the topic was not cold", read/1e6, whole/1e6)
	}
	return []Row{rowOf(w, before, after, got.Total, mem)}, deleteTopic(ctx, t, o)
}

// begin fills a topic and starts the consumers.
func (c catchUpCase) begin(ctx context.Context, l *lab, t Target) (o load.ProduceOptions, ends []int64, consumer *load.Consumer, err error) {
	o, err = fillCase.begin(ctx, l, t)
	if err != nil {
		return o, nil, nil, err
	}
	ends, err = fill(ctx, o, l.o.FillBytes)
	if err != nil {
		return o, nil, nil, err
	}
	consumer, err = load.StartConsumer(ctx, load.ConsumeOptions{
		Addr: o.Addr, Topic: o.Topic, Partitions: o.Partitions, Consumers: c.consumers, Ends: ends, Sent: o.Batches[0], Limit: o.Limit,
	})
	return o, ends, consumer, err
}

// warmWindow starts measuring only after a given number of records.
func (l *lab) warmWindow(ctx context.Context, t Target, w *workload, s stream, records int64) (Row, error) {
	for s.progress().Records < records {
		if err := s.pause(ctx, 5*time.Millisecond); err != nil {
			return Row{}, err
		}
	}
	return l.window(ctx, t, w, s)
}

// fillCase is the load that fills topics for reading or recovery.
var fillCase = produceCase{valueBytes: 100, batchBytes: 16 << 10, acks: 1, partitions: 12, connections: 4, inFlight: 5}

// endToEndCase sends at a rate and follows with consumers.
type endToEndCase struct {
	rate       int // messages per second
	perBatch   int // messages in each
	valueBytes int
	minBytes   int               // that a consumer waits for; default 1
	consumers  int               // each reads everything; default 1
	configs    map[string]string // of the topic
}

// besideCatchUpCase is endToEndCase while another consumer reads an old topic as fast as the broker can serve it.
type besideCatchUpCase struct{ endToEndCase }

func (b besideCatchUpCase) run(ctx context.Context, l *lab, t Target, w *workload) ([]Row, error) {
	old, _, reader, err := catchUpCase{consumers: 1}.begin(ctx, l, t)
	if err != nil {
		return nil, err
	}
	rows, err := b.measure(ctx, l, t, w)
	_, stopErr := reader.Stop()
	return rows, errors.Join(err, stopErr, deleteTopic(ctx, t, old))
}

// besideCommitsCase is endToEndCase while groups keep the metadata log busy on the same disk. Many groups share entries,
// while a single group adds entries so fast that the log is snapshotted every 10 to 20 s.
type besideCommitsCase struct {
	endToEndCase
	groups int
}

func (b besideCommitsCase) run(ctx context.Context, l *lab, t Target, w *workload) ([]Row, error) {
	o, crowd, err := groupsCase{groups: b.groups}.begin(ctx, l, t)
	if err != nil {
		return nil, err
	}
	rows, err := b.measure(ctx, l, t, w)
	_, stopErr := crowd.Stop()
	return rows, errors.Join(err, stopErr, deleteTopic(ctx, t, o))
}

func (e endToEndCase) run(ctx context.Context, l *lab, t Target, w *workload) ([]Row, error) {
	if _, err := t.Start(ctx); err != nil {
		return nil, err
	}
	return e.measure(ctx, l, t, w)
}

func (e endToEndCase) measure(ctx context.Context, l *lab, t Target, w *workload) ([]Row, error) {
	perRecord := e.valueBytes + 16 // slightly more than the framing, so that exactly perBatch records fit
	// Batches as small as these need many producers: 4 with 5 requests in flight could send 50k msg/s only while an ack takes
	// less than 4 ms, and after the first slow one the run would measure their own queues.
	p := produceCase{valueBytes: e.valueBytes, batchBytes: 61 + e.perBatch*perRecord, acks: -1, partitions: 12, connections: 16, inFlight: 5}
	o, err := p.options(l, t)
	if err != nil {
		return nil, err
	}
	o.Stamp, o.Rate = true, float64(e.rate)/float64(o.Batches[0].Records)
	if err := createTopicWith(ctx, t, o, e.configs); err != nil {
		return nil, err
	}
	consumers := max(1, e.consumers)
	consumer, err := load.StartConsumer(ctx, load.ConsumeOptions{
		Addr: o.Addr, Topic: o.Topic, Partitions: o.Partitions, Consumers: consumers, Sent: o.Batches[0], Stamped: true, MinBytes: e.minBytes, Limit: o.Limit,
	})
	if err != nil {
		return nil, err
	}
	producer, err := load.StartProducer(ctx, o)
	if err != nil {
		_, stopErr := consumer.Stop()
		return nil, errors.Join(err, stopErr)
	}
	row, windowErr := l.window(ctx, t, w, stream{
		progress: consumer.Read, measure: []func(bool){producer.Measure, consumer.Measure},
		failed: [2]<-chan struct{}{producer.Failed(), consumer.Failed()},
	})
	sent, err := producer.Stop()
	if err := errors.Join(windowErr, err); err != nil {
		_, stopErr := consumer.Stop()
		return nil, errors.Join(err, stopErr)
	}
	got, err := consumer.StopAt(sent.Ends)
	if err != nil {
		return nil, err
	}
	if want := sum(sent.Ends) * int64(consumers); got.Total.Records != want || got.Checked == 0 {
		return nil, fmt.Errorf("%w: %d of %d records came back, %d CRCs verified", load.ErrVerify, got.Total.Records, want, got.Checked)
	}
	if err := load.Sample(ctx, o, sent.Ends, samplesPerPartition); err != nil {
		return nil, err
	}
	ack := row // no rate, because the charts show the end-to-end rows
	if w.ID == "L1" && e.minBytes == 0 {
		row.Rate = e.rate
	}
	row.Case, row.Latency = w.Case+": to the consumer", latencyOf(&got.Latency)
	ack.Case, ack.Latency = w.Case+": to the ack", latencyOf(&sent.Latency)
	return []Row{row, ack}, deleteTopic(ctx, t, o)
}

func sum(offsets []int64) (total int64) {
	for _, o := range offsets {
		total += o
	}
	return total
}
