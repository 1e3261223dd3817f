package main

import (
	"context"
	"errors"
	"time"

	"github.com/chronik-stream/chronik/bench/host"
	"github.com/chronik-stream/chronik/bench/load"
)

// groupsCase runs many groups that commit offsets.
type groupsCase struct {
	groups int
	rate   float64 // commits per second for each group; 0 commits as fast as possible
}

func (g groupsCase) run(ctx context.Context, l *lab, t Target, w *workload) ([]Row, error) {
	o, crowd, err := g.begin(ctx, l, t)
	if err != nil {
		return nil, err
	}
	row, err := l.window(ctx, t, w, stream{progress: crowd.Committed, measure: []func(bool){crowd.Measure}, failed: [2]<-chan struct{}{crowd.Failed()}})
	latency, stopErr := crowd.Stop()
	if err := errors.Join(err, stopErr); err != nil {
		return nil, err
	}
	row.Latency = latencyOf(latency)
	return []Row{row}, deleteTopic(ctx, t, o)
}

// begin starts the groups on a new topic.
func (g groupsCase) begin(ctx context.Context, l *lab, t Target) (o load.ProduceOptions, crowd *load.Committer, err error) {
	o, err = (produceCase{valueBytes: 100, partitions: 1}).begin(ctx, l, t)
	if err != nil {
		return o, nil, err
	}
	crowd, err = load.StartCommitter(ctx, load.CommitOptions{Addr: o.Addr, Topic: o.Topic, Groups: g.groups, Rate: g.rate, Limit: o.Limit})
	return o, crowd, err
}

// rebalanceCase runs many groups whose members all join at once: first into empty groups, then repeatedly.
type rebalanceCase struct{ groups, members int }

func (c rebalanceCase) run(ctx context.Context, l *lab, t Target, w *workload) (rows []Row, err error) {
	o, err := produceCase{valueBytes: 100, partitions: 1}.begin(ctx, l, t)
	if err != nil {
		return nil, err
	}
	crowd, err := load.StartRebalancer(ctx, load.RebalanceOptions{Addr: o.Addr, Topic: o.Topic, Groups: c.groups, Members: c.members})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, crowd.Close(ctx), deleteTopic(ctx, t, o)) }()
	began := time.Now()
	if err := crowd.Rebalance(ctx); err != nil {
		return nil, err
	}
	formed := time.Since(began)
	before, err := host.ReadUsage(t.PIDs()...)
	if err != nil {
		return nil, err
	}
	var rounds []float64
	for began := time.Now(); time.Since(began) < l.o.Window; {
		round := time.Now()
		if err := crowd.Rebalance(ctx); err != nil {
			return nil, err
		}
		rounds = append(rounds, milliseconds(time.Since(round)))
	}
	after, err := host.ReadUsage(t.PIDs()...)
	if err != nil {
		return nil, err
	}
	joins := float64(c.groups * c.members * len(rounds))
	return []Row{factRow(w, []Fact{
		{"until all groups have formed", milliseconds(formed), "ms"},
		{"until all groups have rebalanced, median", host.Median(rounds), "ms"},
		{"broker CPU per member that joins", milliseconds(after.Broker-before.Broker) / joins, "ms"},
	})}, nil
}
