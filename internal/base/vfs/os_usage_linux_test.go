package vfs

import (
	"testing"

	"golang.org/x/sys/unix"
)

func TestScarceInodesCountAsScarceSpace(t *testing.T) {
	for _, c := range []struct{ blocks, inodes, freeInodes, want uint64 }{
		{900, 100, 60, 900},
		{900, 100, 10, 100},
		{50, 100, 10, 50},
		{900, 0, 0, 900},
		{900, 100, 0, 0},
		{900, 100, 1<<64 - 1, 900},
	} {
		got := usageOf(&unix.Statfs_t{Bsize: 1, Blocks: 1000, Bavail: c.blocks, Files: c.inodes, Ffree: c.freeInodes})
		if got.Total != 1000 || got.Free != int64(c.want) || got.FewInodes != (c.want < c.blocks) {
			t.Errorf("%+v: %+v", c, got)
		}
	}
}

func TestFUSEWithoutFreeInodesDoesNotCountThem(t *testing.T) {
	got := usageOf(&unix.Statfs_t{Type: unix.FUSE_SUPER_MAGIC, Bsize: 1, Blocks: 1000, Bavail: 900, Files: 100})
	if want := (Usage{Total: 1000, Free: 900}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
