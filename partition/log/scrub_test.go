package log

import (
	"bytes"
	"context"
	"errors"
	"os"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-stream/chronik/internal/base/vfs"
	"github.com/chronik-stream/chronik/internal/testkit/memfs"
	"github.com/chronik-stream/chronik/wire/record"
)

// damagedWorld has a log with several closed segments. Tests corrupt the first one.
func damagedWorld(t *testing.T) (w *logWorld, segment string) {
	w, rng := newTestWorld(t, testConfig())
	for i := range 40 {
		if i%7 == 6 {
			w.epoch++
			must(t, w.l.StartEpoch(w.epoch))
		}
		must(t, w.append(rng))
	}
	must(t, w.sync())
	must(t, w.l.advanceRecoveryPoint(false))
	if closed := len(w.l.list()) - 1; closed < 2 {
		t.Fatalf("%d closed segments", closed)
	}
	return w, w.l.list()[0].path(logSuffix)
}

func flip(t *testing.T, m *memfs.FS, name string, at int64, bits byte) {
	t.Helper()
	f, err := m.OpenFile(name, os.O_RDWR)
	must(t, err)
	var b [1]byte
	_, err = f.ReadAt(b[:], at)
	must(t, err)
	b[0] ^= bits
	_, err = f.WriteAt(b[:], at)
	must(t, errors.Join(err, f.Close()))
}

// readAround reads from the start and the middle of every batch, and returns how many batches are unreadable. It checks
// that the data is correct and that no batch is skipped silently.
func (w *logWorld) readAround(t *testing.T) (withheld int) {
	t.Helper()
	for _, b := range w.batches {
		for _, from := range []int64{b.base, b.next - 1} {
			v, err := w.l.Read(from, w.end(), 1500, true)
			if err != nil {
				if !errors.Is(err, ErrCorrupt) {
					t.Fatalf("read at %d: %v", from, err)
				}
				withheld++
				break
			}
			got, err := v.Bytes(nil)
			v.Release()
			if want := w.bytes(from, w.end()); err != nil || len(got) == 0 || !bytes.HasPrefix(want, got) {
				t.Fatalf("read at %d: %d bytes that were not written there, %v", from, len(got), err)
			}
		}
	}
	return withheld
}

// TestScrubFindsEveryFlippedBit flips one bit in each byte of a closed segment, or in a sample if time is short. Every
// flip must be detected. Readers lose the affected batch, a neighbor too if it is unknown which of the two is corrupt,
// or batches that the index cannot reach (I31).
func TestScrubFindsEveryFlippedBit(t *testing.T) {
	w, name := damagedWorld(t)
	first := w.l.list()[0]
	must(t, w.d.Scrub(t.Context()))
	if err := w.l.Damaged(); err != nil {
		t.Fatalf("before any damage: %v", err)
	}
	step := int64(1)
	if testing.Short() || raceEnabled {
		step = 17
	}
	for at := int64(0); at < first.size.Load(); at += step {
		flip(t, w.m, name, at, 1<<(at%8))
		must(t, w.l.scrub(t.Context(), first.base, nil))
		if err := w.l.Damaged(); !errors.Is(err, ErrCorrupt) {
			t.Fatalf("byte %d: %v", at, err)
		}
		if n := w.readAround(t); n < 1 || n > 4 {
			t.Fatalf("byte %d costs %d batches", at, n)
		}
		flip(t, w.m, name, at, 1<<(at%8))
		first.forgiveFrom(0)
	}
	if err := w.l.Damaged(); err != nil {
		t.Errorf("forgiven, and still %v", err)
	}
}

// TestCorruptionGoesWithItsSegment checks that the log is healthy again once retention has deleted the corrupt segment.
func TestCorruptionGoesWithItsSegment(t *testing.T) {
	w, name := damagedWorld(t)
	flip(t, w.m, name, 100, 1)
	must(t, w.d.Scrub(t.Context()))
	if w.l.Damaged() == nil {
		t.Fatal("not found")
	}
	must(t, w.l.DeleteBefore(w.l.list()[1].base))
	must(t, w.d.retain())
	if err := w.l.Damaged(); err != nil {
		t.Error(err)
	}
}

// Corruption counts until its last record is deleted, even if the segment stays. The records after it are readable.
func TestCorruptionGoesWithItsRecords(t *testing.T) {
	w, name := damagedWorld(t)
	flip(t, w.m, name, record.HeaderSize+1, 1)
	must(t, w.d.Scrub(t.Context()))
	next := w.batches[0].next
	must(t, w.l.DeleteBefore(next-1))
	if !w.l.HasCorruptRecords() {
		t.Fatal("not reported while one of its records is left")
	}
	must(t, w.l.DeleteBefore(next))
	if w.l.HasCorruptRecords() || w.l.Damaged() == nil {
		t.Errorf("corrupt records: %t; the segment's corruption: %v", w.l.HasCorruptRecords(), w.l.Damaged())
	}
	w.batches = w.batches[1:]
	if n := w.readAround(t); n > 0 {
		t.Errorf("%d batches are unreadable", n)
	}
}

