package log

import (
	"maps"
	"strings"
	"syscall"
	"testing"

	"github.com/chronik-stream/chronik/internal/base/vfs"
	"github.com/chronik-stream/chronik/internal/testkit/memfs"
)

// After a power loss at any operation, with or without an earlier failure, the witness lists each log that was
// created, and none that was removed.
func TestNewLogsAreListedAfterAnyCrash(t *testing.T) {
	for failAt, ops := 0, 0; failAt <= ops; failAt++ {
		w, rng := newTestWorld(t, testConfig())
		want := map[checkpointKey]bool{}
		crashes := map[*memfs.FS]map[checkpointKey]bool{}
		ops = 0
		w.m.OnOp(func(op memfs.Op) error {
			if strings.HasPrefix(op.Name, "/data/log") {
				return nil
			}
			crashes[w.m.Crash(rng)] = maps.Clone(want)
			ops++
			if ops == failAt {
				return syscall.ENOSPC
			}
			return nil
		})
		for number := range int32(6) {
			id := w.id
			id.Partition += 1 + number
			l, err := w.d.Open(id, w.cfg)
			switch {
			case failAt == 0 && err != nil:
				t.Fatal(err)
			case err != nil:
			case number != 2:
				want[l.key] = true
			case w.d.Remove(l) == nil && (failAt == 0 || w.d.writeChanged() == nil): // on a full disk, checkpoints follow later
				want[l.key] = false
			}
		}
		crashes[w.m.CrashLoseAll()] = want
		for m, want := range crashes {
			d := &Dir{fs: m, path: w.d.path, options: w.d.options, logger: w.d.logger}
			must(t, d.loadCheckpoints())
			for key, listed := range want {
				if d.savedOf(key).listed != listed {
					t.Fatalf("failure at operation %d: %v listed = %v", failAt, key, !listed)
				}
			}
		}
	}
}

func TestANewLogDoesNotRewriteTheCheckpoint(t *testing.T) {
	w, _ := newTestWorld(t, testConfig())
	w.m.OnOp(func(op memfs.Op) error {
		if strings.Contains(op.Name, knownEndFile) {
			t.Errorf("%+v", op)
		}
		return nil
	})
	w.id.Partition++
	l, err := w.d.Open(w.id, w.cfg)
	must(t, err)
	w.m = w.m.CrashLoseAll()
	lines, err := vfs.ReadFile(w.m, w.d.knownNewPath(), 1<<10)
	must(t, err)
	writeFile(t, w.m, w.d.knownNewPath(), append(lines, "\x00\x00\ntorn 1"...))
	must(t, w.m.RemoveAll(l.path))
	must(t, w.open())
	if w.l.Lacks() == nil {
		t.Error("the loss of the directory is not noticed")
	}
	if _, err := w.m.Stat(w.d.knownNewPath()); err == nil {
		t.Error("the torn file is still in use")
	}
}
