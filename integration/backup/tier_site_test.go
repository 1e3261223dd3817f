package backup

import (
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"net/http"
	"path/filepath"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/integration/fleet"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// tiering are the flags of a topic that keeps nothing locally once it is uploaded.
const tiering = " -c remote.storage.enable=true -c local.retention.bytes=0 -c file.delete.delay.ms=0 "

// quickly are the flags of nodes that check retention and sweep all the time.
func quickly(store string, more ...string) []string {
	return append(more, "--object-store", store, "--set", "log.retention.check.interval.ms=200", "--set", "remote.sweep.interval.ms=200",
		"--set", "search.cpu.percent=100")
}

func (s *site) eventually(check func() error) {
	s.t.Helper()
	testutil.Must(s.t, fleet.Eventually(s.bounded(), check))
}

var firstTime = time.Now().Add(-time.Hour).Truncate(time.Hour)

// logLine is record number i. Its timestamp is out of order, and most of it does not compress.
func logLine(topic string, i int) *kgo.Record {
	rng := rand.New(rand.NewPCG(uint64(i), 0))
	value := fmt.Appendf(nil, `{"n":%d,"level":%q,"text":"user u%d has %s the order","trace":"%x %x %x"}`, i,
		[]string{"info", "info", "warn", "error"}[i%4], i%5000, []string{"paid", "lost", "cancelled"}[i%3], rng.Uint64(), rng.Uint64(), rng.Uint64())
	return &kgo.Record{Topic: topic, Key: fmt.Append(nil, "k", i%50), Value: value, Timestamp: firstTime.Add(time.Duration(i+rng.IntN(500)) * time.Millisecond)}
}

func (s *site) produce(client *kgo.Client, topic string, from, end int) {
	s.t.Helper()
	var records []*kgo.Record
	for i := from; i < end; i++ {
		records = append(records, logLine(topic, i))
	}
	testutil.Must(s.t, client.ProduceSync(s.bounded(), records...).FirstErr())
}

// consume passes the first n records of a topic to take.
func (s *site) consume(topic string, n int, take func(*kgo.Record), opts ...kgo.Opt) {
	s.t.Helper()
	client, ctx := s.client(append(opts, kgo.ConsumeTopics(topic))...), s.bounded()
	defer client.Close()
	for n > 0 {
		fetches := client.PollRecords(ctx, n)
		testutil.Must(s.t, fetches.Err())
		fetches.EachRecord(take)
		n -= fetches.NumRecords()
	}
}

// expectLines checks that a topic begins with the records 0 to n.
func (s *site) expectLines(topic string, n int) {
	s.t.Helper()
	next := 0
	s.consume(topic, n, func(r *kgo.Record) {
		if want := logLine(topic, next); r.Offset != int64(next) || string(r.Value) != string(want.Value) {
			s.t.Fatalf("offset %d has %s, want %s at %d", r.Offset, r.Value, want.Value, next)
		}
		next++
	})
}

func listOffset(s *site, client *kgo.Client, topic string, ts int64) kmsg.ListOffsetsResponseTopicPartition {
	s.t.Helper()
	req, p := kmsg.NewPtrListOffsetsRequest(), kmsg.NewListOffsetsRequestTopicPartition()
	p.Timestamp, req.Topics = ts, []kmsg.ListOffsetsRequestTopic{{Topic: topic}}
	req.Topics[0].Partitions = append(req.Topics[0].Partitions, p)
	var resp *kmsg.ListOffsetsResponse
	s.eventually(func() (err error) { // the node that the client asks may not know a new topic yet
		resp, err = req.RequestWith(s.bounded(), client)
		return err
	})
	return resp.Topics[0].Partitions[0]
}

// awaitTiered waits until the leader has only the records from an offset on.
func (s *site) awaitTiered(client *kgo.Client, topic string, offset int64) {
	s.t.Helper()
	s.eventually(func() error {
		if got := listOffset(s, client, topic, -4).Offset; got < offset {
			return fmt.Errorf("the local log of %s begins at %d, want %d", topic, got, offset)
		}
		return nil
	})
}

// result is the part of a search's response that does not depend on the topic's name, or on where its chunks end.
type result struct {
	TimedOut bool `json:"timed_out"`
	Shards   struct {
		Failed   int
		Failures any
	} `json:"_shards"`
	Hits struct {
		Total struct{ Value int }
		Hits  []struct {
			ID     string `json:"_id"`
			Source any    `json:"_source"`
		}
	}
	Aggregations any
}

func (s *site) search(node int32, topic, body string) (r result, _ error) {
	resp, err := http.Post("http://"+s.Node(node).HTTP+"/"+topic+"/_search", "application/json", strings.NewReader(body))
	if err != nil {
		return r, err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err == nil {
		err = json.Unmarshal(text, &r)
	}
	if err == nil && (resp.StatusCode != http.StatusOK || r.TimedOut || r.Shards.Failed > 0) {
		err = fmt.Errorf("%s: %.600s", resp.Status, text)
	}
	return r, err
}

// awaitCount waits until a complete search finds n records.
func (s *site) awaitCount(node int32, topic string, n int) {
	s.t.Helper()
	s.eventually(func() error {
		r, err := s.search(node, topic, `{"size":1,"track_total_hits":true,"timeout":"10s","query":{"match":{"text":"order"}}}`)
		if err == nil && r.Hits.Total.Value != n {
			err = fmt.Errorf("%s has %d hits, want %d", topic, r.Hits.Total.Value, n)
		}
		return err
	})
}

// files returns the files below dir whose names end in suffix, and their size.
func files(dir, suffix string) (paths []string, bytes int64) {
	_ = filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error { // they come and go meanwhile
		if err == nil && !entry.IsDir() && strings.HasSuffix(path, suffix) {
			if info, err := entry.Info(); err == nil {
				paths, bytes = append(paths, path), bytes+info.Size()
			}
		}
		return nil
	})
	return paths, bytes
}

func (s *site) metric(node int32, series string) float64 {
	s.t.Helper()
	value, err := s.Node(node).Metric(s.bounded(), series)
	testutil.Must(s.t, err)
	return value
}

func (s *site) fails(line, want string) {
	s.t.Helper()
	if out, err := s.try(line); err == nil || !strings.Contains(out, want) {
		s.t.Errorf("%s: %v: %s, want an error with %q", line, err, out, want)
	}
}
