package exec

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/RoaringBitmap/roaring/v2"
	"pgregory.net/rapid"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/exec/brute"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/index/segment"
	"github.com/chronik-stream/chronik/index/segment/writer"
	"github.com/chronik-stream/chronik/internal/testkit/indextest"
)

func testMapping(t rapid.TB, fields string) *mapping.Mapping {
	t.Helper()
	config, err := mapping.ParseConfig(map[string]string{mapping.KeyFields: fields, mapping.KeyHeaders: "true"})
	if err != nil {
		t.Fatal(err)
	}
	return mapping.NewMapping(config)
}

// cleanTB is a test, of rapid or of Go, that supports cleanup functions.
type cleanTB interface {
	rapid.TB
	Cleanup(func())
}

// storage is the form in which a chunk is stored. Each form is read differently.
type storage int

const (
	inBatches   storage = iota // a segment for each
	interleaved                // Bleve has merged segments that are no neighbors
	sealed                     // in one segment
	sparse                     // in tiered storage: each search gets only the bytes that it asks for
)

// storages is the list to choose from.
var storages = []storage{inBatches, sealed, inBatches, inBatches, interleaved, interleaved, inBatches, sealed, sparse}

// openChunk indexes records in a few batches so that there are several segments, and deletes some. The chunk's storage
// depends on its content.
func openChunk(t cleanTB, m *mapping.Mapping, info Info, records []*brute.Record, deleted []int64) *Chunk {
	t.Helper()
	return openStored(t, m, info, records, deleted, storages[(len(records)+len(deleted))%len(storages)])
}

func openStored(t cleanTB, m *mapping.Mapping, info Info, records []*brute.Record, deleted []int64, how storage) *Chunk {
	t.Helper()
	var all []mapping.Record
	for _, r := range records {
		all = append(all, r.Schema())
	}
	return openRecords(t, m, info, all, deleted, how)
}

func openRecords(t cleanTB, m *mapping.Mapping, info Info, records []mapping.Record, deleted []int64, how storage) *Chunk {
	t.Helper()
	b := buildChunk(t, m, info, slices.Collect(slices.Chunk(records, max(5, len(records)/8))), len(records)%4 >= 2)
	switch {
	case how == interleaved && len(b.segments) > 2:
		b.merge(t, 0, 2)
	case how == sealed || how == sparse:
		b.seal(t)
	}
	return b.open(t, deleted, how == sparse)
}

// builtChunk is a chunk whose segments can still be merged.
type builtChunk struct {
	Chunk
	segments []*segment.Segment
}

// buildChunk makes a segment of each batch. eager is mapping.Builder.Eager.
func buildChunk(t cleanTB, m *mapping.Mapping, info Info, batches [][]mapping.Record, eager bool) *builtChunk {
	t.Helper()
	c := &builtChunk{Chunk: Chunk{Info: info, Fields: map[string]mapping.FieldCount{}}}
	c.MinTimestamp, c.MaxTimestamp = 1<<62, -1
	builder := m.NewBuilder()
	builder.Eager = eager
	for _, batch := range batches {
		c.segments = append(c.segments, indextest.Segment(t, func(b *writer.Batch) { addRecords(t, b, builder, &c.Chunk, batch) }).Segment)
	}
	c.Learned = builder.Learned()
	records := slices.Concat(batches...)
	c.Record = func(_ context.Context, offset int64) (*mapping.Record, error) {
		i, found := slices.BinarySearchFunc(records, offset, func(r mapping.Record, o int64) int { return cmp.Compare(r.Offset, o) })
		if !found {
			return nil, nil
		}
		return new(records[i]), nil
	}
	return c
}

// merge merges a later segment into an earlier one.
func (c *builtChunk) merge(t cleanTB, into, from int) {
	c.segments[into] = indextest.Merge(t, []*segment.Segment{c.segments[into], c.segments[from]}, nil)
	c.segments = slices.Delete(c.segments, from, from+1)
}

func (c *builtChunk) seal(t cleanTB) {
	if len(c.segments) > 1 {
		c.segments = []*segment.Segment{indextest.Merge(t, c.segments, nil)}
	}
}

// open returns the chunk with its present segments. Only a sealed one can be tiered.
func (c *builtChunk) open(t cleanTB, deleted []int64, tiered bool) *Chunk {
	t.Helper()
	var gone []*roaring.Bitmap
	for i, s := range c.segments {
		gone = append(gone, roaring.New())
		for _, offset := range deleted {
			if doc, ok := s.Find(offset); ok {
				gone[i].Add(doc)
			}
		}
	}
	opened := c.Chunk
	opened.Snapshot = indextest.Snapshot(t, c.segments, gone)
	if tiered {
		makeSparse(t, &opened)
	}
	return &opened
}

