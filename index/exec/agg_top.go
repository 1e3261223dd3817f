package exec

import (
	"cmp"
	"encoding/binary"
	"math"
	"slices"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/index/stats"
)

// top plans top_hits or top_metrics.
func (c *compiler) top(p *aggPlan, a dsl.TopHitsAgg) (err error) {
	p.sorts, err = c.sorts(a.Search.Sort)
	if err != nil || !a.Metrics {
		return err
	}
	k := p.sorts[0]
	if summary, learned := c.mapping.mapping.Summary(k.field); learned {
		p.shown = summary.Kind
	} else if k.known && k.field.Kind != mapping.Dynamic {
		p.shown = k.field.Kind
	}
	for _, f := range a.Search.DocvalueFields {
		metric := aggPlan{agg: a}
		metric.field, metric.known = c.mapping.Field(f.Field)
		if !metric.field.DocValues() {
			metric.known = false
		}
		p.metrics = append(p.metrics, metric)
	}
	return nil
}

// checkTopOrders rejects an order of buckets by a field of top_metrics that has no numbers, which would have no effect.
func (c *compiler) checkTopOrders(n dsl.NamedAgg) error {
	for _, order := range n.Orders() {
		by := n
		for _, name := range order.Path {
			at := slices.IndexFunc(by.Aggs, func(sub dsl.NamedAgg) bool { return sub.Name == name })
			if at < 0 {
				break
			}
			by = by.Aggs[at]
		}
		top, ok := by.Agg.(dsl.TopHitsAgg)
		if !ok || order.Path[0] == "_count" || order.Path[0] == "_key" { // even if an aggregation has such a name
			continue
		}
		field := cmp.Or(order.Metric, top.Search.DocvalueFields[0].Field)
		if c.aggField(&aggPlan{agg: top}, by.Name, field, dsl.Value{}, numberKind) != nil {
			return dsl.Errorf(dsl.IllegalArgument, "[%s] cannot be ordered by [%s] of [%s]: the field has no numbers or dates",
				n.Name, field, by.Name)
		}
	}
	return nil
}

// topCollector keeps the first hits of a bucket, for top_hits and top_metrics.
type topCollector struct {
	run    *run
	keys   []sortKey
	values []*column
	size   int
	scored bool
	key    []byte
	ranker *ranker

	metrics []fieldValues // of top_metrics
}

func (r *run) topCollector(p *aggPlan, a dsl.TopHitsAgg) (collector, error) {
	values, err := r.openSorts(p.sorts)
	c := &topCollector{run: r, keys: p.sorts, values: values, size: a.Search.From + a.Search.Size, scored: needsScores(a.Search)}
	for i := 0; i < len(p.metrics) && err == nil; i++ {
		var metric fieldValues
		metric, err = r.fieldValues(&p.metrics[i])
		c.metrics = append(c.metrics, metric)
	}
	if err == nil {
		c.ranker, err = r.rankerOfBlocks(p.sorts, values)
	}
	return c, err
}

// metricsOf returns the smallest number of a document in each field of top_metrics, or NaN, as 8 bytes each. Buckets can
// be ordered by those before any record is read.
func (c *topCollector) metricsOf(doc uint64) (string, error) {
	var all []byte
	for _, metric := range c.metrics {
		terms, err := metric.terms(doc)
		if err != nil {
			return "", err
		}
		least := math.NaN()
		for _, term := range terms {
			if v, ok := metric.column.field.Number(term); ok && !(least < v) {
				least = v
			}
		}
		all = binary.BigEndian.AppendUint64(all, math.Float64bits(least))
	}
	return string(all), nil
}

// topMetric returns a metric of the first hit of top_metrics, or NaN.
func topMetric(search *dsl.Search, hits []Hit, field string) float64 {
	at := slices.IndexFunc(search.DocvalueFields, func(f dsl.FieldFormat) bool { return f.Field == field || field == "" })
	if at < 0 || len(hits) == 0 || len(hits[0].Group) < 8*(at+1) {
		return math.NaN()
	}
	return math.Float64frombits(binary.BigEndian.Uint64([]byte(hits[0].Group[8*at:])))
}

func (c *topCollector) collect(docs []uint32, s *state) error {
	score := math.NaN()
	if c.scored { // it is the same for all
		score = c.run.score
	}
	s.figures.Merge(stats.Figures{Count: int64(len(docs)), Min: score, Max: score})
	docs, err := c.ranker.contenders(docs, c.size)
	for i := 0; i < len(docs) && err == nil; i++ {
		err = c.offer(uint64(docs[i]), score, s)
	}
	return err
}

// offer keeps a document if it is among the first of s so far.
func (c *topCollector) offer(doc uint64, score float64, s *state) (err error) {
	r := c.run
	c.key, err = r.appendKey(c.key[:0], c.keys, c.values, doc, score)
	if err != nil {
		return err
	}
	h := Hit{Topic: r.chunk.Topic, Partition: r.chunk.Partition, Offset: r.offset(doc), Score: score, Key: c.key}
	last := len(s.hits) - 1
	switch {
	case last+1 == c.size && compareHits(&h, &s.hits[last]) > 0:
		return nil
	case last+1 == c.size:
		h.Key, s.hits = append(s.hits[last].Key[:0], c.key...), s.hits[:last]
		err = r.limits.Memory.Add(int64(max(0, cap(h.Key)-cap(s.hits[:last+1][last].Key))))
	default:
		h.Key = slices.Clone(c.key)
		err = r.limits.Memory.Add(hitCost + int64(len(c.key)+8*len(c.metrics)))
	}
	if err == nil {
		h.Group, err = c.metricsOf(doc)
	}
	at, _ := slices.BinarySearchFunc(s.hits, h, func(a, b Hit) int { return compareHits(&a, &b) })
	s.hits = slices.Insert(s.hits, at, h)
	return err
}

// firstHits sorts hits, and returns the first n.
func firstHits(hits []Hit, n int) []Hit {
	slices.SortFunc(hits, func(a, b Hit) int { return compareHits(&a, &b) })
	return hits[:min(n, len(hits))]
}

// TopHits is the result of top_hits or top_metrics.
type TopHits struct {
	Search   *dsl.Search // specifies what to show of the hits
	Total    int64
	MaxScore float64 // NaN: none
	Hits     []Hit

	SortedByDate bool // top_metrics shows such a sort value as text
}

func topHitsOf(s *state, a dsl.TopHitsAgg, sortedBy mapping.Kind) *TopHits {
	top := &TopHits{Search: a.Search, Total: s.figures.Count, MaxScore: s.figures.Value(dsl.Max)}
	top.SortedByDate = isDate(sortedBy)
	top.Hits = s.hits[min(a.Search.From, len(s.hits)):]
	return top
}
