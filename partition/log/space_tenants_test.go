package log

import (
	"errors"
	"fmt"
	"os"
	"testing"

	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/internal/base/vfs"
	"github.com/chronik-stream/chronik/internal/testkit/memfs"
	"github.com/chronik-stream/chronik/wire/record"
)

const sharedDiskBytes = 1 << 20

// sharedDisk has one log of a greedy tenant and one of a quiet tenant.
type sharedDisk struct {
	*Dir
	greedy, quiet *Log
	indexBytes    int64 // of the greedy tenant
}

func newSharedDisk(t *testing.T) *sharedDisk {
	m, d := memfs.New(), &sharedDisk{}
	m.SetCapacity(sharedDiskBytes)
	var err error
	d.Dir, err = OpenDir(DirOptions{Path: "/log", FS: m, IndexBytes: func(tenant string) int64 {
		return map[string]int64{"greedy": d.indexBytes}[tenant]
	}})
	must(t, err)
	t.Cleanup(func() { must(t, d.Close()) })
	d.greedy, err = d.openOf("greedy", 0, Config{})
	must(t, err)
	d.quiet, err = d.openOf("quiet", 0, Config{})
	must(t, err)
	return d
}

func (d *sharedDisk) openOf(tenant string, partition int, cfg Config) (*Log, error) {
	return d.Open(Ident{Tenant: tenant, Topic: "t", TopicID: uuid.ID{tenant[0]}, Partition: int32(partition)}, cfg)
}

func TestNoWriterOfAHeavyTenantStopsTheOthers(t *testing.T) {
	write := func(l *Log, b record.Batch, o AppendOptions) error {
		b.Stamp(l.EndOffset(), 0)
		_, err := l.Append(b, o)
		return err
	}
	records := producedBatch(t, 0, record.Producer{ID: record.NoProducer}, 100, false)
	empty := marker(t, 0, record.Producer{ID: 1}, record.Marker{})
	appender := func(b record.Batch, o AppendOptions) func(*sharedDisk, int) error {
		return func(d *sharedDisk, _ int) error { return write(d.greedy, b, o) }
	}
	for name, step := range map[string]func(d *sharedDisk, i int) error{
		"producer":           appender(records, AppendOptions{}),
		"follower":           appender(records, AppendOptions{Replicated: true}),
		"markers":            appender(empty, AppendOptions{Decided: true}),
		"replicated markers": appender(empty, AppendOptions{Replicated: true}),
		"new replicas": func(d *sharedDisk, i int) error {
			l, err := d.openOf("greedy", i, Config{Preallocate: true, SegmentBytes: 32 << 10})
			if err != nil {
				return err
			}
			return write(l, records, AppendOptions{Replicated: true})
		},
		"compaction": func(d *sharedDisk, i int) error {
			if write(d.greedy, records, AppendOptions{}) == nil {
				return nil
			}
			f, err := cleanerFS{d.fs, d.greedy}.OpenFile(fmt.Sprint("/", i, logSuffix, cleanedSuffix), os.O_CREATE|os.O_RDWR)
			must(t, err)
			_, err = f.WriteAt(records, 0)
			return errors.Join(err, f.Close())
		},
		"index with unwritten batches": func(d *sharedDisk, i int) error {
			const bytes, pending = 4 << 10, sharedDiskBytes / 64
			if !d.greedy.AdmitIndex(bytes, pending) {
				d.indexBytes += pending
				must(t, vfs.WriteFileAtomic(d.fs, "/unwritten", make([]byte, pending)))
				return errTenantShare
			}
			d.indexBytes += bytes
			return vfs.WriteFileAtomic(d.fs, fmt.Sprint("/index-", i), make([]byte, bytes))
		},
		"index": func(d *sharedDisk, i int) error {
			const bytes = 4 << 10
			if !d.greedy.AdmitIndex(bytes, 0) {
				return errTenantShare
			}
			d.indexBytes += bytes
			return vfs.WriteFileAtomic(d.fs, fmt.Sprint("/index-", i), make([]byte, bytes))
		},
	} {
		t.Run(name, func(t *testing.T) {
			d := newSharedDisk(t)
			var err error
			for i := 1; err == nil; i++ {
				err = step(d, i)
			}
			usage, _ := d.Usage()
			if !errors.Is(err, errTenantShare) || usage.Free < budget.DiskReserve(sharedDiskBytes)*3/2 {
				t.Errorf("stops with %v and %d bytes free", err, usage.Free)
			}
			must(t, write(d.quiet, records, AppendOptions{}))
			if !d.quiet.AdmitIndex(1, 0) {
				t.Error("the other tenant's index stops")
			}
		})
	}
}

func TestTheScarceResourceDecidesWhichTenantIsHeavy(t *testing.T) {
	d := newSharedDisk(t)
	d.indexBytes = sharedDiskBytes
	for partition := range 10 {
		_, err := d.openOf("many-files", partition, Config{})
		must(t, err)
	}
	for _, fewInodes := range []bool{false, true} {
		d.findHeavyTenants(vfs.Usage{Total: sharedDiskBytes, Free: 1, Inodes: 100, FewInodes: fewInodes})
		if d.isHeavy("many-files") != fewInodes || d.isHeavy("greedy") == fewInodes || d.isHeavy("quiet") {
			t.Errorf("few inodes: %v; heavy tenants: %v", fewInodes, d.space.heavy.Load())
		}
	}
}

func TestNewReplicasWaitUntilTheHeavyTenantsAreKnown(t *testing.T) {
	m := memfs.New()
	m.SetCapacity(4 * sharedDiskBytes)
	must(t, vfs.WriteFileAtomic(m, "/filler", make([]byte, 4*sharedDiskBytes*93/100)))
	dir, err := OpenDir(DirOptions{Path: "/data/log", Witness: "/data", FS: m})
	must(t, err)
	defer dir.Close()
	d := sharedDisk{Dir: dir}
	if _, err := d.openOf("quiet", 0, Config{}); !errors.Is(err, errTenantShare) {
		t.Errorf("during the start: %v", err)
	}
	must(t, d.Registered())
	_, err = d.openOf("quiet", 0, Config{})
	must(t, err)
}