// addRecords builds the documents of records as package chunk does, and adds their times and fields to c.
func addRecords(t cleanTB, batch *writer.Batch, builder *mapping.Builder, c *Chunk, records []mapping.Record) {
	t.Helper()
	for _, r := range records {
		if r.Timestamp == mapping.NoTimestamp {
			c.Untimed = true
		} else {
			c.MinTimestamp, c.MaxTimestamp = min(c.MinTimestamp, r.Timestamp), max(c.MaxTimestamp, r.Timestamp)
		}
		if _, err := builder.AddTo(batch, &r, nil); err != nil {
			t.Fatal(err)
		}
		if ms, ok := builder.EventTime(); ok {
			c.EventTimes.Add(ms)
		}
	}
	mapping.CountBatch(batch, c.Fields)
}

// parse reads a search body.
func parse(t rapid.TB, body string) *dsl.Search {
	t.Helper()
	s, err := dsl.ParseSearch([]byte(body), dsl.DefaultLimits(), brute.Now)
	if err != nil {
		t.Fatalf("%s: %v", body, err)
	}
	return s
}

// search runs s over chunks as a coordinator does: statistics first, each part over the wire, then merged.
func search(t rapid.TB, s *dsl.Search, m *mapping.Mapping, chunks ...*Chunk) (*Plan, *Partial) {
	t.Helper()
	plan, found, err := trySearch(s, m, chunks...)
	if err != nil {
		t.Fatal(err)
	}
	return plan, found
}

func trySearch(s *dsl.Search, m *mapping.Mapping, chunks ...*Chunk) (*Plan, *Partial, error) {
	plan, err := NewPlan(s, "t", m, DefaultLimits())
	if err != nil {
		return nil, nil, err
	}
	ctx := context.Background()
	stats, err := gatherStatistics(ctx, plan, chunks)
	if err != nil {
		return nil, nil, err
	}
	parts := []*Partial{plan.Nothing()}
	for _, c := range chunks {
		if plan.Prune(c.Info) {
			continue
		}
		part, err := plan.Run(ctx, cold(c), stats, nil)
		if err != nil {
			return nil, nil, err
		}
		part, err = DecodePartial(ctx, s, DefaultLimits(), part.canonical(s))
		if err != nil {
			return nil, nil, err
		}
		parts = append(parts, part)
	}
	return plan, merged(s, parts...), nil
}

func gatherStatistics(ctx context.Context, plan *Plan, chunks []*Chunk) (*Statistics, error) {
	stats := NewStatistics()
	for i := 0; i < len(chunks) && plan.NeedsStatistics(); i++ {
		one, err := plan.Statistics(ctx, cold(chunks[i]))
		if err != nil {
			return nil, err
		}
		sent, err := DecodeStatistics(one.Append(nil))
		if err != nil || !sent.Equal(one) {
			return nil, fmt.Errorf("statistics over the wire: %v", err)
		}
		stats.Merge(sent)
	}
	return stats, nil
}

// searchAsNode searches the chunks one after the other, as a node does. Each is skipped or narrowed by the result so far.
// Like a coordinator, it searches again if the terms are in doubt.
func (w *world) searchAsNode(ctx context.Context, s *dsl.Search, how tuning) (*Partial, error) {
	limits := DefaultLimits()
	limits.MaxExpansions = cmp.Or(w.maxExpansions, limits.MaxExpansions)
	found, err := w.round(ctx, s, how, limits)
	if err != nil || found.Doubt(s) == nil {
		return found, err
	}
	limits.AllTerms = true
	return w.round(ctx, s, how, limits)
}

func (w *world) round(ctx context.Context, s *dsl.Search, how tuning, limits Limits) (*Partial, error) {
	chunks := w.chunks
	plan, err := NewPlan(s, "t", w.mapping, limits)
	if err != nil {
		return nil, err
	}
	plan.tuning = how
	stats, err := gatherStatistics(ctx, plan, chunks)
	if err != nil {
		return nil, err
	}
	found, counted := plan.Nothing(), new(plainCounter)
	for _, c := range chunks {
		if plan.Prune(c.Info) {
			continue
		}
		if plan.Done(found, c.Info) {
			found.Stop()
			continue
		}
		own := *cold(c)
		own.LosesTies, own.Counted = found.WinsTies(c.Info), counted
		part, err := plan.Run(ctx, &own, stats, found.Last())
		if err != nil {
			return nil, err
		}
		found = merged(s, found, part)
		if err := found.Trim(ctx, s, limits); err != nil {
			return nil, err
		}
	}
	return DecodePartial(ctx, s, DefaultLimits(), found.canonical(s))
}

// plainCounter is a counter for chunks that are searched one after the other.
type plainCounter int64

func (c *plainCounter) Add(delta int64) int64 {
	*c += plainCounter(delta)
	return int64(*c)
}
