package log

import (
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/chronik-stream/chronik/internal/base/vfs"
	"github.com/chronik-stream/chronik/internal/testkit/memfs"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
	"github.com/chronik-stream/chronik/wire/record"
)

func batchesOf(data []byte) (all []record.Batch) {
	for b, rest, err := record.Next(data); err == nil; b, rest, err = record.Next(rest) {
		all = append(all, b)
	}
	return all
}

// readCommitted reads a log up to limit as Kafka's consumer does. It is given the first offsets of the aborted
// transactions, and each ends at its producer's next abort marker.
func readCommitted(l *Log, limit int64, size int) (kept []record.Batch, _ error) {
	for from := l.StartOffset(); from < limit; {
		v, next, err := l.ReadRecords(from, limit, size, true, Reader{Markers: true, Committed: true})
		if err != nil {
			return nil, err
		}
		data, err := v.Bytes(nil)
		v.Release()
		if err != nil || len(data) == 0 && next == from {
			return nil, fmt.Errorf("nothing at offset %d below %d: %v", from, limit, err)
		}
		from = next
		told, aborting := v.Aborted(), map[int64]bool{}
		for _, b := range batchesOf(data) {
			for ; len(told) > 0 && told[0].First <= b.LastOffset(); told = told[1:] {
				aborting[told[0].ProducerID] = true
			}
			if m, is, _ := b.Marker(); is && !m.Commit {
				delete(aborting, b.ProducerID())
			} else if !is && !(b.IsTransactional() && aborting[b.ProducerID()]) {
				kept = append(kept, b)
			}
			from = b.NextOffset()
		}
	}
	return kept, nil
}

// checkCommitted compares what a read_committed consumer gets with what the log's markers imply.
func checkCommitted(l *Log, all []byte, size int) error {
	_, limit := l.stableSegments()
	var want []int64
	commits := map[int64]bool{}
	for _, b := range slices.Backward(batchesOf(all)) {
		commit, ended := commits[b.ProducerID()]
		switch m, is, _ := b.Marker(); {
		case is:
			commits[b.ProducerID()] = m.Commit
		case b.NextOffset() > limit:
		case b.IsTransactional() && !ended:
			return fmt.Errorf("the transaction at %d is open, and the log stable up to %d", b.BaseOffset(), limit)
		case !b.IsTransactional() || commit:
			want = append(want, b.BaseOffset())
		}
	}
	slices.Reverse(want)
	kept, err := readCommitted(l, limit, size)
	if err == nil && !slices.EqualFunc(kept, want, func(b record.Batch, at int64) bool { return b.BaseOffset() == at }) {
		err = fmt.Errorf("a reader of committed records gets %d batches, want those at %v", len(kept), want)
	}
	return err
}

// txnWorld is a compacted log that transactions write keys to.
type txnWorld struct {
	*logWorld
	open      map[int64]map[string]int64 // by producer: the last offset of each key
	committed map[string]int64
	aborted   map[int64]bool // offsets
	written   map[int64][]int64
	producers [3]record.Producer
}

func newTxnWorld(t interface{ Fatal(...any) }) *txnWorld {
	cfg := testConfig()
	cfg.SegmentBytes, cfg.Compact, cfg.DeleteRetention = 600, true, time.Nanosecond
	w, err := newLogWorld(cfg)
	must(t, err)
	return &txnWorld{w, map[int64]map[string]int64{}, map[string]int64{}, map[int64]bool{}, map[int64][]int64{}, [3]record.Producer{{ID: 0}, {ID: 1}, {ID: 2}}}
}

func (w *txnWorld) put(t interface{ Fatal(...any) }, id int64, key string) {
	builder := record.NewBuilder(record.Spec{Producer: &w.producers[id], Transactional: true})
	must(t, builder.Add(&record.Record{Timestamp: 1, Key: []byte(key), Value: []byte("v")}))
	b, err := builder.Build(nil)
	must(t, err)
	at, err := w.l.Append(b, AppendOptions{})
	must(t, err)
	w.producers[id].Sequence++
	if w.open[id] == nil {
		w.open[id] = map[string]int64{}
	}
	w.open[id][key], w.written[id] = at.Base, append(w.written[id], at.Base)
}

