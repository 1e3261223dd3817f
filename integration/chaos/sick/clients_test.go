package sick

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/integration/fleet"
	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// The clients give up an attempt after attemptTimeout, and refresh their metadata every second. With their default timeouts of 20
// to 30 s, they would measure those.
const (
	attemptTimeout = 3 * time.Second
	attemptPause   = 300 * time.Millisecond
)

// The kinds of clients, in the order of the table's columns.
var kinds = []string{"writes", "groups", "_bulk", "search"}

// load is the clients of a site: for each node, one of each kind.
type load struct {
	s       *site
	stop    context.CancelFunc
	running sync.WaitGroup
	next    atomic.Int64 // numbers the lines

	mu      sync.Mutex // guards the fields below
	clients []*client
	acked   map[int64]bool
}

type client struct {
	kind     string
	node     int32
	served   time.Time     // last
	stall    time.Duration // the longest time between two successes
	failures int
	last     error
}

// startLoad returns once every client has been served.
func (s *site) startLoad() *load {
	ctx, stop := context.WithCancel(s.t.Context())
	l := &load{s: s, stop: stop, acked: map[int64]bool{}}
	s.t.Cleanup(l.end)
	for _, n := range s.Nodes() {
		for i, attempt := range []func(context.Context) error{l.producer(n), l.consumer(n), l.shipper(n), l.searcher(n)} {
			c := &client{kind: kinds[i], node: n.ID}
			l.clients = append(l.clients, c)
			l.running.Go(func() { l.repeat(ctx, c, attempt) })
		}
	}
	l.awaitService()
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range l.clients {
		c.stall, c.failures = 0, 0
	}
	return l
}

func (l *load) end() {
	l.stop()
	l.running.Wait()
}

func (l *load) repeat(ctx context.Context, c *client, attempt func(context.Context) error) {
	for deadline.Sleep(ctx, attemptPause) == nil {
		bounded, cancel := context.WithTimeout(ctx, attemptTimeout)
		err := attempt(bounded)
		cancel()
		l.mu.Lock()
		switch {
		case ctx.Err() != nil:
		case err != nil:
			c.failures++
			l.s.t.Logf("%s %s of node %d: %.300q", time.Now().UTC().Format("15:04:05.000"), c.kind, c.node, err.Error())
			c.last = err
		default:
			c.stall, c.served = max(c.stall, time.Since(c.served)), time.Now()
		}
		l.mu.Unlock()
	}
}

// awaitService waits until every client has been served once more.
func (l *load) awaitService() {
	began := time.Now()
	l.s.await("the clients", func() error {
		l.mu.Lock()
		defer l.mu.Unlock()
		for _, c := range l.clients {
			if c.served.Before(began) {
				return fmt.Errorf("%s of node %d: %v", c.kind, c.node, c.last)
			}
		}
		return nil
	})
}

// worst returns the client of a kind with the longest stall, and the failures of all. The load must have ended.
func (l *load) worst(kind string) (worst *client, failures int) {
	for _, c := range l.clients {
		if c.kind != kind {
			continue
		}
		failures += c.failures
		if worst == nil || c.stall > worst.stall {
			worst = c
		}
	}
	return worst, failures
}

func (l *load) kafka(more ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(more,
		kgo.SeedBrokers(l.s.Bootstrap()...), kgo.DialTimeout(time.Second), kgo.AlwaysRetryEOF(),
		kgo.RetryBackoffFn(func(int) time.Duration { return 100 * time.Millisecond }),
		kgo.MetadataMinAge(100*time.Millisecond), kgo.MetadataMaxAge(time.Second),
		kgo.ProduceRequestTimeout(2*time.Second), kgo.RequestTimeoutOverhead(time.Second), kgo.FetchMaxWait(500*time.Millisecond),
	)...)
	testutil.Must(l.s.t, err)
	l.s.t.Cleanup(client.Close)
	return client
}

// line returns a document that needs more than one packet, even if it is compressed.
func (l *load) line() (number int64, text []byte) {
	number = l.next.Add(1)
	noise := make([]byte, 1500)
	_, _ = rand.NewChaCha8([32]byte{byte(number), byte(number >> 8)}).Read(noise) // it never fails
	return number, fmt.Appendf(nil, `{"number":%d,"noise":"%x"}`, number, noise)
}

func (l *load) ack(numbers ...int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, number := range numbers {
		l.acked[number] = true
	}
}

// producer writes with acks=all to the topic that a node leads. It is not idempotent, so that it can give up a record.
func (l *load) producer(n *fleet.Node) func(context.Context) error {
	client := l.kafka(kgo.DefaultProduceTopic(topicOf(n.ID)), kgo.DisableIdempotentWrite(), kgo.ProducerLinger(0))
	return func(ctx context.Context) error {
		number, text := l.line()
		err := client.ProduceSync(ctx, &kgo.Record{Value: text}).FirstErr()
		if err == nil {
			l.ack(number)
		}
		return err
	}
}

