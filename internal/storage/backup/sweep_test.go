package backup

import (
	"context"
	"errors"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// lockedStore refuses to delete one object, as a bucket with a retention policy does.
type lockedStore struct {
	*memoryStore
	locked string
}

func (s lockedStore) Delete(ctx context.Context, key string) error {
	if key == s.locked {
		return errInjected
	}
	return s.memoryStore.Delete(ctx, key)
}

func TestASweepDeletesUpToALockedPoint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, ctx := newWorld(t, nil), t.Context()
		var points []Point
		for range 3 {
			p, _, err := w.coordinator().createPoint(ctx, distrust{}, func(int, int, int64) {})
			testutil.Must(t, err)
			points = append(points, p)
		}
		_, err := sweep(ctx, lockedStore{w.store, points[1].marker()}, points[0].Cluster, time.Now().Add(time.Hour))
		if !errors.Is(err, errInjected) {
			t.Errorf("the sweep ends with %v", err)
		}
		for i, p := range points {
			if _, there := w.store.objects[p.catalogKey()]; there != (i > 0) {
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
			before := maps.Clone(w.store.objects)
			for key := range before {
				if strings.HasSuffix(key, suffix) {
					w.store.objects[key] = nil
					if !corrupt {
						delete(w.store.objects, key)
					}
				}
			}
			if reflect.DeepEqual(before, w.store.objects) {
				t.Fatalf("no object ends in %s: %v", suffix, slices.Collect(maps.Keys(before)))
			}
			if err := w.checkRestore(w.store, backUp()); err != nil {
				t.Errorf("%s: %v", suffix, err)
			}
		})
	}
}
