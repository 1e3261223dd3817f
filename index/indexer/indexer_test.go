package indexer

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/chronik-stream/chronik/index/chunk"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/partition"
	"github.com/chronik-stream/chronik/partition/core"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/wire/record"
)

func TestWhatIsCommittedIsFound(t *testing.T) {
	w := newWorld(t, log.Config{})
	w.append(record.Spec{}, text("a", "b")...)
	s := w.run(Settings{})
	w.wait(s, 2)
	end := w.append(record.Spec{Codec: record.Zstd}, text("c", "d", "e")...)
	w.wait(s, end)
	if got, missing := indexed(t, s); !slices.Equal(got, []int64{0, 1, 2, 3, 4}) || len(missing) > 0 {
		t.Errorf("found %v, missing %v", got, missing)
	}
	if st := s.Status(); st.IndexedTo != 5 || st.HighWatermark != 5 || st.Lag != 0 || st.Docs != 5 || !st.Active {
		t.Errorf("status: %+v", st)
	}
	var read []string
	err := s.Records(t.Context(), []int64{4, 1, 2, 99}, func(r *mapping.Record) error {
		read = append(read, string(r.Value))
		return nil
	})
	if err != nil || !slices.Equal(read, []string{"b", "c", "e"}) {
		t.Errorf("records: %q, %v", read, err)
	}
}

func TestAnIndexGoesOnAfterARestart(t *testing.T) {
	w := newWorld(t, log.Config{})
	s := w.run(Settings{})
	w.wait(s, w.append(record.Spec{}, text("a", "b")...))
	w.halt()
	end := w.append(record.Spec{}, text("c")...)
	s = w.run(Settings{})
	w.wait(s, end)
	if got, _ := indexed(t, s); !slices.Equal(got, []int64{0, 1, 2}) {
		t.Errorf("found %v", got)
	}
}

// A crash loses at most one batch of an index, however fast the next ones could be indexed.
func TestABatchWaitsUntilTheLastIsOnDisk(t *testing.T) {
	w := newWorld(t, log.Config{})
	end, values := int64(0), make([]string, 300)
	for range 12 {
		end = w.append(record.Spec{}, text(values...)...)
	}
	s := w.run(Settings{CPUPercent: 10_000})
	most := int64(0)
	eventually(t, func() (int64, error) {
		next := s.index().Next()
		most = max(most, s.index().Unwritten(next))
		if next < end {
			return 0, fmt.Errorf("indexed up to %d of %d", next, end)
		}
		return next, nil
	})
	if most == 0 || most > batchDocs {
		t.Errorf("up to %d documents were not on disk", most)
	}
}

// A record that arrives now counts as new, even if its timestamp is a year old. Existing records are as old as their
// timestamps.
func TestLagOfOldTimestamps(t *testing.T) {
	w := newWorld(t, log.Config{})
	s := w.run(Settings{})
	w.halt()
	yearAgo := time.Now().AddDate(-1, 0, 0).Truncate(time.Millisecond)
	batch := &feed{docs: 1, newest: yearAgo.UnixMilli()}
	s.call()
	came := s.behind
	s.visible(batch, false)
	if !s.behind.Equal(came) {
		t.Errorf("news of %v count as of %v", came, s.behind)
	}
	s.visible(batch, true)
	s.visible(batch, false)
	if !s.behind.Equal(yearAgo) {
		t.Errorf("history of %v counts as of %v", yearAgo, s.behind)
	}
}

// The time for which a transaction is open is not lag. Otherwise its commit would make results count as incomplete.
func TestAnOpenTransactionIsNoLag(t *testing.T) {
	w := newWorld(t, log.Config{})
	w.alone = true
	s := w.run(Settings{})
	w.wait(s, w.append(record.Spec{}, text("a")...))
	s.call() // as its records do, which raise the high watermark and not the last stable offset
	eventually(t, func() (any, error) {
		s.mu.Lock()
		defer s.mu.Unlock()
		if !s.behind.IsZero() {
			return nil, fmt.Errorf("the index counts as behind from %v on", s.behind)
		}
		return nil, nil
	})
}

