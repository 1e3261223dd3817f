package chaos

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/chronik-stream/chronik/internal/base/deadline"
)

// startReaders starts two readers for each topic. One follows the end. The other repeatedly rereads from a random
// earlier offset, and must get the same records.
func (w *Workload) startReaders(ctx, _ context.Context) error {
	for _, t := range w.topics {
		w.readers.Go(func() error { return w.follow(ctx, t) })
		rng := w.chance()
		w.readers.Go(func() error { return w.reread(ctx, t, rng) })
	}
	return nil
}

// follow reads from the beginning. After an error stops a partition, it resumes at the same offset.
func (w *Workload) follow(ctx context.Context, t Topic) error {
	next := map[Partition]int64{}
	for ctx.Err() == nil {
		if err := w.readOn(ctx, t, next); err != nil && ctx.Err() == nil {
			return err
		}
	}
	return nil
}

func (w *Workload) reread(ctx context.Context, t Topic, rng *rand.Rand) error {
	reached := map[Partition]int64{}
	for ctx.Err() == nil {
		next := map[Partition]int64{}
		for p, end := range reached {
			next[p] = rng.Int64N(end + 1)
		}
		life, end := context.WithTimeout(ctx, rereadsEvery)
		err := w.readOn(life, t, next)
		end()
		if err != nil && life.Err() == nil {
			return err
		}
		for p, at := range next {
			reached[p] = max(reached[p], at)
		}
	}
	return nil
}

// readOn reads all partitions of t from next, and advances next, until ctx ends or a partition fails.
func (w *Workload) readOn(ctx context.Context, t Topic, next map[Partition]int64) error {
	from := map[int32]kgo.Offset{}
	for _, p := range t.partitions() {
		from[p.Index] = kgo.NewOffset().At(next[p])
	}
	cl, err := kgo.NewClient(append(clientOptions(w.seeds), kgo.FetchMaxWait(200*time.Millisecond),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{t.Name: from}), kgo.ConsumeResetOffset(kgo.NoResetOffset()))...)
	if err != nil {
		return err
	}
	defer cl.Close()
	for ctx.Err() == nil {
		fetches := cl.PollFetches(ctx)
		for it := fetches.RecordIter(); !it.Done(); {
			r := it.Next()
			p := Partition{r.Topic, r.Partition}
			w.ledger.saw(p, r)
			next[p] = r.Offset + 1
		}
		lost := false
		for _, e := range fetches.Errors() {
			p := Partition{e.Topic, e.Partition}
			lost = w.complainOfFetch(p, next[p], e.Err) || lost
		}
		if lost {
			return nil
		}
	}
	return ctx.Err()
}

// complainOfFetch records errors that a consumer must never get at or below the high watermark (I18). It reports whether
// the client has stopped reading the partition.
func (w *Workload) complainOfFetch(p Partition, at int64, err error) bool {
	var loss *kgo.ErrDataLoss
	switch {
	case errors.Is(err, kerr.OffsetOutOfRange), errors.As(err, &loss):
		w.ledger.Complain("I18", p, fmt.Sprintf("a consumer at offset %d was given: %v", at, err))
		return true
	case errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded):
		return false
	}
	// Any other error is temporary. The client has stopped retrying it, so start over.
	return !kerr.IsRetriable(err)
}

// saw records a record. One that the workload cannot have written is a violation.
func (l *Ledger) saw(p Partition, r *kgo.Record) {
	id, err := ParseValue(r.Value)
	if err != nil {
		l.Complain("I2", p, fmt.Sprintf("offset %d: %v", r.Offset, err))
		return
	}
	l.SawRecord(p, Read{Offset: r.Offset, ID: id, Epoch: r.LeaderEpoch})
}

// startProbes polls the end offset of every partition.
func (w *Workload) startProbes(ctx, _ context.Context) error {
	for _, t := range w.topics {
		for _, p := range t.partitions() {
			r, err := w.router() // a separate router, so that waiting for a paused broker delays no other probe
			if err != nil {
				return err
			}
			w.readers.Go(func() error { w.probe(ctx, r, p); return nil })
		}
	}
	return nil
}

func (w *Workload) probe(ctx context.Context, r *router, p Partition) {
	for deadline.Sleep(ctx, probeEvery) == nil {
		began := w.ledger.Now()
		offset, epoch, err := r.latest(ctx, p)
		if err != nil {
			_ = r.refresh(ctx) // the next round retries
			continue
		}
		w.ledger.SawEnd(p, EndSeen{Offset: offset, Epoch: epoch, Start: began})
	}
}

// ReadAll reads partitions from the first record to the latest offset and returns what they hold.
func ReadAll(ctx context.Context, seeds []string, topics []Topic) (map[Partition][]Read, error) {
	final := map[Partition][]Read{}
	for _, t := range topics {
		var all errgroup.Group
		logs := make([][]Read, t.Partitions)
		for _, p := range t.partitions() {
			all.Go(func() (err error) {
				logs[p.Index], err = readWhole(ctx, seeds, p, ParseValue)
				return err
			})
		}
		if err := all.Wait(); err != nil {
			return nil, err
		}
		for _, p := range t.partitions() {
			final[p] = logs[p.Index]
		}
	}
	return final, nil
}

func readWhole(ctx context.Context, seeds []string, p Partition, parse func([]byte) (ID, error)) ([]Read, error) {
	r, err := newRouter(seeds, p.Topic)
	if err != nil {
		return nil, err
	}
	defer r.close()
	end, err := latestOf(ctx, r, p)
	if err != nil || end == 0 {
		return nil, err
	}
	cl, err := kgo.NewClient(append(clientOptions(seeds), kgo.ConsumeResetOffset(kgo.NoResetOffset()),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{p.Topic: {p.Index: kgo.NewOffset().At(0)}}))...)
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	var log []Read
	began, lastRecord := time.Now(), time.Now() // these distinguish a slow or late read from a stuck one
	for len(log) == 0 || log[len(log)-1].Offset < end-1 {
		fetches := cl.PollFetches(ctx)
		if err := errors.Join(ctx.Err(), fetches.Err()); err != nil {
			return nil, fmt.Errorf("reading %v, %d records of %d in %.1f s, none in the last %.1f s: %w",
				p, len(log), end, time.Since(began).Seconds(), time.Since(lastRecord).Seconds(), err)
		}
		if !fetches.Empty() {
			lastRecord = time.Now()
		}
		for it := fetches.RecordIter(); !it.Done(); {
			rec := it.Next()
			id, err := parse(rec.Value)
			if err != nil {
				return nil, fmt.Errorf("%v, offset %d: %w", p, rec.Offset, err)
			}
			log = append(log, Read{Offset: rec.Offset, ID: id, Epoch: rec.LeaderEpoch})
		}
	}
	return log, nil
}

func latestOf(ctx context.Context, r *router, p Partition) (end int64, err error) {
	for {
		err = r.refresh(ctx)
		if err == nil {
			end, _, err = r.latest(ctx, p)
			if err == nil {
				return end, nil
			}
		}
		if deadline.Sleep(ctx, probeEvery) != nil {
			return 0, fmt.Errorf("the latest offset of %v: %w", p, errors.Join(ctx.Err(), err))
		}
	}
}
