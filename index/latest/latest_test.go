package latest_test

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/RoaringBitmap/roaring/v2"
	"pgregory.net/rapid"

	"github.com/chronik-stream/chronik/index/latest"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/index/segment"
	"github.com/chronik-stream/chronik/index/segment/writer"
	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/testkit/indextest"
)

const partition = 3

func drawRecords(t *rapid.T) (log []mapping.Record) {
	keys := rapid.SampledFrom([]int{3, 20, 400}).Draw(t, "keys")
	format := rapid.SampledFrom([]string{"k%d", "%04x"}).Draw(t, "format") // hex digits are stored differently
	offset := int64(0)
	for range rapid.SampledFrom([]int{4, 40, 700}).Draw(t, "records") {
		offset += rapid.Int64Range(1, 2).Draw(t, "step")
		r := mapping.Record{Offset: offset, Key: fmt.Appendf(nil, format, rapid.IntRange(0, keys).Draw(t, "key")), Value: []byte("{}")}
		switch rapid.IntRange(0, 9).Draw(t, "kind") {
		case 0:
			r.Key = nil
		case 1:
			r.Key = fmt.Append(nil, rapid.IntRange(partition-1, partition).Draw(t, "partition"), "-", rapid.Int64Range(0, offset+3).Draw(t, "at"))
			r.Headers = []mapping.Header{{Name: []byte(mapping.IDHeader), Value: []byte(mapping.IsPosition)}}
		case 2, 3, 4, 5:
			r.Headers = []mapping.Header{{Name: []byte(mapping.IDHeader), Value: []byte{}}}
		}
		if rapid.IntRange(0, 5).Draw(t, "tombstone") == 0 {
			r.Value = nil
		}
		log = append(log, r)
	}
	return log
}

// current replays a log into a map, and returns the offsets that are left.
func current(log []mapping.Record, end int64, allKeys bool) (offsets []int64) {
	byKey, gone := map[string][]int64{}, map[int64]bool{}
	byPosition := map[string]int64{}
	for _, r := range log {
		if r.Offset >= end {
			break
		}
		key := string(r.Key)
		if r.ID() != nil || allKeys && r.Key != nil {
			for _, offset := range byKey[key] {
				gone[offset] = true
			}
			gone[r.Offset] = r.Value == nil
		}
		if offset, is := byPosition[key]; is && r.ID() != nil {
			gone[offset] = true
		}
		if r.ID() == nil {
			byPosition[fmt.Sprint(partition, "-", r.Offset)] = r.Offset
		}
		if r.Key != nil {
			byKey[key] = append(byKey[key], r.Offset)
		}
		offsets = append(offsets, r.Offset)
	}
	return slices.DeleteFunc(offsets, func(offset int64) bool { return gone[offset] })
}

// drawChunk spreads records over segments whose offsets interleave, as Bleve's merges leave them. It adds deleted documents, as a
// truncation does.
func drawChunk(t *rapid.T, records []mapping.Record) *segment.Snapshot {
	groups := make([][]mapping.Record, rapid.IntRange(1, 3).Draw(t, "segments"))
	for run := range slices.Chunk(records, rapid.IntRange(1, 200).Draw(t, "run")) {
		at := rapid.IntRange(0, len(groups)-1).Draw(t, "segment")
		groups[at] = append(groups[at], run...)
	}
	var segments []*segment.Segment
	var deleted []*roaring.Bitmap
	for _, group := range slices.DeleteFunc(groups, func(g []mapping.Record) bool { return len(g) == 0 }) {
		lost := group[0]
		lost.Offset = group[len(group)-1].Offset + 1
		builder := mapping.NewMapping(mapping.DefaultConfig()).NewBuilder()
		one := indextest.Segment(t, func(batch *writer.Batch) {
			for _, r := range append(group, lost) {
				if _, err := builder.AddTo(batch, &r, nil); err != nil {
					t.Fatal(err)
				}
			}
		})
		segments, deleted = append(segments, one.Segment), append(deleted, roaring.BitmapOf(uint32(len(group))))
	}
	return indextest.Snapshot(t, segments, deleted)
}

// Whatever the layout of the index, the size of the list, and the searches before it, a search sees what a map has.
func TestAgreesWithAMap(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		log, allKeys, cache := drawRecords(t), rapid.Bool().Draw(t, "allKeys"), new(latest.Cache)
		runs := slices.Collect(slices.Chunk(log, rapid.IntRange(len(log)/4, len(log)).Draw(t, "chunk")))
		snapshots := make([]*segment.Snapshot, len(runs))
		for range 8 {
			if rapid.IntRange(0, 3).Draw(t, "restart") == 0 {
				saved := cache.Encode()
				cache = new(latest.Cache)
				cache.Restore(saved)
			}
			p := &latest.Partition{Number: partition, AllKeys: allKeys, Cache: cache}
			p.End = rapid.Int64Range(0, log[len(log)-1].Offset+1).Draw(t, "end")
			var wanted []*latest.Chunk
			for i, run := range runs {
				if snapshots[i] == nil || rapid.IntRange(0, 4).Draw(t, "rebuilt") == 0 {
					snapshots[i] = drawChunk(t, run)
				}
				c := &latest.Chunk{From: run[0].Offset, End: run[len(run)-1].Offset + 1}
				c.HasIDs = slices.ContainsFunc(run, func(r mapping.Record) bool { return r.ID() != nil })
				c.Read = func(_ context.Context, use func(*segment.Snapshot) error) error { return use(snapshots[i]) }
				p.Chunks = append(p.Chunks, c)
				if c.From < p.End && rapid.Bool().Draw(t, "wanted") {
					wanted = append(wanted, c)
				}
			}
			run(t, p, wanted, rapid.SampledFrom([]int64{1, 500, 0}).Draw(t, "maxBytes"))
			all := current(log, p.End, allKeys)
			for _, c := range wanted {
				got := c.Visible(snapshots[slices.Index(p.Chunks, c)]).IDs(c.From, min(c.End, p.End))
				slices.Sort(got)
				want := slices.DeleteFunc(slices.Clone(all), func(offset int64) bool { return offset < c.From || offset >= c.End })
				if !slices.Equal(got, want) {
					t.Fatalf("offsets %d to %d, as of %d: %v, want %v", c.From, c.End, p.End, got, want)
				}
			}
			if again, err := p.Plan(t.Context(), wanted); err != nil || again.Offsets() != 0 {
				t.Fatalf("the same search would compare %d offsets again: %v", again.Offsets(), err)
			}
		}
	})
}

func run(t *rapid.T, p *latest.Partition, wanted []*latest.Chunk, maxBytes int64) {
	memory := budget.NewPool("memory", 1<<30).Meter("")
	defer memory.Release()
	pass, err := p.Plan(t.Context(), wanted)
	if err == nil {
		pass.MaxBytes = maxBytes
		err = pass.Run(t.Context(), memory)
	}
	if err != nil {
		t.Fatal(err)
	}
}