// Records that arrive while a batch is indexed are found even if no others follow.
func TestIndexingDoesNotWaitForTheNextRecord(t *testing.T) {
	w := newWorld(t, log.Config{})
	w.alone = true
	s := w.run(Settings{CPUPercent: 10_000})
	for range 20 { // some of these arrive before the time slice, and some after it
		end := w.log.EndOffset() + 2
		meanwhile := func() { w.append(record.Spec{}, text("b")...) }
		w.meanwhile.Store(&meanwhile)
		w.append(record.Spec{}, text("a")...)
		w.wait(s, end)
	}
}

func TestMarkersAreNotFound(t *testing.T) {
	w := newWorld(t, log.Config{})
	s := w.run(Settings{})
	w.append(record.Spec{}, text("a", "b")...)
	marker, err := record.AppendMarker(nil, record.Producer{ID: 7}, record.Marker{Commit: true}, 1)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := w.r.Append(marker, partition.AcksNone, nil); err != nil {
		t.Fatal(err)
	}
	w.wait(s, 3)
	w.wait(s, w.append(record.Spec{}, text("c")...))
	if got, missing := indexed(t, s); !slices.Equal(got, []int64{0, 1, 3}) || len(missing) > 0 {
		t.Errorf("found %v, missing %v", got, missing)
	}
}

func TestSearchStartLatest(t *testing.T) {
	w := newWorld(t, log.Config{})
	w.config.Start = mapping.StartLatest
	w.append(record.Spec{}, text("a", "b")...)
	s := w.run(Settings{})
	w.wait(s, w.append(record.Spec{}, text("c")...))
	w.halt()
	end := w.append(record.Spec{}, text("d")...)
	s = w.run(Settings{}) // it continues, and does not start at the latest offset again
	w.wait(s, end)
	if got, missing := indexed(t, s); !slices.Equal(got, []int64{2, 3}) || len(missing) > 0 || s.Status().From != 2 {
		t.Errorf("found %v from %d on, missing %v", got, s.Status().From, missing)
	}
}

func TestRecordsThatAnIndexHasLostAreMissingAtOnce(t *testing.T) {
	for _, restart := range []bool{false, true} {
		w := newWorld(t, log.Config{})
		s := w.run(Settings{})
		w.wait(s, w.append(record.Spec{}, text("a")...))
		w.halt()
		s = w.run(Settings{})
		end := w.append(record.Spec{}, text("b", "c")...)
		w.wait(s, end)
		if restart {
			w.halt()
			s = w.run(Settings{})
			w.wait(s, end)
		}
		s.busy.Lock() // so that nothing is indexed again
		err := s.index().TruncateTo(t.Context(), 1)
		missing := s.Status().Missing
		s.busy.Unlock()
		if err != nil || !slices.Equal(missing, []chunk.Range{{From: 1, End: end}}) {
			t.Errorf("restart=%v: missing %v, %v", restart, missing, err)
		}
	}
}

func TestAnInactivePartitionAnswersAndDoesNotGoOn(t *testing.T) {
	w := newWorld(t, log.Config{})
	s := w.run(Settings{})
	w.wait(s, w.append(record.Spec{}, text("a", "b")...))
	p := w.partition()
	p.Active = false
	w.keeper.Keep(p)
	end := w.append(record.Spec{}, text("c")...)
	s.busy.Lock()
	more, err := s.advance(s.index(), s.Partition(), &feed{})
	s.busy.Unlock()
	if got, _ := indexed(t, s); more || err != nil || !slices.Equal(got, []int64{0, 1}) || s.Status().Active {
		t.Errorf("found %v, more %v, %v, %+v", got, more, err, s.Status())
	}
	w.keeper.Keep(w.partition())
	w.wait(s, end)
}

