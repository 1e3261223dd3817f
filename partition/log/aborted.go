package log

import (
	"cmp"
	"slices"
	"sync/atomic"
	"time"

	"github.com/chronik-stream/chronik/internal/base/mutant"
	"github.com/chronik-stream/chronik/wire/record"
)

// Aborted is an aborted transaction. Its records stay in the log, but read_committed consumers skip them.
type Aborted struct {
	ProducerID int64
	First      int64 // offset of its first record
	Marker     int64 // offset of the marker that aborted it
	// Stable is the first offset of the oldest transaction that was still open at the marker, or Marker+1. No
	// transaction that is aborted later has records below it.
	Stable int64
}

// abortList holds the transactions that the markers of one segment aborted, in marker order. It is kept in memory, at 32
// bytes each, so that fetches do not read a file. aborted_file.go persists it.
type abortList struct {
	entries atomic.Pointer[[]Aborted] // grows under Log.mu, shrinks under Log.layout

	// guarded by Log.structure
	saved int    // number of entries that the file already has
	sum   uint32 // CRC-32C of the saved entries
	stale bool   // the file may have outdated entries after the saved ones
}

func (a *abortList) all() []Aborted {
	if entries := a.entries.Load(); entries != nil {
		return *entries
	}
	return nil
}

// add appends entries. It may share the array with readers, which never look past their own length.
func (a *abortList) add(more ...Aborted) {
	entries := append(a.all(), more...)
	a.entries.Store(&entries)
}

// from returns the transactions whose marker is at or after offset.
func (a *abortList) from(offset int64) []Aborted {
	entries := a.all()
	i, _ := slices.BinarySearchFunc(entries, offset, func(t Aborted, at int64) int { return cmp.Compare(t.Marker, at) })
	return entries[i:]
}

// cut drops the transactions whose marker is at or after end.
func (a *abortList) cut(end int64) {
	entries, gone := a.all(), len(a.from(end))
	if gone == 0 {
		return
	}
	entries = slices.Clip(entries[:len(entries)-gone])
	a.entries.Store(&entries)
	a.saved, a.sum, a.stale = 0, 0, true
}

// follow applies a batch of s to the producer state p. If the batch is an abort marker, it adds the transaction to s.
func (l *Log) follow(p *producerStates, s *segment, b record.Batch, now time.Time) error {
	if t, ok := p.aborts(b); ok {
		s.aborted.add(t)
		l.hasAborted.Store(true)
	}
	return l.updateProducers(p, b, now)
}

// abortedIn lists the aborted transactions that may have records in [from, end), in marker order. Their markers can be
// in any later segment. end must not exceed the last stable offset.
func abortedIn(list []*segment, from, end int64) (found []Aborted) {
	for _, s := range list[max(0, floorIndex(list, from)):] {
		for _, t := range s.aborted.from(from) {
			if t.First < end {
				found = append(found, t)
			}
			if t.Stable >= end || t.Marker >= end && mutant.On(mutant.AbortedListEndsEarly) {
				return found
			}
		}
		if mutant.On(mutant.AbortedOfOneSegment) {
			break
		}
	}
	return found
}

// stableSegments returns the segments, and the offset up to which their lists of aborted transactions are complete. The
// reader's own last stable offset is not enough, because a truncation may have removed a marker since. The caller holds
// layout, which keeps the lists from shrinking.
func (l *Log) stableSegments() (list []*segment, stable int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.truncating {
		return l.list(), 0
	}
	return l.list(), l.producers.txns.oldestOpen(l.end.Load())
}

// AbortedSet identifies aborted batches. It maps each producer ID to its aborted transactions, oldest first.
type AbortedSet map[int64][]Aborted

// SetOf builds an AbortedSet. The list must be sorted by first offset or by marker.
func SetOf(list []Aborted) AbortedSet {
	if len(list) == 0 {
		return nil
	}
	set := AbortedSet{}
	for _, t := range list {
		set[t.ProducerID] = append(set[t.ProducerID], t)
	}
	return set
}

// Has reports whether the records of b were aborted. It looks at the header alone.
func (set AbortedSet) Has(b record.Batch) bool {
	if !b.IsTransactional() || b.IsControl() {
		return false
	}
	own := set[b.ProducerID()]
	i, _ := slices.BinarySearchFunc(own, b.BaseOffset(), func(t Aborted, at int64) int { return cmp.Compare(t.Marker, at) })
	return i < len(own) && own[i].First <= b.BaseOffset()
}

// Remove deletes the aborted batches from a sequence of whole batches, in place.
func (set AbortedSet) Remove(batches []byte) ([]byte, error) {
	if len(set) == 0 {
		return batches, nil
	}
	kept := batches[:0]
	for len(batches) > 0 {
		b, rest, err := record.Next(batches)
		if err != nil {
			return nil, err
		}
		batches = rest
		if !set.Has(b) {
			kept = append(kept, b...)
		}
	}
	return kept, nil
}
