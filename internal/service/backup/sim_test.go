package backup

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-stream/chronik/internal/base/objstore"
	"github.com/chronik-stream/chronik/internal/testkit/memfs"
	"github.com/chronik-stream/chronik/internal/testkit/simstore"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire/record"
)

// TestSeeds lets two controllers make backups and sweep at once, through a store that is slow, fails, and carries out
// requests late. They crash at any step. Meanwhile the broker takes transactions, compacts and deletes. Every third
// store loses objects, and every third has a retention policy.
func TestSeeds(t *testing.T) {
	first, seeds, restores := testutil.Seed(t), 5, 0
	if n, err := strconv.Atoi(os.Getenv("CHRONIK_SIM_SEEDS")); err == nil {
		seeds = max(n/100, seeds)
	}
	for seed := first; seed < first+uint64(seeds); seed++ {
		checked, err := play(t, seed)
		if err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		restores += checked
	}
	t.Logf("%d seeds, %d points restored", seeds, restores)
	if restores < 2*seeds {
		t.Error("too few points were complete")
	}
}

// play returns how many points it has restored, and the first violation.
func play(t *testing.T, seed uint64) (restores int, violation error) {
	synctest.Test(t, func(t *testing.T) {
		d := &dice{rng: rand.New(rand.NewPCG(seed, 0))}
		net := simstore.NewNetwork(seed, 80, 100)
		w := newWorld(t, net)
		if seed%3 == 2 {
			w.store.Retain(4 * time.Second)
		}
		ctx, stop := context.WithTimeout(t.Context(), 20*time.Second)
		defer stop()
		var all sync.WaitGroup
		all.Go(func() { _ = w.dir.Run(ctx) })
		all.Go(func() { w.transact(ctx, d) })
		all.Go(func() { w.work(ctx, d) })
		all.Go(func() { // the later objects are compressed
			time.Sleep(time.Duration(seed%5) * 3 * time.Second)
			w.must(&raftmeta.RaiseFeatureLevel{Level: raftmeta.ResilienceLevel})
		})
		for range 2 {
			all.Go(func() { w.control(ctx, d) })
		}
		var newest Point
		var whole []Point
		for ; violation == nil && ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
			before := newest
			newest, violation = w.checkNewest(newest)
			if newest != before {
				restores, whole = restores+1, append(whole, newest)
			}
			if seed%3 == 1 && d.n(40) == 0 {
				w.loseObject(d, newest)
			}
			if seed%3 == 2 && violation == nil {
				violation = w.checkListed(whole)
			}
		}
		stop()
		all.Wait()
		net.Late.Wait()
		net.Heal()
		w.store.Retain(0)
		if violation == nil {
			violation = w.checkFinal(newest)
		}
	})
	return restores, violation
}

func (w *world) work(ctx context.Context, d *dice) {
	for ; ctx.Err() == nil; time.Sleep(time.Duration(d.n(20)) * time.Millisecond) {
		switch n := d.n(100); {
		case n < 30:
			w.writePlain(1 + d.n(3))
		case n < 32: // often into the middle of a batch
			offsets := w.replicas[plain].Offsets()
			testutil.Must(w.t, w.replicas[plain].Log().DeleteBefore(max(offsets.HighWatermark-int64(d.n(200)), 0)))
		case n < 70:
			w.writeCompacted(change{strconv.Itoa(d.n(30)), strconv.Itoa(d.n(1000))})
		case n < 90:
			w.writeCompacted(change{key: strconv.Itoa(d.n(30))})
		default:
			w.compact()
		}
	}
}

func (w *world) control(ctx context.Context, d *dice) {
	for c := w.coordinator(); ctx.Err() == nil; time.Sleep(time.Duration(d.n(1500)) * time.Millisecond) {
		life := time.Hour
		if d.n(5) == 0 {
			life = time.Duration(d.n(400)) * time.Millisecond
		}
		alive, crash := context.WithTimeout(ctx, life)
		p, _, err := c.createPoint(alive, distrust{all: d.n(10) == 0}, func(int, int, int64) {})
		if err == nil && p.Partial {
			err = c.publish(alive, p)
		}
		if err == nil {
			_ = expire(alive, w.store, time.Now().Add(-time.Duration(d.n(3))*time.Second))
		}
		crash()
	}
}

