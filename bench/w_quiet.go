package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/chronik-stream/chronik/bench/host"
	"github.com/chronik-stream/chronik/bench/load"
)

// quietCase is a cluster with one topic and no clients.
type quietCase struct{}

func (quietCase) run(ctx context.Context, l *lab, t Target, w *workload) ([]Row, error) {
	o, err := produceCase{valueBytes: 100, partitions: 12}.begin(ctx, l, t)
	if err != nil {
		return nil, err
	}
	share, err := l.idleShare(ctx, t, stream{})
	if err := errors.Join(err, deleteTopic(ctx, t, o)); err != nil {
		return nil, err
	}
	return []Row{factRow(w, []Fact{share})}, nil
}

// idleShare measures the share of a core that the brokers use during one window, after the warm-up.
func (l *lab) idleShare(ctx context.Context, t Target, s stream) (Fact, error) {
	err := s.pause(ctx, l.o.Warmup)
	before, beforeErr := host.ReadUsage(t.PIDs()...)
	err = errors.Join(err, beforeErr, s.pause(ctx, l.o.Window))
	after, afterErr := host.ReadUsage(t.PIDs()...)
	return Fact{idleShare, (after.Broker - before.Broker).Seconds() / after.At.Sub(before.At).Seconds() * 100, "%"}, errors.Join(err, afterErr)
}

// createIdlePartitions creates topics that stay empty. They have the leader and the followers of every workload's
// topic, so they share its fetch streams.
func createIdlePartitions(ctx context.Context, t Target, partitions int) error {
	const perTopic = 1000
	for left := partitions; left > 0; left -= perTopic {
		err := createTopic(ctx, t, load.ProduceOptions{Topic: fmt.Sprintf("idle-%d", left), Partitions: min(left, perTopic)})
		if err == nil {
			err = awaitFollowers(ctx, t)
		}
		if err != nil {
			return err
		}
	}
	return stream{}.pause(ctx, 10*time.Second) // for the first checkpoints
}

// awaitFollowers returns when all brokers have created the replicas of all earlier topics. It writes to a new topic with
// acks=all, because a broker creates replicas in the order of the metadata.
func awaitFollowers(ctx context.Context, t Target) error {
	batches, err := newBatches(load.BatchSpec{ValueBytes: 100}, 1)
	if err != nil {
		return err
	}
	o := load.ProduceOptions{
		Addr: t.Addr(), Topic: newTopicName(), Partitions: 1, Batches: batches, Acks: -1, Connections: 1, InFlight: 1, Limit: time.Minute,
	}
	err = createTopic(ctx, t, o)
	if err == nil {
		_, err = fill(ctx, o, 1)
	}
	return errors.Join(err, deleteTopic(ctx, t, o))
}
