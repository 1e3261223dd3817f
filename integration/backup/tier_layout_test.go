package backup

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"reflect"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// A complete answer is that of one local partition, however the records are spread over nodes, partitions and tiered storage, and
// also while chunks move there. Package index tests the same law for the sizes of messages and of partial results.
func TestTieredAnswersDoNotDependOnTheLayout(t *testing.T) {
	rng, store := rand.New(rand.NewPCG(testutil.Seed(t), 0)), filepath.Join(t.TempDir(), "store")
	s := newSite(t, store, 3, quickly(store, "--set", "remote.cache.bytes=1048576")...)
	partitions, records := 2+rng.IntN(5), 12_000
	s.run("chronik serve ", "chronik topic create plain -p 1 -c search.enable=true",
		fmt.Sprintf("chronik topic create spread -p %d --replication-factor %d -c search.enable=true -c segment.bytes=%d %s",
			partitions, 2+rng.IntN(2), 50_000+rng.IntN(50_000), tiering))
	client := s.client(kgo.ProducerBatchMaxBytes(8000))
	var all []*kgo.Record
	for i := range records {
		all = append(all, logLine("plain", i), logLine("spread", i))
		all[len(all)-1].Partition = rng.Int32N(int32(partitions))
	}
	testutil.Must(t, client.ProduceSync(s.bounded(), all...).FirstErr())

	searches := append(slices.Clone(queries),
		`{"aggs":{"a":{"terms":{"field":"_key","order":{"n":"desc"}},"aggs":{"n":{"sum":{"field":"n"}}}},"b":{"terms":{"field":"n"}}}`)
	compare := func() {
		for _, search := range searches {
			body, node := search+`,"track_total_hits":true,"wait":"hw","sort":[{"n":"desc"}]}`, 1+rng.Int32N(3)
			answer := func(topic string) (r result) {
				s.eventually(func() (err error) {
					r, err = s.search(node, topic, body)
					return err
				})
				for i := range r.Hits.Hits {
					r.Hits.Hits[i].ID = "" // it names the partition and the offset
				}
				return r
			}
			if got, want := answer("spread"), answer("plain"); !reflect.DeepEqual(got, want) || len(want.Hits.Hits) == 0 {
				t.Errorf("%s on node %d:\n%.500v\nwant\n%.500v", body, node, fmt.Sprint(got), fmt.Sprint(want))
			}
		}
	}
	compare()
	s.eventually(func() error {
		if !s.hasDropped(1) && !s.hasDropped(2) && !s.hasDropped(3) {
			return errors.New("no chunk has left a disk")
		}
		return nil
	})
	compare()
}
