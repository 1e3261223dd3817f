package log

import (
	"bytes"
	"errors"
	"log/slog"
	"strings"
	"syscall"
	"testing"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/internal/base/vfs"
	"github.com/chronik-stream/chronik/internal/testkit/memfs"
	"github.com/chronik-stream/chronik/wire/record"
)

// laggingInodes is a file system whose readings do not show the files of a burst yet.
type laggingInodes struct {
	vfs.FS
	free int64 // of 1,000; the reserve is 50
}

func (f *laggingInodes) Usage(string) (vfs.Usage, error) {
	return vfs.Usage{Total: 1000 << 20, Free: f.free << 20, Inodes: 1000, FreeInodes: f.free, FewInodes: true}, nil
}

func TestABurstOfSmallWritesLeavesTheReserveOfInodes(t *testing.T) {
	write := func(l *Log) {
		b := producedBatch(t, 0, record.Producer{ID: record.NoProducer}, 100, false)
		b.Stamp(l.EndOffset(), 0)
		_, err := l.Append(b, AppendOptions{})
		must(t, err)
	}
	roll := func(l *Log) bool {
		before := len(l.list())
		write(l)
		return len(l.list()) > before
	}
	batchBytes := int64(len(producedBatch(t, 0, record.Producer{ID: record.NoProducer}, 100, false)))
	for name, c := range map[string]struct {
		create func(*Log) (created bool)
		tenant string
		want   int
	}{
		"rolls without tenants": {want: (200 - 100) / filesPerSegment, create: roll},
		"rolls of a tenant":     {tenant: "greedy", want: 25, create: roll}, // 200 - 4*25 leaves 63 and a third of its 103 files
		"index batches":         {want: (200 - 63) / filesPerIndexBatch, create: func(l *Log) bool { return l.AdmitIndex(10, 0) }},
		"expired segments": {want: (200 - 25) / filesPerSegment, create: func(l *Log) bool {
			before := len(l.list())
			_, err := l.rollExpired(l.list()[before-1], l.EndOffset())
			must(t, err)
			rolled := len(l.list()) > before
			write(l)
			return rolled
		}},
	} {
		t.Run(name, func(t *testing.T) {
			d, err := OpenDir(DirOptions{Path: "/log", FS: &laggingInodes{memfs.New(), 200}})
			must(t, err)
			defer func() { must(t, d.Close()) }()
			l, err := d.Open(Ident{Tenant: c.tenant, Topic: "t", TopicID: uuid.ID{1}}, Config{SegmentBytes: batchBytes})
			must(t, err)
			write(l)
			created := 0
			for created < 1000 && c.create(l) {
				created++
			}
			if created != c.want {
				t.Errorf("%d were admitted, want %d", created, c.want)
			}
			write(l)
			for range 30 {
				d.forgetExpectedFiles()
			}
			if !c.create(l) {
				t.Error("it does not resume")
			}
		})
	}
}

// appendFullSegment appends a batch that fills a segment of tinySegments. The log must roll first, unless it is empty.
func appendFullSegment(t *testing.T, l *Log, p record.Producer) error {
	_, err := l.Append(producedBatch(t, 0, p, 1, true), AppendOptions{})
	return err
}

var tinySegments = Config{SegmentBytes: 100}

