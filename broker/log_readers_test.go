package broker

import (
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/internal/service/backup"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/partition/logread"
	"github.com/chronik-stream/chronik/partition/manager"
	"github.com/chronik-stream/chronik/partition/tier"
	"github.com/chronik-stream/chronik/wire/record"
)

// logRanges each create the topic t. The value of a committed record is its offset.
var logRanges = map[string]func(*testNode){
	"tiered": func(n *testNode) {
		n.createTopic("t", 1, "remote.storage.enable", "true", "local.retention.ms", "1")
		n.write("t", "0")
		n.write("t", "1")
		l := n.replicaOf("t").Log()
		testutil.Must(n.t, l.Roll())
		until(n.t, "the records are still local", func() bool { return l.StartOffset() == 2 })
		n.write("t", "2")
	},
	"compacted": func(n *testNode) {
		n.createTopic("t", 1)
		n.write("t", "0")
		n.write("t", "1", "2")
		n.compact("t", n.replicaOf("t").Log())
	},
	"aborted": func(n *testNode) {
		n.createTopic("t", 1)
		n.write("t", "0")
		p := n.transactor("p", time.Minute)
		p.want(nil, p.write(12, "t", "aborted"))
		p.want(nil, p.end(5, false))
		p.await("CompleteAbort")
		n.write("t", "3")
	},
	"corrupt": func(n *testNode) {
		n.createTopic("t", 1)
		for _, value := range []string{"0", "1"} {
			n.write("t", value)
			testutil.Must(n.t, n.replicaOf("t").Log().Roll())
		}
		n.flipInSegment("t", 1)
		testutil.Must(n.t, n.b.logs.Scrub(n.t.Context()))
	},
}

// A logReader starts to read the topic t. Its result is polled, and has the values so far, followed by "failed" if the
// reader reports that it cannot read the rest.
type logReader func(*testNode) (result func() []string)

// TestEveryReaderOnEveryKindOfRange covers the users of package logread, except for mirrors, whose package has its own.
func TestEveryReaderOnEveryKindOfRange(t *testing.T) {
	t.Parallel()
	consumed := map[string]string{"tiered": "0 1 2", "compacted": "2", "aborted": "0 3", "corrupt": "0 failed"}
	for name, c := range map[string]struct {
		start logReader
		want  map[string]string
	}{
		"iterator": {readByIterator, consumed},
		"index":    {readByIndex, consumed},
		"queue":    {readByQueue, consumed},
		"backup":   {readByBackup, map[string]string{"tiered": "0 1 2", "compacted": "2", "aborted": "0 3", "corrupt": "failed"}},
		// A repair copies the local batches as they are.
		"repair": {readByRepair, map[string]string{"tiered": "failed", "compacted": "2", "aborted": "0 aborted 3", "corrupt": "failed"}},
	} {
		for kind, create := range logRanges {
			t.Run(name+"/"+kind, func(t *testing.T) {
				n := &testNode{t: t, dir: t.TempDir(), options: Options{
					ObjectStore: t.TempDir(), Config: map[string]string{"log.retention.check.interval.ms": "100"},
				}}
				n.start()
				create(n)
				result := c.start(n)
				var got string
				defer func() { t.Logf("the last result is %q", got) }()
				until(t, "the result is not "+c.want[kind], func() bool {
					got = strings.Join(result(), " ")
					return got == c.want[kind]
				})
			})
		}
	}
}

func (n *testNode) appendValues(values []string, b record.Batch) []string {
	testutil.Must(n.t, b.Each(record.Limits{}, func(r *record.Record) error {
		values = append(values, string(r.Value))
		return nil
	}))
	return values
}

func readByIterator(n *testNode) func() []string {
	return func() (values []string) {
		l := n.replicaOf("t").Log()
		source := tier.Log{Local: l, Node: n.b.tier, End: l.HighWatermark()}
		read := func(from int64) (log.View, error) {
			view, _, err := source.ReadWait(n.t.Context(), tier.Query{
				From: from, Limit: source.End, AtLeastOne: true, Reader: log.Reader{Markers: true, Committed: true},
			})
			return view, err
		}
		for b, err := range logread.Batches(read, 0, source.End) {
			if err != nil {
				values = append(values, "failed")
			} else if !b.Hidden {
				values = n.appendValues(values, b.Batch)
			}
		}
		return values
	}
}

// readByIndex builds the index from the range, and then reads the records of the hits from it.
func readByIndex(n *testNode) func() []string {
	if r := n.alterTopic("t", "search.enable", "true"); r.ErrorCode != 0 {
		n.t.Fatalf("enable search: %+v", r)
	}
	return func() (values []string) {
		var response struct {
			Hits struct {
				Hits []struct {
					ID string `json:"_id"`
				}
			}
			Chronik struct{ Partial bool } `json:"_chronik"`
		}
		testutil.Must(n.t, json.Unmarshal(n.askWeb(http.MethodGet, "/t/_search?wait=hw&wait_timeout=100ms", "").Body.Bytes(), &response))
		for _, hit := range response.Hits.Hits {
			values = append(values, strings.TrimPrefix(hit.ID, "0-"))
		}
		slices.Sort(values)
		if response.Chronik.Partial {
			values = append(values, "failed")
		}
		return values
	}
}

func readByQueue(n *testNode) func() []string {
	n.b.openQueue(n.t, "", "t", "share.isolation.level=read_committed")
	w := n.worker("a", "t")
	var values []string
	return func() []string {
		response := w.ask(w.request(10, 100*time.Millisecond), 2)
		if len(errorsIn(response)) > 0 {
			return append(slices.Clone(values), "failed")
		}
		w.acquired(response)
		values = append(values, w.values...)
		return values
	}
}

// readByBackup consumes the topic on a node that was restored from a backup.
func readByBackup(n *testNode) func() []string {
	_, err := n.b.backups.Start(n.t.Context(), false)
	testutil.Must(n.t, err)
	var runs []backup.Run
	until(n.t, "the backup does not end", func() bool {
		runs, _ = n.b.backups.Runs(n.t.Context())
		return len(runs) > 0 && runs[0].State != "waiting" && runs[0].State != "running"
	})
	if runs[0].State != "complete" {
		return func() []string { return []string{"failed"} }
	}
	n.stop()
	n.dir = n.t.TempDir()
	n.options.Restore.From = n.options.ObjectStore
	n.start()
	until(n.t, "the restored topic has no leader", func() bool {
		_, code := n.read("t", n.topicID("t"), 0)
		return code == 0
	})
	return readByIterator(n)
}

func readByRepair(n *testNode) func() []string {
	request, err := json.Marshal(map[string]any{"Key": manager.Key{Topic: n.topicID("t")}, "From": 0, "Size": log.MaxRepairBytes})
	testutil.Must(n.t, err)
	return func() (values []string) {
		data, err := n.b.host.Batches(n.t.Context(), request)
		if err != nil {
			return []string{"failed"}
		}
		for b := range (logread.Piece{Data: data}).All() {
			if !b.Hidden {
				values = n.appendValues(values, b.Batch)
			}
		}
		return values
	}
}