// A search must notice an index that is far behind, even if the missing records have not woken the shard.
func TestLagCountsFromTheArrivalOfRecords(t *testing.T) {
	for _, inactive := range []bool{true, false} {
		w, now := newWorld(t, log.Config{}), time.Now()
		w.inactive = inactive
		var meanwhile func()
		k, err := New(Options{Dir: w.path, Now: func() time.Time { return now }, Settings: func() Settings {
			if do := meanwhile; do != nil {
				meanwhile = nil
				do()
			}
			return Settings{}
		}})
		if err != nil {
			t.Fatal(err)
		}
		defer k.close(t.Context())
		k.Keep(w.partition())
		s := k.all()[0]
		if err := s.open(); err != nil {
			t.Fatal(err)
		}
		w.append(record.Spec{}, text("a")...)
		if inactive {
			k.watch()
			now = now.Add(time.Minute)
		} else {
			meanwhile = func() { // a slow time slice
				w.append(record.Spec{}, text("b")...)
				now = now.Add(time.Minute)
			}
			s.turn(&feed{}, func() time.Duration { return 0 }, false)
		}
		if st := s.Status(); st.IndexedTo != st.HighWatermark-1 || st.Lag != time.Minute {
			t.Errorf("inactive %t: %+v", inactive, st)
		}
	}
}

// Records that were committed without this replica may be old, although they have only just arrived here.
func TestRecordsOfACatchUpAreMissingUntilTheyAreIndexed(t *testing.T) {
	w := newWorld(t, log.Config{})
	w.inactive = true
	s := w.run(Settings{})
	epoch := core.LeaderEpoch(w.epoch)
	w.r.Follow(core.Leadership{Epoch: epoch})
	replicate := func(from, highWatermark int64, values ...string) {
		answer := partition.Answer{Epoch: epoch, From: from, HighWatermark: highWatermark}
		if len(values) > 0 {
			answer.Batches = makeBatch(t, record.Spec{BaseOffset: from, LeaderEpoch: w.epoch}, text(values...))
		}
		if err := w.r.Replicate(answer); err != nil {
			t.Fatal(err)
		}
	}
	replicate(0, 0, "in sync")
	replicate(1, 1)
	if st := s.Status(); len(st.Missing) > 0 || st.HighWatermark != 1 {
		t.Errorf("in sync: %+v", st)
	}
	replicate(1, 3, "missed", "missed")
	if st := s.Status(); !slices.Equal(st.Missing, []chunk.Range{{From: 0, End: 3}}) {
		t.Errorf("after a catch-up: %+v", st)
	}
	w.inactive = false
	w.keeper.Keep(w.partition())
	w.wait(s, 3)
	if st := s.Status(); len(st.Missing) > 0 {
		t.Errorf("after indexing: %+v", st)
	}
}

// A changed mapping is applied to all records, including the newest of an idle topic, and none is hidden meanwhile.
func TestAChangedMappingComesToAllRecords(t *testing.T) {
	w := newWorld(t, log.Config{SegmentBytes: 4 << 10})
	w.small = true
	s := w.run(Settings{CPUPercent: 10_000})
	for range 12 {
		w.append(record.Spec{}, text("a", "b", "c", "d", "e", "f", "g", "h", "i", "j")...)
	}
	w.wait(s, w.log.EndOffset())
	w.wait(s, w.append(record.Spec{}, text("not enough to end a chunk")...))
	w.config.Key = false
	w.keeper.Keep(w.partition())
	want := mapping.NewMapping(w.config).String()
	eventually(t, func() (bool, error) {
		w.checkNothingIsHidden(s)
		view, err := s.Acquire(0, w.log.EndOffset())
		if err != nil {
			return false, err
		}
		defer view.Release()
		if len(view.Missing) > 0 || slices.ContainsFunc(view.Parts, func(p *chunk.Part) bool { return p.Mapping.String() != want }) {
			return false, errors.New("some of the index has the old mapping")
		}
		return true, nil
	})
	w.waitIndexed(s)
}

