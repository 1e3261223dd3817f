package chunk

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestMergeDelay(t *testing.T) {
	for name, c := range map[string]struct {
		afterASecond func(*mergeDelay)
		want         time.Duration
	}{
		"runs out":          {func(*mergeDelay) {}, 5 * time.Second},
		"is extended":       {func(m *mergeDelay) { m.set(5 * time.Second) }, 6 * time.Second},
		"is lifted":         {func(m *mergeDelay) { m.set(0) }, time.Second},
		"is shortened":      {func(m *mergeDelay) { m.endAfter(time.Second) }, 2 * time.Second},
		"is not lengthened": {func(m *mergeDelay) { m.endAfter(time.Minute) }, 5 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			var m mergeDelay
			start := time.Now()
			m.set(5 * time.Second)
			time.AfterFunc(time.Second, func() { c.afterASecond(&m) })
			m.wait()
			if time.Since(start) != c.want {
				t.Errorf("a delay that %s ends after %v, want %v", name, time.Since(start), c.want)
			}
		})
	}
}
