// Package logread turns views of a log or of tiered storage into verified batches, for every reader that copies them:
// indexing, queues, mirrors, repairs, backups and uploads to tiered storage. tier.Log supplies the views of both. Fetch
// sends views without copying them, and does not use this package.
package logread

import (
	"iter"

	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/wire/record"
)

// Batch is a verified batch. Its bytes are valid until its Piece is loaded again.
type Batch struct {
	record.Batch
	// Hidden means that consumers do not get its records: it is a marker, or was aborted. Only the views of a committed
	// read say what was aborted.
	Hidden bool
}

// Piece is the batches of one view, in memory. The zero value is empty.
type Piece struct {
	Data    []byte // Load reuses it
	aborted log.AbortedSet
}

// Load replaces the batches with those of view, which the caller still has to release. Its errors are those of
// log.View.Bytes, and leave the piece empty.
func (p *Piece) Load(view log.View) (err error) {
	p.aborted = log.SetOf(view.Aborted())
	p.Data, err = view.Bytes(p.Data[:0])
	return err
}

// All yields the batches that the piece has now, in order.
func (p Piece) All() iter.Seq[Batch] {
	return func(yield func(Batch) bool) {
		for rest := p.Data; len(rest) > 0; {
			b, after, err := record.Next(rest) // Load has verified it
			if err != nil || !yield(Batch{b, b.IsControl() || p.aborted.Has(b)}) {
				return
			}
			rest = after
		}
	}
}

// A Reader returns a view that begins with the batch that contains from, or with the next one if compaction has removed
// that. An empty view means that there are no more.
type Reader func(from int64) (log.View, error)

// Batches yields the batches from the one that contains from, until one reaches end or there are no more. A batch is
// valid until the next. An error ends the sequence. No view is held while the caller's code runs.
func Batches(read Reader, from, end int64) iter.Seq2[Batch, error] {
	return func(yield func(Batch, error) bool) {
		var piece Piece
		for next := from; next < end; {
			view, err := read(next)
			if err == nil {
				err = piece.Load(view)
				view.Release()
			}
			if err != nil {
				yield(Batch{}, err)
				return
			}
			if len(piece.Data) == 0 {
				return
			}
			for b := range piece.All() {
				next = b.NextOffset()
				if !yield(b, nil) || next >= end {
					return
				}
			}
		}
	}
}