func expire(ctx context.Context, store objstore.Store, expiry time.Time) error {
	points, err := List(ctx, store)
	if keep, ok := oldestKept(points, expiry); ok && err == nil {
		_, _, err = sweep(ctx, store, points, keep)
	}
	return err
}

// loseObject removes an object with records of a point. Only points that begin later must do without it.
func (w *world) loseObject(d *dice, p Point) {
	needed, _ := p.needs(context.Background(), w.store.Frozen()) // there may be no point yet
	keys := slices.DeleteFunc(slices.Sorted(maps.Keys(needed)), func(key string) bool { return !strings.HasSuffix(key, ".log") })
	if len(keys) > 0 {
		w.store.Lose(keys[d.n(len(keys))], false)
		w.lostAt = w.Image().Index()
	}
}

func checkWhole(store *simstore.Store, p Point) error {
	needed, err := p.needs(context.Background(), store)
	for _, key := range append(store.Keys(), "") {
		delete(needed, key)
	}
	if err != nil || len(needed) > 0 {
		return fmt.Errorf("B2: point %d has lost objects: %v %v", p.Index, needed, err)
	}
	return nil
}

// checkListed makes sure that points stay whole for as long as they are listed.
func (w *world) checkListed(points []Point) (err error) {
	store := w.store.Frozen()
	keys := store.Keys()
	for _, p := range points {
		if slices.Contains(keys, p.marker()) {
			return checkWhole(store, p) // the oldest loses its objects first
		}
	}
	return nil
}

// checkNewest makes sure that the newest complete point is whole and no older than the one before, and restores it.
func (w *world) checkNewest(before Point) (Point, error) {
	store := w.store.Frozen()
	p, err := Choice{}.Find(context.Background(), store)
	switch {
	case p.Index < before.Index:
		return p, fmt.Errorf("B1: point %d is gone, and %d is the newest complete one (%v)", before.Index, p.Index, err)
	case p.Index <= w.lostAt:
		return p, nil
	}
	if err := checkWhole(store, p); err != nil || p == before {
		return p, err
	}
	return p, w.checkRestore(store, p)
}

// checkFinal makes one more point without faults. After a sweep, the store must hold that and nothing else.
func (w *world) checkFinal(before Point) error {
	ctx := context.Background()
	p, failures, err := w.coordinator().createPoint(ctx, distrust{}, func(int, int, int64) {})
	if err == nil {
		err = expire(ctx, w.store, time.Now().Add(time.Second))
	}
	if err != nil || p.Partial {
		return fmt.Errorf("B6: a backup without faults fails: %v %v", err, failures)
	}
	if _, err := w.checkNewest(before); err != nil {
		return err
	}
	if key := w.store.WrittenTwice(); key != "" {
		return fmt.Errorf("B8: %s was written twice", key)
	}
	needed, err := p.needs(ctx, w.store)
	for _, key := range w.store.Keys() {
		if !needed[key] && key != p.marker() {
			return fmt.Errorf("B7: %s is left over", key)
		}
	}
	return err
}