// The offset that an operator is told to go on from is that of the first good batch, also after several corrupt ranges.
func TestTouchingCorruptRangesEndTogether(t *testing.T) {
	w, name := damagedWorld(t)
	first := w.l.list()[0]
	indexed, err := first.offsets.beyond(0)
	must(t, err)
	flip(t, w.m, name, 8, 0x40) // the length, so the range extends to the first indexed batch
	flip(t, w.m, name, indexed+record.HeaderSize+1, 1)
	must(t, w.d.Scrub(t.Context()))
	found := first.damages()
	if len(found) != 2 || found[0].endOffset != found[1].endOffset || found[1].endOffset >= w.l.list()[1].base {
		t.Errorf("%+v, in a segment that ends at offset %d", found, w.l.list()[1].base)
	}
}

// TestScrubOfWhatIsCutMeanwhile checks that a segment that is truncated or replaced during a scrub is not reported as
// corrupt.
func TestScrubOfWhatIsCutMeanwhile(t *testing.T) {
	for name, change := range map[string]func(l *Log) error{
		"truncated": func(l *Log) error { return l.TruncateTo(1) },
		"reset":     func(l *Log) error { return l.Reset(1000) },
		"deleted": func(l *Log) error {
			return errors.Join(l.DeleteBefore(l.list()[1].base), l.dir.retain())
		},
		"closed": func(l *Log) error { return l.dir.Remove(l) },
	} {
		t.Run(name, func(t *testing.T) {
			w, _ := damagedWorld(t)
			r, err := w.l.beginReading(0)
			must(t, err)
			must(t, change(w.l))
			found, err := r.run(t.Context(), nil)
			must(t, err)
			if w.l.condemn(r.seg, append(found, damage{next: 1, err: ErrCorrupt}), r.generation) {
				t.Error("it counts")
			}
			r.walker.done()
			r.seg.file.release()
		})
	}
}

// TestAFailedReadHasItsSegmentScrubbed checks that the reader gets an error that maps to KAFKA_STORAGE_ERROR, and that
// the unreadable range is then recorded (replication.md 15.4).
func TestAFailedReadHasItsSegmentScrubbed(t *testing.T) {
	w, name := damagedWorld(t)
	must(t, w.d.Close())
	broken := &unreadable{FS: w.m, name: name}
	d, err := OpenDir(DirOptions{Path: "/data/log", FS: broken})
	must(t, err)
	w.d = d
	w.l, err = d.Open(testIdent, w.cfg)
	must(t, err)
	heard := make(chan struct{}, 100)
	w.l.SetListener(func() { heard <- struct{}{} })
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- d.Run(ctx) }()
	broken.on.Store(true)
	if _, err := w.l.Read(0, w.end(), 100, true); !errors.Is(err, ErrCorrupt) || !errors.Is(err, syscall.EIO) {
		t.Errorf("read: %v", err)
	}
	waitFor(t, heard, func() bool { return errors.Is(w.l.Damaged(), syscall.EIO) })
	if w.l.Failed() != nil || d.Failed() != nil {
		t.Errorf("more has failed than a read: %v, %v", w.l.Failed(), d.Failed())
	}
	cancel()
	must(t, errors.Join(<-ended, d.Close()))
}

// unreadable is a file system that cannot read one file while on is set.
type unreadable struct {
	vfs.FS
	name string
	on   atomic.Bool
}

func (u *unreadable) OpenFile(name string, flag int) (vfs.File, error) {
	f, err := u.FS.OpenFile(name, flag)
	if err != nil || name != u.name {
		return f, err
	}
	return unreadableFile{f, &u.on}, nil
}

type unreadableFile struct {
	vfs.File
	on *atomic.Bool
}

func (f unreadableFile) ReadAt(p []byte, off int64) (int, error) {
	if f.on.Load() {
		return 0, syscall.EIO
	}
	return f.File.ReadAt(p, off)
}

// TestScrubKeepsItsRate checks that a scrub starts automatically, runs at the configured rate and repeats a week later.
// Rate 0 disables it.
func TestScrubKeepsItsRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, name := damagedWorld(t)
		closed := w.l.Size() - w.l.list()[len(w.l.list())-1].size.Load()
		must(t, w.d.Close())
		for rate, want := range map[float64]bool{0: false, float64(closed) / 3600: true} {
			d, err := OpenDir(DirOptions{Path: "/data/log", FS: w.m, ScrubBytesPerSecond: rate})
			must(t, err)
			l, err := d.Open(testIdent, w.cfg)
			must(t, err)
			ctx, cancel := context.WithCancel(t.Context())
			ended := make(chan struct{})
			go func() {
				defer close(ended)
				d.runScrub(ctx)
			}()
			time.Sleep(scrubDelay + time.Minute)
			if want && d.scrubber.passed.Load() != 0 {
				t.Error("the pass has taken no time")
			}
			time.Sleep(time.Hour)
			if passed := d.scrubber.passed.Load() != 0; passed != want {
				t.Errorf("rate %v: passed %v", rate, passed)
			}
			flip(t, w.m, name, 100, 1)
			time.Sleep(scrubInterval / 2)
			if l.Damaged() != nil {
				t.Errorf("rate %v: a second pass came early", rate)
			}
			time.Sleep(scrubInterval / 2)
			if found := l.Damaged() != nil; found != want {
				t.Errorf("rate %v: found %v", rate, found)
			}
			flip(t, w.m, name, 100, 1)
			cancel()
			<-ended
			must(t, d.Close())
		}
	})
}
