package chunk

import (
	"errors"
	"path/filepath"
	"syscall"
	"testing"
)

// The limit applies to the whole process, so this test must not be parallel.
func TestALackOfDescriptorsIsNotCorruption(t *testing.T) {
	o := testOptions(t, t.TempDir())
	s, l := open(t, o), &modelLog{end: 25}
	l.catchUp(t, s)
	closeSet(t, s)
	dirs, err := filepath.Glob(filepath.Join(o.Dir, "*", "index"))
	var usual syscall.Rlimit
	if err := errors.Join(err, syscall.Getrlimit(syscall.RLIMIT_NOFILE, &usual)); err != nil || len(dirs) == 0 {
		t.Fatal(dirs, err)
	}
	for limit := range usual.Cur {
		lowered := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: limit, Max: usual.Max})
		c, err := checkIndex(t.Context(), &s.opt, dirs[0])
		if err := errors.Join(lowered, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &usual)); err != nil {
			t.Fatal(err)
		}
		if isDamaged(err) || err == nil && c.none {
			t.Fatalf("with %d descriptors: %+v, %v", limit, c, err)
		}
		if err == nil {
			return
		}
	}
	t.Error("the index never opens")
}
