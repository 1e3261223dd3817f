package tier

import (
	"context"
	"errors"

	"github.com/chronik-stream/chronik/partition/log"
)

// Log reads a partition from its local log, and from the store where that log has deleted the records. It checks no
// role or leader epoch. Consumers need that, so Fetch and share groups read through partition.Replica instead, and turn
// to the store on partition.ErrTiered.
type Log struct {
	Local *log.Log
	Node  *Node // nil if there is no store
	End   int64 // the local log returns only batches that lie wholly below it
}

// Read is like Partition.Read. q.Limit applies only to the store, where it also bounds the read-ahead. The local log
// returns markers and empty batches whatever q says, and next is then q.From.
func (l Log) Read(q Query) (_ log.View, next int64, _ error) { return l.read(q, Partition.Read) }

// ReadWait is Read that waits for downloads.
func (l Log) ReadWait(ctx context.Context, q Query) (_ log.View, next int64, _ error) {
	return l.read(q, func(p Partition, q Query) (log.View, int64, error) { return p.ReadWait(ctx, q) })
}

func (l Log) read(q Query, stored func(Partition, Query) (log.View, int64, error)) (view log.View, next int64, err error) {
	if q.Committed {
		view, err = l.Local.ReadCommitted(q.From, l.End, q.MaxBytes)
	} else {
		view, err = l.Local.Read(q.From, l.End, q.MaxBytes, q.AtLeastOne)
	}
	start := l.Local.StartOffset() // read before the head, so that the head covers everything below it
	id := l.Local.Ident()
	if !errors.Is(err, log.ErrOffsetOutOfRange) || q.From >= start || l.Node == nil || !l.Node.HasRecords(id.TopicID, id.Partition) {
		return view, q.From, err
	}
	q.Limit = min(q.Limit, start)
	return stored(l.Node.Partition(id), q)
}
