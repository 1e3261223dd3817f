package indexer

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/chronik-stream/chronik/index/chunk"
	"github.com/chronik-stream/chronik/index/latest"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/index/segment"
	"github.com/chronik-stream/chronik/wire/serde/schemaid"
)

// The reasons why a chunk cannot be trusted, as formats for its first and last offset.
const (
	StaleSchemas  = "offsets %d to %d are being indexed again, because a schema that they name was added or deleted"
	EarlierConfig = "offsets %d to %d are still indexed by an earlier config of the topic"
)

// Versions is a view of a partition whose records may replace each other; see package latest. Its user sets End.
type Versions struct {
	latest.Partition
	Flaws        []Flaw
	LacksSchemas bool // some keys could not be decoded
	Tiered       bool // reading a chunk may wait for a download

	shard *Shard
	byEnd map[int64]*VersionedChunk
	// basis names the configs and flaws of the index. The results of a pass hold as long as it stays the same.
	basis      string
	rebuilding bool // so the basis is about to change
}

// Flaw is a range of offsets that may have versions which the index lacks.
type Flaw struct {
	chunk.Range
	Reason string // a format for the first and last offset
}

// VersionedChunk keeps a local chunk open, so that a search reads the segments that its pass has read.
type VersionedChunk struct {
	latest.Chunk
	Snapshot *segment.Snapshot // nil in tiered storage, and until it is needed
}

// served is a chunk of either kind, as far as versions depend on it.
type served struct {
	chunk.Range
	part   *chunk.Part
	stored *StoredChunk

	hasIDs  bool
	omitted chunk.Range // records that may be versions, and are not in the index
	doubt   string      // why its keys may not be comparable with those of other chunks
	faults  schemaid.Faults
}

// servedChunks lists the chunks that serve a partition, in ascending order. cover may be nil.
func servedChunks(view *chunk.View, cover *Cover, keyForm string) (all []served) {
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
			c.doubt = StaleSchemas
		} else if p.Mapping.Config().KeyForm() != keyForm {
			c.doubt = EarlierConfig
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
				c.doubt = StaleSchemas
			} else if s.Keys != keyForm {
				c.doubt = EarlierConfig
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

// Truncations returns a number that rises before and after each truncation of the index. As long as it stays the same, an offset
// stands for the same record.
func (s *Shard) Truncations() int64 { return s.truncations.Load() }

// Versions returns nil if a view of all chunks has no versions. cover may be nil. truncations is Truncations from before the view
// was made. The caller closes the result before it releases the view.
func (s *Shard) Versions(view *chunk.View, cover *Cover, truncations int64) *Versions {
	config := s.Partition().Config
	chunks := servedChunks(view, cover, config.KeyForm())
	if !config.HasVersions() && !slices.ContainsFunc(chunks, func(c served) bool { return c.hasIDs }) {
		return nil
	}
	v := &Versions{shard: s, byEnd: map[int64]*VersionedChunk{}}
	v.Number, v.AllKeys = s.id.Partition, config.Latest
	missing := view.Missing
	if cover != nil {
		missing = cover.Missing
	}
	for _, gap := range missing {
		v.Flaws, v.rebuilding = append(v.Flaws, Flaw{gap.Range, "offsets %d to %d are being indexed again"}), true
	}
	basis := fmt.Append(nil, config.Latest, config.KeyForm())
	for _, c := range chunks {
		if c.doubt != "" {
			v.Flaws, v.rebuilding = append(v.Flaws, Flaw{c.Range, c.doubt}), true
		}
		if c.omitted.From < c.omitted.End {
			v.Flaws = append(v.Flaws, Flaw{c.omitted, "records among offsets %d to %d could not be indexed"})
		}
		if c.faults.Lacks&schemaid.Keys != 0 {
			basis = fmt.Append(basis, c.From, ";")
			v.LacksSchemas = true
		}
		v.add(c)
	}
	for _, flaw := range v.Flaws {
		basis = fmt.Append(basis, flaw.End, flaw.Reason)
	}
	v.basis = string(basis)
	v.Cache = s.cacheFor(fmt.Sprint(truncations, v.basis))
	return v
}

// cacheFor returns the results of the shard's passes. Another generation than last time gets an empty cache.
func (s *Shard) cacheFor(generation string) *latest.Cache {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.latest == nil || s.generation != generation {
		s.latest, s.generation = new(latest.Cache), generation
	}
	return s.latest
}

// EndingAt returns the chunk that serves the offsets below end.
func (v *Versions) EndingAt(end int64) *VersionedChunk { return v.byEnd[end] }

// Close closes the snapshots that passes have opened.
func (v *Versions) Close() {
	for _, c := range v.byEnd {
		if c.Snapshot != nil {
			c.Snapshot.Close()
		}
	}
}

func (v *Versions) add(s served) {
	c := &VersionedChunk{Chunk: latest.Chunk{From: s.From, End: s.End, HasIDs: s.hasIDs}}
	v.Chunks = append(v.Chunks, &c.Chunk)
	v.byEnd[s.End] = c
	if s.stored != nil {
		v.Tiered = true
		c.Read = func(ctx context.Context, use func(*segment.Snapshot) error) error {
			return v.readStored(ctx, s.stored, use)
		}
		return
	}
	c.Read = func(ctx context.Context, use func(*segment.Snapshot) error) (err error) {
		if err := ctx.Err(); err != nil {
			return err
		}
		if c.Snapshot == nil {
			c.Snapshot, err = s.part.Open(ctx)
		}
		if err != nil {
			return err
		}
		return use(c.Snapshot)
	}
}

func (v *Versions) readStored(ctx context.Context, stored *StoredChunk, use func(*segment.Snapshot) error) error {
	part, release, err := v.shard.OpenStored(ctx, stored, func(wait func()) { wait() })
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
