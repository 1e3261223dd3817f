package chunk

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"weak"

	"github.com/blevesearch/bleve/v2/index/scorch"
	index "github.com/blevesearch/bleve_index_api"

	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/index/segment"
	"github.com/chronik-stream/chronik/wire/serde/schemaid"
)

// Info describes a chunk without opening it.
type Info struct {
	Base, End  int64 // it covers all of [Base, End)
	Sealed     bool  // End is final, and the chunk can only lose documents
	Checkpoint Checkpoint
	Docs       int64
	InputBytes int64
	Omitted    Range            // covers the records that were left out of the index; see Batch.Omitted
	Omission   mapping.Omission // of the records in Omitted
	// StaleSchemas means that schemas that its records refer to were added or removed. The chunk is then rebuilt.
	StaleSchemas bool
	// Decoding has the parts of its records that were not decoded, or perhaps wrongly.
	Decoding schemaid.Faults

	// The inclusive range of its documents' timestamps, in Unix ms, ignoring documents without one. Min is greater than
	// Max if there are none. Untimed means that at least one document has no timestamp.
	MinTimestamp, MaxTimestamp int64
	Untimed                    bool
	EventTimes                 mapping.TimeSpan // the same range for @timestamp

	Fields  map[string]mapping.FieldCount // counts all documents that were ever added; must not be modified
	Mapping *mapping.Mapping              // the layout of its documents, with learned fields
}

// HasIDs reports whether any of its records was written with an _id.
func (i *Info) HasIDs() bool { return i.Fields[mapping.IdentifiedField].Docs > 0 }

// View is a stable set of chunks, which stay readable until Release even if the set changes. A part that is opened later
// may lack documents that were deleted in between.
type View struct {
	Parts   []*Part // newest first
	Missing []Gap   // unindexed ranges below Next within the requested range, newest first

	set  *Set
	once sync.Once
}

// Part is one chunk of a View.
type Part struct {
	Info

	chunk  *chunk
	reader index.IndexReader // for an unsealed chunk: its snapshot from when the view was made

	remote func(context.Context) (*segment.Snapshot, error) // instead of chunk, for one from tiered storage
}

// Acquire returns a view of the chunks that overlap [from, end). Parts may hold offsets outside that range.
func (s *Set) Acquire(from, end int64) (*View, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return nil, ErrClosed
	}
	v := &View{set: s}
	for i := len(s.row) - 1; i >= 0; i-- {
		c := s.row[i]
		if c.old != nil {
			c = c.old
		}
		if c.end <= from || c.base >= end || c.dropped {
			continue
		}
		p := c.partLocked()
		if p.End > from && p.End > p.Base {
			c.refs++
			v.Parts = append(v.Parts, p)
		} else if p.reader != nil {
			p.reader.Close()
		}
		if c.end != openEnd && p.End < c.end {
			if gap := (Range{max(p.End, from), min(c.end, end)}); gap.From < gap.End {
				v.Missing = append(v.Missing, c.gapLocked(gap))
			}
		}
	}
	return v, nil
}

// partLocked describes c. For an unsealed chunk it takes a reader now, because the next batch may arrive before the part
// is opened.
func (c *chunk) partLocked() *Part {
	p := &Part{chunk: c}
	st := c.state
	if c.handle != nil && !c.sealedLocked() {
		if r, err := c.handle.reader(); err == nil {
			if found, err := contentOf(r, c.decodeLocked); err == nil && !found.none {
				p.reader, st = r, found.state
				c.usedAt = c.set.opt.Now()
			} else {
				r.Close()
			}
		}
	}
	p.describe(st, c.mappingLocked(&st), c.end, c.sealedLocked())
	return p
}

