package log

import (
	"testing"

	"github.com/chronik-stream/chronik/internal/vfs"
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
	batchBytes := int64(len(producedBatch(t, 0, record.Producer{ID: record.NoProducer}, 100, false)))
	for name, c := range map[string]struct {
		create func(*Log) (created bool)
		want   int
	}{
		"rolls": {want: (200 - 100) / filesPerSegment, create: func(l *Log) bool {
			before := len(l.list())
			write(l)
			return len(l.list()) > before
		}},
		"index batches": {want: (200 - 63) / filesPerIndexBatch, create: func(l *Log) bool { return l.AdmitIndex(10, 0) }},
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
			d, err := OpenDir(DirOptions{Path: "/log", FS: &laggingInodes{vfs.NewMem(), 200}})
			must(t, err)
			defer func() { must(t, d.Close()) }()
			l, err := (&sharedDisk{Dir: d}).openOf("greedy", 0, Config{SegmentBytes: batchBytes})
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
