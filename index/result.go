package index

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/exec"
	"github.com/chronik-stream/chronik/index/indexer"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/index/message"
)

// buildResult builds the Answer from the merged result, with the records of the page.
func (d *distributedSearch) buildResult(ctx context.Context, found *exec.Partial, deadline time.Time) (*Answer, error) {
	aggregating, cancel := context.WithDeadline(ctx, deadline.Add(aggregationGrace))
	defer cancel()
	aggs, err := d.aggregations(aggregating, found)
	if err != nil {
		return nil, err
	}
	a := &Answer{Search: d.search, MaxScore: found.MaxScore, Aggs: aggs}
	page := found.Hits[min(d.search.From, len(found.Hits)):]
	page = page[:min(d.search.Size, len(page))]
	a.Hits, a.gone, err = d.page(ctx, d.search, page)
	if err != nil {
		return nil, err
	}
	if len(page) > 0 && len(d.search.Sort) > 0 {
		last := &page[len(page)-1]
		a.Next, err = exec.SortValues(d.search, last)
		if err != nil {
			return nil, err
		}
		id := dsl.ID{Partition: last.Partition, Offset: last.Offset}
		a.Next = append(a.Next, dsl.Place{Topic: last.Topic, ID: id}.String())
	}
	a.Removed, a.TopicIDs, a.RuleIDs = len(a.gone), map[string]string{}, map[string]string{}
	for _, t := range d.topics {
		a.TopicIDs[t.Name] = t.ID.String()
		if id := t.Config.TimeForm(); id != "" {
			a.RuleIDs[t.Name] = id
		}
		a.Versioned = a.Versioned || t.Config.HasVersions()
	}
	found.Total = max(found.Total-int64(a.Removed), 0)
	a.Total, a.AtLeast, a.Counted = found.Tracked(d.search)
	a.TopHits, err = d.topHits(aggregating, a.Aggs)
	if err != nil {
		return nil, err
	}
	a.TimedOut = d.timedOut || errors.Is(aggregating.Err(), context.DeadlineExceeded) &&
		slices.ContainsFunc(d.targets, func(t *target) bool { return t.unread })
	for _, t := range d.targets {
		a.Shards = append(a.Shards, t.shard())
		a.warnOfSchemas(t)
		if !t.Absent {
			a.Snapshot = append(a.Snapshot, dsl.PartitionOffset{Topic: t.topic.Name, Partition: t.id.Partition, Offset: d.plans[t.topic.Name].End(t.id.Partition, t.End)})
		}
	}
	for topic, plan := range d.plans {
		if why := plan.LeftOut(); why != nil {
			a.Warnings = append(a.Warnings, "a part of the search ignores topic "+topic+": "+why.Error())
		}
	}
	slices.Sort(a.Warnings)
	a.Warnings = slices.Compact(a.Warnings)

	if !a.Partial() { // otherwise the missing partitions may have them
		a.Unknown = d.stillUnknown(ctx)
	}
	return a, nil
}

// aggregations finishes the aggregations of found. If the time runs out, they are empty, and all partitions count as timed out.
func (d *distributedSearch) aggregations(ctx context.Context, found *exec.Partial) ([]exec.AggResult, error) {
	if len(d.search.Aggs) == 0 {
		return nil, nil
	}
	aggs, err := exec.Aggregations(ctx, d.search, d.settings.Chunk, found)
	if !errors.Is(err, context.DeadlineExceeded) {
		return aggs, err
	}
	d.aggregationsTimedOut()
	nothing, _ := exec.Merge(context.WithoutCancel(ctx), d.search) // it has no buckets to stop at
	return exec.Aggregations(context.WithoutCancel(ctx), d.search, d.settings.Chunk, nothing)
}

// warnOfSchemas reports the records that the search may have misread.
func (a *Answer) warnOfSchemas(t *target) {
	const ifBinary = "; for binary data, set search.key.raw=true for keys, or search.format=text for values"
	if t.LacksSchemas {
		a.Warnings = append(a.Warnings, "topic "+t.topic.Name+" has records that seem to name a schema which is missing or unusable, "+
			"so this result may miss them; add it to the registry, as `chronik schema import` does"+ifBinary)
	}
	if t.DoubtsSchemas {
		a.Warnings = append(a.Warnings, "topic "+t.topic.Name+" has records that may be decoded with the wrong schema, as "+
			"fields._undecoded of their hits explains; import the producers' schemas, or register the schema in the topic's subject"+ifBinary)
	}
}

func (t *target) shard() Shard {
	s := Shard{
		Topic: t.topic.Name, Partition: t.id.Partition, Node: t.node,
		IndexedTo: t.IndexedTo, HighWatermark: t.HighWatermark, Lag: t.Lag, Skipped: t.Skipped, Failure: t.Failure,
	}
	if t.Absent {
		s.Node = noNode
	}
	return s
}

