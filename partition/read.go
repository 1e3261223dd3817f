package partition

import (
	"errors"
	"fmt"

	"github.com/chronik-stream/chronik/partition/core"
	"github.com/chronik-stream/chronik/partition/log"
)

// ReadRequest asks for whole batches.
type ReadRequest struct {
	From         int64
	MaxBytes     int
	AtLeastOne   bool  // return the first batch even if it exceeds MaxBytes
	CurrentEpoch int32 // AnyEpoch to skip the check
	// LastFetchedEpoch is the epoch of the last record before From that the reader has, or AnyEpoch. A
	// log that diverges from it is answered with Diverging instead of records (KIP-595).
	LastFetchedEpoch int32
	Isolation        Isolation
	// Markers means that the reader understands control batches, and skips them itself.
	Markers bool
	// FromFollower lets a follower serve the read, up to its own high watermark (KIP-392).
	FromFollower bool
}

// ReadResult is what a reader gets. View must be released, unless Read failed.
type ReadResult struct {
	View    log.View
	Offsets Offsets
	// Next, if it is above ReadRequest.From, is where the reader should continue, because there are no records in
	// between. The view is then empty, or begins there.
	Next int64
	// Diverging, if not nil, is where the reader's history diverges from this log. The result then has no records.
	Diverging *core.EpochEnd
	// Purge is set for a follower that reads from a part of the log which lacks tombstones or markers.
	Purge core.Purge
}

// Read returns the batches from the first record at or after req.From, up to the limit of the isolation level. A reader
// at the end gets no batches and no error. The result's offsets are also valid with log.ErrOffsetOutOfRange, ErrTiered
// and ErrLaterHistory.
func (r *Replica) Read(req ReadRequest) (ReadResult, error) {
	result, err := r.prepareRead(&req)
	if err != nil || result.Diverging != nil {
		return result, r.belowLog(req.From, err)
	}
	if req.From < result.Offsets.Start && r.tier.Load() != nil { // the deletion is committed, and has not reached the log yet
		return result, fmt.Errorf("%w: %d is below %d", log.ErrOffsetOutOfRange, req.From, result.Offsets.Start)
	}
	visible := result.Offsets.Visible(req.Isolation)
	if req.From >= visible {
		return result, nil
	}
	by := log.Reader{Markers: req.Markers, Committed: req.Isolation == ReadCommitted}
	for result.Next = req.From; ; {
		from := result.Next
		result.View, result.Next, err = r.log.ReadRecords(from, visible, req.MaxBytes, req.AtLeastOne, by)
		if err != nil || req.Markers || result.View.Size() > 0 || result.Next == from || result.Next >= visible {
			return result, r.belowLog(from, err)
		} // an empty response would not make this reader skip a long run without records
	}
}

// prepareRead validates a request atomically. The result includes the offsets, except after an epoch error.
func (r *Replica) prepareRead(req *ReadRequest) (ReadResult, error) {
	if r.restoring.Load() {
		return ReadResult{}, ErrNotLeader
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	diverging, err := r.core.MayRead(&core.Read{
		From: req.From, FromFollower: req.FromFollower,
		CurrentEpoch: core.LeaderEpoch(req.CurrentEpoch), LastFetchedEpoch: core.LeaderEpoch(req.LastFetchedEpoch),
	})
	if err != nil && !errors.Is(err, core.ErrOffsetOutOfRange) && !errors.Is(err, ErrLaterHistory) {
		return ReadResult{}, err
	}
	return ReadResult{Offsets: r.offsetsLocked(), Diverging: diverging}, outOfRange(err)
}

// outOfRange converts core's error to the log's, which callers check for.
func outOfRange(err error) error {
	if errors.Is(err, core.ErrOffsetOutOfRange) {
		return fmt.Errorf("%w: %w", log.ErrOffsetOutOfRange, err)
	}
	return err
}
