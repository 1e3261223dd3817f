package search

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/chronik-stream/chronik/integration/fleet"
)

const topic = "records"

// cluster is a set of nodes and a stock client for them.
type cluster struct {
	*fleet.Fleet
	client *kgo.Client
}

// startCluster starts nodes with a searchable topic that is replicated to all of them.
func startCluster(t *testing.T, nodes int, fields string, settings ...string) *cluster {
	t.Helper()
	return startFleet(t, fleet.Options{Nodes: nodes, Founders: nodes, Settings: settings}, fields)
}

// startFleet is like startCluster for the founders, and leaves the other nodes stopped.
func startFleet(t *testing.T, o fleet.Options, fields string) *cluster {
	t.Helper()
	dir, err := os.MkdirTemp("", "chronik-search-")
	if err != nil {
		t.Fatal(err)
	}
	o.Binary, o.Dir, o.Direct = binary, dir, true
	f, err := fleet.New(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := f.Close(); err != nil {
			t.Error(err)
		}
		if t.Failed() {
			t.Logf("the logs of the nodes, and their data, are in %s", dir)
		} else if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var starting errgroup.Group
	for _, n := range f.Nodes()[:o.Founders] {
		starting.Go(func() error { return n.Start(ctx) })
	}
	if err := starting.Wait(); err != nil {
		t.Fatal(err)
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(f.Bootstrap()[:o.Founders]...), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchMaxBytes(32<<10), // a few hundred records, because a produced batch is indexed as a whole
		kgo.MetadataMinAge(50*time.Millisecond), kgo.RetryBackoffFn(func(int) time.Duration { return 50 * time.Millisecond }))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	config := map[string]*string{"search.enable": kadm.StringPtr("true"), "search.fields": &fields, "search.linger.ms": kadm.StringPtr("20")}
	if _, err := kadm.NewClient(client).CreateTopic(ctx, partitions, int16(o.Founders), config, topic); err != nil {
		t.Fatal(err)
	}
	return &cluster{f, client}
}

// produce returns when all in-sync replicas have the records.
func (c *cluster) produce(t *testing.T, records []*kgo.Record) {
	t.Helper()
	for _, r := range records {
		r.Topic = topic
	}
	if err := c.client.ProduceSync(t.Context(), records...).FirstErr(); err != nil {
		t.Fatal(err)
	}
}

// scan reads the log from its start to its end, as any consumer would.
func (c *cluster) scan(ctx context.Context) (log []*kgo.Record, err error) {
	var ends kadm.ListedOffsets
	err = fleet.Eventually(ctx, func() (err error) { // a new leader does not know the end at once
		ends, err = kadm.NewClient(c.client).ListEndOffsets(ctx, topic)
		if err == nil {
			err = ends.Error()
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	consumer, err := kgo.NewClient(kgo.SeedBrokers(c.Bootstrap()...), kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	if err != nil {
		return nil, err
	}
	defer consumer.Close()
	left := int64(0)
	ends.Each(func(o kadm.ListedOffset) { left += o.Offset })
	for left > 0 {
		fetches := consumer.PollFetches(ctx)
		if err := fetches.Err0(); err != nil {
			return nil, fmt.Errorf("%d records before the end of the log: %w", left, err)
		}
		fetches.EachRecord(func(r *kgo.Record) {
			log = append(log, r)
			left--
		})
	}
	return log, nil
}

// answer holds the fields of a search response that the tests check.
type answer struct {
	TimedOut bool `json:"timed_out"`
	Shards   struct {
		Total, Failed int
		Failures      []struct {
			Shard  int32
			Reason struct{ Reason string }
		}
	} `json:"_shards"`
	Hits struct {
		Total struct {
			Value    int
			Relation string
		}
		Hits []struct {
			ID     string          `json:"_id"`
			Score  float64         `json:"_score"`
			Source json.RawMessage `json:"_source"`
		}
	}
	Aggregations map[string]*result
	Chronik      struct{ Partial bool } `json:"_chronik"`
}

// errRefused is an error response to a search, with its status.
type errRefused struct {
	status int
	body   string
}

func (e *errRefused) Error() string { return fmt.Sprintf("status %d: %s", e.status, e.body) }

const maxAnswer = 64 << 20

// asker is separate from fleet's client, because a search may wait for as long as its own timeout.
var asker = &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}

// ask sends a search to a node.
func ask(ctx context.Context, n *fleet.Node, parameters string, body []byte) (*answer, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+n.HTTP+"/"+topic+"/_search?"+parameters, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Content-Type", "application/json")
	text, err := send(req)
	if err != nil {
		return nil, err
	}
	a := &answer{}
	return a, json.Unmarshal(text, a)
}

func get(ctx context.Context, n *fleet.Node, path string) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+n.HTTP+path, nil)
	if err != nil {
		return nil, err
	}
	return send(req)
}

func send(req *http.Request) ([]byte, error) {
	resp, err := asker.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswer))
	if err == nil && resp.StatusCode != http.StatusOK {
		err = &errRefused{resp.StatusCode, string(text)}
	}
	return text, err
}
