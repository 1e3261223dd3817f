package exec

import (
	"cmp"
	"slices"
)

// A chunk is searched in up to two passes. The first counts and aggregates. It reads all matches, in blocks, and needs no
// sort keys. The second finds the hits. It needs sort keys or scores, but only of the few documents that can be among
// the first, and often of none because other chunks have filled the page. One pass for both would pay for each match
// what only a hit should cost.

// countsFirst reports whether the search needs the first pass. A search by score counts while it finds its hits, which
// lets it skip the documents that neither needs.
func (p *Plan) countsFirst() bool {
	s := p.search
	byDefault := s.TrackTotalHits == nil && s.Collapse != ""
	return s.Size == 0 || len(s.Aggs) > 0 || !p.scores() && (byDefault || !p.counted(0))
}

// countsScores reports whether the first pass needs the score of each match. If hits are sorted by score, the second pass
// finds the maximum.
func (r *run) countsScores() bool {
	s := r.plan.search
	return r.plan.scores() && (r.size == 0 || !r.bestFirst() || s.MinScore != nil || aggsNeedScores(s.Aggs))
}

// aggregate is the first pass, followed by those of the aggregations that read only the documents of the buckets that they return.
func (r *run) aggregate() error {
	if err := r.openQuery(r.countsScores()); err != nil || isEmpty(r.query) {
		return err
	}
	aggs, err := r.collectors(r.program.aggs)
	if err != nil {
		return err
	}
	var later []func() error
	for i, c := range aggs {
		ranking, err := r.newTermRanking(c)
		if err != nil {
			return err
		}
		if ranking != nil {
			aggs[i] = ranking
			later = slices.Insert(later, 0, func() error { return ranking.collectLeaders(r.states[i]) }) // a page replaces r.columns
		}
		if c, is := c.(*compositeCollector); is && r.readsPage(c) {
			aggs[i] = nil
			later = append(later, func() error { return r.collectPage(&r.program.aggs[i], r.states[i]) })
		}
	}
	err = r.countAll(aggs)
	r.noteDates(r.program.aggs, r.found.kinds)
	for i := 0; i < len(later) && err == nil; i++ {
		err = later[i]()
		r.noteDates(r.program.aggs, r.found.kinds)
	}
	return err
}

// allowsLaterPass reports whether an aggregation can collect its documents after the first pass, with collectFrom.
func (r *run) allowsLaterPass() bool { return !r.countsScores() && !r.inOrder && r.post == nil }

// collectFrom gives the documents of a cursor to one collector.
func (r *run) collectFrom(docs cursor, c collector, s *state) (err error) {
	buffer := r.newBlock()
	for from := uint64(0); from != end && err == nil; {
		r.block, from, err = docs.fill(from, buffer)
		r.blocks++
		if err == nil && len(r.block) > 0 {
			err = c.collect(r.block, s)
		}
		err = cmp.Or(err, r.ctx.Err())
	}
	return err
}

// countAll counts the documents of the open query, and gives them to aggs.
func (r *run) countAll(aggs []collector) (err error) {
	scores := r.countsScores()
	_, all := r.program.query.(allNode)
	whole := r.tuning.knownCounts && r.whole(r.query) && r.plan.search.MinScore == nil
	if whole {
		_, err = collectWhole(aggs, r.states)
	}
	done := !slices.ContainsFunc(aggs, func(c collector) bool { return c != nil })
	for _, c := range aggs {
		if c, is := c.(*termCounter); is && err == nil {
			err = c.countFirst()
		}
	}
	all = whole || all && !r.bounded()
	mayKnow := done && r.post == nil && !scores && r.tuning.knownCounts
	if err != nil || mayKnow && all {
		r.found.Total = int64(r.docs)
		return err
	}
	if term, is := documentsOf(r.query).(*termCursor); is && term.postings.Exact && mayKnow {
		r.found.Total = int64(term.postings.Count)
		return nil
	}
	buffer := r.newBlock()
	for from := uint64(0); from != end && err == nil; {
		if done && r.plan.search.TrackTotalHits != nil && r.plan.counted(r.found.Total) {
			r.found.AtLeast = true
			return nil
		}
		if scores && !isConstant(r.query) || r.inOrder || !r.tuning.fillBlocks {
			r.block, from, err = fillBySeek(r.query, from, buffer[:1])
		} else {
			r.block, from, err = r.query.fill(from, buffer)
		}
		if err == nil {
			err = r.countBlock(aggs, scores)
		}
	}
	for i, c := range aggs {
		if c, is := c.(*termCounter); is && err == nil {
			err = c.flush(r.states[i])
		}
	}
	return err
}

// countBlock counts and aggregates r.block. With scores, all its documents have the one that the query now returns.
func (r *run) countBlock(aggs []collector, scores bool) (err error) {
	docs := r.block
	r.blocks++
	r.unchecked += max(len(docs), checkEvery/16)
	if r.unchecked >= checkEvery {
		r.unchecked, err = 0, r.ctx.Err()
	}
	if err != nil || len(docs) == 0 {
		return err
	}
	if scores {
		r.score = r.query.score()
		if least := r.plan.search.MinScore; least != nil && !(r.score >= *least) {
			return nil
		}
	}
	err = collectInto(aggs, docs, r.states)
	if err == nil && r.post != nil {
		docs, err = r.post.keep(docs)
	}
	r.found.Total += int64(len(docs))
	if scores && len(docs) > 0 {
		r.found.MaxScore = maxScore(r.found.MaxScore, r.score)
	}
	return err
}
