package exec

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"runtime/debug"

	"github.com/chronik-stream/chronik/index/segment"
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
	defer Recover(&err)
	r, err := p.newRun(ctx, c)
	if err != nil {
		return nil, err
	}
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
	if excludes(r.program.query, &c.Info) { // only the terms of its fields are wanted
		return r.finish()
	}
	wantsHits := r.size > 0
	if p.countsFirst() {
		wantsHits = wantsHits && (last == nil || !p.sortsAfter(c.Info, last))
		if err := r.aggregate(); err != nil {
			return nil, err
		}
		r.counted, wantsHits = true, wantsHits && (r.found.Total > 0 || r.found.AtLeast)
	}
	if wantsHits {
		if err := r.findHits(last); err != nil {
			return nil, err
		}
	}
	return r.finish()
}

// bounded reports whether only some of the chunk's records are visible.
func (r *run) bounded() bool {
	from, to := r.plan.visible(&r.chunk.Info)
	return from > r.chunk.Base || to < r.chunk.End
}

// Nothing returns the result of searching no chunks. Without it, such a result could not distinguish dates from
// numbers.
func (p *Plan) Nothing() *Partial {
	return &Partial{
		AtLeast: p.skipsEarlierPages(), MaxScore: math.NaN(), size: p.window(),
		aggs: newStates(p.program.aggs), kinds: shownKinds(p.program.aggs),
	}
}

// Statistics collects one chunk's statistics for scoring.
func (p *Plan) Statistics(ctx context.Context, c *Chunk) (stats *Statistics, err error) {
	defer Recover(&err)
	r, err := p.newRun(ctx, c)
	if err != nil {
		return nil, err
	}
	if r.docs == 0 {
		return NewStatistics(), nil
	}
	return r.statistics(r.program.query, c.Fields)
}

// Recover turns the panic of a read of a chunk into an error. It must be deferred.
func Recover(err *error) {
	switch v := recover().(type) {
	case nil:
	case segment.LoadError:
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

	query cursor
	post  cursor // nil: none
	found Partial

	// Of the first pass; see count.go.
	states      []*state
	block       []uint32 // the current documents
	blocks      int      // so far
	unchecked   int      // documents since the last look at the deadline
	score       float64  // of the block's document, if it needs one
	bucketsLeft int      // how many more buckets may be created
	counted     bool     // the pass has ended

	// Of the second pass.
	sorts   []*column // by sort key; nil if it needs none, or if the chunk does not know its field
	cutoffs cutoffs
	top     hitHeap
	key     []byte
	left    leftOut    // the documents that the last call of next skipped
	groups  *collapser // has the hits instead of top; nil without collapse

	verifier *decider // checks hits that the index cannot decide, if only the returned ones need it; may be nil
	wanted   []node   // the nodes that the verifier checks: the query and the post filter
	passed   bool     // some hits were not checked
}

func (p *Plan) newRun(ctx context.Context, c *Chunk) (*run, error) {
	made := p.madeBy(c)
	program, err := p.programFor(c)
	if err != nil {
		return nil, err
	}
	r := &run{plan: p, program: program, size: p.window(), bucketsLeft: liveBuckets * p.limits.MaxBuckets}
	r.opener = opener{ctx: ctx, chunk: c, snapshot: c.Snapshot, limits: p.limits, docs: c.Snapshot.Live(), mapping: program.mapping, made: made}
	r.tuning = &p.tuning
	r.optional = hasOptions(program.query)
	r.limits.Memory = c.Memory
	r.found = Partial{MaxScore: math.NaN(), size: r.size, kinds: shownKinds(program.aggs)}
	if program.oneGroup() {
		r.size = min(r.size, 1)
	}
	r.states = newStates(program.aggs)
	if program.needsRecords && c.Record != nil {
		r.wanted = []node{program.query}
		if program.post != nil {
			r.wanted = append(r.wanted, program.post)
		}
		r.verifier = r.newDecider(append(filtersOf(program.aggs), r.wanted...)...)
		if program.all {
			r.verifier, r.decide = nil, r.verifier
		}
	}
	if err := r.checkPatterns(program.asked.patterns); err != nil {
		return nil, err
	}
	return r, nil
}

// openQuery opens the query and the post filter for a pass.
func (r *run) openQuery(scores bool) (err error) {
	r.leaves, r.post = 0, nil
	clear(r.columns) // some can only read forward
	r.query, err = r.opener.open(r.program.query, scores, maybe)
	if err != nil {
		return err
	}
	if r.docs < r.snapshot.Docs()/r.tuning.fewLive && !isEmpty(r.query) && r.query.cost() > r.docs {
		live, err := r.live()
		if err != nil {
			return err
		}
		r.query = newAllOf([]cursor{r.query}, []cursor{live})
	}
	r.query, err = r.visibleOnly(r.query)
	if err == nil && r.program.post != nil {
		r.post, err = r.opener.open(r.program.post, false, maybe)
	}
	return err
}

// visibleOnly returns c without the documents that the search cannot see.
func (r *run) visibleOnly(c cursor) (cursor, error) {
	if !r.bounded() {
		return c, nil
	}
	visible, err := r.offsetsIn(r.plan.visible(&r.chunk.Info))
	if err != nil {
		return nil, err
	}
	return newAllOf([]cursor{c}, []cursor{visible}), nil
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
	if err == nil {
		err = r.found.Trim(r.ctx, r.plan.search, r.limits)
	}
	return &r.found, cmp.Or(r.limits.Memory.Err(), err)
}
