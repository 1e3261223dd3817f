package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/bench/host"
	"github.com/chronik-stream/chronik/bench/load"
)

// emptyStartCase starts a broker on an empty directory several times.
type emptyStartCase struct{}

// Names of the results that have targets.
const (
	toReady        = "exec to ready"
	toAllServed    = "exec to all partitions served"
	toFirstProduce = "exec to first acknowledged produce"
	emptyMemory    = "RSS idle, no connection"
	fullMemory     = "RSS with all connections"
	idleShare      = "idle CPU, of one core"
)

func (s emptyStartCase) run(ctx context.Context, l *lab, t Target, w *workload) ([]Row, error) {
	ready, first, err := []time.Duration{}, []time.Duration{}, error(nil)
	for range l.o.Starts {
		fresh, newErr := l.newTarget(w) // the existing target would not be empty the second time
		if newErr != nil {
			return nil, newErr
		}
		r, f, runErr := s.once(ctx, l, fresh)
		ready, first = append(ready, r), append(first, f)
		err = errors.Join(runErr, fresh.Close())
		if err != nil {
			return nil, err
		}
	}
	return []Row{factRow(w,
		spread(toReady, ready),
		spread(toFirstProduce, first),
	)}, nil
}

func (s emptyStartCase) once(ctx context.Context, l *lab, t Target) (ready, first time.Duration, err error) {
	began := time.Now()
	ready, err = t.Start(ctx)
	if err != nil {
		return 0, 0, err
	}
	o, err := firstProduce(l, t)
	if err != nil {
		return 0, 0, err
	}
	if err := createTopic(ctx, t, o); err != nil {
		return 0, 0, err
	}
	ends, err := fill(ctx, o, 1)
	if err != nil {
		return 0, 0, err
	}
	first = time.Since(began)
	return ready, first, load.Sample(ctx, o, ends, 1)
}

// firstProduce checks that a started broker accepts records.
func firstProduce(l *lab, t Target) (load.ProduceOptions, error) {
	return produceCase{valueBytes: 100, acks: -1, partitions: 1, connections: 1, inFlight: 1}.options(l, t)
}

// killedStartCase fills a log, kills the broker with signal 9 and starts it again, several times. The
// page cache survives, so all that was acknowledged must be there.
type killedStartCase struct{}

func (s killedStartCase) run(ctx context.Context, l *lab, t Target, w *workload) ([]Row, error) {
	o, err := fillCase.begin(ctx, l, t)
	if err != nil {
		return nil, err
	}
	ends, err := fill(ctx, o, l.o.RecoverBytes)
	if err != nil {
		return nil, err
	}
	var ready []time.Duration
	for range l.o.Starts {
		if err := t.Kill(); err != nil {
			return nil, err
		}
		took, err := t.Start(ctx)
		if err != nil {
			return nil, err
		}
		ready = append(ready, took)
		o.Addr = t.Addr()
		if err := load.Sample(ctx, o, ends, samplesPerPartition); err != nil {
			return nil, fmt.Errorf("after kill -9: %w", err)
		}
	}
	cpu, err := host.ReadUsage(t.PIDs()...)
	if err != nil {
		return nil, err
	}
	return []Row{factRow(w,
		[]Fact{{"exec to ready, the first time", milliseconds(ready[0]), "ms"}}, // later ones find the log on the disk
		spread(toReady, ready),
		[]Fact{{"broker CPU of the last start", cpu.Broker.Seconds(), "s"}},
	)}, nil
}

// manyStartCase starts a broker that has many partitions, each with a record.
type manyStartCase struct{ partitions int }

func (s manyStartCase) run(ctx context.Context, l *lab, t Target, w *workload) ([]Row, error) {
	p := produceCase{valueBytes: 100, acks: 1, partitions: s.partitions, connections: 1, inFlight: 100}
	o, err := p.begin(ctx, l, t)
	if err != nil {
		return nil, err
	}
	ends, err := fill(ctx, o, int64(s.partitions*len(o.Batches[0].Bytes)))
	if err != nil {
		return nil, err
	}
	if err := t.Stop(); err != nil {
		return nil, err
	}
	began := time.Now()
	if _, err := t.Start(ctx); err != nil {
		return nil, err
	}
	o.Addr = t.Addr()
	if err := withControl(ctx, t, func(c *load.Control) error { return c.AwaitLeaders(ctx, o.Topic, s.partitions) }); err != nil {
		return nil, err
	}
	took := time.Since(began)
	return []Row{factRow(w, spread(toAllServed, []time.Duration{took}))}, load.Sample(ctx, o, ends, 1)
}

