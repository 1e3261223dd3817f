package chunk

import (
	index "github.com/blevesearch/bleve_index_api"

	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/index/segment/writer"
	"github.com/chronik-stream/chronik/internal/base/budget"
)

// makeBuilder creates the builder for c, with the fields of c's documents, unless c has one. The caller holds the gate.
func (c *chunk) makeBuilder() {
	if c.builder != nil {
		return
	}
	c.set.mu.Lock()
	learned := c.state.Learned
	c.set.mu.Unlock()
	c.builder = c.mapping.With(learned).NewBuilder()
}

// dropBuilder frees the builder. The caller holds the gate.
func (c *chunk) dropBuilder() {
	c.builder = nil
	c.set.mu.Lock()
	defer c.set.mu.Unlock()
	c.retained = 0
}

// fill builds the documents of one piece, and returns how many records it consumed: at least one, if b has any. A record
// that does not fit into the remaining memory starts the next piece.
func (c *chunk) fill(b *Batch, st *state, done *Indexed) (_ *index.Batch, n int, err error) {
	piece := writer.NewBatch()
	defer piece.Release()
	n, err = c.addRecords(piece, b, st, done)
	if err != nil {
		return nil, n, err
	}
	if st.Fields == nil {
		st.Fields = map[string]mapping.FieldCount{}
	}
	mapping.CountBatch(piece, st.Fields)
	st.TimeForm = c.config.TimeForm()
	batch := index.NewBatch()
	all, err := piece.Document()
	if all != nil {
		batch.Update(all)
	}
	return batch, n, err
}

// settleEvery is the number of records after which memory estimates are replaced with the batch's actual use. An
// estimate assumes that every term is new, so for log lines it is ten times too high.
const settleEvery = 64

func (c *chunk) addRecords(piece *writer.Batch, b *Batch, st *state, done *Indexed) (n int, err error) {
	base := b.Memory.Used()
	maxInput, maxMemory := st.InputBytes+pieceBytes, base+min(pieceMemory, b.Memory.Most()/2)
	for ; n < min(len(b.Records), pieceRecords) && st.InputBytes < maxInput && b.Memory.Used() < maxMemory; n++ {
		if n%settleEvery == settleEvery-1 {
			b.Memory.Rewind(min(b.Memory.Used(), base+piece.Bytes()))
		}
		r, used := &b.Records[n], b.Memory.Used()
		switch err := c.add(piece, r, b.Memory, st, done); {
		case err == nil:
			st.InputBytes += size(r)
		case done.Docs > 0:
			return n, nil
		case budget.IsPermanent(err) && r.LeftOut == nil:
			b.Memory.Rewind(used)
			*r = c.mapping.Abridged(*r)
			n-- // try it again
		case budget.IsPermanent(err):
			b.Memory.Rewind(used)
			st.omit(Range{r.Offset, r.Offset + 1}, mapping.Omission{})
			done.TooLarge++
		default:
			return n, err
		}
	}
	return n, nil
}

// add adds the document of r to piece, or returns a memory error. The record is analyzed here and not by Bleve's worker,
// where a panic would crash the process at every start. Here a panic loses only the record. Its terms are then also
// known before the batch is committed.
func (c *chunk) add(piece *writer.Batch, r *mapping.Record, memory *budget.Meter, st *state, done *Indexed) error {
	var skipped mapping.Skipped
	err := guarded(func() (err error) {
		skipped, err = c.builder.AddTo(piece, r, memory)
		return err
	})
	if memory.Err() != nil {
		return memory.Err()
	}
	if err != nil {
		c.set.opt.Logger.Error("record left out of the index", "dir", c.set.opt.Dir, "offset", r.Offset, "err", err)
		c.builder = c.mapping.With(c.builder.Learned()).NewBuilder() // the old one stopped midway
		st.omit(Range{r.Offset, r.Offset + 1}, mapping.Omission{})
		done.Poisoned++
		return nil
	}
	st.addTimestamp(r.Timestamp)
	lacks := mapping.Omission{Paths: r.LeftOut}
	if ms, ok := c.builder.EventTime(); ok {
		st.EventTimes.Add(ms)
		lacks.EventTimes.Add(ms)
	}
	if r.LeftOut != nil {
		if r.Timestamp != mapping.NoTimestamp {
			lacks.Timestamps.Add(r.Timestamp)
		}
		st.omit(Range{r.Offset, r.Offset + 1}, lacks)
		done.TooLarge++
	}
	done.Docs++
	for i, n := range skipped {
		done.Skipped[i] += n
	}
	return nil
}
