package indexer

import (
	"cmp"
	"context"
	"errors"
	"io"
	"math"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/chronik-stream/chronik/index/chunk"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/partition/tier"
)

// Cover specifies which chunk serves each offset of a tiered partition. Each offset has at most one.
type Cover struct {
	Local   map[*chunk.Part]int64 // the parts of a view that are needed, each from an offset on
	Stored  []CoveredBy
	Missing []chunk.Gap
	Err     error // why the list of stored chunks may be out of date
	// Kept is the end of the stored chunks of another layout, while the feature level keeps them from being replaced.
	Kept int64
}

// CoveredBy is a stored chunk that serves searches from an offset on.
type CoveredBy struct {
	From         int64
	StaleSchemas bool // see chunk.Info
	*StoredChunk
}

// Cover completes a view of all local chunks with those in tiered storage. It is nil for a partition that has no
// records there. It does no I/O.
func (s *Shard) Cover(view *chunk.View) *Cover {
	p, ok := s.tiered()
	if !ok {
		return nil
	}
	set := s.index()
	a, err := s.refresh(p) // after the view was made, so it includes every chunk that was dropped before
	c := cover(view, a.chunks, set.Current(), set.Gap, chunk.Range{From: s.origin(set, a, p), End: set.Start()})
	for i := range c.Stored {
		c.Stored[i].StaleSchemas = set.StaleSchemas(&c.Stored[i].Summary)
	}
	for i := range a.chunks {
		if stored := &a.chunks[i].Summary; !stored.Readable() && !s.keeper.opt.Upgraded() {
			c.Kept = max(c.Kept, stored.End)
		}
	}
	c.Err = err
	return c
}

// awaitsUpgrade reports whether searches lack records in tiered storage until the feature level is raised.
func (s *Shard) awaitsUpgrade() bool {
	p, ok := s.tiered()
	if !ok || s.keeper.opt.Upgraded() {
		return false
	}
	a, _ := s.refresh(p) // a later call has the list that this one has to download
	return a.unreadableIn(chunk.Range{From: p.Head().Start, End: s.index().Start()})
}

// unreadableIn reports whether a stored chunk of another layout has some of the offsets.
func (a *archive) unreadableIn(offsets chunk.Range) bool {
	return slices.ContainsFunc(a.chunks, func(c StoredChunk) bool {
		return !c.Summary.Readable() && max(c.Summary.Base, offsets.From) < min(c.Summary.End, offsets.End)
	})
}

// Downloading returns a channel that is closed once Cover has the newest list of stored chunks, or has failed to get
// it. It is nil if there is nothing to wait for.
func (s *Shard) Downloading() <-chan struct{} {
	if p, ok := s.tiered(); ok {
		_, err := s.refresh(p)
		if pending, ok := errors.AsType[*tier.Pending](err); ok {
			return pending.Done.Done()
		}
	}
	return nil
}

// cover chooses chunks from needed.From on. It prefers a sealed local chunk, then a current stored one, then another
// stored one that is readable. Offsets below needed.End without a chunk are missing.
func cover(
	view *chunk.View, stored []StoredChunk, isCurrent func(*chunk.Summary) bool, gapOf func(*chunk.Summary) chunk.Gap, needed chunk.Range,
) *Cover {
	var sealed, current, outdated, growing candidates
	for i, p := range slices.Backward(view.Parts) {
		choose(p.Sealed, &sealed, &growing).add(p.Base, p.End, i)
	}
	gaps := slices.DeleteFunc(slices.Clone(view.Missing), func(g chunk.Gap) bool { return g == chunk.Gap{Range: g.Range} })
	for i := range stored {
		if c := &stored[i].Summary; c.Readable() {
			choose(isCurrent(c), &current, &outdated).add(c.Base, c.End, i)
		} else {
			gaps = append(gaps, gapOf(c))
		}
	}
	slices.SortFunc(gaps, func(a, b chunk.Gap) int { return cmp.Compare(a.From, b.From) })
	for _, gap := range view.Missing {
		needed.End = max(needed.End, gap.End)
	}
	c, ranked := &Cover{Local: map[*chunk.Part]int64{}}, []*candidates{&sealed, &current, &outdated, &growing}
	for at := needed.From; ; {
		if i := slices.IndexFunc(ranked, func(l *candidates) bool { return l.covers(at) }); i >= 0 {
			if l := ranked[i]; l == &sealed || l == &growing {
				c.Local[view.Parts[l.best.index]] = at
			} else {
				c.Stored = append(c.Stored, CoveredBy{From: at, StoredChunk: &stored[l.best.index]})
			}
			at = ranked[i].best.End
			continue
		}
		next := min(sealed.next(), current.next(), outdated.next(), growing.next())
		if next == math.MaxInt64 {
			next = needed.End
		}
		if next <= at {
			return c
		}
		c.Missing = append(c.Missing, split(chunk.Range{From: at, End: next}, gaps)...)
		at = next
	}
}