// finish ends a transaction. Producer 0 keeps its epoch, as in version 1.
func (w *txnWorld) finish(t interface{ Fatal(...any) }, id int64, commit bool) {
	if p := &w.producers[id]; id > 0 {
		p.Epoch, p.Sequence = p.Epoch+1, 0
	}
	_, err := w.l.Append(marker(t, 0, w.producers[id], record.Marker{Commit: commit}), AppendOptions{Decided: true})
	must(t, err)
	for key, at := range w.open[id] {
		if commit {
			w.committed[key] = max(w.committed[key], at)
		}
	}
	for _, at := range w.written[id] {
		w.aborted[at] = !commit
	}
	delete(w.open, id)
	delete(w.written, id)
}

func (w *txnWorld) compact(t interface{ Fatal(...any) }) {
	must(t, errors.Join(w.l.Roll(), w.sync(), w.l.advanceRecoveryPoint(true), w.d.writeChanged()))
	_, err := w.l.Compact(background)
	must(t, err)
}

// check verifies that l returns no aborted record, and returns the last committed record of each key below the last
// stable offset.
func (w *txnWorld) check(l *Log) error {
	_, stable := l.stableSegments()
	if len(w.open) == 0 && stable != l.EndOffset() {
		return fmt.Errorf("nothing is open, and the log is stable up to %d of %d", stable, l.EndOffset())
	}
	kept, err := readCommitted(l, stable, 300)
	missing := maps.Clone(w.committed)
	for _, b := range kept {
		if b.Count() > 0 && w.aborted[b.BaseOffset()] {
			return fmt.Errorf("the aborted record at %d is read", b.BaseOffset())
		}
		maps.DeleteFunc(missing, func(_ string, at int64) bool { return b.Count() > 0 && at == b.BaseOffset() })
	}
	for key, at := range missing {
		if at < stable {
			return errors.Join(err, fmt.Errorf("the last committed record of %q, at %d, is not read", key, at))
		}
	}
	return err
}

// TestCompactionOfTransactions checks that an aborted record never replaces a committed one, and never becomes visible
// after a crash of the cleaner.
func TestCompactionOfTransactions(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w, rng := newTxnWorld(t), rand.New(rand.NewPCG(rapid.Uint64().Draw(t, "seed"), 0))
		w.l.SetAllInSync(true)
		for range 4 {
			for range rng.IntN(25) {
				if id := rng.Int64N(3); rng.IntN(3) == 0 {
					w.finish(t, id, rng.IntN(2) == 0)
				} else {
					w.put(t, id, strconv.Itoa(rng.IntN(5)))
				}
			}
			must(t, w.sync())
			var crashes []*memfs.FS
			w.m.OnOp(func(op memfs.Op) error {
				if op.Kind.Mutates() && rng.IntN(40) == 0 {
					crashes = append(crashes, w.m.Crash(rng))
				}
				return nil
			})
			w.compact(t)
			w.m.OnOp(nil)
			must(t, w.check(w.l))
			for _, m := range append(crashes, w.m.CrashLoseAll()) {
				after := w.after(m)
				must(t, after.open())
				must(t, w.check(after.l))
			}
		}
	})
}

func TestMarkersGoOnceAllReplicasHaveThem(t *testing.T) {
	w := newTxnWorld(t)
	markersAfter := func(rounds int) (count int) {
		for range rounds {
			w.put(t, 1, "k")
			w.finish(t, 1, true)
			w.compact(t)
		}
		must(t, w.l.eachHeader(0, w.l.EndOffset(), func(_ *batchWalker, b batchAt) error {
			if b.header.IsControl() {
				count++
			}
			return nil
		}))
		return count
	}
	if n := markersAfter(6); n != 6 {
		t.Errorf("%d of 6 markers are left while a replica is away", n)
	}
	w.l.SetAllInSync(true)
	if n := markersAfter(4); n > 3 {
		t.Errorf("%d markers are left for one record", n)
	}
	must(t, w.check(w.l))
}

// abortedOnDisk is a closed log whose first transaction is aborted in the second segment, at 2.
func abortedOnDisk(t interface{ Fatal(...any) }) (w *txnWorld, index, checkpoint string) {
	w = newTxnWorld(t)
	w.put(t, 1, "a")
	w.put(t, 2, "b")
	must(t, w.l.Roll())
	w.finish(t, 1, false)
	w.finish(t, 2, true)
	must(t, w.d.Close())
	return w, segmentPath(w.l.path, 2, txnIndexSuffix), filepath.Join(w.l.path, abortedCheckpoint)
}