// idleCase opens connections that send their first requests and then stay idle.
type idleCase struct{ connections int }

func (c idleCase) run(ctx context.Context, l *lab, t Target, w *workload) ([]Row, error) {
	if _, err := t.Start(ctx); err != nil {
		return nil, err
	}
	if err := (stream{}).pause(ctx, l.o.Warmup); err != nil {
		return nil, err
	}
	empty, err := host.ReadMemory(t.PIDs()...)
	if err != nil {
		return nil, err
	}
	conns := make([]*load.Control, 0, c.connections)
	defer func() {
		for _, conn := range conns {
			conn.Close() // nothing is written any more, so nothing can be lost
		}
	}()
	for range c.connections {
		conn, err := load.Dial(ctx, t.Addr())
		if err != nil {
			return nil, err
		}
		conns = append(conns, conn)
	}
	if err := greetAll(ctx, conns); err != nil {
		return nil, err
	}
	if err := (stream{}).pause(ctx, l.o.Warmup); err != nil {
		return nil, err
	}
	before, err := host.ReadUsage(t.PIDs()...)
	if err != nil {
		return nil, err
	}
	if err := (stream{}).pause(ctx, l.o.Window); err != nil {
		return nil, err
	}
	after, err := host.ReadUsage(t.PIDs()...)
	full, memErr := host.ReadMemory(t.PIDs()...)
	if err := errors.Join(err, memErr, greetAll(ctx, conns)); err != nil {
		return nil, err
	}
	return []Row{factRow(w, []Fact{
		{emptyMemory, float64(empty.Now) / 1e6, "MB"},
		{fullMemory, float64(full.Now) / 1e6, "MB"},
		{"per connection", float64(full.Now-empty.Now) / float64(c.connections) / 1024, "KiB"},
		{idleShare, (after.Broker - before.Broker).Seconds() / after.At.Sub(before.At).Seconds() * 100, "%"},
	})}, nil
}

// waitingCase has many idle partitions, and consumers that wait on one of them.
type waitingCase struct{ partitions, consumers int }

func (c waitingCase) run(ctx context.Context, l *lab, t Target, w *workload) ([]Row, error) {
	if _, err := t.Start(ctx); err != nil {
		return nil, err
	}
	many, err := produceCase{valueBytes: 100, partitions: c.partitions}.options(l, t)
	if err != nil {
		return nil, err
	}
	one, err := produceCase{valueBytes: 100, partitions: 1}.options(l, t)
	if err := errors.Join(err, createTopic(ctx, t, many), createTopic(ctx, t, one)); err != nil {
		return nil, err
	}
	consumer, err := load.StartConsumer(ctx, load.ConsumeOptions{
		Addr: one.Addr, Topic: one.Topic, Partitions: 1, Consumers: c.consumers, Sent: one.Batches[0], Limit: one.Limit,
	})
	if err != nil {
		return nil, err
	}
	share, err := l.idleShare(ctx, t, stream{failed: [2]<-chan struct{}{consumer.Failed()}})
	_, stopErr := consumer.StopAt([]int64{0})
	if err := errors.Join(err, stopErr, deleteTopic(ctx, t, many), deleteTopic(ctx, t, one)); err != nil {
		return nil, err
	}
	return []Row{factRow(w, []Fact{share})}, nil
}

// greetAll asks every connection for the versions served and the topics, as a client does first.
func greetAll(ctx context.Context, conns []*load.Control) error {
	for _, conn := range conns {
		versions := kmsg.NewPtrApiVersionsRequest()
		metadata := kmsg.NewPtrMetadataRequest()
		metadata.Version = 4
		for _, req := range []kmsg.Request{versions, metadata} {
			if _, err := conn.Do(ctx, req); err != nil {
				return err
			}
		}
	}
	return nil
}

func factRow(w *workload, facts ...[]Fact) Row {
	return Row{Workload: w.ID, Case: w.Case, Flush: w.Flush, Facts: slices.Concat(facts...)}
}

// spread is the median and the worst of several durations.
func spread(name string, d []time.Duration) []Fact {
	if len(d) == 1 {
		return []Fact{{name, milliseconds(d[0]), "ms"}}
	}
	sorted := slices.SortedFunc(slices.Values(d), cmp.Compare[time.Duration])
	return []Fact{
		{name + fmt.Sprintf(", median of %d", len(d)), milliseconds(sorted[len(sorted)/2]), "ms"},
		{name + ", worst", milliseconds(sorted[len(sorted)-1]), "ms"},
	}
}
