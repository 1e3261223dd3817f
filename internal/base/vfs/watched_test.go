package vfs_test

import (
	"os"
	"testing"
	"testing/synctest"

	"github.com/chronik-stream/chronik/internal/base/vfs"
	"github.com/chronik-stream/chronik/internal/testkit/memfs"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

func TestWatchedNoticesEveryCallThatHangs(t *testing.T) {
	for name, call := range map[string]func(vfs.FS, vfs.File) error{
		"open":        func(fs vfs.FS, _ vfs.File) error { _, err := fs.OpenFile("/d/f", os.O_RDONLY); return err },
		"mkdir":       func(fs vfs.FS, _ vfs.File) error { return fs.MkdirAll("/d/e") },
		"readdir":     func(fs vfs.FS, _ vfs.File) error { _, err := fs.ReadDir("/d"); return err },
		"rename":      func(fs vfs.FS, _ vfs.File) error { return fs.Rename("/d/f", "/d/g") },
		"remove":      func(fs vfs.FS, _ vfs.File) error { return fs.Remove("/d/f") },
		"remove all":  func(fs vfs.FS, _ vfs.File) error { return fs.RemoveAll("/d") },
		"sync dir":    func(fs vfs.FS, _ vfs.File) error { return fs.SyncDir("/d") },
		"read":        func(_ vfs.FS, f vfs.File) error { _, err := f.ReadAt([]byte{0}, 0); return err },
		"write":       func(_ vfs.FS, f vfs.File) error { _, err := f.WriteAt([]byte{0}, 0); return err },
		"sync":        func(_ vfs.FS, f vfs.File) error { return f.Sync() },
		"truncate":    func(_ vfs.FS, f vfs.File) error { return f.Truncate(0) },
		"preallocate": func(_ vfs.FS, f vfs.File) error { return f.Preallocate(10) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				disk := memfs.New()
				w := &vfs.Watched{FS: disk}
				testutil.Must(t, w.MkdirAll("/d"))
				f, err := w.OpenFile("/d/f", os.O_CREATE|os.O_RDWR)
				testutil.Must(t, err)
				_, err = f.WriteAt([]byte{1}, 0)
				testutil.Must(t, err)
				released := make(chan struct{})
				disk.OnOp(func(memfs.Op) error {
					<-released
					return nil
				})
				go func() { testutil.Must(t, call(w, f)) }()
				synctest.Wait()
				for i, want := range []vfs.Activity{{Wrote: true}, {Blocked: true}, {Blocked: true}} {
					if got := w.Poll(); got != want {
						t.Errorf("poll %d: %+v, want %+v", i+1, got, want)
					}
				}
				close(released)
				synctest.Wait()
				if got, want := w.Poll(), (vfs.Activity{Wrote: name == "write", Synced: name == "sync"}); got != want {
					t.Errorf("after the call: %+v, want %+v", got, want)
				}
			})
		})
	}
}