// mappingLocked returns the mapping of c with learned fields. Views share it until the next garbage collection: it is
// slow to build, and too large to keep for each chunk.
func (c *chunk) mappingLocked(st *state) *mapping.Mapping {
	m, served := c.viewed.Value(), c.servedByLocked(st)
	if m == nil || m.String() != served.String() || !slices.Equal(m.Learned(), st.Learned) {
		m = served.With(st.Learned)
		c.viewed = weak.Make(m)
	}
	return m
}

func (p *Part) describe(st state, m *mapping.Mapping, end int64, sealed bool) {
	c := p.chunk
	p.Info = Info{
		Base: max(c.base, st.Low), End: min(st.Next, end), Sealed: sealed, Omitted: st.Omitted, Omission: st.Omission,
		Checkpoint: st.Checkpoint, StaleSchemas: c.decodedOtherwise(&st.extent), Decoding: st.Schemas.Faults,
		Docs: st.Docs, InputBytes: st.InputBytes,
		MinTimestamp: st.MinTimestamp, MaxTimestamp: st.MaxTimestamp, Untimed: st.Untimed,
		EventTimes: st.EventTimes, Fields: st.Fields, Mapping: m,
	}
}

// decodeLocked is a cached decodeState, because there are many views between two batches.
func (c *chunk) decodeLocked(raw []byte) (state, error) {
	if c.seen == nil || !bytes.Equal(raw, c.seen.raw) {
		st, err := decodeState(raw)
		if err != nil {
			return st, err
		}
		c.seen = &decoded{bytes.Clone(raw), st}
	}
	return c.seen.state, nil
}

// decoded is a state and its encoded form. Views share it, so it is immutable.
type decoded struct {
	raw   []byte
	state state
}

// Open returns a snapshot, which the caller must close. Do not call Open after Release. It may have to open the chunk
// first. An error affects only this chunk, and a corrupt chunk is scheduled for a rebuild. Undetected corruption in a
// segment may make a read panic or fault in mapped memory, so use it under recover, with debug.SetPanicOnFault.
// A page that is found corrupt makes it panic with an segment.LoadError.
func (p *Part) Open(ctx context.Context) (*segment.Snapshot, error) {
	if p.remote != nil {
		return p.remote(ctx)
	}
	if p.reader == nil && p.Sealed {
		if s := p.chunk.readPaged(); s != nil {
			return s, nil
		}
	}
	r, err := p.openReader(ctx)
	if err != nil {
		return nil, err
	}
	s, err := segment.Of(r)
	if err != nil {
		return nil, errors.Join(err, r.Close())
	}
	return s, nil
}

func (p *Part) openReader(ctx context.Context) (index.IndexReader, error) {
	if p.reader != nil {
		p.reader.(*scorch.IndexSnapshot).AddRef() // Close releases it
		return p.reader, nil
	}
	r, err := p.chunk.read(ctx)
	if err == nil && !p.Sealed {
		err = p.reaches(r)
	}
	return r, err
}

// reaches updates Info to describe r, which may include batches added after the view was made. If r has less than the
// part promised, because the index failed and rolled back, it closes r.
func (p *Part) reaches(r index.IndexReader) error {
	found, err := contentOf(r, decodeState)
	if err == nil && (found.none || found.state.Next < p.End) {
		err = fmt.Errorf("chunk %s went back to %d", nameOf(p.chunk.base, p.chunk.n), found.state.Next)
	}
	if err != nil {
		r.Close()
		return err
	}
	if found.state.Next > p.Checkpoint.Next {
		p.describe(found.state, p.chunk.mapping.With(found.state.Learned), found.state.Next, false)
	}
	return nil
}

// Release releases the chunks. Readers that are still open stay valid.
func (v *View) Release() {
	v.once.Do(func() {
		for _, p := range v.Parts {
			if p.reader != nil {
				p.reader.Close()
			}
		}
		v.set.mu.Lock()
		defer v.set.mu.Unlock()
		for _, p := range v.Parts {
			p.chunk.refs--
			v.set.removeUnusedLocked(p.chunk)
		}
	})
}
