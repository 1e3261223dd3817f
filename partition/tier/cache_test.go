package tier

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
	"github.com/chronik-stream/chronik/partition/log"
)

func TestThousandReadersStayWithinTheCache(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit, cost = 100, 1
		n, err := New(Options{CacheDir: t.TempDir(), Now: time.Now, Logger: slog.New(slog.DiscardHandler)})
		testutil.Must(t, err)
		defer n.loads.Stop(n.end)
		c := n.newCache(func(int64) int64 { return limit }, "")
		var files atomic.Int64
		load := func(context.Context) (loaded, error) {
			if files.Add(cost) > limit {
				t.Error("the cache is above its limit")
			}
			time.Sleep(30 * time.Millisecond)
			return loaded{free: func() { files.Add(-cost) }}, nil
		}
		var readers sync.WaitGroup
		for i := range 1000 {
			r := Partition{node: n, id: log.Ident{Tenant: fmt.Sprint(i % 3)}}.waiting(t.Context())
			readers.Go(func() {
				for range 5 {
					e, err := r.get(c, fmt.Sprint(rand.IntN(20*limit)), cost, load)
					if err != nil {
						t.Error(err)
						return
					}
					time.Sleep(10 * time.Millisecond)
					c.release(e)
				}
			})
		}
		readers.Wait()
		c.clear()
		if c.size() != 0 || files.Load() != 0 {
			t.Errorf("an empty cache counts %d and has %d", c.size(), files.Load())
		}
	})
}

func FuzzFooter(f *testing.F) {
	blocks, aborted := []block{{From: 3, MaxTime: 5}, {From: 9, Pos: 100}}, []log.Aborted{{ProducerID: 1, First: 4, Marker: 12}}
	f.Add((&footer{blocks, aborted, nil}).encode())
	f.Add((&footer{blocks, aborted, []int64{0, 40}}).encode())
	testutil.Fuzz(f, func(t *testing.T, data []byte) {
		for _, compressed := range []bool{false, true} {
			if decoded, err := decodeFooter(data, compressed); err == nil && string(decoded.encode()) != string(data) {
				t.Errorf("%x is encoded as %x", data, decoded.encode())
			}
		}
	})
}

func TestSearchesLeaveRoomForRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const cacheBytes, chunkBytes = 9000, 2250
		n, err := New(Options{
			CacheDir: t.TempDir(), Now: time.Now, Logger: slog.New(slog.DiscardHandler),
			Config: func() *config.Resolved {
				return config.ResolveBroker(config.Layers{Static: map[string]string{"remote.cache.bytes": "9000000"}})
			},
		})
		testutil.Must(t, err)
		defer n.loads.Stop(n.end)
		n.diskBytes = func() int64 { return 10 * cacheBytes }
		p := Partition{node: n}
		var searches sync.WaitGroup
		for i := range 8 {
			searches.Go(func() {
				_, release, err := p.OpenChunk(t.Context(), Chunk{Name: fmt.Sprint("chunk", i), Bytes: chunkBytes},
					func(wait func()) { wait() }, func(context.Context, string) (io.Closer, error) { return io.NopCloser(nil), nil })
				if err != nil {
					t.Error(err)
					return
				}
				defer release()
				time.Sleep(time.Millisecond)
				records, err := p.waiting(t.Context()).get(n.files, fmt.Sprint("records", i), 100,
					func(context.Context) (loaded, error) { return loaded{}, nil })
				if err != nil {
					t.Error(err)
					return
				}
				n.files.release(records)
			})
		}
		searches.Wait()
	})
}
