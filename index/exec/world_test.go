package exec

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/blevesearch/bleve/v2"
	"github.com/blevesearch/bleve/v2/index/scorch"
	"github.com/blevesearch/bleve/v2/index/scorch/mergeplan"
	index "github.com/blevesearch/bleve_index_api"
	zap "github.com/blevesearch/zapx/v17"
	"pgregory.net/rapid"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/exec/brute"
	"github.com/chronik-stream/chronik/index/invert"
	"github.com/chronik-stream/chronik/index/inverted"
	"github.com/chronik-stream/chronik/index/schema"
)

func testMapping(t rapid.TB, fields string) *schema.Mapping {
	t.Helper()
	config, err := schema.ParseConfig(map[string]string{schema.KeyFields: fields, schema.KeyHeaders: "true"})
	if err != nil {
		t.Fatal(err)
	}
	return schema.NewMapping(config)
}

// cleanTB is a test, of rapid or of Go, that supports cleanup functions.
type cleanTB interface {
	rapid.TB
	Cleanup(func())
}

// storage is the form in which a chunk is stored. Each form is read differently.
type storage int

const (
	inMemory storage = iota
	onDisk           // in several segments
	sealed           // in one segment
	foreign          // in Bleve's own format, as release 0.1 wrote it
	sparse           // in tiered storage: each search gets only the bytes that it asks for
)

// storages is the list to choose from. Writing files is slow, so most chunks are in memory.
var storages = []storage{inMemory, sealed, inMemory, inMemory, onDisk, foreign, inMemory, sealed, sparse}

// openChunk indexes records in a few batches so that there are several segments, and deletes some. The chunk's storage
// depends on its content.
func openChunk(t cleanTB, m *schema.Mapping, info Info, records []*brute.Record, deleted []int64) *Chunk {
	t.Helper()
	return openStored(t, m, info, records, deleted, storages[(len(records)+len(deleted))%len(storages)])
}

func openStored(t cleanTB, m *schema.Mapping, info Info, records []*brute.Record, deleted []int64, how storage) *Chunk {
	t.Helper()
	var all []schema.Record
	for _, r := range records {
		all = append(all, r.Schema())
	}
	return openRecords(t, m, info, all, deleted, how)
}

func openRecords(t cleanTB, m *schema.Mapping, info Info, records []schema.Record, deleted []int64, how storage) *Chunk {
	t.Helper()
	dir := ""
	config := map[string]any{
		"unsafe_batch": true, "forceSegmentType": invert.Plugin{}.Type(), "forceSegmentVersion": inverted.Version,
	}
	if how == foreign {
		config["forceSegmentType"], config["forceSegmentVersion"] = "zap", zap.Version
	}
	if how != inMemory && how != foreign {
		var err error
		dir, err = os.MkdirTemp("", "chunk-")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { os.RemoveAll(dir) })
	}
	idx, err := bleve.NewUsing(dir, m.IndexMapping(), scorch.Name, scorch.Name, config)
	if err != nil {
		t.Fatal(err)
	}
	advanced, err := idx.Advanced()
	if err != nil {
		t.Fatal(err)
	}
	c := &Chunk{Info: info, Fields: map[string]schema.FieldCount{}}
	c.MinTimestamp, c.MaxTimestamp = 1<<62, -1
	builder := m.NewBuilder()
	for piece := range slices.Chunk(records, max(5, len(records)/8)) {
		if err := advanced.Batch(batchOf(t, builder, c, piece, how)); err != nil {
			t.Fatal(err)
		}
	}
	batch := idx.NewBatch()
	for _, offset := range deleted {
		batch.Delete(schema.OffsetTerm(offset))
	}
	if err := idx.Batch(batch); err != nil {
		t.Fatal(err)
	}
	if dir != "" {
		store(t, advanced.(*scorch.Scorch), how != onDisk)
	}
	c.Reader, err = advanced.Reader()
	if err != nil {
		t.Fatal(err)
	}
	c.Learned = builder.Learned()
	c.Record = func(_ context.Context, offset int64) (*schema.Record, error) {
		for i := range records {
			if records[i].Offset == offset {
				return new(records[i]), nil
			}
		}
		return nil, nil
	}
	reader := c.Reader
	t.Cleanup(func() {
		if err := errors.Join(reader.Close(), idx.Close()); err != nil {
			t.Error(err)
		}
	})
	if how == sparse {
		makeSparse(t, c)
	}
	return c
}

// batchOf builds the documents of records as package chunk does, and adds their times and fields to c.
func batchOf(t cleanTB, builder *schema.Builder, c *Chunk, records []schema.Record, how storage) *index.Batch {
	t.Helper()
	batch, direct := index.NewBatch(), invert.NewBatch()
	defer direct.Release()
	for _, r := range records {
		if r.Timestamp == schema.NoTimestamp {
			c.Untimed = true
		} else {
			c.MinTimestamp, c.MaxTimestamp = min(c.MinTimestamp, r.Timestamp), max(c.MaxTimestamp, r.Timestamp)
		}
		if how == foreign {
			document, _ := builder.Build(&r)
			document.VisitFields(func(f index.Field) { f.Analyze() })
			schema.Count(document, c.Fields)
			batch.Update(document)
		} else if _, err := builder.AddTo(direct, &r, nil); err != nil {
			t.Fatal(err)
		}
		if ms, ok := builder.EventTime(); ok {
			c.EventTimes.Add(ms)
		}
	}
	schema.CountBatch(direct, c.Fields)
	all, err := direct.Document()
	if err != nil {
		t.Fatal(err)
	}
	if all != nil {
		batch.Update(all)
	}
	return batch
}

// store waits until all segments are on disk, and merges them into one if whole.
func store(t cleanTB, s *scorch.Scorch, whole bool) {
	t.Helper()
	for range 1000 {
		r, err := s.Reader()
		if err != nil {
			t.Fatal(err)
		}
		segments := r.(*scorch.IndexSnapshot).Segments()
		stored := !slices.ContainsFunc(segments, func(s *scorch.SegmentSnapshot) bool { _, file := s.Segment().(*inverted.File); return !file })
		if err := r.Close(); err != nil {
			t.Fatal(err)
		}
		if stored && (!whole || len(segments) <= 1) {
			return
		}
		if stored {
			if err := s.ForceMerge(context.Background(), &mergeplan.SingleSegmentMergePlanOptions); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(time.Millisecond) // Bleve does not tell
	}
	t.Fatal("the index does not reach the disk")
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
func search(t rapid.TB, s *dsl.Search, m *schema.Mapping, chunks ...*Chunk) (*Plan, *Partial) {
	t.Helper()
	plan, found, err := trySearch(s, m, chunks...)
	if err != nil {
		t.Fatal(err)
	}
	return plan, found
}

func trySearch(s *dsl.Search, m *schema.Mapping, chunks ...*Chunk) (*Plan, *Partial, error) {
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