// Once the memory is used up, indexed records are flushed before more are indexed.
func TestMemoryHasABound(t *testing.T) {
	w := newWorld(t, log.Config{})
	s := w.run(Settings{MemoryBytes: 1})
	end := w.append(record.Spec{}, text("a", "b")...)
	w.wait(s, end)
	s.busy.Lock()
	before := testutil.ToFloat64(w.keeper.metrics.flushes)
	if err := s.makeRoom(s.index()); err != nil {
		t.Error(err)
	}
	left := copyDir(t, w.keeper.dir(w.id))
	s.busy.Unlock()
	if n := testutil.ToFloat64(w.keeper.metrics.flushes) - before; n != 1 {
		t.Errorf("%v flushes", n)
	}
	pool := chunk.NewPool(0)
	defer pool.Close()
	set, err := chunk.Open(t.Context(), chunk.Options{Dir: left, TopicID: topicID.String(), Config: w.config, Pool: pool})
	if err != nil {
		t.Fatal(err)
	}
	defer set.Close(t.Context())
	if set.Next() != end {
		t.Errorf("a crash leaves the index at %d, not at %d", set.Next(), end)
	}
}

// Sealing a chunk takes minutes, but blocks neither other partitions nor new records of the same partition, even when
// memory is low.
func TestSealingDoesNotBlockIndexing(t *testing.T) {
	w := newWorld(t, log.Config{})
	w.small = true
	began, release := make(chan struct{}), make(chan struct{})
	var once sync.Once
	w.atStep = func(_, step string) {
		if step == "seal: merged" {
			once.Do(func() { close(began) })
			<-release
		}
	}
	first := w.run(Settings{CPUPercent: 10_000, MemoryBytes: 1})
	defer close(release)
	other := w.partition()
	other.Partition = 1
	w.keeper.Keep(other)
	second := eventually(t, func() (*Shard, error) {
		if s := w.keeper.Shard(other.ID); s != nil {
			return s, nil
		}
		return nil, errors.New("the second index is not open")
	})
	values := make([]string, 60)
	for range 3 {
		w.append(record.Spec{}, text(values...)...)
	}
	select {
	case <-began:
	case <-time.After(patience(t)):
		t.Fatal("nothing is sealed")
	}
	for range 5 {
		end := w.append(record.Spec{}, text(values...)...)
		w.wait(first, end)
		w.wait(second, end)
	}
}

// The memory in use is never negative, whatever Bleve's counters report.
func TestMemoryIsCounted(t *testing.T) {
	w := newWorld(t, log.Config{})
	w.small = true
	s := w.run(Settings{CPUPercent: 10_000})
	for range 30 {
		w.wait(s, w.append(record.Spec{}, text(make([]string, 20)...)...))
		if used := s.index().Stats().MemoryBytes; used < 0 || used > 1<<30 {
			t.Fatalf("%d bytes", used)
		}
	}
}

func TestStatusDuringTheFirstIndexingAndARebuild(t *testing.T) {
	w := newWorld(t, log.Config{})
	end := w.append(record.Spec{}, text("a", "b")...)
	w.inactive = true
	s := w.run(Settings{})
	if missing := s.Status().Missing; !slices.Equal(missing, []chunk.Range{{From: 0, End: end}}) {
		t.Errorf("before the first indexing, %v are missing; want all records", missing)
	}
	w.inactive = false
	w.keeper.Keep(w.partition())
	w.wait(s, end)
	if status := s.Status(); len(status.Missing) > 0 || status.Degraded {
		t.Errorf("after the first indexing: %+v", status)
	}
	w.inactive, w.config.Key = true, false
	w.keeper.Keep(w.partition())
	if status := s.Status(); !status.Degraded {
		t.Errorf("after a change of the mapping: %+v", status)
	}
}

// The scrub must not wait for its interval, because searches check what it has not verified.
func TestAnIndexIsScrubbedWhenItOpens(t *testing.T) {
	w := newWorld(t, log.Config{})
	w.small = true
	s := w.run(Settings{})
	w.wait(s, w.append(record.Spec{}, text(slices.Repeat([]string{"a"}, 150)...)...))
	await := func(what string, count func(chunk.Stats) int) {
		eventually(t, func() (int, error) {
			if count(s.index().Stats()) == 0 {
				return 0, fmt.Errorf("no chunk is %s", what)
			}
			return 0, nil
		})
	}
	await("sealed", func(st chunk.Stats) int { return st.Sealed })
	w.halt()
	s = w.run(Settings{})
	await("scrubbed", func(st chunk.Stats) int { return int(st.Scrubbed) })
}
