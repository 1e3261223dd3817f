package budget

import (
	"errors"
	"syscall"
	"testing"

	"github.com/chronik-stream/chronik/internal/base/vfs"
	"github.com/chronik-stream/chronik/internal/testkit/memfs"
)

// late is a file system that, once it is full, does not show the space of deleted files.
type late struct {
	*memfs.FS
	full bool
}

func (l *late) Usage(name string) (vfs.Usage, error) {
	u, err := l.FS.Usage(name)
	if l.full {
		u.Free = 0
	}
	return u, err
}

func TestBallastGoesOneFileAtATime(t *testing.T) {
	disk := &late{FS: memfs.New()}
	disk.SetCapacity(64 << 20)
	b := OpenBallast(disk, "/ballast")
	if err := b.Refill(); err != nil {
		t.Fatal(err)
	}
	disk.full = true
	write := func(failures int) error {
		return b.WriteMetadata(0, func() error {
			failures--
			if failures >= 0 {
				return syscall.EDQUOT
			}
			return nil
		})
	}
	for _, step := range []struct {
		failures, left int
		want           error
	}{{0, 15, nil}, {0, 15, nil}, {2, 13, nil}, {100, ballastFiles / 2, syscall.EDQUOT}} {
		if err := write(step.failures); !errors.Is(err, step.want) || b.files != step.left {
			t.Errorf("%+v: %v, and %d files are left", step, err, b.files)
		}
	}
}
