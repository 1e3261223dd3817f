package indexer

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/chronik-stream/chronik/index/chunk"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/internal/base/vfs"
	"github.com/chronik-stream/chronik/internal/testkit/memfs"
	"github.com/chronik-stream/chronik/partition"
	"github.com/chronik-stream/chronik/partition/core"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/wire/record"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const self int32 = 1

// patience bounds waits that take milliseconds on an idle machine, or a few seconds in a benchmark.
func patience(t testing.TB) time.Duration {
	if _, measures := t.(*testing.B); measures {
		return 10 * time.Minute
	}
	return 20 * time.Second
}

var topicID = uuid.ID{1}

// world is one partition on a real log, and the Keeper that indexes it.
type world struct {
	t        testing.TB
	dir      *log.Dir
	log      *log.Log
	r        *partition.Replica
	epoch    int32
	path     string // of the indexes
	keeper   *Keeper
	stop     func() // ends the Keeper
	config   mapping.Config
	id       ID
	peer     *Keeper // another node's index to copy from; may be nil
	small    bool    // chunks of some dozen documents, and upkeep without delay
	inactive bool
	alone    bool                   // no upkeep
	atStep   func(dir, step string) // optional hook; see chunk.Options.AtStep

	link   func(Peer) Peer // the link between this node and its peer
	budget *budget.Node
	usage  func() (vfs.Usage, error)

	meanwhile atomic.Pointer[func()] // called once when a time slice reads the settings, which is after it has read the offsets
}

func newWorld(t testing.TB, cfg log.Config) *world {
	t.Helper()
	w := &world{t: t, path: t.TempDir(), config: mapping.DefaultConfig(), id: ID{topicID, 0}, link: func(p Peer) Peer { return p }}
	w.config.Linger = 10 * time.Millisecond
	dir, err := log.OpenDir(log.DirOptions{Path: "/data/log", FS: memfs.New(), CheckpointInterval: 5 * time.Millisecond})
	if err != nil {
		t.Fatal(err)
	}
	cfg.FlushMode = log.OS
	if cfg.Retention == 0 {
		cfg.Retention, cfg.RetentionBytes = -1, -1
	}
	w.log, err = dir.Open(log.Ident{Topic: "t", TopicID: topicID}, cfg)
	if err != nil {
		t.Fatal(err)
	}
	w.dir, w.r = dir, partition.New(w.log)
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- dir.Run(ctx) }()
	t.Cleanup(func() {
		w.halt()
		cancel()
		<-done
		if err := dir.Close(); err != nil {
			t.Error(err)
		}
	})
	w.lead()
	return w
}

// lead begins a leader epoch.
func (w *world) lead() {
	w.t.Helper()
	view := core.View{Replicas: []int32{self}, ISR: []int32{self}, LeaderEpoch: core.LeaderEpoch(w.epoch), MinISR: 1}
	if err := w.r.Lead(self, view, time.Now()); err != nil {
		w.t.Fatal(err)
	}
	w.epoch++
}

// run starts a Keeper on the files that earlier ones left.
func (w *world) run(settings Settings) *Shard {
	w.t.Helper()
	w.halt()
	w.keeper, w.stop = w.start(w.path, settings)
	return w.shard()
}

// start starts a Keeper of the partition that has its indexes in path.
func (w *world) start(path string, settings Settings) (k *Keeper, stop func()) {
	w.t.Helper()
	o := Options{
		Dir: path, Settings: func() Settings {
			if do := w.meanwhile.Swap(nil); do != nil {
				(*do)()
			}
			return settings
		},
		Logger: slog.New(slog.NewTextHandler(testWriter{w.t}, &slog.HandlerOptions{Level: slog.LevelInfo})),
	}
	if w.small {
		o.upkeepEvery, o.copyFrom = 5*time.Millisecond, 20
		o.tune = func(c *chunk.Options) {
			c.RollDocs, c.MaxDocs, c.TrimDocs, c.PersistEvery = 40, 100, 20, time.Millisecond
			if dir := c.Dir; w.atStep != nil {
				c.AtStep = func(step string) { w.atStep(dir, step) }
			}
		}
	}
	o.Budget, o.usage = w.budget, w.usage
	if w.alone {
		o.upkeepEvery = time.Hour
	}
	k, err := New(o)
	if err != nil {
		w.t.Fatal(err)
	}
	k.Keep(w.partition())
	ctx, cancel := context.WithCancel(context.Background())
	var copying sync.WaitGroup
	if w.peer != nil {
		k.sources.Store(new(w.peers)) // before the first time slice
		copying.Go(func() { k.Copy(ctx, w.peers) })
	}
	done := make(chan error, 1)
	go func() { done <- k.Run(ctx) }()
	return k, func() {
		cancel()
		copying.Wait()
		if err := <-done; err != nil {
			w.t.Error(err)
		}
	}
}

