package index

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/index/indexer"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/internal/testkit/indextest"
)

// While a chunk of another layout waits for its rebuild, a search is incomplete if and only if it needs that chunk.
func TestSearchNeedsOnlySomeDiscardedChunks(t *testing.T) {
	w := newWorld(t, 1)
	n, logs := w.nodes[1], w.topic("logs", "n:long", []int32{1})
	const first = 1_700_000_000_000
	for i := range int64(10) {
		w.append(logs, 0, mapping.Record{Timestamp: first + i, Value: fmt.Appendf(nil, `{"@timestamp":%d}`, first-100+i)})
	}
	w.indexed()
	n.stop()
	indextest.Relabel(t, n.IndexDir)
	w.topics = nil // so that the node starts without indexing
	n.start()
	w.topics = []*Topic{logs}
	n.keepActive(logs, 0, false)
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	shard := n.Shard(ctx, indexer.ID{Topic: logs.ID})

	between := func(field string, from, to int64) string {
		return fmt.Sprintf(`{"query":{"range":{%q:{"gte":%d,"lte":%d}}}}`, field, from, to)
	}
	hits := map[string]int64{
		`{}`: 10, between("_offset", 9, 20): 1, between("_offset", 10, 20): 0,
		between("_timestamp", first+9, first+99): 1, between("_timestamp", first+10, first+99): 0,
		between("_timestamp", first-99, first): 1, between("_timestamp", first-99, first-1): 0,
		between("@timestamp", first-91, first+99): 1, between("@timestamp", first-90, first+99): 0,
	}
	for body, want := range hits {
		if a := n.search(body); a.Partial() != (want > 0) {
			t.Errorf("%s needs %d discarded records: %+v", body, want, a.Shards)
		}
	}
	n.keep(logs, 0)
	for len(shard.Status().Missing) > 0 {
		if err := deadline.Sleep(ctx, time.Millisecond); err != nil {
			t.Fatalf("the index is not rebuilt: %+v", shard.Status())
		}
	}
	for body, want := range hits {
		if a := n.search(body); a.Partial() || a.Total != want {
			t.Errorf("%s finds %d records, want %d: %+v", body, a.Total, want, a.Shards)
		}
	}
}
