// Package rolling measures what producers see during a rolling restart. It passes if acks=all is never rejected, no
// acknowledged record is lost, and the p99 of the longest wait for an acknowledgment is at most MaxGap.
//
// It needs only the cluster's Kafka addresses, so the same load runs against systemd, compose and Kubernetes.
package rolling

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// MaxGap is the limit for the time between two acknowledgments of a partition.
const MaxGap = 500 * time.Millisecond

const (
	partitions = 6                     // so that each of three nodes leads some
	pace       = 20 * time.Millisecond // between two records of a partition
	patience   = time.Minute           // for any request to the cluster
	clock      = "15:04:05.000"        // as fine as the logs of the nodes
)

// Result is what the producer has seen.
type Result struct {
	Acknowledged int             // records
	Lost         int             // acknowledged records that were not found at their offsets afterward
	Refusals     int             // responses with NOT_ENOUGH_REPLICAS or NOT_ENOUGH_REPLICAS_AFTER_APPEND, which the producer retried
	Gaps         []time.Duration // for each round, the longest time that any partition went without an acknowledgment
	Trace        []string        // the time and the client's log for each round with a gap above MaxGap
}

// Measure calls restart rounds times, while franz-go writes to a new topic of three replicas, with its defaults
// (acks=all, idempotent) and any options, which also apply to the clients that create and read the topic. restart
// returns when its nodes serve again. An error means that there is no result; Check evaluates a result.
func Measure(ctx context.Context, brokers []string, rounds int, restart func(round int) error, options ...kgo.Opt) (r Result, err error) {
	if rounds < 1 {
		return r, errors.New("a measurement takes at least one round")
	}
	topic := fmt.Sprint("rolling-", time.Now().UnixNano())
	if err := create(ctx, brokers, topic, options...); err != nil {
		return r, fmt.Errorf("create %s: %w", topic, err)
	}
	p, err := newProducer(brokers, topic, options)
	if err != nil {
		return r, err
	}
	defer p.client.Close()
	var sender sync.WaitGroup
	defer sender.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	sender.Go(func() { p.run(ctx) })

	if _, err := p.takeGap(ctx); err != nil {
		return r, err
	}
	for round := range rounds {
		if err := restart(round); err != nil {
			return r, fmt.Errorf("round %d: %w", round, err)
		}
		gap, err := p.takeGap(ctx)
		if err != nil {
			return r, fmt.Errorf("round %d: %w", round, err)
		}
		r.Gaps = append(r.Gaps, gap.length.Round(time.Millisecond))
		if trace := p.log.takeTrace(); gap.length > MaxGap {
			r.Trace = append(r.Trace, fmt.Sprintf("round %d: partition %d waited %v, until %s", round, gap.partition, r.Gaps[round], gap.end.Format(clock)))
			r.Trace = append(r.Trace, trace...)
		}
	}
	ledger := p.acknowledged()
	r.Acknowledged, r.Refusals = len(ledger), p.log.refused()
	r.Lost, err = missing(ctx, brokers, topic, ledger, options...)
	return r, err
}

func create(ctx context.Context, brokers []string, topic string, options ...kgo.Opt) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	admin, err := kadm.NewOptClient(append([]kgo.Opt{kgo.SeedBrokers(brokers...)}, options...)...)
	if err != nil {
		return err
	}
	defer admin.Close()
	_, err = admin.CreateTopic(ctx, partitions, 3, map[string]*string{"min.insync.replicas": new("2")}, topic)
	return err
}

// missing counts the ledger's records whose offsets now hold other records. The producer is still writing, so a
// truncated log grows over every offset again. It empties the ledger.
func missing(ctx context.Context, brokers []string, topic string, ledger map[place]string, options ...kgo.Opt) (lost int, err error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	reader, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(brokers...), kgo.ConsumeTopics(topic)}, options...)...)
	if err != nil {
		return 0, err
	}
	defer reader.Close()
	for len(ledger) > 0 {
		fetches := reader.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return 0, fmt.Errorf("%d acknowledged records could not be read: %w", len(ledger), err)
		}
		for record := range fetches.RecordsAll() {
			at := place{record.Partition, record.Offset}
			if value, ok := ledger[at]; ok && value != string(record.Value) {
				lost++
			}
			delete(ledger, at)
		}
	}
	return lost, nil
}

// Gap is a percentile of the gaps, by nearest rank: of fewer than 100 rounds, the 99th is the longest.
func (r Result) Gap(percent int) time.Duration {
	return slices.Sorted(slices.Values(r.Gaps))[(len(r.Gaps)*percent+99)/100-1]
}

// Check returns an error if the result misses a limit.
func (r Result) Check() error {
	var misses []string
	if r.Refusals > 0 {
		misses = append(misses, fmt.Sprintf("acks=all was refused %d times", r.Refusals))
	}
	if r.Lost > 0 {
		misses = append(misses, fmt.Sprintf("%d acknowledged records are lost", r.Lost))
	}
	if r.Gap(99) > MaxGap {
		misses = append(misses, fmt.Sprintf("the gaps are above %v at p99: %v", MaxGap, r.Gaps))
	}
	if misses == nil {
		return nil
	}
	return errors.New(strings.Join(misses, "; "))
}

func (r Result) String() string {
	return fmt.Sprintf("%d rounds, %d records acknowledged, %d lost, %d refusals; longest gap of a round: p50 %v, p99 %v",
		len(r.Gaps), r.Acknowledged, r.Lost, r.Refusals, r.Gap(50), r.Gap(99))
}
