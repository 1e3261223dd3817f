package exec

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/internal/base/budget"
)

// Plan is a search as it is run on the chunks of one topic.
type Plan struct {
	search  *dsl.Search
	mapping *mapping.Mapping
	topic   string
	limits  Limits
	tuning  tuning
	part    bool     // see compiler
	program *program // for chunks that have the topic's mapping
	marks   []marking
	ends    map[int32]int64 // max_offset in this topic, by partition
}

// program is the plan for one mapping.
type program struct {
	mapping *mapping.Mapping
	asked   *lookup // the fields that it depends on
	query   node
	post    node // nil: none
	sorts   []sortKey
	after   []byte // hits must sort after it; may be nil
	aggs    []aggPlan
	group   *aggPlan // has the field of collapse; nil: none

	// needsRecords means that the index alone cannot decide all documents, because there is a phrase on a text field without
	// positions. all means that every such document must be decided, not only those that may be shown.
	needsRecords, all bool
}

// oneGroup reports whether collapse leaves at most one hit of a chunk.
func (g *program) oneGroup() bool { return g.group != nil && sameInChunk(g.group.field) }

// NewPlan validates a search against a topic's mapping, which should include the fields that the topic's chunks have
// learned. The error is a *dsl.Error.
func NewPlan(search *dsl.Search, topic string, m *mapping.Mapping, limits Limits) (*Plan, error) {
	return newPlan(&Plan{search: search, mapping: m, topic: topic, limits: limits})
}

// NewPartPlan is NewPlan for one of several topics whose fields may have different kinds, when the search is valid for
// another of them.
func NewPartPlan(search *dsl.Search, topic string, m *mapping.Mapping, limits Limits) (*Plan, error) {
	return newPlan(&Plan{search: search, mapping: m, topic: topic, limits: limits, part: true})
}

func newPlan(p *Plan) (*Plan, error) {
	p.tuning = defaultTuning()
	err := p.resolve()
	if refusal, ok := errors.AsType[*dsl.Error](err); ok {
		return nil, refusal
	}
	return p, err
}

func (p *Plan) resolve() (err error) {
	p.ends = map[int32]int64{}
	for _, m := range p.search.MaxOffset {
		if m.Topic == "" || m.Topic == p.topic {
			p.ends[m.Partition] = p.End(m.Partition, m.Offset)
		}
	}
	p.program, err = p.compile(p.newCompiler(p.mapping, p.part, p.limits.Memory))
	if err != nil {
		return err
	}
	p.marks, err = p.markings()
	return cmp.Or(p.limits.Memory.Err(), err)
}

// compile makes the program for the mapping of the topic, or of one chunk.
func (p *Plan) compile(c *compiler) (*program, error) {
	g := &program{mapping: c.mapping.mapping, asked: c.mapping}
	var err error
	g.query, err = c.query(p.search.Query)
	if err != nil {
		return nil, err
	}
	if p.search.PostFilter != nil {
		g.post, err = c.query(p.search.PostFilter)
		if err != nil {
			return nil, err
		}
	}
	for _, s := range p.search.Sort {
		if err := c.checkType(s.Field, true); err != nil {
			return nil, err
		}
	}
	g.sorts, err = c.sorts(p.search.Sort)
	if err != nil {
		return nil, err
	}
	g.after, err = afterKey(g.sorts, p.search)
	if err != nil {
		return nil, err
	}
	if p.search.Collapse != "" {
		group, err := c.agg(dsl.NamedAgg{Name: "collapse", Agg: dsl.TermsAgg{Field: p.search.Collapse}})
		g.group = &group
		if err != nil {
			return nil, err
		}
	}
	g.aggs, err = c.aggs(p.search.Aggs)
	if len(p.limits.Candidates) > 0 {
		restrict(g.aggs, p.limits.Candidates, "")
	}
	g.needsRecords = needsRecords(g.query) || g.post != nil && needsRecords(g.post) || aggsNeedRecords(g.aggs)
	s := p.search
	g.all = g.needsRecords && (len(s.Aggs) > 0 || s.MinScore != nil || s.Size == 0 || s.Collapse != "" || !p.counted(0))
	return g, cmp.Or(c.limits.Memory.Err(), err)
}

func (p *Plan) newCompiler(m *mapping.Mapping, part bool, memory *budget.Meter) *compiler {
	c := &compiler{topic: p.topic, search: p.search, limits: p.limits, part: part}
	c.mapping, c.limits.Memory = &lookup{mapping: m, memory: memory}, memory
	return c
}

