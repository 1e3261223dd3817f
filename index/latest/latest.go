// Package latest decides which records of a partition a search leaves out, because they are not the current state of a
// document.
//
// A version is a record that was written with an _id, which is its key. Under search.latest, every record with a key is one.
// A search that sees the offsets below some end leaves out:
//
//   - each record for whose key there is a later version below that end,
//   - a record without an _id whose PARTITION-OFFSET is the id of such a version, and
//   - each version that is a tombstone.
//
// The chunks do not store this. It follows from their key columns, so it is right after whatever happens to an index, and
// for chunks in tiered storage, which cannot be changed. A pass compares the versions that are new since the previous one
// with the dictionaries of the chunks that are needed, and a Cache keeps the result. The indexer runs the long passes and
// saves the Cache, and a search runs the short ones.
//
//	offset    0  1  2  3  4          end=3 leaves out 0
//	key       a  b  a  b  c          end=5 leaves out 0, 1 and 3
//	value     1  1  2  -  1
//
// A Pass has one chunk open at a time, because the cache of tiered storage may have room for no more. It goes from the
// newest chunk to the oldest, with a sorted list of the keys that it has met. Whenever that list is full, it applies it to
// all remaining chunks and empties it, so its memory is bounded.
package latest

import (
	"context"
	"math"
	"slices"

	"github.com/chronik-stream/chronik/index/segment"
	"github.com/chronik-stream/chronik/internal/base/budget"
)

// Partition is the index of a partition as one search sees it. It is for one goroutine at a time.
type Partition struct {
	Number  int32
	Chunks  []*Chunk // ascending, and without overlaps
	End     int64    // versions from here on hide nothing
	AllKeys bool     // search.latest
	Cache   *Cache
}

// Chunk serves the offsets [From, End).
type Chunk struct {
	From, End int64
	HasIDs    bool // some of its records were written with an _id
	// Read passes a snapshot to use. It must have the same segments each time.
	Read func(ctx context.Context, use func(*segment.Snapshot) error) error

	hidden []hidden // by segment
}

// Visible returns a snapshot of c without the records that are left out. A Pass for c must have run.
func (c *Chunk) Visible(s *segment.Snapshot) *segment.Snapshot {
	sets := make([]segment.Bits, len(c.hidden))
	for i := range c.hidden {
		sets[i] = c.hidden[i].docs
	}
	return s.Without(sets)
}

// Pass is the work that some chunks need before they can be searched.
type Pass struct {
	*Partition
	// MaxBytes bounds the list of keys. Zero selects the default.
	MaxBytes int64

	targets []*Chunk // ascending; those that the Cache had no answer for
	from    int64    // the versions below it are in the answers that it had

	memory  *budget.Meter
	later   versions // those that were met and are not applied to all targets yet
	offsets []int64  // scratch, by the ordinal of a key
	keys    []uint32 // scratch, by document
}

// Plan gives the wanted chunks what the Cache knows, and returns the remaining work.
func (p *Partition) Plan(ctx context.Context, wanted []*Chunk) (*Pass, error) {
	pass := &Pass{Partition: p, from: math.MaxInt64}
	for _, c := range p.Chunks {
		if !slices.Contains(wanted, c) {
			continue
		}
		err := c.Read(ctx, func(s *segment.Snapshot) error {
			c.hidden = make([]hidden, s.Segments())
			for i := range c.hidden {
				one, _ := s.Segment(i)
				c.hidden[i] = p.Cache.best(one, c.From, p.End)
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
		from := p.End
		for _, h := range c.hidden {
			from = min(from, h.until)
		}
		if from < p.End {
			pass.targets, pass.from = append(pass.targets, c), min(pass.from, from)
		}
	}
	return pass, nil
}

// Offsets returns how many offsets the pass reads versions from, as a measure of its cost.
func (p *Pass) Offsets() int64 { return max(p.End-p.from, 0) }

const (
	// defaultMaxBytes holds three million UUIDs.
	defaultMaxBytes = 128 << 20
	// listsInMemory allows for the two lists that are merged, the result, and the scratch space.
	listsInMemory = 6
)

// Run completes the wanted chunks. Those that it has finished are in the Cache even if it fails.
func (p *Pass) Run(ctx context.Context, memory *budget.Meter) error {
	p.memory = memory
	if p.MaxBytes == 0 {
		p.MaxBytes = min(defaultMaxBytes, memory.Most()/listsInMemory)
	}
	for _, c := range slices.Backward(p.Chunks) {
		if len(p.targets) == 0 {
			break
		}
		if err := p.visit(ctx, c); err != nil {
			return err
		}
		if p.later.bytes() < p.MaxBytes {
			continue
		}
		for _, earlier := range p.targets {
			err := earlier.Read(ctx, func(s *segment.Snapshot) error { return p.apply(earlier, s) })
			if err != nil {
				return err
			}
		}
		p.memory.Sub(p.later.bytes())
		p.later = versions{}
	}
	return nil
}

// visit adds the versions of c to the list, and completes c if it is a target.
func (p *Pass) visit(ctx context.Context, c *Chunk) error {
	from, end := max(c.From, p.from), min(c.End, p.End)
	isSource := (p.AllKeys || c.HasIDs) && from < end
	isTarget := c == p.targets[len(p.targets)-1]
	if !isSource && !isTarget {
		return nil
	}
	return c.Read(ctx, func(s *segment.Snapshot) error {
		if isSource {
			if err := p.collect(s, from, end); err != nil {
				return err
			}
		}
		if !isTarget {
			return nil
		}
		if err := p.apply(c, s); err != nil {
			return err
		}
		for i := range c.hidden {
			one, _ := s.Segment(i)
			p.hideTombstones(one, &c.hidden[i])
		}
		p.Cache.store(c, p.Chunks[0].From, p.End)
		p.targets = p.targets[:len(p.targets)-1]
		return nil
	})
}
