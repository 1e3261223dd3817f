package index

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/mapping"
)

func TestAwaitCoversEveryReplica(t *testing.T) {
	w := newWorld(t, 2)
	logs := w.topic("logs", "_value:text", []int32{1, 2})
	w.append(logs, 0, mapping.Record{Value: []byte("a")}, mapping.Record{Value: []byte("b")})
	ends := []dsl.PartitionOffset{{Topic: "logs", Offset: 2}, {Topic: "unindexed", Offset: 9}}
	if err := w.nodes[1].searcher.Await(t.Context(), "", ends); err != nil {
		t.Fatal(err)
	}
	for id, n := range w.nodes {
		if a := n.search(`{"size":1,"sort":"_doc"}`); len(a.Next) != 2 || a.Shards[0].IndexedTo != 2 {
			t.Errorf("node %d: next %v, shards %+v", id, a.Next, a.Shards)
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	ends[0].Offset++
	if err := w.nodes[1].searcher.Await(ctx, "", ends); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("waiting for a record that does not exist: %v", err)
	}
}
