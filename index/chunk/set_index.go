package chunk

import (
	"context"
	"errors"
	"fmt"

	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/wire/serde/schemaid"
)

// Batch is the input of one Index call: the searchable records in [From, To), in order.
type Batch struct {
	From    int64 // Set.Next, or where a range of Pending begins
	To      int64
	Records []mapping.Record // offsets may have gaps

	Epoch      int32 // leader epoch of all the records, or -1
	LastStable int64
	Border     bool // a log segment ends at To, so the chunk may end too
	Backlog    bool // it is a large batch, and more of them follow at once

	// Omitted covers the records in [From, To) that the caller could not read within its memory budget. A search that
	// could match them is incomplete.
	Omitted Range
	// Memory accounts for documents until they are written. A record that can never fit is abridged. If one does not fit
	// now, Index fails after committing the records before it. nil means no limit.
	Memory *budget.Meter
	// Schemas records what the schema IDs in the records resolved to when they were decoded.
	Schemas schemaid.Uses
}

// Indexed is the result of indexing a batch.
type Indexed struct {
	Docs     int
	Skipped  mapping.Skipped
	Poisoned int // records for which no document could be built
	TooLarge int // records that were abridged or omitted because they can never fit into Batch.Memory
}

// Index adds a batch. The batch is searchable when Index returns, and reaches the disk some time later. If Index fails,
// the index may have rolled back to its state on disk: wait a while, then check Next and Pending again.
func (s *Set) Index(ctx context.Context, b Batch) (Indexed, error) {
	if err := s.begin(ctx); err != nil {
		return Indexed{}, err
	}
	defer s.writer.leave()
	c := s.at(b.From)
	if c == nil || b.To < b.From {
		return Indexed{}, fmt.Errorf("%w: [%d, %d) where that is %d", ErrNotNext, b.From, b.To, s.Next())
	}
	if err := c.gate.enter(ctx); err != nil {
		return Indexed{}, err
	}
	defer c.gate.leave()
	if c.retired() {
		if err := s.roll(c); err != nil {
			return Indexed{}, err
		}
		c = s.at(b.From)
		if c == nil {
			return Indexed{}, ErrNotNext
		}
		if err := c.gate.enter(ctx); err != nil {
			return Indexed{}, err
		}
		defer c.gate.leave()
	}
	done, err := c.index(ctx, b)
	if isDamaged(err) {
		c.quarantine("open", err)
	}
	if err == nil && c.full(b.Border) {
		err = s.roll(c)
	}
	return done, err
}

// at returns the only chunk that continues at offset.
func (s *Set) at(offset int64) *chunk {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := len(s.row) - 1; i >= 0; i-- {
		if c := s.row[i]; !c.completeLocked() && !c.dropped && c.state.Next == offset {
			return c
		}
	}
	return nil
}

// index builds documents from the records and commits them. The caller holds the gate.
func (c *chunk) index(ctx context.Context, b Batch) (Indexed, error) {
	h, err := c.writable(ctx)
	if err != nil {
		return Indexed{}, err
	}
	c.set.mu.Lock()
	next, end := c.state.Next, c.end
	c.set.mu.Unlock()
	if next != b.From || b.To > end {
		return Indexed{}, fmt.Errorf("%w: [%d, %d) for [%d, %d)", ErrNotNext, b.From, b.To, next, end)
	}
	if b.Backlog {
		h.merges.set(backlogDelay)
	} else if len(b.Records) > 0 {
		h.merges.set(0)
	}
	c.makeBuilder()
	var done Indexed
	for first := true; first || len(b.Records) > 0; first = false {
		b, err = c.commit(ctx, h, b, &done)
		if err != nil {
			return done, err
		}
	}
	return done, nil
}

// A piece is the part of a batch that is converted to documents at once. Until they are written, documents take about
// 12 times the memory of ordinary records, and hundreds of times that of unusual ones.
const (
	pieceRecords = 10_000
	pieceBytes   = 6 << 20
	pieceMemory  = 64 << 20
)

