package backup

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/internal/testkit/testutil"
	"github.com/chronik-stream/chronik/wire/murmur"
)

// post decodes the response to a request that must succeed.
func (s *site) post(node int32, path, body string, into any) error {
	resp, err := http.Post("http://"+s.Node(node).HTTP+path, "application/json", strings.NewReader(body))
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s: %.600s: %v", path, resp.Status, text, err)
	}
	return json.Unmarshal(text, into)
}

func (s *site) rebuild(topic string) {
	s.t.Helper()
	s.eventually(func() error { return s.post(1, "/"+topic+"/_chronik/rebuild", "", new(any)) })
}

// table is the model of a topic: the field n of each document, by its key.
type table map[string]int

// expectTable waits for a complete answer, which must be the table. With a point in time, topic is empty.
func (s *site) expectTable(node int32, topic, pit string, want table) {
	s.t.Helper()
	var found struct {
		Hits struct {
			Total struct{ Value int }
			Hits  []struct {
				Source struct{ N int } `json:"_source"`
				Fields struct {
					Key []string `json:"_key"`
				}
			}
		}
		Aggregations struct{ Sum struct{ Value float64 } }
	}
	path, body := "/"+topic+"/_search?wait=hw&", `{"size":10000,"sort":"_offset","aggs":{"sum":{"sum":{"field":"n"}}}}`
	if pit != "" {
		path, body = "/_search?", fmt.Sprintf(`{"pit":{"id":%q},%s`, pit, body[1:])
	}
	s.eventually(func() error {
		return s.post(node, path+"allow_partial_search_results=false&track_total_hits=true", body, &found)
	})
	got, sum := table{}, 0
	for _, h := range found.Hits.Hits {
		got[h.Fields.Key[0]] = h.Source.N
		sum += h.Source.N
	}
	if !maps.Equal(got, want) || found.Hits.Total.Value != len(want) || int(found.Aggregations.Sum.Value) != sum {
		s.t.Fatalf("%s%.10s has %d documents and the sum %.0f (%d in its hits), want %d:\n%v\n%v",
			topic, pit, found.Hits.Total.Value, found.Aggregations.Sum.Value, sum, len(want), got, want)
	}
}

// changes draws writes and deletions for a table.
type changes struct {
	*rand.Rand
	n int
}

// next returns a key, and a value that is nil for a deletion. Low keys change often, so that old chunks keep some documents.
func (c *changes) next(of table) (key string, value []byte) {
	key = fmt.Sprint("k", c.IntN(1+c.IntN(1500)))
	c.n++
	if c.IntN(5) == 0 {
		delete(of, key)
		return key, nil
	}
	of[key] = c.n
	return key, fmt.Appendf(nil, `{"n":%d,"text":"%x %x %x %x"}`, c.n, c.Uint64(), c.Uint64(), c.Uint64(), c.Uint64())
}

// Searches agree with a map, for documents with ids and under search.latest, whatever happens to the index and the log.
func TestDocumentsAgreeWithAMap(t *testing.T) {
	t.Parallel()
	store := t.TempDir()
	s := newSite(t, store, 1, quickly(store, "--set", "remote.cache.bytes=1048576")...)
	const configs = " --partitions 2 -c search.enable=true -c segment.bytes=100000" + tiering
	s.run("chronik serve ", "chronik topic create ids"+configs, "chronik topic create keys -c search.latest=true"+configs)
	draw := &changes{Rand: rand.New(rand.NewPCG(testutil.Seed(t), 0))}
	tables := map[string]table{"ids": {}, "keys": {}}
	writer := s.client(kgo.TransactionalID("writer"), kgo.ProducerBatchMaxBytes(8000))
	write := func() {
		var bulk strings.Builder
		for range 400 {
			if key, value := draw.next(tables["ids"]); value == nil {
				fmt.Fprintf(&bulk, "{\"delete\":{\"_id\":%q}}\n", key)
			} else {
				fmt.Fprintf(&bulk, "{\"index\":{\"_id\":%q}}\n%s\n", key, value)
			}
		}
		var response struct{ Errors bool }
		if err := s.post(1, "/ids/_bulk", bulk.String(), &response); err != nil || response.Errors {
			t.Fatalf("_bulk has errors: %v", err)
		}
		changed, commit := maps.Clone(tables["keys"]), draw.IntN(4) > 0
		var records []*kgo.Record
		for range 400 {
			key, value := draw.next(changed)
			partition := murmur.Partition(murmur.Sum([]byte(key)), 2)
			records = append(records, &kgo.Record{Topic: "keys", Partition: partition, Key: []byte(key), Value: value})
		}
		testutil.Must(t, writer.BeginTransaction())
		testutil.Must(t, writer.ProduceSync(s.bounded(), records...).FirstErr())
		testutil.Must(t, writer.EndTransaction(s.bounded(), kgo.TransactionEndTry(commit)))
		if commit {
			tables["keys"] = changed
		}
	}
	frozen := map[string]table{} // by the id of a point in time
	for round := range 10 {
		for range 5 {
			write()
		}
		switch round {
		case 2:
			s.run("chronik topic alter ids --partitions 3")
		case 4:
			testutil.Must(t, s.Node(1).Kill())
			testutil.Must(t, s.Node(1).Start(s.bounded()))
		case 6:
			s.rebuild("ids")
			s.rebuild("keys")
		case 9:
			s.eventually(func() error {
				if chunks, _ := files(store, ".chunk"); len(chunks) < 4 {
					return fmt.Errorf("%d chunks are in tiered storage", len(chunks))
				}
				return nil
			})
		}
		s.awaitStable(writer, "keys")
		for topic, want := range tables {
			s.expectTable(1, topic, "", want)
			var pit struct{ ID string }
			s.eventually(func() error { return s.post(1, "/"+topic+"/_pit?keep_alive=1m", "", &pit) })
			frozen[pit.ID] = maps.Clone(want)
		}
	}
	s.run("chronik backup now", "chronik backup restore ids --as ids2", "chronik backup restore keys --as keys2")
	for topic, want := range tables {
		s.expectTable(1, topic+"2", "", want)
	}
	for pit, want := range frozen {
		s.expectTable(1, "", pit, want)
	}
}

// awaitStable waits for the markers of the last transaction, which are written after its commit has returned.
func (s *site) awaitStable(client *kgo.Client, topic string) {
	s.t.Helper()
	s.eventually(func() error {
		admin := kadm.NewClient(client)
		stable, err := admin.ListCommittedOffsets(s.bounded(), topic)
		ends, endsErr := admin.ListEndOffsets(s.bounded(), topic)
		ends.Each(func(end kadm.ListedOffset) {
			if end.Err != nil || stable[topic][end.Partition].Offset != end.Offset {
				err = fmt.Errorf("partition %d has an open transaction", end.Partition)
			}
		})
		return errors.Join(err, endsErr)
	})
}
