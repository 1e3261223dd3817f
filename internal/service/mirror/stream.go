package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/raftmeta"
)

const (
	// A fetch asks for twice as much as the previous one returned, within these bounds. So an idle stream reserves
	// little memory.
	minFetchBytes = 128 << 10
	maxFetchBytes = 4 << 20
	// fetchWait is the length of a long poll, and busyWait replaces it while a partition waits for its followers, or a
	// check for its next piece.
	fetchWait = 500 * time.Millisecond
	busyWait  = 10 * time.Millisecond
	// remoteWait replaces them when the source has records and sent none. Some versions of Kafka cancel a read from tiered
	// storage after the request's wait.
	remoteWait = 2 * time.Second
	// configsWait follows a small response for which the source also had to describe configs, and so limits those requests.
	configsWait = 50 * time.Millisecond
	// sessionlessWait follows a small response for each of its partitions, if the source has granted no session.
	sessionlessWait = 200 * time.Microsecond
	// emptyWait is how long the source may withhold records that it has. Kafka measures a quota over 11 seconds.
	emptyWait = 30 * time.Second
	// firstFetchWithIDs is the first version of Fetch that names topics by id.
	firstFetchWithIDs = 13
)

// stream fetches the partitions that one broker of the source leads.
type stream struct {
	link    *link
	node    *Node
	remote  remote
	broker  kmsg.Requestor
	session *session
	copiers []*copier // one that has received records moves to the end, so that none starves without a session
	acked   deadline.Signal
	size    int64 // of the next fetch
	stalled bool  // see remoteWait
	buf     []byte
	served  time.Time // the last response that was not empty

	configs   map[string]sourceConfigs // read after the last response
	unpacking *budget.Meter            // for the batches of one response
	check     check
}

func newStream(l *link, broker int32) *stream {
	return &stream{
		link: l, node: l.node, remote: l.remote, broker: l.remote.Broker(int(broker)), acked: make(deadline.Signal, 1), served: l.node.o.Now(),
		unpacking: l.node.o.Memory.Meter(l.tenant), session: l.sessions[broker],
	}
}

func (s *stream) add(led leadership, r route) {
	s.copiers = append(s.copiers, &copier{stream: s, led: led, route: r, progress: s.node.progressOf(led)})
}

func (s *stream) run(ctx context.Context) {
	defer func() { s.check.memory.Release() }()
	// The client closes the connection of a canceled fetch in the background, so the first fetch can still get that of
	// the previous stream. Its failure says nothing about the source.
	inherited := true
	for s.node.rate.Wait(ctx, 0, s.node.maxRate) == nil && ctx.Err() == nil {
		ready, wait := s.gather(ctx)
		if len(ready) == 0 {
			s.acked.Wait(ctx, wait)
			continue
		}
		err := s.fetch(ctx, ready, wait)
		repeat := inherited && stateOf(err) == Unreachable
		inherited = false
		if err != nil && !repeat {
			s.size = 0 // the response may have been too large for a slow network
			for _, c := range ready {
				c.fail(ctx, err)
			}
		}
		switch {
		case s.size == 0 && largestBatch(ready) > maxFetchBytes:
			s.acked.Wait(ctx, firstRetry)
		case s.size >= minFetchBytes || s.check.isReading(s.node.o.Now()):
		case s.session.id == 0 && time.Duration(len(ready))*sessionlessWait > configsWait:
			_ = deadline.Sleep(ctx, min(time.Duration(len(ready))*sessionlessWait, fetchWait)) // the loop checks ctx
		case len(s.configs) > 0:
			_ = deadline.Sleep(ctx, configsWait) // the loop checks ctx
		}
	}
}

// largestBatch is how much a response may exceed the size that was asked for.
func largestBatch(ready []*copier) (bytes int64) {
	for _, c := range ready {
		bytes = max(bytes, c.host.Config().MaxMessageBytes)
	}
	return min(bytes, maxResponseBytes)
}

func (n *Node) maxRate() int64 { return n.o.Settings.Resolved().Long("mirror.max.bytes.per.second") }

