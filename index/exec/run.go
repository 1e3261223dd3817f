package exec

import (
	"cmp"
	"container/heap"
	"context"
	"errors"
	"fmt"
	"math"
	"runtime/debug"
	"slices"

	"github.com/chronik-stream/chronik/index/inverted"
)

// checkEvery is the number of hits between deadline checks.
const checkEvery = 1024

// PanicError reports a panic while searching a chunk, caused by corruption or by a bug.
type PanicError struct {
	Value any
	Stack []byte
}

func (e *PanicError) Error() string { return fmt.Sprintf("panic in an index chunk: %v", e.Value) }

// Run searches one chunk. stats holds the statistics that NeedsStatistics calls for; if it is nil, the chunk scores
// with its own. Hits that sort after last, the Last of other chunks, are skipped; nil skips none. Run stops early when
// ctx ends. After any error there is no result.
func (p *Plan) Run(ctx context.Context, c *Chunk, stats *Statistics, last []byte) (found *Partial, err error) {
	defer recovered(&err)
	direct, err := inverted.Of(c.Reader)
	if err == nil {
		found, err = p.run(ctx, c, direct, stats, last)
	}
	if errors.Is(err, inverted.ErrFormat) {
		return p.run(ctx, c, nil, stats, last)
	}
	return found, err
}

// run searches a chunk. If direct is nil, it uses only Bleve.
func (p *Plan) run(ctx context.Context, c *Chunk, direct *inverted.Snapshot, stats *Statistics, last []byte) (found *Partial, err error) {
	r, err := p.newRun(ctx, c, direct)
	if err != nil {
		return nil, err
	}
	defer r.close()
	if r.docs == 0 {
		return r.finish()
	}
	if p.scores() {
		if stats == nil {
			stats, err = r.statistics(r.program.query, c.Fields)
			if err != nil {
				return nil, err
			}
		}
		r.stats = stats
	}
	r.last, r.floor = last, math.Inf(-1)
	if least, ok := r.program.sorts[0].number(last); ok && r.bestFirst() {
		r.floor = least
		if c.LosesTies && len(r.program.sorts) == 1 {
			r.floor = math.Nextafter(least, math.Inf(1))
		}
	}
	for wide, enough := 1, false; !enough; wide *= stretchGrowth {
		enough, err = r.search(wide)
		if err != nil {
			return nil, err
		}
	}
	return r.finish()
}

// search collects the query's documents in a window of the given width, and discards those of a previous search. enough
// reports that no others are needed.
func (r *run) search(wide int) (enough bool, err error) {
	r.top, r.leaves, r.found.Total, r.found.AtLeast, r.found.MaxScore, r.passed = r.top[:0], 0, 0, false, math.NaN(), false
	r.least, r.limited = r.floor, false
	clear(r.columns) // some can only read forward
	r.query, err = r.opener.open(r.program.query, r.plan.scores(), maybe)
	if err != nil {
		return false, err
	}
	s, err := r.stretch(r.query.cost(), wide)
	if err != nil {
		return false, err
	}
	if err := r.open(s.inside); err != nil {
		return false, err
	}
	if r.whole(r.query) {
		if err := r.collectWhole(); err != nil {
			return false, err
		}
	}
	if r.justCounts() {
		r.found.Total = int64(r.docs)
		return true, nil
	}
	err = r.collect()
	if err == nil && r.late {
		s.enough, err = r.confirm(s.enough)
	}
	r.found.AtLeast = r.found.AtLeast || s.inside != nil || r.passed
	return s.enough || len(r.top) == r.size, err
}

// justCounts reports whether the only remaining work is to count all documents of the chunk.
func (r *run) justCounts() bool {
	_, all := r.program.query.(allNode)
	return (all && !r.bounded() || r.whole(r.query) && !r.plan.scores()) && r.size == 0 && r.post == nil && r.plan.search.MinScore == nil &&
		!slices.ContainsFunc(r.aggs, func(c collector) bool { return c != nil })
}

// bounded reports whether only some of the chunk's records are visible.
func (r *run) bounded() bool {
	from, to := r.plan.visible(&r.chunk.Info)
	return from > r.chunk.Base || to < r.chunk.End
}

// Nothing returns the result of searching no chunks. Without it, such a result could not distinguish dates from
// numbers.
func (p *Plan) Nothing() *Partial {
	return &Partial{MaxScore: math.NaN(), size: p.window(), aggs: newStates(p.program.aggs), kinds: shownKinds(p.program.aggs)}
}

