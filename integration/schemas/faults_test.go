package schemas

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/chronik-stream/chronik/integration/fleet"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// acknowledged is the history of registrations that have returned.
type acknowledged struct {
	mu    sync.Mutex
	texts map[int]string
	ids   map[string]int
	order []int
}

func (a *acknowledged) add(id int, text string) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if other, ok := a.texts[id]; ok && other != text || a.ids[text] != 0 && a.ids[text] != id {
		return fmt.Errorf("%s got id %d; before, it had %d, and that id had %s", text, id, a.ids[text], other)
	}
	a.texts[id], a.ids[text], a.order = text, id, append(a.order, id)
	return nil
}

// recent returns one of the last registrations, which a node that lags is most likely to lack.
func (a *acknowledged) recent() (id int, text string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.order) > 0 {
		id = a.order[len(a.order)-1-rand.IntN(min(len(a.order), 3))]
	}
	return id, a.texts[id]
}

// TestIDsSurviveFaults registers on all nodes while one is killed or partitioned. A lookup that begins after a
// registration has returned must get that schema or a retriable error, on every node. Porcupine then checks the whole
// history, which also has failed registrations and lookups of ids that are just being assigned.
func TestIDsSurviveFaults(t *testing.T) {
	c := start(t, false)
	must(t, c.registry(1).SetCompatibility(c.ctx, sr.SetCompatibility{Level: sr.CompatNone})[0].Err)
	history := &acknowledged{texts: map[int]string{}, ids: map[string]int{}}
	calls := &callLog{began: time.Now()}
	var next, found, retriable atomic.Int64
	ctx, stop := context.WithCancel(c.ctx)
	var clients sync.WaitGroup
	defer clients.Wait()
	defer stop()
	repeat := func(do func()) {
		clients.Go(func() {
			for ; ctx.Err() == nil && !t.Failed(); time.Sleep(5 * time.Millisecond) {
				do()
			}
		})
	}
	for node := range int32(3) {
		client := c.registry(node + 1)
		repeat(func() { // two nodes often race with one schema
			text := fmt.Sprintf(`{"type":"fixed","name":"F","size":%d}`, next.Add(1)/2)
			id, err := calls.register(ctx, client, fmt.Sprint("s", rand.IntN(5)), text)
			if err == nil {
				if err := history.add(id, text); err != nil {
					t.Error(err)
				}
			}
		})
		repeat(func() {
			id, _ := history.recent()
			_, _ = calls.lookUp(ctx, client, id+1+rand.IntN(3)) // calls has the result
		})
		repeat(func() {
			id, text := history.recent()
			got, err := calls.lookUp(ctx, client, id)
			switch response, _ := errors.AsType[*sr.ResponseError](err); {
			case id == 0:
			case err == nil && got.Schema == text:
				found.Add(1)
			case err != nil && (response == nil || response.StatusCode == http.StatusServiceUnavailable):
				retriable.Add(1)
			default:
				t.Errorf("node %d has %q, %v for id %d, which is %s", node+1, got.Schema, err, id, text)
			}
		})
	}
	for round := range 6 {
		c.fault(round%2 == 0, round%3 != 2)
	}
	stop()
	clients.Wait()
	for id, text := range history.texts {
		if got, err := c.registry(int32(id%3+1)).SchemaByID(c.ctx, id); err != nil || got.Schema != text {
			t.Fatalf("in the end id %d has %q, %v; want %s", id, got.Schema, err, text)
		}
	}
	t.Logf("%d registrations of %d schemas; %d lookups succeeded, %d were retriable",
		len(history.order), len(history.texts), found.Load(), retriable.Load())
	if len(history.texts) < 100 || retriable.Load() == 0 {
		t.Error("too little has happened to prove anything")
	}
	calls.check(t)
}

// fault kills or partitions the controller or another node for longer than an election takes.
func (c *cluster) fault(kill, controller bool) {
	var id int32
	must(c.t, fleet.Eventually(c.ctx, func() (err error) {
		id, _, err = c.Controller(c.ctx)
		return err
	}))
	if !controller {
		id = id%3 + 1
	}
	if kill {
		must(c.t, c.Node(id).Kill())
		time.Sleep(2 * time.Second)
		must(c.t, c.Node(id).Start(c.ctx))
		return
	}
	for _, other := range c.Others(id) {
		c.Links().SetBoth(id, other.ID, fleet.Condition{Cut: true})
	}
	time.Sleep(4 * time.Second)
	c.Links().Heal()
	time.Sleep(time.Second)
}

// TestTimings measures registration and lookups. The clients share the machine with the three nodes.
func TestTimings(t *testing.T) {
	testutil.SkipUnlessFull(t, "test-full")
	c := start(t, true)
	client, fields := c.registry(2), `{"name":"a","type":"string"}`
	must(t, client.SetCompatibility(c.ctx, sr.SetCompatibility{Level: sr.CompatFullTransitive})[0].Err)
	var times []time.Duration
	for v := range 130 {
		fields += fmt.Sprintf(`,{"name":"f%d","type":"int","default":0}`, v)
		began := time.Now()
		_, err := client.RegisterSchema(c.ctx, "s", sr.Schema{Schema: `{"type":"record","name":"R","fields":[` + fields + `]}`}, -1, -1)
		must(t, err)
		times = append(times, time.Since(began))
	}
	t.Logf("register after 100 versions, FULL_TRANSITIVE: p50 %v", percentile(times[100:], 50))

	const connections, length = 64, 2 * time.Second
	// An http.Client takes as much CPU as the node, so each reader writes to its connection itself.
	request, err := http.NewRequest(http.MethodGet, c.url(2)+"/schemas/ids/10", nil)
	must(t, err)
	var sent bytes.Buffer
	must(t, request.Write(&sent))
	each, end := make([][]time.Duration, connections), time.Now().Add(length)
	var readers sync.WaitGroup
	for i := range each {
		conn, err := net.Dial("tcp", request.Host)
		must(t, err)
		must(t, conn.SetDeadline(end.Add(time.Minute)))
		readers.Go(func() {
			defer conn.Close()
			in := bufio.NewReader(conn)
			for began := time.Now(); began.Before(end); began = time.Now() {
				_, _ = conn.Write(sent.Bytes()) // the read fails too
				resp, err := http.ReadResponse(in, request)
				if err != nil || resp.StatusCode != http.StatusOK {
					t.Error(resp, err)
					return
				}
				_, _ = io.Copy(io.Discard, resp.Body)
				resp.Body.Close()
				each[i] = append(each[i], time.Since(began))
			}
		})
	}
	readers.Wait()
	times = slices.Concat(each...)
	t.Logf("lookups by id, %d connections: %.0f a second, p99 %v", connections, float64(len(times))/length.Seconds(), percentile(times, 99))
}

func percentile(times []time.Duration, p int) time.Duration {
	slices.Sort(times)
	return times[len(times)*p/100]
}
