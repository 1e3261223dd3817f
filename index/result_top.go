package index

import (
	"context"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/exec"
)

// topHits reads the records of all top_hits and top_metrics among results. Each aggregation needs one fetch, however
// many buckets it is in.
func (d *distributedSearch) topHits(ctx context.Context, results []exec.AggResult) (map[*exec.TopHits][]Hit, error) {
	tops := map[*dsl.Search][]*exec.TopHits{}
	findTops(results, tops)
	if len(tops) == 0 {
		return nil, nil
	}
	all := map[*exec.TopHits][]Hit{}
	for search, lists := range tops {
		var hits []exec.Hit
		fetched := map[dsl.Place]*Hit{}
		for _, top := range lists {
			for _, h := range top.Hits {
				at := placeOf(h.Topic, h.Partition, h.Offset)
				if _, listed := fetched[at]; !listed {
					hits, fetched[at] = append(hits, h), nil
				}
			}
		}
		page, _, err := d.page(ctx, search, hits)
		if err != nil {
			return nil, err
		}
		for i, h := range page {
			fetched[placeOf(h.Topic, h.Partition, h.Offset)] = &page[i]
		}
		for _, top := range lists {
			for _, h := range top.Hits {
				if hit := fetched[placeOf(h.Topic, h.Partition, h.Offset)]; hit != nil {
					all[top] = append(all[top], *hit)
				}
			}
		}
	}
	return all, nil
}

func placeOf(topic string, partition int32, offset int64) dsl.Place {
	return dsl.Place{Topic: topic, ID: dsl.ID{Partition: partition, Offset: offset}}
}

func findTops(results []exec.AggResult, tops map[*dsl.Search][]*exec.TopHits) {
	for i := range results {
		r := &results[i]
		if r.Top != nil {
			tops[r.Top.Search] = append(tops[r.Top.Search], r.Top)
		}
		findTops(r.Aggs, tops)
		for j := range r.Buckets {
			findTops(r.Buckets[j].Aggs, tops)
		}
	}
}
