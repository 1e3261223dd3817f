package indexer

import (
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/internal/testkit/testutil"
	"github.com/chronik-stream/chronik/partition"
	"github.com/chronik-stream/chronik/partition/core"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/wire/record"
)

// TestIndexesHoldWhatTheirLogsHold applies random operations and faults to a partition and its index, which partly
// copies from another index of the same log. In the end the index matches a scan of the log, and at any time it reports
// what it lacks.
func TestIndexesHoldWhatTheirLogsHold(t *testing.T) {
	seeds := 4
	if testing.Short() {
		seeds = 1
	}
	first := testutil.Seed(t)
	for i := range uint64(seeds) {
		t.Run(fmt.Sprint(first+i), func(t *testing.T) {
			w := newWorld(t, log.Config{SegmentBytes: 4 << 10, Compact: (first+i)%2 == 0, DeleteRetention: time.Hour})
			w.small = true
			w.randomWork(rand.New(rand.NewPCG(first+i, 0)), 60)
		})
	}
}

func (w *world) randomWork(random *rand.Rand, steps int) {
	if _, compacts := w.log.Cleaned(); !compacts { // nothing is copied for those
		peer, stop := w.start(w.t.TempDir(), Settings{CPUPercent: 10_000})
		w.t.Cleanup(stop)
		w.peer = peer
	}
	s := w.run(Settings{CPUPercent: 10_000})
	var done []string
	w.t.Cleanup(func() {
		if w.t.Failed() {
			w.t.Log(done)
		}
	})
	for range steps {
		l := w.log
		at := l.StartOffset() + random.Int64N(l.EndOffset()-l.StartOffset()+1)
		what := random.IntN(15)
		done = append(done, fmt.Sprintf("%d at %d", what, at))
		switch what {
		case 7:
			w.deleteRecords(l.StartOffset() + (at-l.StartOffset())/4)
		case 8:
			w.elect(max(at, l.EndOffset()-50))
		case 9:
			w.compact()
		case 10: // in good order
			s = w.run(Settings{CPUPercent: 10_000})
		case 11: // killed, so unpersisted data is lost
			w.path = copyDir(w.t, w.path)
			s = w.run(Settings{CPUPercent: 10_000})
		case 12:
			w.halt()
			w.flip(random)
			s = w.run(Settings{CPUPercent: 10_000})
		case 13:
			w.wait(s, l.HighWatermark())
		case 14: // the disk of the indexes was replaced
			w.path = w.t.TempDir()
			s = w.run(Settings{CPUPercent: 10_000})
		default:
			w.appendRandom(random)
		}
		w.checkNothingIsHidden(s)
	}
	w.waitIndexed(s)
}

// waitIndexed waits until index and log agree.
func (w *world) waitIndexed(s *Shard) {
	w.t.Helper()
	want := w.committed()
	eventually(w.t, func() (bool, error) {
		got, missing := indexed(w.t, s)
		if len(missing) > 0 || !slices.Equal(got, want) {
			return false, fmt.Errorf("missing %v, lacks %v, has too much %v; %+v", missing, without(want, got), without(got, want), s.Status())
		}
		return true, nil
	})
}

func without(a, b []int64) (list []int64) {
	return slices.DeleteFunc(slices.Clone(a), func(o int64) bool {
		_, found := slices.BinarySearch(b, o)
		return found
	})
}

// checkNothingIsHidden checks that every committed record below IndexedTo is found or reported as missing.
func (w *world) checkNothingIsHidden(s *Shard) {
	w.t.Helper()
	to := s.Status().IndexedTo
	got, missing := indexed(w.t, s)
	for _, offset := range without(w.committed(), got) {
		known := offset >= to
		for _, r := range missing {
			known = known || r.From <= offset && offset < r.End
		}
		if !known {
			w.t.Fatalf("offset %d is below %d and neither found nor missing (%v)", offset, to, missing)
		}
	}
}

