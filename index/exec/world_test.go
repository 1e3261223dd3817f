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
	c := &Chunk{Info: info, Fields: map[string]mapping.FieldCount{}}
	c.MinTimestamp, c.MaxTimestamp = 1<<62, -1
	builder := m.NewBuilder()
	builder.Eager = len(records)%4 >= 2
	var segments []*segment.Segment
	for piece := range slices.Chunk(records, max(5, len(records)/8)) {
		segments = append(segments, indextest.Segment(t, func(b *writer.Batch) { addRecords(t, b, builder, c, piece) }).Segment)
	}
	switch {
	case how == interleaved && len(segments) > 2:
		segments[0] = indextest.Merge(t, []*segment.Segment{segments[0], segments[2]}, nil)
		segments = slices.Delete(segments, 2, 3)
	case (how == sealed || how == sparse) && len(segments) > 1:
		segments = []*segment.Segment{indextest.Merge(t, segments, nil)}
	}
	var gone []*roaring.Bitmap
	for i, s := range segments {
		gone = append(gone, roaring.New())
		for _, offset := range deleted {
			if doc, ok := s.Find(offset); ok {
				gone[i].Add(doc)
			}
		}
	}
	c.Snapshot = indextest.Snapshot(t, segments, gone)
	c.Learned = builder.Learned()
	c.Record = func(_ context.Context, offset int64) (*mapping.Record, error) {
		i, found := slices.BinarySearchFunc(records, offset, func(r mapping.Record, o int64) int { return cmp.Compare(r.Offset, o) })
		if !found {
			return nil, nil
		}
		return new(records[i]), nil
	}
	if how == sparse {
		makeSparse(t, c)
	}
	return c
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
	stats := NewStatistics()
	if plan.NeedsStatistics() {
		for _, c := range chunks {
			one, err := plan.Statistics(ctx, cold(c))
			if err != nil {
				return nil, nil, err
			}
			sent, err := DecodeStatistics(one.Append(nil))
			if err != nil || !sent.Equal(one) {
				return nil, nil, fmt.Errorf("statistics over the wire: %v", err)
			}
			stats.Merge(sent)
		}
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
		part, err = DecodePartial(s, DefaultLimits(), part.Append(nil, s))
		if err != nil {
			return nil, nil, err
		}
		parts = append(parts, part)
	}
	found, err := Merge(s, DefaultLimits(), parts...)
	return plan, found, err
}