// places returns the positions of the hits' records.
func (d *distributedSearch) places(hits []exec.Hit) (places []place) {
	ids := map[string]indexer.ID{}
	for _, t := range d.topics {
		ids[t.Name] = indexer.ID{Topic: t.ID}
	}
	for _, h := range hits {
		places = append(places, place{indexer.ID{Topic: ids[h.Topic].Topic, Partition: h.Partition}, h.Offset})
	}
	return places
}

// page reads the records of hits and converts them. It omits hits whose records retention or compaction has removed
// since they were indexed.
func (d *distributedSearch) page(ctx context.Context, s *dsl.Search, hits []exec.Hit) (fetched []Hit, gone []dsl.ID, err error) {
	if len(hits) == 0 {
		return nil, nil, nil
	}
	began := time.Now()
	defer func() { d.s.metrics.fetched.Observe(time.Since(began).Seconds()) }()
	places := d.places(hits)
	at := make(map[place]int, len(places))
	for i, p := range places {
		at[p] = i
	}
	all, sizes, size := make([]*Hit, len(hits)), make([]int, len(hits)), 0
	views := map[string]*presenter{}
	memory := d.settings.Chunk.Memory
	tied := s == d.search && d.tied()
	if d.lookup != nil {
		s = &dsl.Search{Source: d.lookup.Source}
	}
	values := d.lookup != nil || !s.Source.Disabled || len(s.Fields)+len(s.DocvalueFields)+len(s.Highlight) > 0
	err = d.s.fetch(ctx, d.targets, places, values, func(p place, r *mapping.Record) error {
		i, asked := at[p]
		if !asked {
			return message.ErrInvalid
		}
		h := &hits[i]
		if views[h.Topic] == nil {
			views[h.Topic] = newPresenter(s, d.plans[h.Topic], d.mappings[h.Topic], memory)
		}
		var err error
		all[i], err = views[h.Topic].hit(h, r)
		if err != nil {
			return err
		}
		all[i].Tombstone = d.lookup != nil && r.Value == nil
		if d.lookup != nil && d.lookup.Whole {
			all[i].Value = bytes.Clone(r.Value)
			if err := memory.Add(int64(len(r.Value))); err != nil {
				return err
			}
		}
		size += all[i].size() - sizes[i]
		sizes[i] = all[i].size()
		if size > d.settings.AnswerBytes {
			return tooManyBytes(d.settings)
		}
		if len(s.Sort) == 0 {
			return nil
		}
		all[i].Sort, err = exec.SortValues(s, h)
		if tied {
			all[i].Sort = append(all[i].Sort, dsl.Place{Topic: h.Topic, ID: dsl.ID{Partition: h.Partition, Offset: h.Offset}}.String())
		}
		return err
	})
	if err != nil {
		return nil, nil, err
	}
	for i, h := range all {
		switch {
		case h != nil:
			fetched = append(fetched, *h)
		case !d.unread(places[i].ID):
			gone = append(gone, dsl.ID{Partition: hits[i].Partition, Offset: hits[i].Offset})
			d.noteGone(places[i].ID)
		}
	}
	d.s.metrics.stale.Add(float64(len(gone)))
	return fetched, gone, nil
}

func tooManyBytes(s Settings) error {
	return dsl.Errorf(dsl.IllegalArgument, "the hits take more than %d bytes [search.max.response.bytes]: ask for fewer (size), or for less of them (_source)", s.AnswerBytes)
}

// noteGone fails a partition with versions that has lost the record of a hit. Its document may still exist, in a later version.
func (d *distributedSearch) noteGone(id indexer.ID) {
	for _, t := range d.targets {
		if t.id == id && t.topic.Config.Latest && !d.search.History {
			t.Fail("compaction or retention has just removed the record of a hit: search again")
		}
	}
}

// tied reports whether records may have equal sort keys. In that case each record's position is appended to its sort
// values, as Elasticsearch does for a point in time, so that passing them as search_after gives the next page without a
// gap.
func (d *distributedSearch) tied() bool {
	unique := func(s dsl.Sort) bool {
		switch s.Field {
		case "_shard_doc":
			return true
		case "_id":
			return len(d.topics) == 1 && !d.search.History
		case "_offset", "_doc":
			return len(d.targets) == 1
		}
		return false
	}
	return len(d.search.Sort) > 0 && !slices.ContainsFunc(d.search.Sort, unique)
}

// unread reports whether a partition's records could not be read, which does not mean that they are gone.
func (d *distributedSearch) unread(id indexer.ID) bool {
	return slices.ContainsFunc(d.targets, func(t *target) bool { return t.id == id && t.unread })
}