// split divides r into parts that have the times of the known gaps, which are sorted by From, and parts between those.
func split(r chunk.Range, known []chunk.Gap) (parts []chunk.Gap) {
	for _, g := range known {
		g.Range = chunk.Range{From: max(g.From, r.From), End: min(g.End, r.End)}
		if g.From >= g.End {
			continue
		}
		if r.From < g.From {
			parts = append(parts, chunk.Gap{Range: chunk.Range{From: r.From, End: g.From}})
		}
		parts = append(parts, g)
		r.From = g.End
	}
	if r.From < r.End {
		parts = append(parts, chunk.Gap{Range: r})
	}
	return parts
}

func choose(first bool, a, b *candidates) *candidates {
	if first {
		return a
	}
	return b
}

// candidates holds chunks sorted by their first offset. It must be queried with ascending offsets.
type candidates struct {
	ahead []candidate
	best  candidate // the chunk that ends last, among those that have begun
}

type candidate struct {
	chunk.Range
	index int
}

func (l *candidates) add(from, end int64, index int) {
	l.ahead = append(l.ahead, candidate{chunk.Range{From: from, End: end}, index})
}

func (l *candidates) covers(offset int64) bool {
	for ; len(l.ahead) > 0 && l.ahead[0].From <= offset; l.ahead = l.ahead[1:] {
		if l.ahead[0].End > l.best.End {
			l.best = l.ahead[0]
		}
	}
	return l.best.End > offset
}

func (l *candidates) next() int64 {
	if len(l.ahead) == 0 {
		return math.MaxInt64
	}
	return l.ahead[0].From
}

// HasOpen reports whether OpenStored would not have to wait.
func (s *Shard) HasOpen(c *StoredChunk) bool { return s.store().HasChunk(c.object) }

func (s *Shard) store() tier.Partition {
	return s.keeper.opt.Tier.Partition(s.Partition().Replica.Log().Ident())
}

// OpenStored opens a stored chunk in the node's cache, where it stays until release. It and the part's readers call aside
// to run each wait for a download.
func (s *Shard) OpenStored(
	ctx context.Context, c *StoredChunk, aside func(wait func()),
) (_ *chunk.Part, release func(), err error) {
	p, pool := s.store(), s.keeper.pool
	download := func(ctx context.Context, offset, length int64, read func(io.Reader) error) error {
		return p.ReadChunk(ctx, c.object, offset, length, read)
	}
	opened, release, err := p.OpenChunk(ctx, c.object, aside, func(ctx context.Context, path string) (io.Closer, error) {
		return pool.OpenRemote(ctx, path, &c.Summary, download)
	})
	if err != nil {
		return nil, nil, err
	}
	return opened.(*chunk.Remote).Part(aside), release, nil
}

// manyOffsets of one partition are read in large ranges, and fewer block by block.
const manyOffsets = 200

// Prefetch starts downloads of the tiered records at offsets into the cache. Errors are reported when the records are
// read.
func (s *Shard) Prefetch(ctx context.Context, downloads *errgroup.Group, offsets []int64) {
	p, ok := s.tiered()
	if !ok {
		return
	}
	local := s.Partition().Replica.Log().StartOffset()
	for _, offset := range offsets {
		if offset < local && ctx.Err() == nil {
			downloads.Go(func() error {
				view, _, _ := p.ReadWait(ctx, batchAt(offset, len(offsets) < manyOffsets))
				view.Release()
				return nil
			})
		}
	}
}

// batchAt returns the query for the batch that holds a committed record.
func batchAt(offset int64, single bool) tier.Query {
	return tier.Query{
		From: offset, Limit: offset + 1, AtLeastOne: true, Reader: log.Reader{Markers: true, Committed: true}, Single: single,
	}
}
