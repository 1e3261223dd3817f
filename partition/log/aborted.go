package log

import (
	"cmp"
	"slices"
	"sync/atomic"
	"time"

	"github.com/chronik-stream/chronik/internal/mutant"
	"github.com/chronik-stream/chronik/wire/record"
)

// Aborted is a transaction whose records lie in the log and count for nothing.
type Aborted struct {
	ProducerID int64
	First      int64 // offset of its first record
	Marker     int64 // offset of the marker that aborted it
	// Stable is where the oldest transaction began that was still open then, or Marker+1: none that is aborted later has a record
	// below it.
	Stable int64
}

// abortList has the transactions that were aborted by the markers of one segment, in their order. It lives in memory, 32 bytes
// each, so that no fetch waits for a file; aborted_file.go keeps it over a restart.
type abortList struct {
	entries atomic.Pointer[[]Aborted] // grows under Log.mu, shrinks under Log.layout

	// guarded by Log.structure
	saved int    // so many entries are at the front of the file
	sum   uint32 // CRC-32C of those
	stale bool   // the file may have more, which are not true
}

func (a *abortList) all() []Aborted {
	if entries := a.entries.Load(); entries != nil {
		return *entries
	}
	return nil
}

// add may write into the array that readers have, behind the end of what they see.
func (a *abortList) add(more ...Aborted) {
	entries := append(a.all(), more...)
	a.entries.Store(&entries)
}

// from returns those whose marker is at or behind offset.
func (a *abortList) from(offset int64) []Aborted {
	entries := a.all()
	i, _ := slices.BinarySearchFunc(entries, offset, func(t Aborted, at int64) int { return cmp.Compare(t.Marker, at) })
	return entries[i:]
}

// cut forgets those whose marker is at or behind end.
func (a *abortList) cut(end int64) {
	entries, gone := a.all(), len(a.from(end))
	if gone == 0 {
		return
	}
	entries = slices.Clip(entries[:len(entries)-gone])
	a.entries.Store(&entries)
	a.saved, a.sum, a.stale = 0, 0, true
}

// follow takes a batch of s into p, and notes the transaction that it aborts.
func (l *Log) follow(p *producerStates, s *segment, b record.Batch, now time.Time) error {
	if t, ok := p.aborts(b); ok {
		s.aborted.add(t)
		l.hasAborted.Store(true)
	}
	return l.updateProducers(p, b, now)
}

// abortedIn lists the transactions that may have aborted records in [from, end), by their markers. These can lie any number of
// segments further on. end is not above the last stable offset.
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

// stableSegments returns the segments, and how far their lists of aborted transactions are complete. A reader's own last stable offset may be of
// before a truncation that took a marker away. The caller holds layout, which keeps the lists from shrinking.
func (l *Log) stableSegments() (list []*segment, stable int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.truncating {
		return l.list(), 0
	}
	return l.list(), l.producers.txns.oldestOpen(l.end.Load())
}

// AbortedSet tells aborted batches from others. It has the transactions of each producer, oldest first.
type AbortedSet map[int64][]Aborted

// SetOf makes the set of transactions that are in the order of their first offsets, or of their markers.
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

// Has tells whether the records of b were aborted. It looks at the header alone.
func (set AbortedSet) Has(b record.Batch) bool {
	if !b.IsTransactional() || b.IsControl() {
		return false
	}
	own := set[b.ProducerID()]
	i, _ := slices.BinarySearchFunc(own, b.BaseOffset(), func(t Aborted, at int64) int { return cmp.Compare(t.Marker, at) })
	return i < len(own) && own[i].First <= b.BaseOffset()
}

// Remove takes the aborted ones out of whole batches, in place.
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