func (w *world) appendRandom(random *rand.Rand) {
	w.t.Helper()
	spec := record.Spec{Codec: record.Codec(random.IntN(5))}
	records := make([]record.Record, 1+random.IntN(30))
	for i := range records {
		r := record.Record{Timestamp: random.Int64N(1e12), Key: fmt.Append(nil, random.IntN(100))}
		switch random.IntN(5) {
		case 0: // a tombstone
		case 1:
			r.Value = []byte{0xff, 0, byte(i)}
		case 2:
			r.Headers = []record.Header{{Key: []byte("trace"), Value: r.Key}, {Key: []byte("null")}}
			fallthrough
		default:
			r.Value = fmt.Appendf(nil, `{"n":%d,"text":"%s"}`, i, strings.Repeat("word ", random.IntN(20)))
		}
		records[i] = r
	}
	batch := record.Batch(makeBatch(w.t, spec, records))
	// A malicious producer can send this, except to a compacted topic, where the broker checks for keys.
	if _, compacts := w.log.Cleaned(); spec.Codec != record.None && !compacts && random.IntN(8) == 0 {
		for i := range batch.Payload() {
			batch.Payload()[i] = 0xa5
		}
		batch.Seal()
	}
	if _, err := w.r.Append(batch, partition.AcksNone, nil); err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) deleteRecords(offset int64) {
	w.t.Helper()
	if err := w.log.DeleteBefore(min(offset, w.log.HighWatermark())); err != nil {
		w.t.Fatal(err)
	}
}

// elect makes a replica with a shorter log the unclean leader for one epoch. Then this replica leads again.
func (w *world) elect(end int64) {
	w.t.Helper()
	epoch := w.epoch
	w.epoch++
	w.r.Follow(core.Leadership{Epoch: core.LeaderEpoch(epoch), Unclean: core.LeaderEpoch(epoch)})
	answer := partition.Answer{Epoch: core.LeaderEpoch(epoch), From: w.log.EndOffset(), Diverging: &core.EpochEnd{Epoch: core.LeaderEpoch(epoch - 1), End: end}}
	if err := w.r.Replicate(answer); err != nil {
		w.t.Fatal(err)
	}
	w.lead()
}

func (w *world) compact() {
	w.t.Helper()
	if err := w.log.Roll(); err != nil {
		w.t.Fatal(err)
	}
	if _, compacts := w.log.Cleaned(); !compacts {
		return
	}
	if _, err := w.log.Compact(w.t.Context()); err != nil {
		w.t.Fatal(err)
	}
}

// flip changes one byte of the index.
func (w *world) flip(random *rand.Rand) {
	w.t.Helper()
	var files []string
	err := filepath.WalkDir(w.path, func(path string, e fs.DirEntry, err error) error {
		if err == nil && e.Type().IsRegular() {
			files = append(files, path)
		}
		return err
	})
	if err != nil {
		w.t.Fatal(err)
	}
	name := files[random.IntN(len(files))]
	data, err := os.ReadFile(name)
	if err != nil {
		w.t.Fatal(err)
	}
	if len(data) == 0 {
		return
	}
	data[random.IntN(len(data))] ^= 1 << random.IntN(8)
	if err := os.WriteFile(name, data, 0o600); err != nil {
		w.t.Fatal(err)
	}
	w.t.Logf("a bit of %s was flipped", strings.TrimPrefix(name, w.path))
}

// copyDir copies a directory while it is being written to.
func copyDir(t testing.TB, from string) string {
	t.Helper()
	to := t.TempDir()
	for try := 0; ; try++ {
		err := os.CopyFS(filepath.Join(to, fmt.Sprint(try)), os.DirFS(from))
		if err == nil {
			return filepath.Join(to, fmt.Sprint(try))
		}
		if try == 100 { // files are deleted while they are copied
			t.Fatal(err)
		}
	}
}

// The high watermark is checkpointed less often than the index is persisted, so a crash can leave the index ahead of it.
func TestIndexAheadOfTheHighWatermarkKeepsItsRecords(t *testing.T) {
	w := newWorld(t, log.Config{Compact: true, DeleteRetention: time.Hour})
	w.alone = true
	w.append(record.Spec{}, text("a", "b")...)
	end := w.append(record.Spec{}, text("c", "d")...)
	s := w.run(Settings{CPUPercent: 10_000})
	w.wait(s, end)
	w.r.Follow(core.Leadership{Epoch: core.LeaderEpoch(w.epoch)})
	w.log.SetHighWatermark(2)
	if err := s.purge(s.index(), w.log); err != nil || s.needsPurge(w.log) {
		t.Fatalf("the purge has not run: %v", err)
	}
	if got, _ := indexed(t, s); !slices.Equal(got, []int64{0, 1, 2, 3}) {
		t.Errorf("the index has %v", got)
	}
	c := s.Cursor()
	defer c.Close()
	if r, err := c.Record(t.Context(), 3); err == nil {
		t.Errorf("the record above the high watermark is %v; want an error", r)
	}
}
