package exec

import (
	"cmp"
	"slices"
)

// When the index alone cannot decide whether a document is a hit, its record does. Reading a record means unpacking its
// batch, so as few as possible are read: all candidates are collected first, and then confirmed from the best one down
// until there are enough. Most candidates are real hits, because a user who searches for "remote-control" finds few
// texts with the two words apart. Otherwise the chunk is searched again, and each record is read as it is reached,
// batch by batch.

// room returns how many candidates are collected.
func (r *run) room() int {
	if r.deferred {
		return 2 * r.size
	}
	return r.size
}

// confirm keeps the first hits that their records confirm. enough means that all wanted hits were collected. confirm
// returns false if wanted hits may now be missing.
func (r *run) confirm(enough bool) (bool, error) {
	full, confirmed := len(r.top) == r.room(), 0
	slices.SortFunc(r.top, func(a, b Hit) int { return compareHits(&a, &b) })
	left := r.top
	for confirmed < r.size && len(left) > 0 {
		some := left[:min(r.size-confirmed, len(left))]
		left = left[len(some):]
		slices.SortFunc(some, func(a, b Hit) int { return cmp.Compare(a.Offset, b.Offset) })
		for _, h := range some {
			ok, err := r.verifier.holdsAt(h.Offset, r.wanted...)
			if err != nil {
				return false, err
			}
			if ok {
				r.count(h.Score)
				r.top[confirmed] = h
				confirmed++
			}
		}
	}
	r.top = r.top[:confirmed]
	r.passed = r.passed || full || len(left) > 0
	if full && confirmed < r.size {
		r.deferred = false
		return false, nil
	}
	return enough, nil
}
