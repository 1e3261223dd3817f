package log

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/chronik-stream/chronik/internal/testkit/memfs"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// checkRecovered compares the open log with the model. No acknowledged batch is missing, no unwritten batch is present,
// and all derived state agrees with the batches.
func (w *logWorld) checkRecovered(mostStart int64) error {
	l := w.l
	if err := l.Failed(); err != nil {
		return err
	}
	// A log that was deliberately removed or emptied looks lost until the next checkpoint. Nothing relies on it.
	if lack := l.Lacks(); lack != nil && !l.created && l.EndOffset() > l.StartOffset() {
		return fmt.Errorf("false alarm: %s", lack.What)
	}
	if l.EndOffset() < w.durable && w.cfg.FlushMode == Sync {
		return fmt.Errorf("log ends at %d, everything below %d was acknowledged", l.EndOffset(), w.durable)
	}
	if l.StartOffset() < w.start || l.StartOffset() > mostStart {
		return fmt.Errorf("log starts at %d, want [%d, %d]", l.StartOffset(), w.start, mostStart)
	}
	if l.EndOffset() > max(w.end(), l.StartOffset()) {
		return fmt.Errorf("log ends at %d, only [0, %d) was written", l.EndOffset(), w.end())
	}
	if l.DurableOffset() != l.EndOffset() {
		return fmt.Errorf("recovery made [0, %d) of [0, %d) durable", l.DurableOffset(), l.EndOffset())
	}
	if hw := l.HighWatermark(); hw < l.StartOffset() || hw > l.EndOffset() {
		return fmt.Errorf("high watermark %d of [%d, %d)", hw, l.StartOffset(), l.EndOffset())
	}
	if err := checkContent(l, &w.history, 900); err != nil {
		return err
	}
	return checkDerived(l)
}

// TestCrashAtEveryOperation runs a workload and simulates a crash at each of its file operations. It recovers the
// resulting file system and compares it with the model at that moment (I29, I30).
func TestCrashAtEveryOperation(t *testing.T) {
	operations := 2000
	if testing.Short() || raceEnabled {
		operations = 400
	}
	for _, mode := range []FlushMode{Sync, OS} {
		t.Run(fmt.Sprintf("mode=%d", mode), func(t *testing.T) {
			seed := testutil.Seed(t)
			rng, crashes := rand.New(rand.NewPCG(seed, 0)), rand.New(rand.NewPCG(seed, 1))
			cfg := testConfig()
			cfg.FlushMode = mode
			w, err := newLogWorld(cfg)
			must(t, err)
			w.txns = true
			var failed error
			mostStart := int64(0)
			w.m.OnOp(func(op memfs.Op) error {
				if failed == nil && op.Kind.Mutates() {
					if err := w.crashNow(crashes, mostStart); err != nil {
						failed = fmt.Errorf("crash before operation %d, %v: %w", w.m.Ops(), op, err)
					}
				}
				return nil
			})
			weights := []string{"append", "append", "append", "append", "append", "append", "append", "append", "sync", "sync", "roll", "epoch", "delete before", "retain", "truncate", "advance", "checkpoint", "reopen"}
			for w.m.Ops() < operations && failed == nil {
				step := weights[rng.IntN(len(weights))]
				mostStart = w.end()
				t.Logf("operation %d: %s, log [%d, %d) durable %d", w.m.Ops(), step, w.start, w.end(), w.durable)
				if err := w.step(step, rng); err != nil {
					t.Fatalf("seed %d, %s: %v", seed, step, err)
				}
				if failed != nil {
					t.Fatalf("seed %d, during %s: %v", seed, step, failed)
				}
			}
		})
	}
}

// crashNow recovers and checks the states that a power loss and a process crash would leave now.
func (w *logWorld) crashNow(rng *rand.Rand, mostStart int64) error {
	killed := w.m.CrashKeepAll()
	for _, after := range []*memfs.FS{w.m.Crash(rng), killed, w.m.CrashLoseAll()} {
		c := w.after(after)
		if after == killed {
			c.options = w.options
		}
		if err := c.open(); err != nil {
			return err
		}
		if err := c.checkRecovered(mostStart); err != nil {
			return err
		}
		if after == killed { // what that start found may not be on the disk yet
			lost := c.after(c.m.Crash(rng))
			err := lost.open()
			if err == nil {
				err = lost.checkRecovered(mostStart)
			}
			if err != nil {
				return fmt.Errorf("power loss after kill -9: %w", err)
			}
		}
		if err := c.goOn(rng); err != nil {
			return fmt.Errorf("afterwards: %w", err)
		}
	}
	return nil
}

// after returns the same log on the file system that a power loss left.
func (w *logWorld) after(left *memfs.FS) *logWorld {
	return &logWorld{m: left, cfg: w.cfg, now: w.now, history: w.clone(), options: DirOptions{BootID: w.options.BootID + "+"}}
}

// goOn uses a recovered log, stops it cleanly and checks it again.
func (w *logWorld) goOn(rng *rand.Rand) error {
	w.start = w.l.StartOffset()
	w.cut(w.l.EndOffset())
	if w.end() != w.l.EndOffset() { // it restarts above everything that was written
		w.batches = nil
	}
	w.epoch = max(w.epoch, w.l.LatestEpoch())
	if err := w.append(rng); err != nil {
		return err
	}
	if err := w.sync(); err != nil {
		return err
	}
	again := w.after(w.m.CrashLoseAll())
	if err := again.open(); err != nil {
		return err
	}
	if err := again.checkRecovered(w.start); err != nil {
		return fmt.Errorf("second crash: %w", err)
	}
	if again.l.EndOffset() != w.end() {
		return fmt.Errorf("log ends at %d after a second crash, not at %d", again.l.EndOffset(), w.end())
	}
	if err := w.d.Close(); err != nil {
		return err
	}
	if err := w.open(); err != nil {
		return err
	}
	if !w.d.PreviousStop().Clean {
		return fmt.Errorf("previous stop is %+v", w.d.PreviousStop())
	}
	if err := w.checkRecovered(w.start); err != nil {
		return err
	}
	if w.l.EndOffset() != w.end() {
		return fmt.Errorf("log ends at %d after a clean stop, not at %d", w.l.EndOffset(), w.end())
	}
	return w.d.Close()
}
