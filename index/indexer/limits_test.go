package indexer

import (
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/chronik-stream/chronik/index/chunk"
	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/base/vfs"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/wire/record"
)

// limitedWorld has a memory limit of 64 MiB, of which one task can hold 12.6 MiB. rejections counts the rejections of
// all its budgets.
func limitedWorld(t *testing.T) (w *world, rejections func() float64) {
	w, registry := newWorld(t, log.Config{}), prometheus.NewRegistry()
	w.budget = budget.New(budget.Options{Process: budget.Process{MemoryBytes: 64 << 20}, Registerer: registry})
	return w, func() (sum float64) {
		families, err := registry.Gather()
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range families {
			for _, m := range f.Metric {
				sum += m.GetCounter().GetValue()
			}
		}
		return sum
	}
}

func TestRecordsThatCanNeverFitAreAbridgedOrOmitted(t *testing.T) {
	for name, large := range map[string]record.Record{
		"many values":  {Value: []byte(`{"a":[` + strings.Repeat("1,", 200_000) + `1]}`)},
		"many words":   {Value: []byte(strings.Repeat("a ", 200_000))},
		"large value":  {Value: make([]byte, 2<<20)},
		"large batch":  {Value: make([]byte, 20<<20)},
		"many headers": {Headers: make([]record.Header, 500_000)},
	} {
		t.Run(name, func(t *testing.T) {
			w, _ := limitedWorld(t)
			w.append(record.Spec{}, text("before")...)
			w.append(record.Spec{Codec: record.Gzip}, large)
			w.append(record.Spec{}, text("after")...)
			s := w.run(Settings{})
			w.wait(s, 3)
			want := []int64{0, 1, 2}
			if name == "large batch" || name == "many headers" { // these cannot even be read
				want = []int64{0, 2}
			}
			if offsets, _ := indexed(t, s); !slices.Equal(offsets, want) {
				t.Errorf("offsets %v are indexed, want %v", offsets, want)
			}
			w.halt()
			if used := w.budget.Memory.Used(); used != 0 {
				t.Errorf("%d bytes stay reserved", used)
			}
			w.budget = nil // the next run has to know it from the disk
			view, err := w.run(Settings{}).Acquire(0, 3)
			if err != nil {
				t.Fatal(err)
			}
			defer view.Release()
			if got := view.Parts[0].Omitted; got != (chunk.Range{From: 1, End: 2}) {
				t.Errorf("omitted = %v, want offset 1", got)
			}
			if got := view.Parts[0].Omission; (got.Paths != nil) != slices.Contains(want, 1) {
				t.Errorf("the omission is %+v", got)
			}
		})
	}
}

func TestManyExpensiveRecordsAreIndexedInPieces(t *testing.T) {
	w, _ := limitedWorld(t)
	values := slices.Repeat([]string{strings.Repeat("a ", 5000)}, 50) // 1.6 MiB each while they are indexed
	w.append(record.Spec{Codec: record.Gzip}, text(values...)...)
	s := w.run(Settings{CPUPercent: 400})
	w.wait(s, 50)
	if offsets, _ := indexed(t, s); len(offsets) != 50 {
		t.Errorf("%d of 50 records are indexed", len(offsets))
	}
}

func TestIndexingPausesAtALimitAndResumes(t *testing.T) {
	for _, resource := range []string{"memory", "disk"} {
		t.Run(resource, func(t *testing.T) {
			w, rejections := limitedWorld(t)
			var free atomic.Int64
			free.Store(50 << 20)
			w.usage = func() (vfs.Usage, error) { return vfs.Usage{Total: 100 << 20, Free: free.Load()}, nil }
			s := w.run(Settings{})
			var held budget.Reservation
			if resource == "disk" {
				free.Store(6 << 20) // producers continue down to 5 MiB
			} else {
				held, _ = w.budget.Memory.Reserve("", w.budget.Memory.Largest())
			}
			w.append(record.Spec{}, text("hello")...)
			eventually(t, func() (bool, error) {
				if rejections() == 0 {
					return false, errors.New("no rejection is counted")
				}
				return true, nil
			})
			if to := s.Status().IndexedTo; to != 0 {
				t.Errorf("the index has gone on to %d", to)
			}
			free.Store(50 << 20)
			held.Release()
			w.wait(s, 1)
			if offsets, _ := indexed(t, s); len(offsets) != 1 {
				t.Errorf("offsets %v are indexed, want the record", offsets)
			}
		})
	}
}

func TestMemoryIsFreedAfterManyIndexesClose(t *testing.T) {
	var m idleMemory
	now := time.Now()
	for i, round := range []struct {
		closed int
		due    bool
	}{{99, false}, {0, false}, {1, false}, {0, true}, {0, false}, {500, false}, {0, false}} { // the last is too soon
		if due := m.due(now.Add(time.Duration(i)*time.Second), round.closed); due != round.due {
			t.Errorf("round %d: due = %t", i, due)
		}
	}
}
