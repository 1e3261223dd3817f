package log

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/internal/base/vfs"
	"github.com/chronik-stream/chronik/internal/testkit/memfs"
	"github.com/chronik-stream/chronik/wire/record"
)

const testReserve = 256 << 10

// leaveFree sets the capacity of m so that free bytes are left, and makes d measure it.
func leaveFree(t *testing.T, m *memfs.FS, d *Dir, free int64) {
	t.Helper()
	usage, err := d.Usage()
	must(t, err)
	m.SetCapacity(usage.Total - usage.Free + free)
	must(t, d.checkSpace())
}

// TestWritersStopAtTheReserve runs each writer until it is rejected, without the periodic reading of free space.
func TestWritersStopAtTheReserve(t *testing.T) {
	batch := func(l *Log) record.Batch {
		builder := record.NewBuilder(record.Spec{})
		must(t, builder.Add(&record.Record{Key: fmt.Append(nil, l.EndOffset()), Value: make([]byte, 500)}))
		raw, err := builder.Build(nil)
		must(t, err)
		b := record.Batch(raw)
		b.Stamp(l.EndOffset(), 1)
		return b
	}
	appender := func(o AppendOptions) func(*compactedLog, int) error {
		return func(c *compactedLog, _ int) error { _, err := c.log.Append(batch(c.log), o); return err }
	}
	open := func(cfg Config) func(*compactedLog, int) error {
		return func(c *compactedLog, i int) error {
			l, err := c.dir.Open(Ident{Topic: "new", TopicID: uuid.ID{2}, Partition: int32(i)}, cfg)
			if err == nil {
				_, err = l.Append(batch(l), AppendOptions{Replicated: true})
			}
			return err
		}
	}
	for name, c := range map[string]struct {
		write func(c *compactedLog, i int) error
		stops int64 // at this free space
	}{
		"producer":      {appender(AppendOptions{LeaderEpoch: 1}), testReserve},
		"follower":      {appender(AppendOptions{Replicated: true}), testReserve / 2},
		"new partition": {open(Config{}), testReserve / 2},
		"preallocation": {open(Config{Preallocate: true, SegmentBytes: testReserve + testReserve/4}), testReserve / 2},
	} {
		t.Run(name, func(t *testing.T) {
			m := testMem(t)
			l := openCompacted(t, m)
			l.dir.options.SoftFreeBytes = testReserve
			leaveFree(t, m, l.dir, testReserve+testReserve/2)
			var err error
			i := 0
			for ; err == nil; i++ {
				err = c.write(l, i)
			}
			usage, _ := l.dir.Usage()
			const slack = 8 << 10 // the last batch, and indexes
			if !errors.Is(err, ErrDiskFull) || usage.Free < c.stops-slack || usage.Free > c.stops+newLogBytes+slack {
				t.Errorf("stops with %v and %d bytes free, want ErrDiskFull at %d", err, usage.Free, c.stops)
			}
			leaveFree(t, m, l.dir, 2*testReserve)
			if err := c.write(l, i); err != nil {
				t.Errorf("does not resume: %v", err)
			}
		})
	}
}

func TestCompactionStopsAtTheReserve(t *testing.T) {
	m := testMem(t)
	c := openCompacted(t, m)
	c.write(t, c.log, rand.New(rand.NewPCG(1, 2)), 100)
	c.dir.options.SoftFreeBytes = testReserve
	leaveFree(t, m, c.dir, testReserve/2)
	if _, err := c.log.Compact(t.Context()); !errors.Is(err, ErrDiskFull) {
		t.Errorf("compaction at the reserve: %v, want ErrDiskFull", err)
	}
	leaveFree(t, m, c.dir, testReserve)
	if stats, err := c.log.Compact(t.Context()); err != nil || stats.SegmentsWritten == 0 {
		t.Errorf("compaction does not resume: %+v, %v", stats, err)
	}
}

