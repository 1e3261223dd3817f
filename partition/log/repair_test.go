package log

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chronik-stream/chronik/internal/base/vfs"
	"github.com/chronik-stream/chronik/internal/testkit/memfs"
	"github.com/chronik-stream/chronik/wire/record"
)

// replicaWith returns the fetch function of a replica that has the given batches.
func replicaWith(all []byte) func(int64, int) ([]byte, error) {
	return func(from int64, size int) (data []byte, _ error) {
		for rest := all; len(rest) > 0; rest = rest[record.Batch(rest).Size():] {
			b := record.Batch(rest[:record.Batch(rest).Size()])
			if b.NextOffset() > from && len(data)+len(b) > size {
				break
			} else if b.NextOffset() > from {
				data = append(data, b...)
			}
		}
		return data, nil
	}
}

func fileOf(t *testing.T, m *memfs.FS, name string) []byte {
	t.Helper()
	data, err := vfs.ReadFile(m, name, 1<<20)
	must(t, err)
	return data
}

// TestRepairRestoresEveryFlip flips one or two bits of a segment. The repair must restore every byte durably (I31).
func TestRepairRestoresEveryFlip(t *testing.T) {
	w, name := damagedWorld(t)
	want, peer := fileOf(t, w.m, name), replicaWith(w.bytes(0, w.end()))
	for at := range int64(len(want)) {
		flip(t, w.m, name, at, 1<<(at%8))
		if other := (at*7 + 70) % int64(len(want)); at%3 == 0 && other != at {
			flip(t, w.m, name, other, 1)
		}
		must(t, w.l.scrub(t.Context(), 0, nil))
		must(t, w.l.Repair(peer))
		must(t, w.l.scrub(t.Context(), 0, nil)) // the first corrupt batch can hide the second
		must(t, w.l.Repair(peer))
		if err := w.l.Damaged(); err != nil || !bytes.Equal(fileOf(t, w.m.CrashLoseAll(), name), want) {
			t.Fatalf("byte %d is not repaired: %v", at, err)
		}
	}
	if withheld := w.readAround(t); withheld > 0 {
		t.Errorf("%d batches cannot be read", withheld)
	}
}

// TestRepairRejectsOtherBatches offers batches of the right size that are not the original ones.
func TestRepairRejectsOtherBatches(t *testing.T) {
	for name, change := range map[string]func(record.Batch){
		"another epoch":  func(b record.Batch) { b.Stamp(b.BaseOffset(), b.LeaderEpoch()+1) },
		"another offset": func(b record.Batch) { b.Stamp(b.BaseOffset()+1, b.LeaderEpoch()) },
		"corrupt":        func(b record.Batch) { b[record.HeaderSize] ^= 1 },
	} {
		w, file := damagedWorld(t)
		flip(t, w.m, file, record.HeaderSize+1, 1)
		before, other := fileOf(t, w.m, file), w.bytes(0, w.end())
		change(other)
		must(t, w.d.Scrub(t.Context()))
		if w.l.Repair(replicaWith(other)) == nil || w.l.Damaged() == nil || !bytes.Equal(fileOf(t, w.m, file), before) {
			t.Errorf("%s: the batch was accepted", name)
		}
	}
}

// TestRepairOfCompactedSegments uses a replica that is compacted in the same way, and one that is not compacted.
func TestRepairOfCompactedSegments(t *testing.T) {
	m := testMem(t)
	c, rng := openCompacted(t, m), rand.New(rand.NewPCG(1, 1))
	c.write(t, c.log, rng, 60)
	uncompacted := replicaWith(sendAll(t, c.log, c.log.EndOffset()))
	_, err := c.log.Compact(background)
	must(t, err)
	same := replicaWith(sendAll(t, c.log, c.log.EndOffset()))
	for _, s := range c.log.list() {
		name := s.path(logSuffix)
		want := fileOf(t, m, name)
		for at := int64(0); at < int64(len(want)); at += 3 {
			flip(t, m, name, at, 1<<(at%8))
			must(t, c.log.scrub(background, s.base, nil))
			if c.log.Repair(uncompacted) != nil {
				must(t, c.log.Repair(same))
			}
			if !bytes.Equal(fileOf(t, m, name), want) {
				t.Fatalf("byte %d of segment %d is not repaired", at, s.base)
			}
		}
	}
}

