package search

import (
	"bytes"
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/integration/fleet"
)

type lookedUp struct {
	Partition int32
	Offset    int64
	Value     *string
	Deleted   bool
	AlsoIn    []struct{ Partition int32 } `json:"also_in"`
}

// lookUp returns the status and the body of a lookup by key.
func lookUp(ctx context.Context, n *fleet.Node, topic, parameters string) (status int, found lookedUp, err error) {
	text, err := get(ctx, n, "/v1/topics/"+topic+"/record?"+parameters)
	status = http.StatusOK
	if refused, ok := errors.AsType[*errRefused](err); ok {
		status, err = refused.status, nil
	}
	return status, found, errors.Join(err, json.Unmarshal(text, &found))
}

// latestByReplay returns the record that a lookup must find, and how many partitions have the key.
func latestByReplay(log []*kgo.Record, key []byte) (latest *kgo.Record, partitions int) {
	last := map[int32]*kgo.Record{}
	for _, r := range log {
		if bytes.Equal(r.Key, key) {
			last[r.Partition] = r
		}
	}
	for _, p := range slices.Sorted(maps.Keys(last)) {
		if latest == nil || last[p].Timestamp.After(latest.Timestamp) {
			latest = last[p]
		}
	}
	return latest, len(last)
}

// expectLatest compares a lookup with a replay of the committed records. Only 503 is retried.
func expectLatest(t *testing.T, n *fleet.Node, log []*kgo.Record, key []byte) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var status int
	var got lookedUp
	err := fleet.Eventually(ctx, func() (err error) {
		status, got, err = lookUp(ctx, n, topic, "key_hex="+hex.EncodeToString(key))
		if status == http.StatusServiceUnavailable {
			return errors.New("status 503")
		}
		return err
	})
	want, partitions := latestByReplay(log, key)
	switch {
	case err != nil:
		t.Fatal(err)
	case want == nil && status == http.StatusNotFound && !got.Deleted:
	case want == nil || got.Partition != want.Partition || got.Offset != want.Offset || len(got.AlsoIn) != partitions-1 ||
		got.Deleted != (want.Value == nil) || got.Deleted != (status == http.StatusNotFound):
		t.Fatalf("key %.40q: status %d, %+v; a replay gives %+v, from %d partitions", key, status, got, want, partitions)
	}
}

// awaitMarker waits until the transaction of r has ended in its partition too. As in Kafka, that is after the response to EndTxn, and
// until then it hides later records.
func awaitMarker(ctx context.Context, client *kgo.Client, r *kgo.Record) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	return fleet.Eventually(ctx, func() error {
		stable, err := kadm.NewClient(client).ListCommittedOffsets(ctx, r.Topic)
		if o, _ := stable.Lookup(r.Topic, r.Partition); err == nil && o.Offset <= r.Offset {
			return errors.New("the transaction is still open")
		}
		return err
	})
}

func TestLookupEqualsReplay(t *testing.T) {
	c := startCluster(t, 3, "_value:text", "log.cleaner.backoff.ms=100")
	var compact []kadm.AlterConfig
	for name, value := range map[string]string{"cleanup.policy": "compact", "segment.ms": "200", "min.cleanable.dirty.ratio": "0"} {
		compact = append(compact, kadm.AlterConfig{Name: name, Value: &value})
	}
	if _, err := kadm.NewClient(c.client).AlterTopicConfigs(t.Context(), compact, topic); err != nil {
		t.Fatal(err)
	}
	schema := strings.NewReader(`{"schema":"{\"type\":\"record\",\"name\":\"K\",\"fields\":[{\"name\":\"id\",\"type\":\"int\"}]}"}`)
	req, _ := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+c.Node(1).HTTP+"/registry/subjects/records-key/versions", schema)
	req.Header.Set("Content-Type", "application/json")
	if _, err := send(req); err != nil {
		t.Fatal(err)
	}
	aborter, err := kgo.NewClient(kgo.SeedBrokers(c.Bootstrap()...), kgo.TransactionalID("aborter"),
		kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		t.Fatal(err)
	}
	defer aborter.Close()

	long, avro := bytes.Repeat([]byte("k"), 2000), []byte{0, 0, 0, 0, 1, 14}
	keys := [][]byte{ // 0xff00 is the term of the binary key before it
		[]byte("u1"), []byte("U1"), {}, {0xff, 0}, []byte("0xff00"), avro,
		slices.Concat(long, []byte("a")), slices.Concat(long, []byte("b")), slices.Concat(long, []byte{0xff}),
	}
	random := rand.New(rand.NewPCG(1, 2))
	var log []*kgo.Record
	for i := range 150 {
		r := &kgo.Record{ // either of two partitions, as with two partitioners, and a clock that also goes backward
			Topic: topic, Key: keys[random.IntN(len(keys))], Value: fmt.Appendf(nil, `{"value":%d}`, i), Partition: random.Int32N(2),
			Timestamp: time.UnixMilli(time.Now().UnixMilli() - random.Int64N(5000)),
		}
		if random.IntN(5) == 0 {
			r.Value = nil
		}
		if i == 100 {
			if err := c.Node(3).Kill(); err != nil {
				t.Fatal(err)
			}
		}
		if i < 100 && i%10 == 0 {
			err := errors.Join(aborter.BeginTransaction(), aborter.ProduceSync(t.Context(), r).FirstErr(),
				aborter.EndTransaction(t.Context(), kgo.TryAbort), awaitMarker(t.Context(), c.client, r))
			if err != nil {
				t.Fatal(err)
			}
		} else {
			c.produce(t, []*kgo.Record{r})
			log = append(log, r)
		}
		expectLatest(t, c.Node(1+random.Int32N(2)), log, r.Key)
	}
	for _, key := range append(keys, []byte("missing")) {
		expectLatest(t, c.Node(1), log, key)
	}
	_, got, err := lookUp(t.Context(), c.Node(2), topic, "key="+url.QueryEscape(`{"id":7}`))
	if want, _ := latestByReplay(log, avro); err != nil || got.Partition != want.Partition || got.Offset != want.Offset {
		t.Errorf("the decoded Avro key gives %+v, %v; want offset %d", got, err, want.Offset)
	}
	if _, err := get(t.Context(), c.Node(1), fmt.Sprintf("/%s/_doc/%d-%d", topic, log[0].Partition, log[0].Offset)); err == nil {
		t.Error("the first record is still there, so the test has not covered compaction")
	}
}

func TestLookupIsNeverStaleWhileTheIndexIsBuilt(t *testing.T) {
	c := startCluster(t, 1, "_value:text", "search.wait.timeout=1")
	adm := kadm.NewClient(c.client)
	enable := func(value string) {
		if _, err := adm.AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Name: "search.enable", Value: &value}}, topic); err != nil {
			t.Fatal(err)
		}
	}
	enable("false")
	records := make([]*kgo.Record, 30_000)
	for i := range records {
		records[i] = &kgo.Record{Key: []byte("k"), Value: fmt.Appendf(nil, "version %d", i)}
	}
	c.produce(t, records)
	if status, _, _ := lookUp(t.Context(), c.Node(1), topic, "key=k"); status != http.StatusBadRequest {
		t.Errorf("status %d for a topic without an index", status)
	}
	enable("true")
	if status, got, _ := lookUp(t.Context(), c.Node(1), topic, "key=k"); status != http.StatusServiceUnavailable &&
		got.Offset != int64(len(records)-1) {
		t.Errorf("status %d, %+v while the index is built", status, got)
	}
	expectLatest(t, c.Node(1), records, []byte("k"))
}
