package index

import (
	"context"
	"math"

	"github.com/chronik-stream/chronik/index/exec"
	"github.com/chronik-stream/chronik/index/schema"
)

// confirmStep is how many records are read at once to check hits: a page is often full after the first.
const confirmStep = 100

// confirm leaves only the hits of found that their records confirm, where the index cannot decide, as with phrases on texts without
// positions. Nodes do that themselves, but for those of the release before. It checks no more than the search needs. If some are left
// unchecked the total is those that are sure.
func (g *gathering) confirm(ctx context.Context, found *exec.Partial) error {
	if g.s.current(g.topics) {
		return nil
	}
	verifiers := map[string]*exec.Verifier{}
	for topic, plan := range g.plans {
		if plan.NeedsVerify() {
			verifiers[topic] = plan.NewVerifier()
		}
	}
	if len(verifiers) == 0 {
		return nil
	}
	var sure []exec.Hit
	rest := found.Hits
	for len(rest) > 0 && !g.sureOf(len(sure)) {
		step := rest[:min(confirmStep, len(rest))]
		rest = rest[len(step):]
		confirmed, err := g.confirmed(ctx, step, verifiers)
		if err != nil {
			return err
		}
		sure = append(sure, confirmed...)
	}
	checked := int64(len(found.Hits) - len(rest))
	if len(found.Hits) <= g.search.From+g.search.Size && len(sure) == len(found.Hits) {
		return nil // no node gave more than was asked for, as those do that leave it to us
	}
	if checked == found.Total && !found.AtLeast {
		found.Total = int64(len(sure))
	} else {
		found.Total, found.AtLeast = int64(len(sure)), true
	}
	found.Hits, found.MaxScore = sure, math.NaN()
	for _, h := range sure {
		if !(h.Score <= found.MaxScore) {
			found.MaxScore = h.Score
		}
	}
	return nil
}

// sureOf says that n hits are enough: for the page, and for the total as far as the client wants it.
func (g *gathering) sureOf(n int) bool {
	limit := g.search.TrackTotalHits
	if limit == nil {
		return g.search.Size > 0 && n >= g.search.From+g.search.Size
	}
	return n >= g.search.From+g.search.Size && n > *limit
}

// confirmed are the hits whose records match.
func (g *gathering) confirmed(ctx context.Context, hits []exec.Hit, verifiers map[string]*exec.Verifier) (sure []exec.Hit, err error) {
	places := g.places(hits)
	topics := map[place]string{}
	var doubtful []place
	for i, h := range hits {
		if verifiers[h.Topic] != nil {
			topics[places[i]] = h.Topic
			doubtful = append(doubtful, places[i])
		}
	}
	matches := map[place]bool{}
	err = g.s.fetch(ctx, g.targets, doubtful, true, func(p place, r *schema.Record) error {
		if topic, asked := topics[p]; asked {
			matches[p] = verifiers[topic].Matches(p.Partition, r)
		}
		return g.settings.Chunk.Memory.Err()
	})
	for i, h := range hits {
		if matches[places[i]] || verifiers[h.Topic] == nil {
			sure = append(sure, h)
		}
	}
	return sure, err
}