func TestFilesOfAbortedTransactions(t *testing.T) {
	w, index, checkpoint := abortedOnDisk(t)
	entry, _ := hex.DecodeString("0000" + "0000000000000001" + "0000000000000000" + "0000000000000002" + "0000000000000001")
	golden := map[string]string{index: string(entry), checkpoint: "0\n1\n2 1 3908315976\n"}
	for _, lost := range []string{index, checkpoint, ""} {
		for name, want := range golden {
			if got, err := vfs.ReadFile(w.m, name, 1<<10); err != nil || string(got) != want {
				t.Fatalf("%s holds %q, %v; want %q", name, got, err, want)
			}
		}
		if lost != "" {
			must(t, w.m.Remove(lost))
		}
		must(t, w.logWorld.open())
		must(t, w.check(w.l))
		must(t, w.d.Close())
	}
}

// FuzzAbortedFiles checks that no aborted record is returned, whatever one of the files contains.
func FuzzAbortedFiles(f *testing.F) {
	for _, seed := range []string{"", "0\n0\n", "0\n1\n2 0 0\n", "0\n1\n9 1 5\n", string(make([]byte, abortedEntrySize))} {
		f.Add([]byte(seed), true)
		f.Add([]byte(seed), false)
	}
	w, index, checkpoint := abortedOnDisk(f)
	testutil.Fuzz(f, func(t *testing.T, data []byte, inIndex bool) {
		after := w.after(w.m.CrashKeepAll())
		must(t, vfs.WriteFileAtomic(after.m, map[bool]string{true: index, false: checkpoint}[inIndex], data))
		must(t, after.open())
		must(t, w.check(after.l))
	})
}

func TestFirstBatchIsNotOvertaken(t *testing.T) {
	w := newTxnWorld(t)
	batch := func(sequence int32) record.Batch {
		return producedBatch(t, 0, record.Producer{ID: 7, Sequence: sequence}, 1, true)
	}
	if _, err := w.l.Append(batch(5), AppendOptions{FromZero: true}); !errors.Is(err, ErrOutOfOrderSequence) {
		t.Errorf("a transaction of version 2 that begins with 5: %v", err)
	}
	w.l.AwaitAgain(batch(5))
	w.l.AwaitAgain(batch(6))
	for _, c := range []struct {
		sequence int32
		want     error
	}{{6, ErrOutOfOrderSequence}, {5, nil}, {6, nil}} {
		if _, err := w.l.Append(batch(c.sequence), AppendOptions{}); !errors.Is(err, c.want) {
			t.Errorf("sequence %d: %v, want %v", c.sequence, err, c.want)
		}
	}
}

// TestLostMarkerIsNotMadeUpForByTheNext covers a next transaction with and without records in this partition.
func TestLostMarkerIsNotMadeUpForByTheNext(t *testing.T) {
	for records := range 2 {
		w := newTxnWorld(t)
		w.put(t, 1, "aborted")
		w.finish(t, 1, false)
		must(t, w.l.TruncateTo(1))
		for range records {
			w.put(t, 1, "committed")
		}
		w.finish(t, 1, true)
		must(t, w.check(w.l))
	}
}

func TestSplitKeepsAbortedTransactions(t *testing.T) {
	w := newTxnWorld(t)
	w.cfg.SegmentBytes = 1 << 20
	w.cfg.SegmentMs = math.MaxInt64
	w.l.SetConfig(w.cfg)
	for i := range 12 {
		w.put(t, 1, strconv.Itoa(i))
		w.finish(t, 1, i%3 == 0)
	}
	must(t, errors.Join(w.l.Roll(), w.sync(), w.l.advanceRecoveryPoint(true), w.d.writeChanged()))
	var crashes []*memfs.FS
	rng := rand.New(rand.NewPCG(1, 2))
	w.m.OnOp(func(op memfs.Op) error {
		if op.Kind.Mutates() {
			crashes = append(crashes, w.m.Crash(rng))
		}
		return nil
	})
	for range 3 {
		sealed, err := w.l.sealedSegments()
		must(t, err)
		cut, err := sealed[0].segment.findPiece(sealed[0].size, 400)
		must(t, err)
		must(t, w.l.split(background, sealed[0], cut))
		must(t, w.check(w.l))
	}
	w.m.OnOp(nil)
	for _, m := range append(crashes, w.m.CrashLoseAll()) {
		after := w.after(m)
		must(t, after.open())
		must(t, w.check(after.l))
		must(t, after.d.Scrub(background))
		must(t, after.l.Damaged())
	}
}
