package log

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/internal/base/vfs"
	"github.com/chronik-stream/chronik/internal/testkit/memfs"
)

// TestALostPartIsMissed deletes files from a closed directory. The log must report what is missing and serve the rest.
// It covers a clean stop, and a kill whose only checkpoint is the one from a segment roll (I16).
func TestALostPartIsMissed(t *testing.T) {
	segments := func(w *logWorld) []*segment { return w.l.list() }
	remove := func(w *logWorld, s *segment) { must(t, w.m.Remove(s.path(logSuffix))) }
	between := func(from, to *segment) string {
		return fmt.Sprintf("the records from offset %d to %d are missing", from.base, to.base-1)
	}
	for name, lose := range map[string]func(w *logWorld) (want string, hole bool){
		"nothing": func(*logWorld) (string, bool) { return "", false },
		"directory": func(w *logWorld) (string, bool) {
			must(t, w.m.RemoveAll(w.l.path))
			return "the directory " + w.l.path + " is gone", false
		},
		"first segment": func(w *logWorld) (string, bool) {
			list := segments(w)
			remove(w, list[0])
			return between(list[0], list[1]), true
		},
		"second segment": func(w *logWorld) (string, bool) {
			list := segments(w)
			remove(w, list[1])
			return between(list[1], list[2]), true
		},
		"last closed segment": func(w *logWorld) (string, bool) {
			list := segments(w)
			remove(w, list[len(list)-2])
			return between(list[len(list)-2], list[len(list)-1]), true
		},
		"all segments": func(w *logWorld) (string, bool) {
			for _, s := range segments(w) {
				remove(w, s)
			}
			return "missing", false
		},
		"end of a closed segment": func(w *logWorld) (string, bool) {
			name := segments(w)[1].path(logSuffix)
			data, err := vfs.ReadFile(w.m, name, 1<<20)
			must(t, err)
			writeFile(t, w.m, name, data[:len(data)-1])
			return fmt.Sprintf("to %d are missing", segments(w)[2].base-1), true
		},
		"checkpoints": func(w *logWorld) (string, bool) {
			for _, name := range checkpointFiles {
				must(t, removeIfThere(w.m, filepath.Join("/data/log", name)))
			}
			return "", false
		},
	} {
		for _, killed := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s killed=%v", name, killed), func(t *testing.T) {
				w, rng := newTestWorld(t, testConfig())
				for len(w.l.list()) < 5 {
					must(t, w.append(rng))
				}
				must(t, w.append(rng))
				must(t, w.sync())
				if killed {
					must(t, w.d.advanceRolled(t.Context()))
					must(t, w.d.writeCheckpoints(knownSegmentFile))
					w.m = w.m.CrashKeepAll()
				} else {
					must(t, w.d.Close())
				}
				want, hole := lose(w)
				must(t, w.open())
				if w.l.Failed() != nil && name == "all segments" && !killed {
					return // quarantined, because the directory's checkpoints show more data
				}
				must(t, w.l.Failed())
				lack := w.l.Lacks()
				switch {
				case want == "" && lack != nil:
					t.Errorf("false alarm: %+v", lack)
				case want != "" && (lack == nil || !strings.Contains(lack.What, want) || lack.Hole != hole):
					t.Errorf("the log lacks %+v, want %q, hole %v", lack, want, hole)
				case want == "":
					must(t, w.checkReads(rng))
				}
			})
		}
	}
}

