package kafka

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/chronik-stream/chronik/partition"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/partition/tier"
)

// readTiered continues a read that the replica has found to be in tiered storage. If that starts a download, the
// partition has no records for now, and the fetch waits for the download as it would for a producer.
func (op *fetchOp) readTiered(f *fetchedPartition, maxBytes int, atLeastOne bool) {
	if maxBytes == 0 && !atLeastOne { // the response is full
		f.err = nil
		return
	}
	l := f.host.Replica.Log()
	limit := l.StartOffset() // read before the head, so that the head covers everything below it
	f.result.View, f.result.Next, f.err = op.api.tier.Partition(l.Ident()).Read(tier.Query{
		From: max(f.want.Offset, f.result.Next), Limit: limit, MaxBytes: maxBytes, AtLeastOne: atLeastOne,
		Reader: log.Reader{
			Markers: op.req.Version >= firstFetchWithMarkers, Committed: op.isolation() == partition.ReadCommitted,
		},
	})
	if pending, ok := errors.AsType[*tier.Pending](f.err); ok {
		f.download, f.err = pending.Done, nil
	}
	if f.err == nil && f.result.Next >= limit && op.req.Version < firstFetchWithMarkers { // such a client cannot be told to skip ahead
		f.result, f.err = f.host.Replica.Read(op.readRequest(f, limit, maxBytes, atLeastOne))
		if errors.Is(f.err, partition.ErrTiered) {
			f.result.Next = limit
			op.readTiered(f, maxBytes, atLeastOne)
		}
	}
}

func downloads(found []fetchedPartition) bool {
	return slices.ContainsFunc(found, func(f fetchedPartition) bool { return f.download != nil })
}

// maxWait is how long the fetch may be parked.
func (op *fetchOp) maxWait(found []fetchedPartition) time.Duration {
	wait := time.Duration(op.req.MaxWaitMillis) * time.Millisecond
	if downloads(found) {
		wait = max(wait, op.api.settings.Resolved().Millis("remote.fetch.max.wait.ms"))
	}
	return min(wait, maxFetchWait)
}

// watchDownloadsLocked makes each of these downloads wake the fetch, and cancels the watches on earlier ones.
func (op *fetchOp) watchDownloadsLocked(found []fetchedPartition) {
	for _, stop := range op.downloads {
		stop()
	}
	op.downloads = op.downloads[:0]
	for i := range found {
		if found[i].download != nil {
			op.downloads = append(op.downloads, context.AfterFunc(found[i].download, op.Wake))
		}
	}
}

// producersFor returns the producer state that a follower with an empty log needs, or nil.
func (op *fetchOp) producersFor(f *fetchedPartition) ([]byte, error) {
	if op.follower == nil || f.err != nil || f.result.Diverging != nil || f.want.LastFetchedEpoch != partition.AnyEpoch {
		return nil, nil
	}
	return f.host.Replica.ProducersFor(f.want.Offset)
}
