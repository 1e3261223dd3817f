package manager

import (
	"fmt"

	"github.com/chronik-stream/chronik/partition"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/wire/batches"
	"github.com/chronik-stream/chronik/wire/record"
)

// abortMirrored aborts the transactions of the source that a forced promotion has left open in a leader's log. No
// coordinator here knows them, so they would block read_committed consumers permanently.
func (r *reconciler) abortMirrored(h *Partition) error {
	decided := func(int32) (log.AppendOptions, error) { return log.AppendOptions{Decided: true}, nil }
	for _, open := range h.Replica.Log().OpenTransactions() {
		if open.ID&batches.MirroredProducer == 0 {
			continue
		}
		marker, err := record.AppendMarker(nil, record.Producer{ID: open.ID, Epoch: open.Epoch}, record.Marker{}, r.now().UnixMilli())
		if err == nil {
			_, err = h.Replica.AppendIf(marker, partition.AcksNone, nil, decided)
		}
		if err != nil {
			return fmt.Errorf("abort a transaction of the mirror's source: %w", err)
		}
		r.logger.Warn("aborted a transaction that was open at the source when the mirror topic was promoted",
			"log", h.Replica.Log().Ident().String(), "from", open.TxnStartOffset)
	}
	return nil
}
