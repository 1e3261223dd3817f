package writer

import (
	"encoding/binary"
	"slices"
)

// list is the posting list of one term.
type list struct {
	docs    []uint32
	freqs   []uint32 // by document; not read unless repeats
	repeats bool     // a document has the term more than once
	places  []byte   // each document's positions, prefixed by their length; empty if the field has none
	ends    []int    // of each document's places
}

func (l *list) reset() {
	l.docs, l.freqs, l.repeats, l.places, l.ends = l.docs[:0], l.freqs[:0], false, l.places[:0], l.ends[:0]
}

func (l *list) add(doc, freq uint32) {
	l.repeats = l.repeats || freq > 1
	if l.repeats {
		l.padFreqs()
		l.freqs = append(l.freqs, freq)
	}
	l.docs = append(l.docs, doc)
}

// countRepeats makes a list of l.docs, which has a document for each occurrence of the term, in any order.
func (l *list) countRepeats() {
	all := l.docs
	l.reset()
	ascending := 1
	for ascending < len(all) && all[ascending-1] < all[ascending] {
		ascending++
	}
	if ascending == len(all) {
		l.docs = all
		return
	}
	slices.Sort(all)
	for len(all) > 0 {
		freq := 1
		for freq < len(all) && all[freq] == all[0] {
			freq++
		}
		l.add(all[0], uint32(freq))
		all = all[freq:]
	}
}

// addOnce adds documents that have the term once, with shift added to their numbers.
func (l *list) addOnce(docs []uint32, shift uint32) {
	n := len(l.docs)
	l.docs = slices.Grow(l.docs, len(docs))[:n+len(docs)]
	to := l.docs[n:][:len(docs)]
	for i, doc := range docs {
		to[i] = doc + shift
	}
	if l.repeats {
		l.padFreqs()
	}
}

// padFreqs sets the missing frequencies to 1.
func (l *list) padFreqs() {
	for len(l.freqs) < len(l.docs) {
		l.freqs = append(l.freqs, 1)
	}
}

// addPlaces adds the positions of the term in the last added document.
func (l *list) addPlaces(places []byte) {
	l.places = binary.AppendUvarint(l.places, uint64(len(places)))
	l.places = append(l.places, places...)
	l.ends = append(l.ends, len(l.places))
}

// run is a part of a list whose documents ascend.
type run struct{ start, end int }

// mergeRuns makes l the documents of other in ascending order. It consumes runs. The segments of a merge interleave in
// long stretches, so it copies a stretch at a time.
func (l *list) mergeRuns(other *list, runs []run) {
	l.reset()
	l.repeats = other.repeats
	for len(runs) > 0 {
		first, until := 0, ^uint32(0) // the run with the smallest document, and the smallest document of the others
		for i := 1; i < len(runs); i++ {
			doc, least := other.docs[runs[i].start], other.docs[runs[first].start]
			until = min(until, max(doc, least))
			if doc < least {
				first = i
			}
		}
		r := &runs[first]
		n, _ := slices.BinarySearch(other.docs[r.start+1:r.end], until)
		l.addRun(other, run{r.start, r.start + 1 + n})
		r.start += 1 + n
		if r.start == r.end {
			runs = slices.Delete(runs, first, first+1)
		}
	}
}

func (l *list) addRun(other *list, r run) {
	l.docs = append(l.docs, other.docs[r.start:r.end]...)
	if l.repeats {
		l.freqs = append(l.freqs, other.freqs[r.start:r.end]...)
	}
	for i := r.start; i < r.end && len(other.ends) > 0; i++ {
		from := 0
		if i > 0 {
			from = other.ends[i-1]
		}
		l.places = append(l.places, other.places[from:other.ends[i]]...)
		l.ends = append(l.ends, len(l.places))
	}
}
