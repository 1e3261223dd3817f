package log

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"github.com/chronik-stream/chronik/internal/testkit/memfs"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// journalWorld is a data directory on a Mem whose logs share a journal. Each log has a model.
type journalWorld struct {
	m          *memfs.FS
	d          *Dir
	logs       []*logWorld
	committing bool // acknowledge whatever a log reports as durable
}

// testJournalBytes is small, so that the journal switches files every few commits.
const testJournalBytes = 64 << 10

// newJournalWorld opens logs in a directory with the given file cache size. If that is less than the number of logs, the
// journal switches files immediately.
func newJournalWorld(logs, files int) (*journalWorld, error) {
	w := &journalWorld{m: memfs.New()}
	for _, dir := range []string{"/data", "/data/log"} {
		if err := errors.Join(w.m.MkdirAll(dir), w.m.SyncDir(filepath.Dir(dir))); err != nil {
			return nil, err
		}
	}
	for i := range logs {
		l := &logWorld{cfg: testConfig(), now: testNow, id: testIdent, options: DirOptions{JournalBytes: testJournalBytes, MaxOpenFiles: files, SoftFreeBytes: -1, BootID: "boot"}}
		l.id.Partition = int32(i)
		l.history.next = map[int64]int32{}
		w.logs = append(w.logs, l)
	}
	if err := w.open(); err != nil {
		return nil, err
	}
	return w, w.d.journal.create()
}

func (w *journalWorld) open() (err error) {
	for i, l := range w.logs {
		l.m = w.m
		if i == 0 {
			w.d, err = l.openDir()
			if err != nil {
				return err
			}
		}
		if err := l.openIn(w.d); err != nil {
			return err
		}
	}
	return nil
}

// commit is what Run does when it is woken.
func (w *journalWorld) commit() {
	w.committing = true
	w.d.commit(w.d.commits.take(nil))
	if err := w.d.journal.free(w.d.journal.due); err != nil {
		panic(err)
	}
	w.committing = false
	for _, l := range w.logs {
		l.durable = l.l.DurableOffset()
		l.l.SetHighWatermark(l.durable)
	}
}

// step does one random operation on logs that share a journal.
func (w *journalWorld) step(step string, rng *rand.Rand) error {
	l := w.logs[rng.IntN(len(w.logs))]
	switch step {
	case "append":
		for _, l := range w.logs {
			if rng.IntN(4) > 0 {
				if err := l.append(rng); err != nil {
					return err
				}
			}
		}
	case "commit":
		w.commit()
	case "sync":
		err := l.l.Sync()
		l.durable = l.l.DurableOffset()
		return err
	case "free":
		return w.d.journal.free(always)
	case "wipe":
		return w.d.journal.wipe()
	case "roll":
		return l.l.Roll()
	case "advance":
		return l.l.advanceRecoveryPoint(true)
	case "checkpoint":
		return w.d.writeChanged()
	case "epoch":
		l.epoch++
		return l.l.StartEpoch(l.epoch)
	case "truncate":
		return l.truncate(rng)
	case "replace": // by a new log of the same topic id, as when a replica leaves and comes back
		l.durable = 0
		if err := w.d.Remove(l.l); err != nil {
			return err
		}
		l.history = history{next: map[int64]int32{}, epoch: l.epoch}
		return l.openIn(w.d)
	}
	return nil
}

// crashNow recovers the states that a power loss and a process crash would leave now. It then commits more and recovers
// again.
func (w *journalWorld) crashNow(rng *rand.Rand) error {
	for _, l := range w.logs {
		if w.committing { // others may be synced while this one waits here
			l.durable = l.l.DurableOffset()
		}
	}
	killed := w.m.CrashKeepAll()
	for _, after := range []*memfs.FS{w.m.Crash(rng), killed, w.m.CrashLoseAll()} {
		c := w.fork(after)
		if after != killed {
			c.reboot()
		}
		if err := c.openAndCheck(); err != nil {
			return err
		}
		for _, l := range c.logs {
			l.cut(l.l.EndOffset())
			l.epoch = max(l.epoch, l.l.LatestEpoch())
			if err := l.append(rng); err != nil {
				return err
			}
		}
		c.commit()
		again := c.fork(c.m.CrashLoseAll())
		again.reboot()
		if err := again.openAndCheck(); err != nil {
			return fmt.Errorf("second crash: %w", err)
		}
		if err := c.d.Close(); err != nil {
			return err
		}
		if err := c.openAndCheck(); err != nil {
			return fmt.Errorf("after a clean stop: %w", err)
		}
	}
	return nil
}

func (w *journalWorld) fork(m *memfs.FS) *journalWorld {
	c := &journalWorld{m: m}
	for _, l := range w.logs {
		c.logs = append(c.logs, &logWorld{cfg: l.cfg, now: l.now, id: l.id, options: l.options, history: l.clone()})
	}
	return c
}

// reboot makes the next start see a new boot id.
func (w *journalWorld) reboot() { w.logs[0].options.BootID += "+" }

func (w *journalWorld) openAndCheck() error {
	if err := w.open(); err != nil {
		return err
	}
	for _, l := range w.logs {
		if err := l.checkRecovered(0); err != nil {
			return fmt.Errorf("partition %d: %w", l.id.Partition, err)
		}
	}
	return nil
}