func TestViewsDoNotTakeAllDescriptors(t *testing.T) {
	const kept, logs = 4, 40
	d, err := OpenDir(DirOptions{Path: "/data/log", FS: memfs.New(), MaxOpenFiles: kept, MaxUsedFiles: 1000})
	must(t, err)
	defer d.Close()
	var views []View
	var want [][]byte
	for i := range int32(logs) {
		l, err := d.Open(Ident{Topic: "t", TopicID: uuid.ID{1}, Partition: i}, Config{FlushMode: OS})
		must(t, err)
		builder := record.NewBuilder(record.Spec{})
		must(t, builder.Add(&record.Record{Value: fmt.Append(nil, i)}))
		b, err := builder.Build(nil)
		must(t, err)
		_, err = l.Append(b, AppendOptions{})
		must(t, err)
		view, err := l.Read(0, 1, 1<<20, true)
		must(t, err)
		defer view.Release()
		views, want = append(views, view), append(want, b)
	}
	if open := d.files.openFiles(); open > 2*kept {
		t.Errorf("%d views hold %d files, want at most %d", logs, open, 2*kept)
	}
	for i, view := range views {
		if got, err := view.Bytes(nil); err != nil || !bytes.Equal(got, want[i]) {
			t.Errorf("view %d reads %x, %v; want %x", i, got, err, want[i])
		}
	}
}

func TestPromisedSpaceCountsAsUsed(t *testing.T) {
	m := testMem(t)
	c := openCompacted(t, m)
	c.dir.options.SoftFreeBytes, c.dir.options.PromisedBytes = testReserve, func() int64 { return 2 * testReserve }
	leaveFree(t, m, c.dir, 3*testReserve-1)
	if !c.dir.full.Load() {
		t.Error("producers may take the promised space")
	}
	leaveFree(t, m, c.dir, 4*testReserve)
	if c.dir.full.Load() {
		t.Error("producers do not resume")
	}
}

func TestATenantStaysHeavyUntilItsDeletedFilesAreGone(t *testing.T) {
	d := openCompacted(t, testMem(t)).dir
	d.space.heavy.Store(&map[string]bool{"greedy": true})
	d.unlinkLater(time.Hour, "/data/log/deleted")
	d.findHeavyTenants(vfs.Usage{Free: testReserve})
	if !d.isHeavy("greedy") {
		t.Error("the tenant may write again before its space is free")
	}
	d.unlinkDue()
	d.findHeavyTenants(vfs.Usage{Free: testReserve})
	if d.isHeavy("greedy") {
		t.Error("the deleted files wait for their delay on a nearly full disk")
	}
}

func TestSnapshotsDoNotUseTheReserve(t *testing.T) {
	w, rng := newTestWorld(t, testConfig())
	w.d.options.SoftFreeBytes = testReserve
	must(t, w.append(rng))
	must(t, w.sync())
	must(t, w.append(rng))
	leaveFree(t, w.m, w.d, testReserve+1)
	end := w.l.EndOffset()
	must(t, w.d.advanceLagging(t.Context()))
	must(t, w.d.Close())
	if _, err := w.m.Stat(snapshotPath(w.l.path, end)); err == nil {
		t.Error("a snapshot was written")
	}
	w.m = w.m.CrashLoseAll()
	must(t, w.open())
	if w.l.EndOffset() != end || w.l.Lacks() != nil {
		t.Errorf("the log ends at %d of %d, and lacks %v", w.l.EndOffset(), end, w.l.Lacks())
	}
	must(t, w.checkReads(rng))
}

func TestAHeavyTenantIsKnownRightAfterAStart(t *testing.T) {
	w, rng := newTestWorld(t, testConfig())
	for w.l.Size() < 64<<10 {
		must(t, w.append(rng))
	}
	small := Ident{Tenant: "small", Topic: "t", TopicID: uuid.ID{9}}
	_, err := w.d.Open(small, w.cfg)
	must(t, err)
	must(t, w.d.Close())
	leaveFree(t, w.m, w.d, 6<<10)
	w.options.SoftFreeBytes = 1 << 10
	d, err := w.openDir()
	must(t, err)
	for _, id := range []Ident{w.id, small} {
		_, err := d.Open(id, w.cfg)
		must(t, err)
	}
	must(t, d.Registered())
	if !d.isHeavy(w.id.Tenant) || d.isHeavy(small.Tenant) {
		t.Errorf("heavy tenants: %v", d.space.heavy.Load())
	}
}