func (w *world) peers(p Partition) []Peer {
	if s := w.peer.Shard(p.ID); s != nil {
		return []Peer{w.link(s)}
	}
	return nil
}

func (w *world) partition() Partition {
	return Partition{ID: w.id, Topic: "t", Replica: w.r, Config: w.config, Active: !w.inactive}
}

// shard waits until the index is open.
func (w *world) shard() *Shard {
	w.t.Helper()
	return eventually(w.t, func() (*Shard, error) {
		if s := w.keeper.Shard(w.id); s != nil {
			return s, nil
		}
		return nil, fmt.Errorf("the index of %v is not open", w.id)
	})
}

func (w *world) halt() {
	if w.stop != nil {
		w.stop()
		w.stop = nil
	}
}

// eventually polls until there is no error. It is for conditions that have no event to wait for.
func eventually[T any](t testing.TB, ask func() (T, error)) T {
	t.Helper()
	deadline := time.Now().Add(patience(t))
	for {
		got, err := ask()
		if err == nil {
			return got
		}
		if time.Now().After(deadline) {
			t.Fatal(err)
		}
		time.Sleep(time.Millisecond)
	}
}

type testWriter struct{ t testing.TB }

func (w testWriter) Write(p []byte) (int, error) {
	w.t.Helper()
	w.t.Logf("%s", p[:len(p)-1])
	return len(p), nil
}

var _ io.Writer = testWriter{}

// append writes one batch, and returns the offset after it.
func (w *world) append(spec record.Spec, records ...record.Record) int64 {
	w.t.Helper()
	appended, err := w.r.Append(makeBatch(w.t, spec, records), partition.AcksNone, nil)
	if err != nil {
		w.t.Fatal(err)
	}
	return appended.Next
}

func makeBatch(t testing.TB, spec record.Spec, records []record.Record) []byte {
	t.Helper()
	b := record.NewBuilder(spec)
	for i := range records {
		records[i].Offset = spec.BaseOffset + int64(i)
		if err := b.Add(&records[i]); err != nil {
			t.Fatal(err)
		}
	}
	out, err := b.Build(nil)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

func text(values ...string) (list []record.Record) {
	for _, v := range values {
		list = append(list, record.Record{Timestamp: time.Now().UnixMilli(), Key: []byte(v), Value: []byte(v)})
	}
	return list
}

// wait returns when the index has reached offset.
func (w *world) wait(s *Shard, offset int64) {
	w.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience(w.t))
	defer cancel()
	if err := s.Wait(ctx, offset); err != nil {
		w.t.Fatalf("waiting for %d: %v; %+v", offset, err, s.Status())
	}
}

// indexed lists the offsets that a match_all query finds, and the ranges that the index reports as missing.
func indexed(t testing.TB, s *Shard) (offsets []int64, missing []chunk.Range) {
	t.Helper()
	view, err := s.Acquire(0, math.MaxInt64)
	if err != nil {
		t.Fatal(err)
	}
	defer view.Release()
	found := map[int64]bool{}
	for _, part := range view.Parts {
		r, err := part.Open(context.Background())
		if err != nil {
			missing = append(missing, chunk.Range{From: part.Base, End: part.End})
			continue
		}
		for _, offset := range r.IDs(0, math.MaxInt64) {
			if found[offset] {
				t.Fatalf("offset %d is there twice", offset)
			}
			found[offset] = true
		}
		r.Close()
	}
	for _, gap := range view.Missing {
		missing = append(missing, gap.Range)
	}
	return slices.Sorted(maps.Keys(found)), missing
}

// committed scans the log for the records that must be found.
func (w *world) committed() (offsets []int64) {
	w.t.Helper()
	l := w.log
	for at, end := l.StartOffset(), l.HighWatermark(); at < end; {
		view, err := l.Read(at, end, 1<<20, true)
		if err != nil {
			w.t.Fatal(err)
		}
		raw, err := view.Bytes(nil)
		view.Release()
		if err != nil {
			w.t.Fatal(err)
		}
		if len(raw) == 0 {
			break
		}
		for len(raw) > 0 {
			b, rest, err := record.Next(raw)
			if err != nil {
				w.t.Fatal(err)
			}
			if !b.IsControl() {
				_ = b.Each(record.Limits{}, func(r *record.Record) error {
					if r.Offset >= l.StartOffset() {
						offsets = append(offsets, r.Offset)
					}
					return nil
				})
			}
			at, raw = b.NextOffset(), rest
		}
	}
	return offsets
}