func (w *world) checkRestore(store *simstore.Store, p Point) error {
	ctx := context.Background()
	img, err := p.readMetadata(ctx, store)
	testutil.Must(w.t, err)
	c, err := p.readCatalog(ctx, store)
	testutil.Must(w.t, err)
	dir, err := log.OpenDir(log.DirOptions{Path: "/log", FS: memfs.New()})
	testutil.Must(w.t, err)
	defer dir.Close()
	r := &Restore{Store: store, img: img, Logger: slog.New(slog.DiscardHandler)}
	w.mu.Lock()
	promised, changes, committed := w.promised[p.Index], slices.Clone(w.changes), slices.Clone(w.committed)
	w.mu.Unlock()
	for _, e := range c.Partitions {
		l, err := r.load(ctx, dir, e)
		if err != nil {
			return fmt.Errorf("B2: point %d, %s: %w", p.Index, e.nameIn(img), err)
		}
		var batches []record.Batch
		start, end := int64(0), int64(0)
		if l != nil {
			batches, start, end = batchesOf(w.t, l), l.StartOffset(), l.EndOffset()
		}
		switch {
		case end < promised.ends[e.partitionID] || end != e.End || start != e.Start || start > w.replicas[e.partitionID].Offsets().Start:
			err = fmt.Errorf("B3: it has [%d, %d), and %d were acknowledged", start, end, promised.ends[e.partitionID])
		case e.partitionID == plain:
			err = checkPlain(batches, start, end)
		case e.partitionID == compacted:
			err = checkCompacted(batches, changes[:end])
		default:
			err = checkLedger(batches, img.Transaction("", payer.ID), committed[:promised.committed])
		}
		if err != nil {
			return fmt.Errorf("%w (point %d, %s)", err, p.Index, e.nameIn(img))
		}
	}
	return nil
}

func batchesOf(t *testing.T, l *log.Log) (batches []record.Batch) {
	for at := l.StartOffset(); at < l.EndOffset(); {
		view, err := l.Read(at, l.EndOffset(), 1<<20, true)
		testutil.Must(t, err)
		rest, err := view.Bytes(nil)
		view.Release()
		for testutil.Must(t, err); len(rest) > 0; {
			var b record.Batch
			b, rest, err = record.Next(rest)
			testutil.Must(t, err)
			batches, at = append(batches, b), b.NextOffset()
		}
	}
	return batches
}

func eachRecord(batches []record.Batch, visit func(*record.Record)) (err error) {
	for _, b := range batches {
		err = errors.Join(err, b.Each(record.Limits{}, func(r *record.Record) error { visit(r); return nil }))
	}
	return err
}

func checkPlain(batches []record.Batch, start, end int64) error {
	next := start
	err := eachRecord(batches, func(r *record.Record) {
		if r.Offset == next && string(r.Value) == fmt.Sprint(next) {
			next++
		}
	})
	if err != nil || next != end {
		return fmt.Errorf("B3: offset %d is missing or wrong (%v)", next, err)
	}
	return nil
}

func checkCompacted(batches []record.Batch, changes []change) error {
	got, want := map[string]string{}, map[string]string{}
	err := eachRecord(batches, func(r *record.Record) { got[string(r.Key)] = string(r.Value) })
	for _, c := range changes {
		want[c.key] = c.value
	}
	deleted := func(_, value string) bool { return value == "" }
	maps.DeleteFunc(got, deleted)
	maps.DeleteFunc(want, deleted)
	if err != nil || !maps.Equal(got, want) {
		return fmt.Errorf("B4: the keys are %v, want %v (%v)", got, want, err)
	}
	return nil
}

// checkLedger ends an open transaction as a restored cluster does: by the decision in the metadata, or else by an abort.
func checkLedger(batches []record.Batch, t *raftmeta.Transaction, want []int) error {
	var got, open []int
	for _, b := range batches {
		if marker, ok, _ := b.Marker(); ok {
			if marker.Commit {
				got = append(got, open...)
			}
			open = nil
			continue
		}
		_ = eachRecord([]record.Batch{b}, func(r *record.Record) {
			number, _ := strconv.Atoi(string(r.Value))
			open = append(open, number)
		})
	}
	if t != nil && t.State == raftmeta.TxnPrepareCommit {
		got = append(got, open...)
	}
	if !slices.Equal(got, want) {
		return fmt.Errorf("B5: the last committed transactions are %v, want %v", got[max(len(got)-3, 0):], want[max(len(want)-3, 0):])
	}
	return nil
}
