// Package epochs is the leader epoch history of the records that a partition has in tiered storage.
package epochs

import (
	"slices"
	"sort"
)

// MaxEntries bounds a History. Older epochs are forgotten, as retention forgets them in a local log.
const MaxEntries = 256

// Entry records that a leader epoch begins at Start.
type Entry struct {
	Epoch int32 `json:"epoch"`
	Start int64 `json:"start"`
}

// History ascends strictly in epoch and offset. It is shared, so its methods return a new one instead of changing it.
type History []Entry

// With returns the history after a batch of an epoch at offset.
func (h History) With(epoch int32, offset int64) History {
	if n := len(h); epoch < 0 || n > 0 && (epoch <= h[n-1].Epoch || offset <= h[n-1].Start) {
		return h
	}
	return append(slices.Clip(h[max(len(h)+1-MaxEntries, 0):]), Entry{epoch, offset})
}

// Within returns the entries that have records in [start, end).
func (h History) Within(start, end int64) History {
	h = h[:h.count(end-1)]
	if start >= end || len(h) == 0 {
		return nil
	}
	return h[max(h.count(start)-1, 0):]
}

// count returns how many epochs begin at or before offset.
func (h History) count(offset int64) int {
	return sort.Search(len(h), func(i int) bool { return h[i].Start > offset })
}

// At returns the epoch of the record at offset, or -1 if that is before the history.
func (h History) At(offset int64) int32 {
	if n := h.count(offset); n > 0 {
		return h[n-1].Epoch
	}
	return -1
}

// End returns the largest epoch that is not above the given one, and its end offset. For the newest epoch, that is the
// parameter end. An epoch older than the history ends at the first offset of the history. h must not be empty.
func (h History) End(epoch int32, end int64) (int32, int64) {
	n := sort.Search(len(h), func(i int) bool { return h[i].Epoch > epoch })
	if n < len(h) {
		end = h[n].Start
	}
	if n > 0 {
		epoch = h[n-1].Epoch
	}
	return epoch, end
}