// Statistics collects one chunk's statistics for scoring.
func (p *Plan) Statistics(ctx context.Context, c *Chunk) (stats *Statistics, err error) {
	defer recovered(&err)
	direct, err := inverted.Of(c.Reader)
	if err == nil {
		stats, err = p.statistics(ctx, c, direct)
	}
	if errors.Is(err, inverted.ErrFormat) {
		return p.statistics(ctx, c, nil)
	}
	return stats, err
}

func (p *Plan) statistics(ctx context.Context, c *Chunk, direct *inverted.Snapshot) (*Statistics, error) {
	r, err := p.newRun(ctx, c, direct)
	if err != nil {
		return nil, err
	}
	defer r.close()
	if r.docs == 0 {
		return NewStatistics(), nil
	}
	return r.statistics(r.program.query, c.Fields)
}

func recovered(err *error) {
	switch v := recover().(type) {
	case nil:
	case inverted.LoadError:
		*err = v.Err
	default:
		*err = &PanicError{v, debug.Stack()}
	}
}

// run is the state of a search in one chunk.
type run struct {
	opener
	plan    *Plan
	program *program
	size    int
	last    []byte  // hits that sort after it are not needed; may be nil
	floor   float64 // the score in last, if bestFirst
	least   float64 // the minimum score of a hit if bestFirst; this avoids building most keys
	limit   int64   // the bound for the first key of a hit, if limited; see beyond
	limited bool

	query  cursor
	post   cursor       // nil: none
	sorts  []sortValues // by sort key
	aggs   []collector
	found  Partial
	states []*state
	top    hitHeap
	key    []byte
	left   leftOut    // the documents that the last call of next skipped
	score  float64    // of the current document
	groups *collapser // has the hits instead of top; nil without collapse

	bucketsLeft int // how many more buckets may be created

	sure   *decider // checks hits that the index cannot decide, if only the returned ones need it; may be nil
	late   bool     // sure checks only the best hits, after all are collected; see confirm
	wanted []node   // the nodes that sure checks: the query and the post filter
	passed bool     // some hits were not checked
}

func (p *Plan) newRun(ctx context.Context, c *Chunk, direct *inverted.Snapshot) (*run, error) {
	made := p.madeBy(c)
	program, err := p.programFor(c, made)
	if err != nil {
		return nil, err
	}
	docs, err := c.Reader.DocCount()
	if err != nil {
		return nil, err
	}
	if direct != nil && direct.Whole() && !program.mapping.HasPositions() { // no cursor comes from Bleve, which numbers documents differently
		direct.SortByID() // documents are then in offset order, which breaks ties and roughly follows time
	}
	r := &run{plan: p, program: program, size: p.window(), bucketsLeft: liveBuckets * p.limits.MaxBuckets}
	r.opener = opener{ctx: ctx, chunk: c, direct: direct, limits: p.limits, docs: docs, mapping: program.mapping, made: made}
	r.limits.Memory = c.Memory
	r.found = Partial{MaxScore: math.NaN(), size: r.size, kinds: shownKinds(program.aggs)}
	r.states = newStates(program.aggs)
	if program.unsure && c.Record != nil {
		r.wanted = []node{program.query}
		if program.post != nil {
			r.wanted = append(r.wanted, program.post)
		}
		r.sure = r.newDecider(append(filtersOf(program.aggs), r.wanted...)...)
		if program.all {
			r.sure, r.decide = nil, r.sure
		}
		r.late = r.sure != nil
	}
	if err := r.checkPatterns(program.asked.patterns); err != nil {
		r.close()
		return nil, err
	}
	return r, nil
}

// open opens the parts of a chunk that are needed besides the query. Unless inside is nil, the query is restricted to
// its documents.
func (r *run) open(inside cursor) (err error) {
	if inside != nil {
		r.narrow(inside)
	}
	r.query = r.visibleOnly(r.query)
	if r.program.post != nil {
		r.post, err = r.opener.open(r.program.post, false, maybe)
		if err != nil {
			return err
		}
	}
	if r.size > 0 {
		r.sorts, err = r.openSorts(r.program.sorts)
		if err != nil {
			return err
		}
	}
	if r.program.group != nil {
		values, err := r.fieldValues(r.program.group)
		r.groups = (&collapser{values: values.column, groups: map[string]Hit{}})
		if err != nil {
			return err
		}
	}
	r.aggs, err = r.collectors(r.program.aggs)
	return err
}

// visibleOnly returns c without the documents that the search cannot see.
func (r *run) visibleOnly(c cursor) cursor {
	if !r.bounded() {
		return c
	}
	from, to := r.plan.visible(&r.chunk.Info)
	return newChecked(c, func(doc uint64) (bool, error) {
		offset, err := r.offset(doc)
		return offset >= from && offset < to, err
	})
}

