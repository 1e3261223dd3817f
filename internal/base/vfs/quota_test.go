package vfs_test

import (
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-stream/chronik/internal/base/vfs"
	"github.com/chronik-stream/chronik/internal/testkit/memfs"
)

// hidden is a file system whose statfs does not show its capacity.
type hidden struct{ *memfs.FS }

func (hidden) Usage(string) (vfs.Usage, error) { return vfs.Usage{Total: 1 << 40, Free: 1 << 39}, nil }

func TestQuotaThatStatfsHides(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const mebibyte = 1 << 20
		m := memfs.New()
		m.SetCapacity(20 * mebibyte)
		if err := m.MkdirAll("/data/log"); err != nil {
			t.Fatal(err)
		}
		q := vfs.WatchQuota(hidden{m}, "/data")
		write := func(name string, bytes int) error {
			f, err := q.OpenFile(name, os.O_CREATE|os.O_RDWR)
			if err != nil {
				t.Fatal(err)
			}
			defer f.Close()
			_, err = f.WriteAt(make([]byte, bytes), 0)
			return err
		}
		expect := func(when string, free int64) {
			t.Helper()
			if u, err := q.Usage("/data"); err != nil || u.Free != free {
				t.Errorf("%s: %+v %v, want %d free", when, u, err, free)
			}
		}
		if err := write("/data/log/a", 8*mebibyte); err != nil {
			t.Fatal(err)
		}
		expect("within the quota", 1<<39)
		segment, err := q.OpenFile("/data/log/a", os.O_RDWR)
		if err != nil || !vfs.NoSpace(segment.Preallocate(100*mebibyte)) || segment.Close() != nil {
			t.Fatal("the preallocation has not failed: ", err)
		}
		expect("after a preallocation that was too large", 1<<39)
		if err := write("/data/log/b", 13*mebibyte); !vfs.NoSpace(err) {
			t.Fatal(err)
		}
		expect("after a failed write", 0)
		q = vfs.WatchQuota(hidden{m}, "/data")
		expect("after a restart", 0)
		time.Sleep(2 * vfs.ProbeEvery)
		expect("later", 0)
		m.SetCapacity(40 * mebibyte)
		time.Sleep(2 * vfs.ProbeEvery)
		expect("with a larger quota", 1<<39)
		if err := write("/data/log/c", 21*mebibyte); !vfs.NoSpace(err) {
			t.Fatal(err)
		}
		expect("when that is full", 0)
		if err := q.Remove("/data/log/a"); err != nil {
			t.Fatal(err)
		}
		expect("after a deletion", 8*mebibyte)
	})
}