func TestRejectedRollsDoNotPostponeThoseOfOtherTenants(t *testing.T) {
	plain := record.Producer{ID: record.NoProducer}
	produce := func(l *Log) error { return appendFullSegment(t, l, plain) }
	failCreation := func(m *memfs.FS, _ *Log) {
		m.OnOp(func(op memfs.Op) error {
			if strings.Contains(op.Name, "greedy") && strings.HasSuffix(op.Name, "1"+logSuffix) {
				return syscall.ENOSPC
			}
			return nil
		})
	}
	for name, c := range map[string]struct {
		prepare func(*memfs.FS, *Log)
		roll    func(*Log) error
		want    error
	}{
		"segment limit": {roll: produce, want: ErrDiskFull, prepare: func(_ *memfs.FS, l *Log) {
			for produce(l) == nil {
			}
		}},
		"pending snapshots": {roll: produce, want: errRollsTooFast, prepare: func(_ *memfs.FS, l *Log) {
			l.SetConfig(Config{})
			for id := range int64(1000) {
				must(t, appendFullSegment(t, l, record.Producer{ID: id}))
			}
			l.SetConfig(tinySegments)
			for produce(l) == nil {
			}
		}},
		"failed creation": {roll: produce, want: ErrDiskFull, prepare: failCreation},
		"failed creation at expiry": {want: ErrDiskFull, prepare: failCreation, roll: func(l *Log) error {
			_, err := l.rollExpired(l.list()[0], l.EndOffset())
			return err
		}},
	} {
		t.Run(name, func(t *testing.T) {
			m := memfs.New()
			d, err := OpenDir(DirOptions{Path: "/log", FS: &laggingInodes{m, 900}, Segments: budget.NewPool("segments", 40)})
			must(t, err)
			defer func() { must(t, d.Close()) }()
			greedy, err := (&sharedDisk{Dir: d}).openOf("greedy", 0, tinySegments)
			must(t, err)
			quiet, err := (&sharedDisk{Dir: d}).openOf("quiet", 0, tinySegments)
			must(t, err)
			must(t, errors.Join(produce(greedy), produce(quiet)))
			c.prepare(m, greedy)
			for retry := range 1000 {
				if err := c.roll(greedy); !errors.Is(err, c.want) {
					t.Fatalf("retry %d: %v, want %v", retry, err, c.want)
				}
			}
			must(t, produce(quiet))
			if len(quiet.list()) != 2 {
				t.Errorf("the other tenant's log has %d segments, want 2", len(quiet.list()))
			}
		})
	}
}

func TestPostponedRollsAreCountedAndLoggedOnce(t *testing.T) {
	var logged bytes.Buffer
	d, err := OpenDir(DirOptions{
		Path: "/log", FS: &laggingInodes{memfs.New(), 66}, Logger: slog.New(slog.NewTextHandler(&logged, nil)),
	})
	must(t, err)
	defer func() { must(t, d.Close()) }()
	l, err := (&sharedDisk{Dir: d}).openOf("quiet", 0, tinySegments)
	must(t, err)
	for range 4 {
		must(t, appendFullSegment(t, l, record.Producer{ID: record.NoProducer}))
	}
	postponed, warnings := testutil.ToFloat64(d.metrics.postponed), strings.Count(logged.String(), "few free inodes")
	if postponed != 3 || warnings != 1 {
		t.Errorf("%v postponed rolls and %d warnings, want 3 and 1", postponed, warnings)
	}
}

func TestOneTenantLeavesInodesForTheRollsOfAnother(t *testing.T) {
	for _, greedy := range []string{"greedy", ""} {
		disk := &laggingInodes{memfs.New(), 1000}
		d, err := OpenDir(DirOptions{Path: "/log", FS: disk})
		must(t, err)
		var logs []*Log
		for i, tenant := range []string{greedy, "quiet"} {
			l, err := d.Open(Ident{Tenant: tenant, Topic: "t", TopicID: uuid.ID{1, byte(i)}}, tinySegments)
			must(t, err)
			logs = append(logs, l)
		}
		for _, l := range logs {
			for range 300 {
				must(t, appendFullSegment(t, l, record.Producer{ID: record.NoProducer}))
				disk.free = int64(1000 - filesPerSegment*(len(logs[0].list())+len(logs[1].list())))
				d.space.expectedFiles.Store(0)
			}
		}
		// Three quarters of 937 inodes, and three quarters of the rest.
		if first, second := len(logs[0].list()), len(logs[1].list()); first != 175 || second != 44 {
			t.Errorf("tenant %q has %d segments and the other %d, want 175 and 44", greedy, first, second)
		}
		must(t, d.Close())
		if left := d.space.files.counts; len(left) > 0 {
			t.Errorf("closed logs still count: %v", left)
		}
	}
}