// sortValues is the source of a sort key's values. The zero value is for keys that need none, and for fields that the
// chunk does not know.
type sortValues struct {
	numbers *inverted.Numbers // nil: column has the values
	column  *column
}

func (r *run) openSorts(keys []sortKey) (values []sortValues, err error) {
	values = make([]sortValues, len(keys))
	for i, k := range keys {
		if !k.known {
			continue
		}
		values[i].numbers, err = r.numbers(k.field, r.query.cost())
		if err != nil {
			return nil, err
		}
		values[i].column, err = r.column(k.field)
		if err != nil {
			return nil, err
		}
	}
	return values, nil
}

// collect walks all documents that match.
func (r *run) collect() error {
	if r.collectsMany() {
		return r.collectMany()
	}
	scores, chooser := r.plan.scores(), r.chooserOf(r.query)
	min := r.plan.search.MinScore
	var doc uint64
	for seen := 1; ; seen++ {
		var err error
		doc, err = r.next(chooser, doc)
		if err != nil || doc == end {
			return err
		}
		if seen%checkEvery == 0 && r.ctx.Err() != nil {
			return r.ctx.Err()
		}
		score := math.NaN()
		if scores {
			score = r.query.score()
		}
		if min == nil || score >= *min {
			if err := r.hit(doc, score); err != nil {
				return err
			}
		}
		if r.enough() {
			r.found.AtLeast = true
			return nil
		}
		doc++
	}
}

// next returns the next matching document. It only counts the documents whose scores are too low.
func (r *run) next(query chooser, doc uint64) (uint64, error) {
	if query == nil || math.IsInf(r.least, -1) || len(r.aggs) > 0 || r.post != nil || r.sure != nil && !r.late || r.plan.search.MinScore != nil {
		return r.query.seek(doc)
	}
	left := &r.left
	*left = leftOut{}
	if !r.late {
		left.exactly = r.plan.exactly() - r.found.Total
		left.shareWith(r.chunk.Counted, r.plan.exactly())
	}
	doc, err := query.choose(doc, r.least, left)
	left.share()
	r.found.AtLeast = r.found.AtLeast || left.more
	switch {
	case left.docs == 0:
	case r.late:
		r.passed = true
	default:
		r.found.Total += left.docs
		r.found.MaxScore = maxScore(r.found.MaxScore, left.best)
	}
	return doc, err
}

// enough reports whether the search can stop: there are no hits to show, and the count is high enough.
func (r *run) enough() bool {
	limit := r.plan.search.TrackTotalHits
	return r.size == 0 && len(r.aggs) == 0 && limit != nil && r.plan.counted(r.found.Total)
}

// hit processes one document that matches the query.
func (r *run) hit(doc uint64, score float64) error {
	r.score = score
	for i, agg := range r.aggs {
		if agg == nil {
			continue // it already has all documents
		}
		if err := agg.collect(doc, r.states[i]); err != nil {
			return err
		}
	}
	if r.post != nil {
		at, err := r.post.seek(doc)
		if err != nil || at != doc {
			return err
		}
	}
	if r.sure == nil {
		r.count(score)
	}
	wanted, err := r.wants(doc, score)
	switch {
	case err != nil:
		return err
	case !wanted:
		r.passed = r.passed || r.sure != nil
		return nil
	case r.sure != nil && !r.late:
		if ok, err := r.sure.holds(doc, r.wanted...); err != nil || !ok {
			return err
		}
		r.count(score)
	}
	return r.keep(doc, score)
}

func (r *run) count(score float64) {
	r.found.Total++
	r.found.MaxScore = maxScore(r.found.MaxScore, score)
}

// wants reports whether a hit may be among the top hits, and stores its key.
func (r *run) wants(doc uint64, score float64) (bool, error) {
	if r.size == 0 || score < r.least || r.limited && r.beyond(doc) {
		return false, nil
	}
	var err error
	r.key, err = r.appendKey(r.key[:0], r.program.sorts, r.sorts, doc, score)
	if err != nil {
		return false, err
	}
	if r.program.after != nil {
		if behind, err := r.behind(doc); err != nil || !behind {
			return false, err
		}
	}
	if r.last != nil && compareKeys(r.key, r.last) > 0 {
		return false, nil
	}
	return len(r.top) < r.room() || compareKeys(r.key, r.top[0].Key) <= 0, nil
}

