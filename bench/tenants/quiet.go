package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/chronik-stream/chronik/bench/load"
)

const (
	quietTopic = "orders"   // of the direct producer
	stockTopic = "payments" // of the stock producer

	// searchMatches is how many records every search counts. If it counted the producer's, its cost would grow from
	// phase to phase, whatever the other tenant does.
	searchMatches = 3000

	producePace = 5 * time.Millisecond
	// stockLinger is the default linger.ms of the Java client and of librdkafka.
	stockLinger = 5 * time.Millisecond
)

// quiet is the tenant whose latency is measured.
type quiet struct {
	addresses
	producer, committer *conn
	stock               *kgo.Client
	acknowledged        int64 // records acknowledged to the direct producer
}

// observed is what the quiet tenant saw in one phase.
type observed struct {
	direct, commit, search load.Hist
	took                   time.Duration

	mu     sync.Mutex // guards the fields below
	stock  load.Hist
	errors []error
}

func newQuiet(ctx context.Context, at addresses) (q *quiet, err error) {
	q = &quiet{addresses: at}
	q.producer, err = at.dial(quietTenant)
	if err != nil {
		return nil, err
	}
	q.committer, err = at.dial(quietTenant)
	if err != nil {
		return nil, errors.Join(err, q.producer.Close())
	}
	q.stock, err = kgo.NewClient(kgo.SeedBrokers(at.kafka), kgo.DefaultProduceTopic(stockTopic), kgo.ProducerLinger(stockLinger),
		kgo.SASL(plain.Auth{User: quietTenant + "/" + userName, Pass: password}.AsMechanism()), kgo.RecordRetries(0))
	if err != nil {
		return nil, errors.Join(err, q.producer.Close(), q.committer.Close())
	}
	err = errors.Join(q.producer.createTopic(quietTopic, 1, "search.enable=true"), q.producer.createTopic(stockTopic, 1),
		q.produce(`{"level":"warn"}`, searchMatches))
	if err == nil {
		_, err = q.search(ctx, quietTenant, "/"+quietTopic+"/_refresh", "")
	}
	if err == nil {
		err = errors.Join(q.during(ctx, func() { time.Sleep(time.Second) }).errors...) // warms up
	}
	if err != nil {
		q.close()
		return nil, err
	}
	return q, nil
}

func (q *quiet) close() {
	_, _ = q.producer.Close(), q.committer.Close()
	q.stock.Close()
}

// during runs the quiet tenant's work until phase returns.
func (q *quiet) during(ctx context.Context, phase func()) *observed {
	seen, began, done := new(observed), time.Now(), make(chan struct{})
	var clients sync.WaitGroup
	clients.Go(func() {
		seen.repeat("produce", &seen.direct, producePace, done, func() error { return q.produce(`{"level":"info"}`, 1) })
	})
	clients.Go(func() { q.produceStock(ctx, seen, done) })
	clients.Go(func() {
		seen.repeat("commit", &seen.commit, 97*time.Millisecond, done, func() error {
			return q.committer.commit("billing", quietTopic, 1, time.Now().UnixMilli(), "")
		})
	})
	clients.Go(func() {
		seen.repeat("search", &seen.search, 103*time.Millisecond, done, func() error { return q.count(ctx) })
	})
	phase()
	close(done)
	clients.Wait()
	seen.took = time.Since(began)
	return seen
}

// count checks the result too, because an incomplete search would look fast.
func (q *quiet) count(ctx context.Context) error {
	text, err := q.search(ctx, quietTenant, "/"+quietTopic+"/_count?q=level:warn", "")
	if err != nil {
		return err
	}
	var got struct{ Count int }
	if json.Unmarshal(text, &got) != nil || got.Count != searchMatches {
		return fmt.Errorf("got %.200s, want a count of %d", text, searchMatches)
	}
	return nil
}

func (q *quiet) produce(value string, count int) error {
	err := q.producer.produce(quietTopic, load.BatchOf(slices.Repeat([][]byte{[]byte(value)}, count), time.Now().UnixMilli()).Bytes)
	if err == nil {
		q.acknowledged += int64(count)
	}
	return err
}

// produceStock hands records to the stock producer until done, without waiting for earlier ones.
func (q *quiet) produceStock(ctx context.Context, seen *observed, done <-chan struct{}) {
	var pending sync.WaitGroup
	defer pending.Wait()
	for {
		select {
		case <-done:
			return
		case <-time.After(rand.N(2 * producePace)): // a fixed pace would always meet the direct producer, or never
		}
		began := time.Now()
		pending.Add(1)
		q.stock.Produce(ctx, &kgo.Record{Value: []byte("paid")}, func(_ *kgo.Record, err error) {
			defer pending.Done()
			seen.note("the stock producer", err)
			seen.mu.Lock()
			defer seen.mu.Unlock()
			seen.stock.Record(time.Since(began))
		})
	}
}

func (o *observed) note(what string, err error) {
	if err != nil {
		o.mu.Lock()
		defer o.mu.Unlock()
		o.errors = append(o.errors, fmt.Errorf("%s of the quiet tenant: %w", what, err))
	}
}

// repeat sends a request at an interval until done. A slow request is also counted for each request that was due in the
// meantime. Otherwise a stall would count as only one slow request.
func (o *observed) repeat(what string, into *load.Hist, interval time.Duration, done <-chan struct{}, request func() error) {
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for {
		select {
		case <-done:
			return
		case <-tick.C:
		}
		began := time.Now()
		o.note(what, request())
		took := time.Since(began)
		for into.Record(took); took > 2*interval; into.Record(took) {
			took -= interval
		}
	}
}

// verify checks on a new connection that the topic ends after the last acknowledged record, and takes another.
func (q *quiet) verify(context.Context) error {
	c, err := q.dial(quietTenant)
	if err != nil {
		return err
	}
	defer c.Close()
	resp, err := call[*kmsg.ProduceResponse](c, produceRequest(quietTopic, load.BatchOf([][]byte{{}}, time.Now().UnixMilli()).Bytes))
	if err != nil {
		return err
	}
	if p := resp.Topics[0].Partitions[0]; p.ErrorCode != 0 || p.BaseOffset != q.acknowledged {
		return fmt.Errorf("the next record got offset %d, want %d (error: %v)", p.BaseOffset, q.acknowledged, kerr.ErrorForCode(p.ErrorCode))
	}
	return nil
}