// TestAnOlderCopyIsMissed replaces the whole directory, including its checkpoints, with an older copy. The copy does not
// know the node's latest run, and the witness, which is stored elsewhere, shows more records.
func TestAnOlderCopyIsMissed(t *testing.T) {
	w, rng := newTestWorld(t, testConfig())
	first, second := uuid.ID{1}, uuid.ID{2}
	must(t, w.d.BeginRun(first, uuid.ID{}))
	for range 20 {
		must(t, w.append(rng))
	}
	must(t, w.d.Close())
	older, end := w.m.CrashKeepAll(), w.end()
	must(t, w.open())
	if !w.d.Knows(first) || w.d.Knows(second) || w.d.Unused() {
		t.Errorf("the directory knows the first run: %v, the second: %v, unused: %v", w.d.Knows(first), w.d.Knows(second), w.d.Unused())
	}
	must(t, w.d.BeginRun(second, first))
	if !w.d.Knows(first) || !w.d.Knows(second) {
		t.Error("whether the cluster has heard of the second run is not known, and either may be its last")
	}
	for range 20 {
		must(t, w.append(rng))
	}
	must(t, w.d.Close())

	for _, name := range witnessFiles {
		if data, err := vfs.ReadFile(w.m, filepath.Join("/data", name), 1<<20); err == nil { // a checkpoint without offsets is not written
			writeFile(t, older, filepath.Join("/data", name), data)
		}
	}
	back := w.after(older)
	must(t, back.open())
	if back.d.Knows(second) {
		t.Error("an older copy knows the second run")
	}
	want := fmt.Sprintf("the records from offset %d to %d are missing at its end", end, w.end()-1)
	if lack := back.l.Lacks(); lack == nil || lack.What != want || lack.Hole {
		t.Errorf("the log lacks %+v, want %q", lack, want)
	}
	must(t, back.d.Close())
}

// TestAnUntoldLackIsNotForgotten checks that a node that crashes before it has reported a loss to the cluster detects
// the loss again.
func TestAnUntoldLackIsNotForgotten(t *testing.T) {
	w, rng := newTestWorld(t, testConfig())
	for len(w.l.list()) < 4 {
		must(t, w.append(rng))
	}
	must(t, w.sync())
	must(t, w.d.Close())
	for name, lose := range map[string]func(m *memfs.FS) error{
		"directory":     func(m *memfs.FS) error { return m.RemoveAll(w.l.path) },
		"first segment": func(m *memfs.FS) error { return m.Remove(w.l.list()[0].path(logSuffix)) },
	} {
		t.Run(name, func(t *testing.T) {
			c := w.after(w.m.CrashKeepAll())
			must(t, lose(c.m))
			for _, told := range []bool{false, true} {
				d, err := c.openDir()
				must(t, err)
				l, err := d.Open(testIdent, c.cfg)
				must(t, err)
				if l.Lacks() == nil {
					t.Fatal("nothing is found missing")
				}
				must(t, d.retain())
				must(t, d.writeCheckpoints(checkpointFiles...))
				if told {
					must(t, d.Registered())
				}
				must(t, d.Close())
			}
			must(t, c.open())
			if lack := c.l.Lacks(); lack != nil {
				t.Errorf("what the cluster knows by now is found missing once more: %+v", lack)
			}
			must(t, c.d.Close())
		})
	}
}

// TestWhatWasRemovedIsNotMissed matters because checkpoints identify a log by name, and another topic may have that name
// by the next start.
func TestWhatWasRemovedIsNotMissed(t *testing.T) {
	for name, remove := range map[string]func(w *logWorld) error{
		"the log":       func(w *logWorld) error { return w.d.Remove(w.l) },
		"the partition": func(w *logWorld) error { return w.d.RemovePartition(w.l.id.TopicID, w.l.id.Partition) },
		"the topic":     func(w *logWorld) error { return w.d.RemoveTopic(w.l.id.TopicID) },
		"one that was lost, and that nobody has asked for": func(w *logWorld) error {
			must(t, w.d.Close())
			must(t, w.m.RemoveAll(w.l.path))
			d, err := OpenDir(w.d.options)
			must(t, err)
			must(t, d.Registered())
			return d.ForgetAbsent()
		},
	} {
		w, rng := newTestWorld(t, testConfig())
		must(t, w.append(rng))
		must(t, w.sync())
		must(t, w.d.writeCheckpoints(checkpointFiles...))
		must(t, remove(w))
		w.m = w.m.CrashKeepAll()
		must(t, w.open())
		if lack := w.l.Lacks(); lack != nil {
			t.Errorf("%s: false alarm: %s", name, lack.What)
		}
	}
}