// beyond reports whether a document sorts after the last hit by the first key alone. This avoids building the keys of
// most documents.
func (r *run) beyond(doc uint64) bool {
	v, ok := r.sorts[0].numbers.At(doc)
	if r.program.sorts[0].desc {
		return ok && v < r.limit
	}
	return ok && v > r.limit
}

// behind reports whether the hit with the current key comes after the one that search_after names. Hits with equal keys
// are ordered by their position.
func (r *run) behind(doc uint64) (bool, error) {
	place := r.plan.search.AfterPlace
	if c := compareKeys(r.key, r.program.after); c != 0 || place == nil {
		return c > 0, nil
	}
	offset, err := r.offset(doc)
	hit := Hit{Topic: r.chunk.Topic, Partition: r.chunk.Partition, Offset: offset}
	return compareHits(&hit, &Hit{Topic: place.Topic, Partition: place.Partition, Offset: place.Offset}) > 0, err
}

// keep adds a hit to the top hits, and evicts the last one if they are full.
func (r *run) keep(doc uint64, score float64) error {
	full := len(r.top) == r.room()
	offset, err := r.offset(doc)
	if err != nil {
		return err
	}
	h := Hit{Topic: r.chunk.Topic, Partition: r.chunk.Partition, Offset: offset, Score: score, Key: r.key}
	if r.groups != nil {
		return r.groups.keep(r, doc, h)
	}
	if !full {
		if err := r.limits.Memory.Add(hitCost + int64(len(r.key))); err != nil {
			return err
		}
		h.Key = slices.Clone(r.key)
		heap.Push(&r.top, h)
	} else if compareHits(&h, &r.top[0]) < 0 {
		if more := len(r.key) - cap(r.top[0].Key); more > 0 {
			if err := r.limits.Memory.Add(2 * int64(more)); err != nil {
				return err
			}
		}
		h.Key = append(r.top[0].Key[:0], r.key...)
		r.top[0] = h
		heap.Fix(&r.top, 0)
	}
	switch {
	case len(r.top) < r.room():
	case r.bestFirst():
		r.least = max(r.least, r.top[0].Score)
		if len(r.program.sorts) == 1 && r.direct != nil && r.direct.LeastID(doc+1) > r.top[0].Offset {
			r.least = max(r.least, math.Nextafter(r.top[0].Score, math.Inf(1))) // the rest would lose a tie
		}
	case r.sorts[0].numbers != nil:
		r.limit, r.limited = r.program.sorts[0].wholeNumber(r.top[0].Key)
	}
	return nil
}

// bestFirst reports whether hits sort primarily by descending score.
func (r *run) bestFirst() bool { return r.program.sorts[0].score && r.program.sorts[0].desc }

// appendKey appends the sort key of a document.
func (r *run) appendKey(dst []byte, keys []sortKey, from []sortValues, doc uint64, score float64) ([]byte, error) {
	for i := range keys {
		switch k := &keys[i]; {
		case k.score:
			dst = k.appendScore(dst, score)
		case k.offset:
			offset, err := r.offset(doc)
			if err != nil {
				return nil, err
			}
			dst = k.appendOffset(dst, offset)
		case from[i].numbers != nil:
			if v, ok := from[i].numbers.At(doc); ok {
				dst = k.appendWhole(dst, v, k.kind())
			} else {
				dst = k.appendMissing(dst)
			}
		case from[i].column == nil:
			dst = k.appendMissing(dst)
		default:
			values, err := from[i].column.terms(doc)
			if err != nil {
				return nil, err
			}
			dst = k.appendFirst(dst, values)
		}
	}
	return dst, nil
}

func (r *run) finish() (*Partial, error) {
	r.found.Hits = firstHits(r.top, len(r.top))
	if r.groups != nil {
		r.found.Hits = r.groups.first(r.size)
	}
	var err error
	if r.docs > 0 {
		err = r.surveyTerms(r.program.aggs, r.found.kinds)
	}
	r.found.aggs = r.states
	truncateAggs(r.plan.search.Aggs, r.states, math.MaxInt) // only to the sizes that the request specifies
	trimAggs(r.plan.search.Aggs, r.states)
	return &r.found, cmp.Or(r.limits.Memory.Err(), err)
}

// hitHeap has the last of the hits on top.
type hitHeap []Hit

func (h hitHeap) Len() int           { return len(h) }
func (h hitHeap) Less(i, j int) bool { return compareHits(&h[i], &h[j]) > 0 }
func (h hitHeap) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *hitHeap) Push(x any)        { *h = append(*h, x.(Hit)) }
func (h *hitHeap) Pop() any          { panic("hits are never taken one by one") }
