package backup

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

func TestASweepDeletesUpToALockedPoint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, ctx := newWorld(t, nil), t.Context()
		var points []Point
		for range 3 {
			p, _, err := w.coordinator().createPoint(ctx, distrust{}, func(int, int, int64) {})
			testutil.Must(t, err)
			points = append(points, p)
			time.Sleep(time.Hour)
		}
		w.store.Retain(150 * time.Minute)
		testutil.Must(t, expire(ctx, w.store, time.Now()))
		for i, p := range points {
			if there := slices.Contains(w.store.Keys(), p.catalogKey()); there != (i > 0) {
				t.Errorf("point %d has its catalog: %t", i, there)
			}
		}
	})
}

func TestABackupDoesNotBuildOnWhatIsLost(t *testing.T) {
	for suffix, corrupt := range map[string]bool{".catalog": true, ".manifest": true, "manifest": false, ".log": false} {
		synctest.Test(t, func(t *testing.T) {
			w, ctx := newWorld(t, nil), t.Context()
			running, stop := context.WithCancel(ctx)
			var dir sync.WaitGroup
			dir.Go(func() { _ = w.dir.Run(running) })
			defer dir.Wait()
			defer stop()
			backUp := func() Point {
				p, failures, err := w.coordinator().createPoint(ctx, distrust{missing: true}, func(int, int, int64) {})
				if err != nil || p.Partial {
					t.Fatalf("%s: %v %v", suffix, failures, err)
				}
				return p
			}
			w.writePlain(3)
			time.Sleep(time.Second)
			backUp()
			keys := w.store.Keys()
			w.store.Lose(keys[slices.IndexFunc(keys, func(key string) bool { return strings.HasSuffix(key, suffix) })], corrupt)
			if err := w.checkRestore(w.store, backUp()); err != nil {
				t.Errorf("%s: %v", suffix, err)
			}
		})
	}
}