// commit adds the first piece of b, whose documents and checkpoint are written together, and returns the rest.
func (c *chunk) commit(ctx context.Context, h *handle, b Batch, done *Indexed) (rest Batch, err error) {
	s, began := c.set, c.set.opt.Now()
	s.mu.Lock()
	st := c.state.clone()
	s.mu.Unlock()
	defer b.Memory.Rewind(b.Memory.Used())
	var part Indexed
	before := st.InputBytes
	batch, n, err := c.fill(&b, &st, &part)
	if err != nil {
		return b, err
	}
	rest = b
	rest.Records = b.Records[n:]
	if len(rest.Records) > 0 {
		b.To, rest.From = rest.Records[0].Offset, rest.Records[0].Offset
	}
	st.Docs += int64(part.Docs)
	st.advance(&b)
	st.Learned = c.builder.Learned()
	if err := c.apply(ctx, h, batch, st, c.careful); err != nil {
		return b, err
	}
	c.careful = false
	skipped := 0
	for i, n := range part.Skipped {
		done.Skipped[i] += n
		skipped += n
	}
	done.Docs += part.Docs
	done.Poisoned += part.Poisoned
	done.TooLarge += part.TooLarge
	retained := c.builder.Retained()
	s.count(func(total *Stats) {
		c.retained = retained
		total.Batches++
		total.Indexed += int64(part.Docs)
		total.Poisoned += int64(part.Poisoned)
		total.Skipped += int64(skipped)
		total.InputBytes += st.InputBytes - before
		total.BatchTime += s.opt.Now().Sub(began)
	})
	return rest, nil
}

func size(r *mapping.Record) int64 {
	n := len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		n += len(h.Name) + len(h.Value)
	}
	return int64(n)
}

// full reports whether c should end at its current offset. A chunk that replaces another ends where that one did.
func (c *chunk) full(border bool) bool {
	s := c.set
	s.mu.Lock()
	defer s.mu.Unlock()
	if c.old != nil || c.completeLocked() {
		return false
	}
	return c.state.Docs >= s.opt.MaxDocs || c.state.InputBytes >= s.opt.MaxBytes ||
		border && (c.state.Docs >= s.opt.RollDocs || c.state.InputBytes >= s.opt.RollBytes)
}

// retired reports whether c is the last chunk and the next one will be built differently.
func (c *chunk) retired() bool {
	c.set.mu.Lock()
	defer c.set.mu.Unlock()
	return c.retiredLocked()
}

func (c *chunk) retiredLocked() bool {
	return c.end == openEnd && !c.dropped && (c.mapping.String() != c.set.mapping.String() || c.outdatedLocked())
}

// roll ends c at its current offset and adds a new chunk after it. The caller holds the gate. After a crash between the
// two steps, Open uses the new chunk's base as the end of c.
func (s *Set) roll(c *chunk) error {
	s.mu.Lock()
	at, end := c.state.Next, c.end
	s.mu.Unlock()
	next := s.newChunk(at, end)
	if err := next.create(); err != nil {
		return errors.Join(err, removeAll(next))
	}
	s.opt.AtStep("roll: next made")
	if at == c.base { // the chunk is empty
		s.replace(c, next)
		return s.discard(c)
	}
	if err := c.rewrite(func() { c.end = at }); err != nil {
		return errors.Join(err, removeAll(next))
	}
	s.replace(c, c, next)
	return nil
}

// replace replaces c in the list with others, if c is there.
func (s *Set) replace(c *chunk, others ...*chunk) (done bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var row []*chunk // a new slice, because views and callers may be reading the old one
	for _, r := range s.row {
		if r == c {
			row, done = append(row, others...), true
		} else {
			row = append(row, r)
		}
	}
	s.row = row
	return done
}
