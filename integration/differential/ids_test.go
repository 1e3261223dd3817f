package differential

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
)

// Both servers get the same writes, replacements and deletions by id. They must report the same statuses, and then find the same.
func TestIDsAgainstOpenSearch(t *testing.T) {
	url := startOpenSearch(t)
	node := startChronik(t)
	eachDataSet(t, (*dataSets+4)/5, func(t *testing.T, seed uint64, n tally) {
		data, chance := NewData(seed, 400, false), rand.New(rand.NewPCG(seed, 3))
		reference, documents := loadReference(t, url, data.Documents[:250]) // with the ids, all still fit on a page
		topic := node.load(t, seed, layouts[1], documents)
		for range 6 {
			var bulk strings.Builder
			for range 100 {
				action := []string{"index", "index", "create", "delete"}[chance.IntN(4)]
				fmt.Fprintf(&bulk, "{%q:{\"_id\":\"id %d\"}}\n", action, chance.IntN(150))
				if action != "delete" {
					fmt.Fprintln(&bulk, documents[chance.IntN(len(documents))])
				}
			}
			const request = "POST /_bulk?refresh=true&filter_path=errors,items.*._id,items.*.status,items.*.result,items.*.error.type"
			_, got := topic.send(t, request, bulk.String())
			_, want := reference.send(t, request, bulk.String())
			if d := (comparison{}).diff("", got, want); d != "" {
				t.Fatalf("_bulk differs from OpenSearch at %s", d)
			}
		}
		// Until then, OpenSearch lists the terms of deleted documents in buckets without documents.
		reference.send(t, "POST /_forcemerge?max_num_segments=1", "")
		reference.send(t, "POST /_refresh", "")
		for range *searches / 4 {
			if s := data.Search(); !s.Ordered && !s.Paged { // an order needs the unique field, which the copies repeat
				n.compareWithReference(t, s, topic.search(t, s, s.Body), reference.search(t, s, s.Reference))
			}
		}
	})
}
