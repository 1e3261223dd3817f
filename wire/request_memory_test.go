package wire

import (
	"errors"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

func smallNode() *budget.Node {
	return budget.New(budget.Options{Process: budget.Process{MemoryBytes: 6 << 20}})
}

// produceTo names this many partitions, for each of which a KiB is reserved.
func produceTo(partitions int) *kmsg.ProduceRequest {
	req := produce(9, nil)
	req.Topics[0].Partitions = make([]kmsg.ProduceRequestTopicPartition, partitions)
	return req
}

func TestRequestsHoldMemoryUntilTheirReplyIsWritten(t *testing.T) {
	node, parked := smallNode(), make(chan *Request, 10)
	bubble(t, Options{Budget: node}, func(r *Request) {
		if r.Key == 0 {
			parked <- r
		} else {
			echo(r)
		}
	}, func(t *testing.T, b *bubbled) {
		req, start := produceTo(1000), time.Now()
		first, second, third := b.dial(), b.dial(), b.dial()
		first.send(frame(req, 0))
		r := <-parked
		second.send(frame(req, 0))
		if _, err := second.nc.Read(make([]byte, 1)); !errors.Is(err, io.EOF) || time.Since(start) != memoryTimeout {
			t.Errorf("a request that found no memory: %v after %v", err, time.Since(start))
		}
		third.send(frame(req, 0))
		synctest.Wait()
		if len(parked) > 0 {
			t.Fatal("two requests hold more than the tenant's share")
		}
		r.Reply(ErrorResponse(r.Body, 0))
		first.receive(req, 0)
		r = <-parked
		third.nc.Close()
		synctest.Wait()
		r.NoReply()
	})
}

func TestSmallRequestsNeedNoBudget(t *testing.T) {
	node := smallNode()
	bubble(t, Options{Budget: node}, echo, func(t *testing.T, b *bubbled) {
		all, _ := node.Memory.Reserve("", node.Memory.Largest())
		defer all.Release()
		buffers, _ := b.budget.Reserve("", b.budget.Largest())
		defer buffers.Release()
		c, start := b.dial(), time.Now()
		go c.trySend(heartbeats(0, 1000)) // together they exceed the allowance
		c.expectEcho(0, 1000)
		if time.Since(start) > 0 {
			t.Errorf("heartbeats waited for %v", time.Since(start))
		}
	})
}

func TestWhatCanNeverFitEndsItsConnectionAtOnce(t *testing.T) {
	long := testutil.WithLongString(&kmsg.HeartbeatRequest{Version: 4, Group: testutil.Long}, 150_000)
	nested := produceTo(100)
	nested.Topics[0].Topic = strings.Repeat("t", 10_000)
	for name, req := range map[string]kmsg.Request{
		"elements": produceTo(2000), "strings": long, "a name above many elements": nested, "reply": produceTo(1),
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, Options{Budget: smallNode()}, func(r *Request) {
				if name != "reply" {
					t.Error("the request was handled")
				}
				r.ReplyParts([]Part{{Bytes: make([]byte, 2<<20)}}, nil)
			}, func(t *testing.T, b *bubbled) {
				c := b.dial()
				c.send(frame(req, 0))
				c.endsAfter(0)
				time.Sleep(time.Minute)
				if got := metricValue(b.metrics.closed[closedNoMemory]); got != 1 {
					t.Errorf("%v connections were closed for want of memory, want 1", got)
				}
			})
		})
	}
}

func TestRequestsFitTheMemoryOfTheProcess(t *testing.T) {
	for memory, want := range map[int64]int{896 << 20: 32 << 20, 16 << 30: 100 << 20} {
		o := Options{Budget: budget.New(budget.Options{Process: budget.Process{MemoryBytes: memory}})}.withDefaults()
		if o.MaxRequestBytes != want || o.RequestMemory > memory/8 {
			t.Errorf("with %d bytes: requests of %d in buffers of %d", memory, o.MaxRequestBytes, o.RequestMemory)
		}
	}
}

// The frames arrive side by side, and their first halves alone exceed the budget.
func TestPartialFramesDoNotWaitForEachOther(t *testing.T) {
	const clients, size = 32, 4 << 20
	req := produce(9, make([]byte, size-1000))
	reply := func(r *Request) { r.Reply(ErrorResponse(r.Body, 0)) }
	bubble(t, Options{MaxRequestBytes: size, RequestMemory: 3 * size}, reply, func(t *testing.T, b *bubbled) {
		whole := frame(req, 0)
		var all sync.WaitGroup
		for range clients {
			c := b.dial()
			all.Go(func() {
				for piece := range slices.Chunk(whole, readSize) {
					c.trySend(piece)
					time.Sleep(time.Millisecond)
				}
				if _, err := c.tryReceive(req, 0); err != nil {
					t.Error(err)
				}
			})
		}
		all.Wait()
	})
}