// gather returns the partitions that can be fetched now, and how soon another one may be.
func (s *stream) gather(ctx context.Context) (ready []*copier, wait time.Duration) {
	wait, now := fetchWait, s.node.o.Now()
	if s.check.isReading(now) {
		wait = busyWait
	}
	slices.SortFunc(s.copiers, func(a, b *copier) int {
		return cmp.Or(a.served.Compare(b.served), cmp.Compare(a.topic, b.topic), cmp.Compare(a.led.Number, b.led.Number))
	})
	for _, c := range s.copiers {
		switch {
		case now.Before(c.retryAt):
			wait = min(wait, c.retryAt.Sub(now))
			continue
		case c.unacked.Load() > maxUnackedBytes:
			wait = min(wait, busyWait)
			continue
		}
		if err := c.prepare(); err != nil {
			c.fail(ctx, unprepared(err))
			wait = min(wait, firstRetry)
			continue
		}
		ready = append(ready, c)
	}
	return ready, wait
}

// fetch sends one Fetch and applies its response. An error concerns all of its partitions.
func (s *stream) fetch(ctx context.Context, ready []*copier, wait time.Duration) error {
	memory := s.node.o.Memory
	size := s.limited(max(s.size, minFetchBytes))
	largest := largestBatch(ready)
	bounded, cancel := context.WithTimeout(ctx, lastRetry)
	held, err := memory.Wait(bounded, s.link.tenant, min(2*max(size, largest), memory.Most())) // the response, and a copy of it
	cancel()
	if err != nil {
		return stop(Paused, fmt.Errorf("no memory for a fetch: %w", err))
	}
	defer held.Release()
	defer s.unpacking.Release()
	sent := s.node.o.Now()
	req := s.session.request(ready, size, s.pollTime(wait, largest))
	resp, err := req.RequestWith(ctx, s.broker)
	if err != nil {
		return err
	}
	if resp.ErrorCode != 0 && req.SessionEpoch > 0 { // the source has dropped the session, and the next request is a full one
		return nil
	}
	if err := cmp.Or(kerr.ErrorForCode(resp.ErrorCode), s.checkThrottle(resp, sent)); err != nil {
		return err
	}
	s.session.continueAfter(req, resp)
	results, bytes := resultsOf(resp)
	held.Set(max(bytes, held.Size())) // the first batch comes whole, whatever its size
	s.size, s.stalled = 2*bytes, false
	s.configs = readConfigs(ctx, s.broker, results.topics(ready, hasCompactedRecords), compactionConfigs)
	// An old version of Fetch has only names, so later metadata must show that the results are not those of a new topic.
	var origins catalog
	if resp.Version < firstFetchWithIDs && len(results) > 0 {
		origins, err = s.remote.describe(ctx, results.topics(ready, func(*copier, []byte) bool { return true }))
	}
	if err != nil {
		return err
	}
	for _, c := range ready {
		p := results.of(c)
		if p != nil {
			c.unchanged = new(*p)
			c.unchanged.RecordBatches = nil
		} else if req.SessionEpoch > 0 && !isThrottled(resp) {
			p = c.unchanged
		}
		if p == nil {
			continue
		}
		c.hadRoom = bytes < (size+1)/2
		if err := c.take(ctx, p, sent, origins); err != nil {
			c.fail(ctx, err)
		}
		s.stalled = s.stalled || bytes == 0 && p.HighWatermark > c.from
		if len(p.RecordBatches) > 0 {
			c.served = sent
		}
	}
	if bytes == 0 || cap(s.buf) > 2*maxFetchBytes {
		s.buf = nil
	}
	if c := s.check.of; s.check.isReading(s.node.o.Now()) {
		// Under a rate limit, a piece delays the next fetch by at most an eighth of a second.
		if err := c.readForCheck(ctx, min(max(size, largest), checkBytes, s.node.maxRate()/8)); err != nil {
			c.fail(ctx, err)
		}
	}
	return nil
}

// limited returns how much of a size one fetch may ask for.
func (s *stream) limited(size int64) int64 {
	return max(min(size, maxFetchBytes, s.node.o.Memory.Largest()/16, s.node.maxRate()), 1)
}