// consumer reads new records of all topics and commits them, in a group that a node coordinates.
func (l *load) consumer(n *fleet.Node) func(context.Context) error {
	admin, group, tried := kadm.NewClient(l.kafka()), "", 0
	l.s.await("a coordinator", func() error {
		tried++
		group = fmt.Sprint("group-", tried)
		if found := admin.FindGroupCoordinators(l.s.t.Context(), group)[group]; found.Err != nil || found.NodeID != n.ID {
			return fmt.Errorf("%+v", found)
		}
		return nil
	})
	client := l.kafka(kgo.ConsumerGroup(group), kgo.ConsumeTopics(topicOf(n.ID)), kgo.DisableAutoCommit(), kgo.HeartbeatInterval(time.Second))
	return func(ctx context.Context) error {
		if fetches := client.PollFetches(ctx); fetches.NumRecords() == 0 {
			return errors.Join(errors.New("no records"), fetches.Err())
		}
		return client.CommitUncommittedOffsets(ctx)
	}
}

// unavailable matches the error of a request or of an item that a client retries.
var unavailable = regexp.MustCompile(`^(429|503) |"status":(429|503)`)

// shipper sends a line for each topic to one node.
func (l *load) shipper(n *fleet.Node) func(context.Context) error {
	return whileReady(n, func(ctx context.Context) error {
		var body bytes.Buffer
		var numbers []int64
		for _, leader := range l.s.Nodes() {
			number, text := l.line()
			numbers = append(numbers, number)
			fmt.Fprintf(&body, "{\"create\":{\"_index\":%q}}\n%s\n", topicOf(leader.ID), text)
		}
		var result struct {
			Errors bool
			Items  json.RawMessage
		}
		err := post(ctx, n, "/_bulk", body.String(), &result)
		if err == nil && result.Errors {
			err = fmt.Errorf("%s", result.Items)
		}
		if err != nil && l.s.isIsolated(n) && unavailable.MatchString(err.Error()) {
			return nil
		}
		if err != nil {
			return err
		}
		l.ack(numbers...)
		return nil
	})
}

// searcher asks one node for the newest lines of all topics.
func (l *load) searcher(n *fleet.Node) func(context.Context) error {
	return whileReady(n, func(ctx context.Context) error {
		var result struct {
			TimedOut bool `json:"timed_out"`
			Shards   struct {
				Failures []json.RawMessage
			} `json:"_shards"`
		}
		if err := post(ctx, n, "/led-by-*/_search", `{"sort":{"number":{"order":"desc","unmapped_type":"long"}}}`, &result); err != nil {
			return err
		}
		if incomplete := result.TimedOut || len(result.Shards.Failures) > 0; incomplete && !l.s.isIsolated(n) {
			return fmt.Errorf("incomplete: %s", result.Shards.Failures)
		}
		return nil
	})
}

// whileReady counts an attempt as served if a load balancer would have sent it to another node, which has its own clients.
func whileReady(n *fleet.Node, attempt func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		if !isReady(ctx, n) {
			return nil
		}
		return attempt(ctx)
	}
}

// web opens a connection for each request, as the probes of a load balancer do.
var web = &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}

func isReady(ctx context.Context, n *fleet.Node) bool {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	req, _ := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+n.HTTP+"/readyz", nil) // the URL is valid
	resp, err := web.Do(req)
	return err == nil && resp.Body.Close() == nil && resp.StatusCode == http.StatusOK
}

func post(ctx context.Context, n *fleet.Node, path, body string, result any) error {
	req, _ := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+n.HTTP+path, strings.NewReader(body)) // the URL is valid
	req.Header.Set("Content-Type", "application/json")
	resp, err := web.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return errors.New(resp.Status)
	}
	return json.NewDecoder(resp.Body).Decode(result)
}

// checkNothingLost reads every acknowledged line. The load must have ended.
func (l *load) checkNothingLost() {
	client := l.kafka(kgo.ConsumeRegex(), kgo.ConsumeTopics("led-by-.*"))
	ctx, cancel := context.WithTimeout(l.s.t.Context(), time.Minute)
	defer cancel()
	for len(l.acked) > 0 && ctx.Err() == nil {
		client.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			var line struct{ Number int64 }
			testutil.Must(l.s.t, json.Unmarshal(r.Value, &line))
			delete(l.acked, line.Number)
		})
	}
	if len(l.acked) > 0 {
		l.s.t.Errorf("%d acknowledged lines are lost", len(l.acked))
	}
}
