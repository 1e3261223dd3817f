package shard

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/chronik-stream/chronik/index/chunk"
	"github.com/chronik-stream/chronik/index/indexer"
	"github.com/chronik-stream/chronik/index/latest"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/index/message"
	"github.com/chronik-stream/chronik/index/segment"
	"github.com/chronik-stream/chronik/wire/serde/schemaid"
)

// versioned is a partition of an execution whose records may replace each other; see package latest.
type versioned struct {
	latest.Partition
	shard  *indexer.Shard
	view   *chunk.View
	tiered bool
	byEnd  map[int64]*versionedChunk

	// A pass may outlive the execution, and use its view and snapshots.
	passes  sync.WaitGroup
	running bool // the execution has stopped waiting for a pass, so it must not touch the chunks again
	failed  error
}

// versionedChunk keeps a local chunk open, so that the search reads the segments that the pass has read.
type versionedChunk struct {
	latest.Chunk
	snapshot *segment.Snapshot // nil in tiered storage, and until it is needed
}

// served is a chunk of either kind, as far as versions depend on it.
type served struct {
	chunk.Range
	part   *chunk.Part
	stored *indexer.StoredChunk

	hasIDs  bool
	omitted chunk.Range // records that may be versions, and are not in the index
	doubt   string      // why its keys may not be comparable with those of other chunks
	faults  schemaid.Faults
}

// servedChunks lists the chunks that serve a partition, in ascending order. cover may be nil.
func servedChunks(view *chunk.View, cover *indexer.Cover, keyForm string) (all []served) {
	whole := func(r chunk.Range, lacks mapping.Omission) chunk.Range {
		if lacks.Paths != nil { // an abridged record has its key
			return chunk.Range{}
		}
		return r
	}
	for _, p := range view.Parts {
		c := served{Range: chunk.Range{From: p.Base, End: p.End}, part: p, faults: p.Decoding}
		c.hasIDs, c.omitted = p.HasIDs(), whole(p.Omitted, p.Omission)
		if p.StaleSchemas {
			c.doubt = staleSchemas
		} else if p.Mapping.Config().KeyForm() != keyForm {
			c.doubt = earlierConfig
		}
		if cover != nil {
			from, needed := cover.Local[p]
			if !needed {
				continue
			}
			c.From = max(c.From, from)
		}
		all = append(all, c)
	}
	if cover != nil {
		for _, s := range cover.Stored {
			c := served{Range: chunk.Range{From: s.From, End: s.End}, stored: s.StoredChunk, hasIDs: s.HasIDs}
			c.omitted = whole(s.Omitted, s.Omission)
			if s.StaleSchemas {
				c.doubt = staleSchemas
			} else if s.Keys != keyForm {
				c.doubt = earlierConfig
			}
			if s.Schemas != nil {
				c.faults = s.Schemas.Faults
			}
			all = append(all, c)
		}
	}
	slices.SortFunc(all, func(a, b served) int { return cmp.Compare(a.From, b.From) })
	return all
}

// state is a partition of which a search shows the documents as they were at an offset.
type state struct {
	shard *indexer.Shard
	end   int64
	of    int // an index into execution.parts
}

// checkCompaction fails the partitions whose log has been compacted beyond the offsets of the search: a version that it needs may have been
// removed for a later one that it does not see. It must be called after the search, because compaction goes on meanwhile.
func (e *execution) checkCompaction() {
	for _, s := range e.states {
		if to := s.shard.Partition().Replica.Log().CompactedTo(); to > s.end {
			e.parts[s.of].Fail("this search sees the offsets below %d, and compaction has replaced versions by those below %d: search again, "+
				"with a new scroll or point in time. min.compaction.lag.ms keeps versions for longer", s.end, to)
		}
	}
}

// addVersions makes the chunks of a partition leave out the records that are replaced, and takes over the view. It returns false if the
// partition has no versions. It records in f if the index lacks records that may replace some. truncations is Shard.Truncations from
// before the view was made.
func (e *execution) addVersions(
	f *message.PartitionResult, tasks []*chunkTask, view *chunk.View, cover *indexer.Cover, missing []chunk.Gap, truncations int64,
) bool {
	first := tasks[0]
	config := first.from.Partition().Config
	chunks := servedChunks(view, cover, config.KeyForm())
	if !config.HasVersions() && !slices.ContainsFunc(chunks, func(c served) bool { return c.hasIDs }) {
		return false
	}
	oldest := f.End
	for _, p := range tasks {
		oldest = min(oldest, p.info.Base)
	}
	h := &versioned{shard: first.from, view: view, byEnd: map[int64]*versionedChunk{}}
	h.Number, h.AllKeys, h.End = first.info.Partition, config.Latest, first.plan.End(first.info.Partition, f.End)

	// What the cache has holds as long as the index has the same flaws.
	generation := fmt.Append(nil, truncations, config.Latest, config.KeyForm())
	flaw := func(r chunk.Range, reason string) {
		generation = fmt.Append(generation, r.End, reason)
		if r.End > oldest && r.From < h.End {
			f.Fail(reason+", and may replace documents that this search has found", r.From, r.End-1)
		}
	}
	for _, gap := range missing {
		flaw(gap.Range, "offsets %d to %d are being indexed again")
	}
	for _, c := range chunks {
		if c.doubt != "" {
			flaw(c.Range, c.doubt)
		}
		if c.omitted.From < c.omitted.End {
			flaw(c.omitted, "records among offsets %d to %d could not be indexed")
		}
		if c.faults.Lacks&schemaid.Keys != 0 {
			generation = fmt.Append(generation, c.From)
			f.LacksSchemas = true
		}
		h.add(c)
	}
	h.Cache = h.shard.Latest(string(generation))
	for _, p := range tasks {
		p.versioned, p.info.Limit = h, p.info.End
	}
	e.versioned = append(e.versioned, h)
	return true
}

func (h *versioned) add(s served) {
	c := &versionedChunk{Chunk: latest.Chunk{From: s.From, End: s.End, HasIDs: s.hasIDs}}
	h.Chunks = append(h.Chunks, &c.Chunk)
	h.byEnd[s.End] = c
	if s.stored != nil {
		h.tiered = true
		c.Read = func(ctx context.Context, use func(*segment.Snapshot) error) error {
			return h.readStored(ctx, s.stored, use)
		}
		return
	}
	c.Read = func(ctx context.Context, use func(*segment.Snapshot) error) (err error) {
		if err := ctx.Err(); err != nil {
			return err
		}
		if c.snapshot == nil {
			c.snapshot, err = s.part.Open(ctx)
		}
		if err != nil {
			return err
		}
		return use(c.snapshot)
	}
}

func (h *versioned) readStored(ctx context.Context, stored *indexer.StoredChunk, use func(*segment.Snapshot) error) error {
	part, release, err := h.shard.OpenStored(ctx, stored, func(wait func()) { wait() })
	if err != nil {
		return err
	}
	defer release()
	snapshot, err := part.Open(ctx)
	if err != nil {
		return err
	}
	defer snapshot.Close()
	return use(snapshot)
}
