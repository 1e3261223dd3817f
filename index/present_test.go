package index

import (
	"fmt"
	"testing"

	"github.com/chronik-stream/chronik/index/mapping"
)

func TestFieldsOfAHitNeedNoIndex(t *testing.T) {
	w := newWorld(t, 1)
	w.append(w.topic("logs", "_value:text", []int32{1}), 0,
		mapping.Record{Timestamp: 1, Value: []byte(`{"u":{"id":7,"at":"2026-01-31"},"n":[2,1],"other":1}`)})
	w.indexed()
	got := w.nodes[1].search(`{"fields":["u.*"],"docvalue_fields":["n"]}`, "logs").Hits[0].Fields
	if want := "map[n:[1 2] u.at:[2026-01-31T00:00:00.000Z] u.id:[7]]"; fmt.Sprint(got) != want {
		t.Errorf("fields = %v, want %s", got, want)
	}
}