// TestCrashOfTheJournal simulates a crash at each file operation of logs that commit together.
func TestCrashOfTheJournal(t *testing.T) {
	operations := 1500
	if testing.Short() || raceEnabled {
		operations = 300
	}
	seed := testutil.Seed(t)
	rng, crashes := rand.New(rand.NewPCG(seed, 0)), rand.New(rand.NewPCG(seed, 1))
	w, err := newJournalWorld(5, 2+int(seed%2)*100)
	must(t, err)
	var (
		one    sync.Mutex // crash at a time: several logs are synced at once
		failed error
	)
	w.m.OnOp(func(op memfs.Op) error {
		one.Lock()
		defer one.Unlock()
		if failed == nil && op.Kind.Mutates() {
			if err := w.crashNow(crashes); err != nil {
				failed = fmt.Errorf("crash before operation %d, %v: %w", w.m.Ops(), op, err)
			}
		}
		return nil
	})
	once := []string{"sync", "free", "wipe", "wipe", "roll", "advance", "checkpoint", "epoch", "truncate", "replace"}
	steps := slices.Concat(once, slices.Repeat([]string{"append", "commit"}, 12))
	records := uint64(operations / 60)
	for w.m.Ops() < operations || w.d.journal.sequence < records && w.m.Ops() < 5*operations { // some seeds commit rarely
		step := steps[rng.IntN(len(steps))]
		t.Logf("operation %d: %s", w.m.Ops(), step)
		if err := w.step(step, rng); err != nil {
			t.Fatalf("seed %d, %s: %v", seed, step, err)
		}
		if failed != nil {
			t.Fatalf("seed %d, during %s: %v", seed, step, failed)
		}
	}
	if w.d.journal.sequence < records {
		t.Errorf("seed %d: the journal has only %d records", seed, w.d.journal.sequence)
	}
}

// TestJournalLeavesCompactedSegmentsAlone: a replay must not write back what a compaction has replaced.
func TestJournalLeavesCompactedSegmentsAlone(t *testing.T) {
	m := testMem(t)
	c := openCompacted(t, m)
	must(t, c.dir.journal.create())
	c.commit = func() {
		if c.dir.journal.commit([]*Log{c.log}) == 0 {
			must(t, c.log.Sync()) // a segment was begun
		}
	}
	c.write(t, c.log, rand.New(rand.NewPCG(1, 1)), 60)
	if !c.dir.journal.holds() {
		t.Fatal("nothing went through the journal")
	}
	_, err := c.log.Compact(t.Context())
	must(t, err)
	before := c.check(t)
	values := c.values
	for _, after := range []*memfs.FS{m.CrashKeepAll(), m.CrashLoseAll()} {
		c := openCompacted(t, after)
		c.values = values
		if records := c.check(t); records != before {
			t.Errorf("%d records, %d before the crash", records, before)
		}
	}
}

// TestJournalKeepsNoDeletedSegmentOpen: the space of a file is free only once it is closed.
func TestJournalKeepsNoDeletedSegmentOpen(t *testing.T) {
	c := openCompacted(t, testMem(t))
	must(t, c.dir.journal.create())
	c.commit = func() {
		if c.dir.journal.commit([]*Log{c.log}) == 0 {
			must(t, c.log.Sync()) // a segment was begun
		}
	}
	c.write(t, c.log, rand.New(rand.NewPCG(1, 1)), 60)
	must(t, c.log.Roll())
	old := c.log.list()
	old = old[:len(old)-1]
	if len(c.dir.journal.heldOf(old)) == 0 {
		t.Fatal("nothing went through the journal")
	}
	must(t, c.log.DeleteBefore(c.log.EndOffset()))
	must(t, c.log.removeBelowStart())
	for _, s := range old {
		if s.file.isOpen.Load() {
			t.Errorf("segment %d is deleted, and still open", s.base)
		}
	}
}

// TestCorruptJournal checks that corrupt bytes between valid records count as data loss, but at the end as a torn write.
func TestCorruptJournal(t *testing.T) {
	for _, c := range []struct {
		name    string
		back    uint64 // which record is hit, from the end
		suspect bool
	}{{"last", 0, false}, {"before the last", 1, true}} {
		t.Run(c.name, func(t *testing.T) {
			w, err := newJournalWorld(3, 100)
			must(t, err)
			rng := rand.New(rand.NewPCG(1, 1))
			var starts []int64
			for range 4 {
				for _, l := range w.logs {
					must(t, l.append(rng))
				}
				starts = append(starts, w.d.journal.files[0].end)
				w.commit()
			}
			after := w.m.CrashKeepAll()
			f, err := after.OpenFile(filepath.Join("/data/log", journalFiles[0]), os.O_RDWR)
			must(t, err)
			_, err = f.WriteAt([]byte{1, 2, 3}, starts[len(starts)-1-int(c.back)]+100)
			must(t, errors.Join(err, f.Close()))
			found := w.fork(after)
			must(t, found.openAndCheck()) // the page cache has it all
			if got := found.d.PreviousStop().Suspect; got != c.suspect {
				t.Errorf("previous stop is %+v", found.d.PreviousStop())
			}
		})
	}
}