// TestFullDiskTrimsTheCorruptCopy rebuilds a log as far as its second segment, and restarts. A full disk must remove the
// first segment of the old copy, and nothing that the new log lacks (I33).
func TestFullDiskTrimsTheCorruptCopy(t *testing.T) {
	w, _ := damagedWorld(t)
	old := w.l.list()
	must(t, w.d.SetAside(w.l))
	must(t, w.d.Close())
	must(t, w.open())
	_, err := w.l.Append(w.bytes(0, old[1].base), AppendOptions{Replicated: true})
	must(t, err)
	w.l.SetHighWatermark(old[1].base)
	segmentsAside := func() (n int) {
		must(t, w.d.trimDamaged())
		for path := range w.d.damaged {
			for _, s := range old {
				n += boolToInt(!vfs.Missing(w.m, filepath.Join(path, filepath.Base(s.path(logSuffix)))))
			}
		}
		return n
	}
	if n := segmentsAside(); n != len(old) {
		t.Errorf("with free space, %d of %d segments are left", n, len(old))
	}
	w.d.full.Store(true)
	if n := segmentsAside(); n != len(old)-1 {
		t.Errorf("on a full disk, %d of %d segments are left", n, len(old))
	}
}

// TestCorruptEndOfSegmentIsNamed flips the base offset of a closed segment's last batch while the node is stopped. The
// node must report a corrupt file, not a range of missing records.
func TestCorruptEndOfSegmentIsNamed(t *testing.T) {
	w, name := damagedWorld(t)
	must(t, w.d.Close())
	file, last, disk := fileOf(t, w.m, name), 0, w.m
	for next := 0; next < len(file); next += record.Batch(file[next:]).Size() {
		last = next
	}
	for bit := range 8 {
		w.m = disk.CrashKeepAll()
		flip(t, w.m, name, int64(last)+7, 1<<bit)
		must(t, w.open())
		if lack := w.l.Lacks(); lack == nil || !strings.Contains(lack.What, filepath.Base(name)+" is corrupt") {
			t.Errorf("bit %d: %+v", bit, lack)
		}
		must(t, w.d.Close())
	}
}

// TestCorruptTailIsSavedAndReported flips a bit in acknowledged batches that no checkpoint covers yet, after a kill.
func TestCorruptTailIsSavedAndReported(t *testing.T) {
	w, rng := newTestWorld(t, testConfig())
	w.options.BootID = "the same"
	must(t, w.d.Close())
	must(t, w.open())
	for range 3 {
		must(t, w.append(rng))
	}
	must(t, w.sync())
	name := w.l.list()[0].path(logSuffix)
	w.m = w.m.CrashKeepAll()
	flip(t, w.m, name, record.HeaderSize, 1)
	tail := fileOf(t, w.m, name)
	must(t, w.open())
	if lack := w.l.Lacks(); lack == nil || !strings.Contains(lack.What, "from offset 0 on were cut off") {
		t.Errorf("lacks %+v", lack)
	}
	entries, err := w.m.ReadDir("/data/log")
	must(t, err)
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), truncatedKind) && bytes.Equal(fileOf(t, w.m, segmentPath("/data/log/"+e.Name(), 0, logSuffix)), tail) {
			return
		}
	}
	t.Error("the tail was not saved")
}

// TestQuarantineNamesASafePosition flips each bit of a base offset and a leader epoch. An operator cuts the file at the
// position in the error, so that must not be after the corrupt batch.
func TestQuarantineNamesASafePosition(t *testing.T) {
	w, rng := newTestWorld(t, testConfig())
	for range 4 {
		must(t, w.append(rng))
	}
	must(t, w.d.Close())
	name, disk := w.l.list()[0].path(logSuffix), w.m
	pos := int64(record.Batch(fileOf(t, disk, name)).Size())
	for _, at := range []int64{0, 6, 7, 14, 15} {
		for bit := range 8 {
			w.m = disk.CrashKeepAll()
			flip(t, w.m, name, pos+at, 1<<bit)
			must(t, w.open())
			if corrupt, ok := errors.AsType[*CorruptError](w.l.Failed()); !ok || corrupt.Pos > pos {
				t.Errorf("byte %d, bit %d of the batch at %d: %v", at, bit, pos, w.l.Failed())
			}
			must(t, w.d.Close())
		}
	}
}

// TestRemoveOnAFullDisk removes a log whose newest index entries cannot be written (I33).
func TestRemoveOnAFullDisk(t *testing.T) {
	w, rng := newTestWorld(t, testConfig())
	for range 6 {
		must(t, w.append(rng))
	}
	leaveFree(t, w.m, w.d, 0)
	must(t, w.d.Remove(w.l))
	w.d.unlinkDue()
	if usage, err := w.d.Usage(); err != nil || usage.Free == 0 {
		t.Errorf("%d bytes are free: %v", usage.Free, err)
	}
}
