package fresh

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-stream/chronik/internal/base/tasks"
)

func TestCallersShareACatchUpThatBeginsAfterThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var begun, ended atomic.Int32
		f := New(t.Context(), new(tasks.Group), func(context.Context) error {
			begun.Add(1)
			time.Sleep(5 * time.Millisecond)
			ended.Add(1)
			return nil
		})
		var callers sync.WaitGroup
		for range 100 {
			time.Sleep(time.Millisecond)
			callers.Go(func() {
				if before := begun.Load(); f.CatchUp(t.Context()) != nil || ended.Load() <= before {
					t.Error("a caller was served by a catch-up that had begun before it")
				}
			})
		}
		callers.Wait()
		if begun.Load() > 7 {
			t.Errorf("%d catch-ups in 100 ms", begun.Load())
		}
	})
}
