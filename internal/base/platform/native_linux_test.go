//go:build !portable && !cgo

package platform

import (
	"runtime"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func TestTimerSlackReachesAllThreadsAndKeepsAnEarlierChoice(t *testing.T) {
	if _, _, errno := syscall.AllThreadsSyscall(unix.SYS_PRCTL, unix.PR_SET_TIMERSLACK, 50_000, 0); errno != 0 {
		t.Fatal(errno)
	}
	const want = 300 * time.Microsecond
	var locked, threads sync.WaitGroup
	set := make(chan struct{})
	for range 4 {
		locked.Add(1)
		threads.Go(func() {
			runtime.LockOSThread()
			locked.Done()
			<-set
			if got, err := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0); err != nil || time.Duration(got) != want {
				t.Errorf("a thread has a slack of %v (%v), want %v", time.Duration(got), err, want)
			}
		})
	}
	locked.Wait()
	SetTimerSlack(want)
	SetTimerSlack(2 * want)
	close(set)
	threads.Wait()
}
