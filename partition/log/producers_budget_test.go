package log

import (
	"errors"
	"testing"

	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/wire/record"
)

func TestSegmentsHaveABudget(t *testing.T) {
	cfg := testConfig()
	cfg.SegmentBytes = 100
	w, _ := newTestWorld(t, cfg)
	pool := budget.NewPool("segments", 4) // a tenant's share is 3
	w.options.Segments = pool
	must(t, w.d.Close())
	must(t, w.open())
	send := func(o AppendOptions, id int64, transactional bool) error {
		_, err := w.l.Append(producedBatch(t, 0, record.Producer{ID: id}, 1, transactional), o)
		return err
	}
	for id := range int64(4) {
		must(t, send(AppendOptions{}, id, id == 3))
	}
	if err := send(AppendOptions{}, 4, false); !errors.Is(err, ErrDiskFull) || pool.Used() != 3 {
		t.Fatalf("at the limit: %v, %d in use", err, pool.Used())
	}
	end := func(id int64) error {
		_, err := w.l.Append(marker(t, 0, record.Producer{ID: id}, record.Marker{Commit: true}), AppendOptions{Decided: true})
		return err
	}
	if err := end(9); !errors.Is(err, ErrDiskFull) {
		t.Errorf("the marker of an empty transaction: %v", err)
	}
	must(t, end(3)) // consumers wait for this one
	must(t, w.sync())
	w.l.SetHighWatermark(w.l.EndOffset())
	must(t, w.l.DeleteBefore(3))
	must(t, w.d.retain())
	must(t, send(AppendOptions{}, 4, false))
	must(t, w.d.Close())
	if pool.Used() != 0 {
		t.Errorf("closed logs hold %d segments", pool.Used())
	}
}

func TestProducerStateHasABudget(t *testing.T) {
	w, _ := newTestWorld(t, testConfig())
	pool := budget.NewPool("producer_state_bytes", 8*producerBytes) // a tenant's share is 6
	w.options.ProducerMemory = pool
	restart := func() {
		t.Helper()
		must(t, w.d.Close())
		if pool.Used() != 0 {
			t.Fatalf("closed logs hold %d bytes", pool.Used())
		}
		must(t, w.open())
	}
	send := func(l *Log, id int64, sequence int32) error {
		_, err := l.Append(producedBatch(t, 0, record.Producer{ID: id, Sequence: sequence}, 1, false), AppendOptions{LeaderEpoch: 1})
		return err
	}
	restart()
	for id := range int64(6) {
		must(t, send(w.l, id, 0))
	}
	for _, when := range []string{"at the limit", "after a restart"} {
		if err := send(w.l, 6, 0); !errors.Is(err, ErrTooManyProducers) || w.l.EndOffset() != 6 {
			t.Fatalf("%s: %v, log end %d", when, err, w.l.EndOffset())
		}
		restart()
	}
	other := testIdent
	other.Tenant, other.TopicID[0] = "other", other.TopicID[0]+1
	others, err := w.d.Open(other, testConfig())
	must(t, err)
	must(t, send(others, 100, 0))

	w.now = w.now.Add(crowdedExpiration)
	must(t, send(w.l, 0, 1)) // a known producer continues, and is the only one that is not idle
	must(t, w.d.retain())
	if got := w.l.Producers(); len(got) != 1 || got[0].ID != 0 {
		t.Errorf("the producers are %+v", got)
	}
	must(t, send(w.l, 6, 0))
}

func TestMarkersOfUnknownProducersStayWithinTheBudget(t *testing.T) {
	for name, o := range map[string]AppendOptions{
		"coordinator": {Decided: true}, "operator": {}, "follower": {Replicated: true},
	} {
		t.Run(name, func(t *testing.T) {
			w, _ := newTestWorld(t, testConfig())
			reopen := func() {
				w.options.ProducerMemory = budget.NewPool("producer_state_bytes", 32*producerBytes)
				w.m = w.m.CrashLoseAll()
				must(t, w.open())
			}
			reopen()
			for id := range int64(100) {
				b := marker(t, id, record.Producer{ID: id}, record.Marker{})
				b.Stamp(id, 0)
				_, err := w.l.Append(b, o)
				must(t, err)
			}
			must(t, w.l.Sync())
			for _, when := range []string{"after the markers", "after a crash"} {
				if pool := w.options.ProducerMemory; pool.Used() == 0 || pool.Used() > pool.Largest()/4 {
					t.Errorf("%s: %d of %d bytes are in use", when, pool.Used(), pool.Largest())
				}
				reopen()
			}
		})
	}
}

func TestSnapshotsOfRolledSegmentsDoNotPileUp(t *testing.T) {
	const producers = 1000
	w, _ := newTestWorld(t, Config{})
	send := func(id int64) error {
		_, err := w.l.Append(producedBatch(t, 0, record.Producer{ID: id}, 1, true), AppendOptions{})
		return err
	}
	for id := range int64(producers) {
		must(t, send(id))
	}
	w.l.SetConfig(Config{SegmentBytes: 100})
	var err error
	for id := int64(producers); err == nil && id < producers+10; id++ {
		err = send(id)
	}
	if !errors.Is(err, errRollsTooFast) {
		t.Fatalf("%d snapshots wait: %v", len(w.l.pending), err)
	}
	pending := len(w.l.pending)
	_, err = w.l.Append(marker(t, 0, record.Producer{}, record.Marker{}), AppendOptions{Decided: true})
	if err != nil || len(w.l.pending) != pending {
		t.Errorf("a marker: %v; %d snapshots wait, and %d did before", err, len(w.l.pending), pending)
	}
	must(t, w.d.advanceRolled(t.Context()))
	must(t, send(2*producers))
}
