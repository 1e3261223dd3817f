package log

import (
	"errors"
	"io/fs"
	"math/rand/v2"
	"path/filepath"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/internal/base/uuid"
)

// strandedWorld has a log that is not open, with deleted records at its start.
func strandedWorld(t *testing.T) *logWorld {
	w, rng := newTestWorld(t, testConfig())
	for range 20 {
		must(t, w.append(rng))
	}
	must(t, w.sync())
	w.start = w.durable / 2
	must(t, w.l.DeleteBefore(w.start))
	w.reopenDir(t)
	return w
}

// reopenDir is a restart that does not open the log.
func (w *logWorld) reopenDir(t *testing.T) {
	t.Helper()
	must(t, w.d.Close())
	d, err := OpenDir(DirOptions{Path: "/data/log", FS: w.m, Now: func() time.Time { return w.now }})
	must(t, err)
	w.d, w.l = d, nil
}

// TestDisownedLogComesBack checks that the log returns with all its state when its topic is known again, even after a
// restart.
func TestDisownedLogComesBack(t *testing.T) {
	for _, restart := range []bool{false, true} {
		w := strandedWorld(t)
		must(t, w.d.Disown(testIdent))
		if logs := w.d.Logs(); len(logs) != 0 || countNames(t, w.m, strayKind) != 1 {
			t.Errorf("still listed: %v", logs)
		}
		must(t, w.d.expireAside())
		if restart {
			w.reopenDir(t)
		}
		l, err := w.d.Open(testIdent, w.cfg)
		must(t, err)
		w.l = l
		if hw := l.HighWatermark(); l.Failed() != nil || l.Suspect() || hw != w.durable || l.StartOffset() != w.start {
			t.Errorf("restart %v: high watermark %d, want %d, start %d, want %d; %v", restart, hw, w.durable, l.StartOffset(), w.start, l.Failed())
		}
		must(t, checkContent(l, &w.history, 900))
		if _, err := w.m.Stat(filepath.Join(l.path, asideFile)); !errors.Is(err, fs.ErrNotExist) || countNames(t, w.m, strayKind) != 0 {
			t.Errorf("something is left of its absence: %v", err)
		}
		must(t, w.d.Close())
	}
}

// TestDisownedLogYieldsToASuccessor checks that a new topic with the same name keeps its directory and gets none of the
// old data. The old log returns when the name belongs to its topic again.
func TestDisownedLogYieldsToASuccessor(t *testing.T) {
	w := strandedWorld(t)
	must(t, w.d.Disown(testIdent))
	other := testIdent
	other.TopicID = uuid.ID{9}
	l, err := w.d.Open(other, w.cfg)
	must(t, err)
	if l.StartOffset() != 0 || l.EndOffset() != 0 {
		t.Errorf("the successor is [%d, %d)", l.StartOffset(), l.EndOffset())
	}
	w.reopenDir(t)
	must(t, w.d.Disown(testIdent)) // has no directory under its name any more
	if logs := w.d.Logs(); len(logs) != 1 || logs[0] != other {
		t.Errorf("found %v", logs)
	}
	l, err = w.d.Open(testIdent, w.cfg)
	must(t, err)
	if err := l.Failed(); err != nil || l.EndOffset() != w.end() {
		t.Errorf("the old one ends at %d, want %d; %v", l.EndOffset(), w.end(), err)
	}
	must(t, w.d.Close())
}

// TestWhatWasMovedAsideGoesAfterAWeek checks that the week is measured on retention's clock, which ignores jumps, and
// survives a restart. A corrupt log is not reused in the meantime.
func TestWhatWasMovedAsideGoesAfterAWeek(t *testing.T) {
	w := strandedWorld(t)
	l, err := w.d.Open(testIdent, w.cfg)
	must(t, err)
	must(t, w.d.SetAside(l))
	l, err = w.d.Open(testIdent, w.cfg)
	must(t, err)
	if l.EndOffset() != 0 {
		t.Errorf("the damaged log is back, and ends at %d", l.EndOffset())
	}
	other := Ident{Topic: "other", TopicID: uuid.ID{9}}
	l, err = w.d.Open(other, w.cfg)
	must(t, err)
	b, err := w.makeBatch(rand.New(rand.NewPCG(1, 1)))
	must(t, err)
	_, err = l.Append(b, AppendOptions{})
	must(t, err)
	w.reopenDir(t)
	must(t, w.d.Disown(other))
	kept := func(want int) {
		t.Helper()
		must(t, w.d.expireAside())
		w.d.unlinkDue()
		if got := countNames(t, w.m, strayKind) + countNames(t, w.m, damagedKind); got != want {
			t.Errorf("%d directories are kept, want %d", got, want)
		}
	}
	kept(2)
	real := w.d.elapsed
	w.d.elapsed = func() time.Duration { return time.Hour }
	w.now = w.now.Add(1000 * time.Hour)
	kept(2)
	w.now = w.now.Add(-1000 * time.Hour)
	w.d.elapsed = real
	w.now = w.now.Add(asideRetention - time.Hour)
	kept(2)
	w.reopenDir(t)
	kept(2)
	w.now = w.now.Add(2 * time.Hour)
	kept(0)
	entries, err := w.m.ReadDir("/data/log")
	must(t, err)
	for _, e := range entries {
		if e.IsDir() && e.Name() != "topic-3" {
			t.Errorf("%s is left", fs.FormatDirEntry(e))
		}
	}
	must(t, w.d.writeChanged())
	offsets, err := readCheckpoint(w.m, "/data/log/"+recoveryPointFile)
	must(t, err)
	if at, listed := offsets[other.key()]; listed {
		t.Errorf("its recovery point %d outlives it", at)
	}
	must(t, w.d.Close())
}