var errThrottled = errors.New("the source's quota lets no records through, as when one batch exceeds it; " +
	"raise consumer_byte_rate there for the mirror's user or the client id chronik-mirror")

// isThrottled reports whether Kafka has replaced a response that exceeds a quota by an empty one.
func isThrottled(resp *kmsg.FetchResponse) bool {
	return len(resp.Topics) == 0 && resp.ThrottleMillis > 0
}

// checkThrottle notices when that keeps happening.
func (s *stream) checkThrottle(resp *kmsg.FetchResponse, sent time.Time) error {
	if !isThrottled(resp) {
		s.served = sent
	}
	if sent.Sub(s.served) > emptyWait {
		return errThrottled
	}
	return nil
}

// pollTime returns how long the source may hold a fetch.
func (s *stream) pollTime(wait time.Duration, largestBatch int64) time.Duration {
	switch {
	case s.stalled:
		return remoteWait
	case largestBatch > maxFetchBytes:
		return busyWait // run waits instead, without so much memory
	}
	return wait
}

// resultKey has the topic's name or its id, depending on the version of the response.
type resultKey struct {
	name   string
	id     uuid.ID
	number int32
}

type fetchResults map[resultKey]*kmsg.FetchResponseTopicPartition

func (r fetchResults) of(c *copier) *kmsg.FetchResponseTopicPartition {
	return cmp.Or(r[resultKey{id: c.topicID, number: c.led.Number}], r[resultKey{name: c.topic, number: c.led.Number}])
}

func hasCompactedRecords(c *copier, batches []byte) bool {
	return len(batches) > 0 && c.host.Config().CleanupCompact
}

// topics returns those with a partition that has a result and passes the test.
func (r fetchResults) topics(ready []*copier, test func(*copier, []byte) bool) (names []string) {
	for _, c := range ready {
		if p := r.of(c); p != nil && test(c, p.RecordBatches) {
			names = append(names, c.topic)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func resultsOf(resp *kmsg.FetchResponse) (results fetchResults, bytes int64) {
	results = fetchResults{}
	for _, t := range resp.Topics {
		for i := range t.Partitions {
			p := &t.Partitions[i]
			results[resultKey{t.Topic, t.TopicID, p.Partition}] = p
			bytes += int64(len(p.RecordBatches))
		}
	}
	return results, bytes
}

// sourceConfig returns a topic's config at the source, which is no older than the last response. What the source does not
// tell is taken from this cluster.
func (s *stream) sourceConfig(ctx context.Context, t *raftmeta.Topic) (*config.TopicConfig, error) {
	if _, read := s.configs[t.Name]; !read {
		maps.Copy(s.configs, readConfigs(ctx, s.broker, []string{t.Name}, compactionConfigs))
	}
	current := *t
	current.Config = maps.Clone(t.Config)
	maps.Copy(current.Config, s.configs[t.Name].values)
	return s.node.o.Settings.Topic(&current), s.configs[t.Name].err
}

// reread fetches a part of the source that has been copied already, while a response is applied. The result takes the memory
// that fetch has reserved for a copy of that response, so the caller drops it before it appends.
func (s *stream) reread(ctx context.Context, c *copier, from, size int64) (fetched, error) {
	if err := s.node.rate.Wait(ctx, 0, s.node.maxRate); err != nil {
		return fetched{}, err
	}
	s.buf = nil
	req := fetchRequest([]*copier{c}, s.limited(size), remoteWait)
	req.Topics[0].Partitions[0].FetchOffset = from
	resp, err := req.RequestWith(ctx, s.broker)
	if err != nil {
		return fetched{}, err
	}
	results, _ := resultsOf(resp)
	p := results.of(c)
	if p == nil || p.ErrorCode != 0 {
		return fetched{}, fmt.Errorf("the source does not serve offset %d again", from)
	}
	got, err := parseFetched(p, from)
	if err == nil && got.next <= from {
		err = fmt.Errorf("the source sends nothing at offset %d", from)
	}
	return got, err
}
