package index

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/chronik-stream/chronik/index/mapping"
)

// Keys that are looked up together get the last record of each partition, as each does alone.
func TestLookupOfManyKeys(t *testing.T) {
	w := newWorld(t, 2)
	logs := w.topic("logs", "n:long", []int32{1}, []int32{2}, []int32{1})
	chance, want := rand.New(rand.NewPCG(1, 2)), map[string]map[int32]int64{}
	for partition := range int32(3) {
		var records []mapping.Record
		for offset := range int64(300) {
			key := fmt.Sprint("k", chance.IntN(1+chance.IntN(80))) // some keys are busy, and some in few partitions
			records = append(records, mapping.Record{Key: []byte(key), Value: []byte(`{"n":1}`), Timestamp: chance.Int64N(1e6)})
			if want[key] == nil {
				want[key] = map[int32]int64{}
			}
			want[key][partition] = offset
		}
		w.append(logs, partition, records...)
	}
	w.indexed()
	var keys [][]byte
	for i := range 85 {
		keys = append(keys, fmt.Append(nil, "k", i))
	}
	s := w.nodes[1].searcher
	whole, first := s.Lookup(t.Context(), Lookup{Topic: "logs", Whole: true}, keys...), s.Lookup(t.Context(), Lookup{Topic: "logs"}, keys...)
	for i, key := range keys {
		for _, found := range []Found{whole[i], s.Lookup(t.Context(), Lookup{Topic: "logs", Whole: true}, key)[0]} {
			var got map[int32]int64
			for _, h := range found.Latest {
				if got == nil {
					got = map[int32]int64{}
				}
				got[h.Partition] = h.Offset
			}
			if found.Err != nil || len(found.Latest) != len(got) || !reflect.DeepEqual(got, want[string(key)]) {
				t.Fatalf("%s: %v, %v, want %v", key, got, found.Err, want[string(key)])
			}
		}
		if got := first[i].Latest; ids(got) != ids(whole[i].Latest[:min(1, len(whole[i].Latest))]) {
			t.Errorf("%s: the first is %s, of %s", key, ids(got), ids(whole[i].Latest))
		}
	}
}