// programFor returns the program for a chunk, which may have learned new fields.
func (p *Plan) programFor(c *Chunk) (*program, error) {
	learned := mapping.Union(p.mapping.Learned(), c.Learned)
	if slices.Equal(learned, p.mapping.Learned()) {
		return p.program, nil
	}
	return p.compile(p.newCompiler(p.mapping.With(learned), true, c.Memory))
}

// madeBy returns the mapping of the documents of a chunk.
func (p *Plan) madeBy(c *Chunk) *mapping.Mapping {
	if c.Mapping != nil {
		return c.Mapping
	}
	return p.mapping.With(c.Learned)
}

// Unknown lists the fields and patterns that the search names and the topic's index does not have, sorted.
func (p *Plan) Unknown() []string {
	var names []string
	for _, name := range p.program.asked.names {
		_, known := p.mapping.Field(name)
		if f, ok := p.mapping.Resolve(name); ok && !known { // the keyword of a text, which the records have
			_, known = p.mapping.Field(f.Path)
		}
		isObject := slices.Contains(p.program.asked.objects, name) && len(p.mapping.Expand(name+".*")) > 0
		isObject = isObject || slices.Contains(p.program.asked.patterns, "*."+name) && len(p.mapping.Expand("*."+name)) > 0
		if !known && !isDigits(name) && !isObject && name != shownValue { // digits are more likely the hour of a time
			names = append(names, name)
		}
	}
	for _, pattern := range p.program.asked.patterns {
		if pattern != everyField && pattern != dsl.AllFields && len(p.mapping.Expand(pattern)) == 0 && !p.isNestedForm(pattern) {
			names = append(names, pattern)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// isNestedForm reports whether a pattern is *.NAME, and the search also names NAME. One of the two is enough.
func (p *Plan) isNestedForm(pattern string) bool {
	name, is := strings.CutPrefix(pattern, "*.")
	return is && slices.Contains(p.program.asked.names, name)
}

// scores reports whether hits need a score.
func (p *Plan) scores() bool { return needsScores(p.search) }

func needsScores(s *dsl.Search) bool {
	byScore := s.Size > 0 && (len(s.Sort) == 0 || slices.ContainsFunc(s.Sort, func(k dsl.Sort) bool { return k.Field == scoreKey }))
	return byScore || s.TrackScores || s.MinScore != nil || aggsNeedScores(s.Aggs)
}

func aggsNeedScores(aggs []dsl.NamedAgg) bool {
	return anyAgg(aggs, func(a dsl.Agg) bool {
		top, is := a.(dsl.TopHitsAgg)
		return is && needsScores(top.Search)
	})
}

// NeedsStatistics reports whether Run needs the merged Statistics of all chunks in the search.
func (p *Plan) NeedsStatistics() bool {
	return p.scores() && !p.search.Options.LocalStatistics && len(weighedTerms(p.program.query)) > 0
}

// window returns how many hits a chunk contributes.
func (p *Plan) window() int {
	if p.search.Size == 0 {
		return 0
	}
	return p.search.From + p.search.Size
}

// visible returns the offsets of a chunk that the search can see.
func (p *Plan) visible(c *Info) (from, to int64) {
	from = max(c.Base, c.LogStart)
	return from, max(from, p.End(c.Partition, cmp.Or(c.Limit, c.End)))
}

// End returns the end of the offsets that the search sees of a partition whose index ends at end.
func (p *Plan) End(partition int32, end int64) int64 {
	if limit, is := p.ends[partition]; is {
		return min(end, limit)
	}
	return end
}

// Prune reports whether a chunk's offsets and timestamps show that it has no hit.
func (p *Plan) Prune(c Info) bool {
	if p.search.Partitions != nil && !slices.Contains(p.search.Partitions, c.Partition) {
		return true
	}
	from, to := p.visible(&c)
	if from >= to || p.skipsEarlierPages() && p.passed(c) {
		return true
	}
	return excludes(p.program.query, &c) && !anyAgg(p.search.Aggs, wantsZeros) && !untypedAggs(p.program.aggs)
}

// skipsEarlierPages reports whether a search counts nothing, and so leaves out the chunks that its earlier pages have passed.
func (p *Plan) skipsEarlierPages() bool {
	s := p.search
	return p.program.after != nil && len(s.Aggs) == 0 && s.TrackTotalHits != nil && *s.TrackTotalHits == 0
}

// passed reports whether all records of a chunk are known to sort before search_after.
func (p *Plan) passed(c Info) bool {
	after := p.program.after
	if after == nil {
		return false
	}
	k, worst := p.program.leading(&c)
	first, last, timed := c.span(k.field)
	switch from, to := p.visible(&c); {
	case k.offset && k.desc:
		worst = k.appendOffset(worst, from)
	case k.offset:
		worst = k.appendOffset(worst, to-1)
	case !timed || c.Untimed || first > last:
	case k.desc:
		worst = k.appendTerm(worst, timeTerm(k.field, first))
	default:
		worst = k.appendTerm(worst, lastTimeTerm(k.field, last))
	}
	return compareKeys(worst, after[:min(len(worst), len(after))]) < 0
}

// excludes reports whether no record of the chunk matches n.
func excludes(n node, c *Info) bool {
	excluded := func(n node) bool { return excludes(n, c) }
	switch n := n.(type) {
	case noneNode:
		return true
	case rangeNode:
		return c.times(n) == noneOfThem
	case fieldNode:
		return n.field.IsEventTime() && excluded(n.node)
	case ownNode:
		if r, is := n.node.(rangeNode); is && n.field.Path == offsetField {
			return r.interval.Lo > mapping.LongTerm(c.End-1) || r.interval.End != "" && r.interval.End <= mapping.LongTerm(c.Base)
		}
		return n.field.Path == partitionField && !n.matches(dsl.Place{ID: dsl.ID{Partition: c.Partition}})
	case idsNode:
		offsets := n.offsets[c.Partition]
		at, _ := slices.BinarySearch(offsets, c.Base)
		return !n.allKeys && !c.HasIDs && (at == len(offsets) || offsets[at] >= c.End)
	case constantNode:
		return excluded(n.node)
	case boostNode:
		return excluded(n.node)
	case disMaxNode:
		return !slices.ContainsFunc(n.nodes, func(n node) bool { return !excluded(n) })
	case boolNode:
		left := 0
		for _, s := range n.should {
			if !excluded(s) {
				left++
			}
		}
		return left < n.atLeast || slices.ContainsFunc(n.must, excluded) || slices.ContainsFunc(n.filter, excluded)
	}
	return false
}

// Done reports whether no record in the chunk next can change the result, given the result found in the chunks so far.
// It applies only to next. A caller that visits chunks in sort order, for example newest first, skips each chunk for
// which it is true, and records that with Partial.Stop.
func (p *Plan) Done(found *Partial, next Info) bool {
	if len(p.search.Aggs) > 0 || p.search.MinScore != nil || !p.counted(found.Total) {
		return false
	}
	if p.program.oneGroup() {
		at := slices.IndexFunc(found.Hits, func(h Hit) bool { return h.Topic == next.Topic && h.Partition == next.Partition })
		if at >= 0 && p.sortsAfter(next, found.Hits[at].Key) {
			return true
		}
	}
	size := p.window()
	if len(found.Hits) < size {
		return false
	}
	if size == 0 {
		return p.search.TrackTotalHits != nil // without hits, the total is the whole result
	}
	return p.sortsAfter(next, found.Hits[size-1].Key)
}

// sortsAfter reports whether all records of a chunk are known to sort after a key.
func (p *Plan) sortsAfter(c Info, key []byte) bool {
	best := p.bestKey(c)
	return compareKeys(key[:min(len(best), len(key))], best) < 0
}

// counted reports whether the total need not be counted any further.
func (p *Plan) counted(total int64) bool {
	limit := p.search.TrackTotalHits
	return limit == nil || *limit == 0 || *limit != dsl.TrackAll && total > int64(*limit)
}

// exactly returns the number up to which a search by score counts its hits exactly. The default is the same as in
// Elasticsearch.
func (p *Plan) exactly() int64 {
	if limit := p.search.TrackTotalHits; limit != nil {
		return int64(*limit)
	}
	return 10_000
}

// bestKey returns a sort key prefix that no record of the chunk sorts before. It is empty if there is no known bound.
func (p *Plan) bestKey(c Info) []byte {
	k, prefix := p.program.leading(&c)
	first, last, timed := c.span(k.field)
	switch from, to := p.visible(&c); {
	case k.offset && k.desc:
		return k.appendOffset(prefix, to-1)
	case k.offset:
		return k.appendOffset(prefix, from)
	case !timed || k.missing != nil || k.missingFirst && c.Untimed:
		return prefix
	case first > last:
		return k.appendMissing(prefix)
	case k.desc:
		return k.appendTerm(prefix, lastTimeTerm(k.field, last))
	}
	return k.appendTerm(prefix, timeTerm(k.field, first))
}
