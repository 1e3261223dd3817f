package exec

import (
	"cmp"
	"container/heap"
	"math"
	"slices"
)

// findHits is the second pass (see count.go). Hits that sort after last are not needed; it may be nil.
func (r *run) findHits(last []byte) (err error) {
	r.last, r.floor = last, math.Inf(-1)
	if least, ok := r.program.sorts[0].number(last); ok && r.bestFirst() {
		r.floor = least
		if r.chunk.LosesTies && len(r.program.sorts) == 1 {
			r.floor = math.Nextafter(least, math.Inf(1))
		}
	}
	first := r.found
	for wide, enough := 1, false; !enough && err == nil; wide *= r.tuning.rangeGrowth {
		enough, err = r.search(wide)
	}
	if r.counted {
		r.found.Total, r.found.AtLeast = first.Total, first.AtLeast
		r.found.MaxScore = maxScore(r.found.MaxScore, first.MaxScore)
	}
	return err
}

// search collects the hits in a scanRange of the given width, and discards those of a previous search. enough reports that
// no others are needed.
func (r *run) search(wide int) (enough bool, err error) {
	r.found.Total, r.found.AtLeast, r.found.MaxScore = 0, false, math.NaN()
	r.top, r.least, r.passed = r.top[:0], r.floor, false
	if err := r.openQuery(r.plan.scores()); err != nil {
		return false, err
	}
	s, err := r.nextRange(r.query.cost(), wide)
	if err != nil {
		return false, err
	}
	if s.inside != nil {
		r.query = newAllOf([]cursor{r.query}, []cursor{s.inside})
	}
	if err := r.openOrder(); err != nil {
		return false, err
	}
	err = r.collectHits()
	if err == nil && r.groups != nil {
		err = r.groups.keepPostponed(r)
	}
	r.found.AtLeast = r.found.AtLeast || s.inside != nil || r.passed
	return s.enough || len(r.top) == r.size || r.groups != nil && len(r.groups.groups) >= r.size, err
}

// openOrder opens the values that hits are sorted and collapsed by.
func (r *run) openOrder() (err error) {
	r.sorts, err = r.openSorts(r.program.sorts)
	if err != nil {
		return err
	}
	if r.tuning.cutoffs {
		r.cutoffs = cutoffs{key: &r.program.sorts[0], values: r.sorts[0]}
	}
	if r.program.group == nil {
		return nil
	}
	r.groups, err = r.newCollapser()
	return err
}

func (r *run) openSorts(keys []sortKey) (values []*column, err error) {
	values = make([]*column, len(keys))
	for i := 0; i < len(keys) && err == nil; i++ {
		if keys[i].known {
			values[i], err = r.column(keys[i].field)
		}
	}
	return values, err
}

// collectHits walks the documents that match.
func (r *run) collectHits() error {
	switch k, err := r.rankerOfHits(); {
	case err != nil:
		return err
	case k != nil:
		return r.collectContenders(k)
	}
	scores, chooser := r.plan.scores(), r.chooserOf(r.query)
	min := r.plan.search.MinScore
	var doc uint64
	for seen := 1; ; seen++ {
		var err error
		doc, err = r.next(chooser, doc)
		if err != nil || doc == end {
			return err
		}
		if seen%checkEvery == 0 && r.ctx.Err() != nil {
			return r.ctx.Err()
		}
		score := math.NaN()
		if scores {
			score = r.query.score()
		}
		if min == nil || score >= *min {
			if err := r.hit(doc, score); err != nil {
				return err
			}
		}
		doc++
	}
}

// rankerOfHits returns nil unless any match can be a hit, and there are enough matches for ranks to save many keys.
func (r *run) rankerOfHits() (*ranker, error) {
	anyMatch := !r.plan.scores() && r.program.after == nil && r.verifier == nil && r.groups == nil
	if !anyMatch || r.inOrder || r.query.cost() <= uint64(r.tuning.matchesPerHit*r.size) {
		return nil, nil
	}
	return r.rankerOfBlocks(r.program.sorts, r.sorts)
}

// collectContenders offers only the matches that k cannot rule out. They wait for later rivals as long as there is room,
// because in a log each record is newer than all before it.
func (r *run) collectContenders(k *ranker) error {
	room := int(min(r.query.cost(), uint64(r.tuning.waitingPerHit*(r.size+r.tuning.blockDocs))))
	waiting, err := resized([]uint32(nil), room+r.tuning.blockDocs, r.limits.Memory)
	waiting = waiting[:0]
	buffer := r.newBlock()
	for from := uint64(0); from != end && err == nil; {
		var docs []uint32
		docs, from, err = r.query.fill(from, buffer)
		if err == nil && r.post != nil {
			docs, err = r.post.keep(docs)
		}
		r.found.Total += int64(len(docs))
		waiting = append(waiting, docs...)
		err = cmp.Or(err, r.ctx.Err())
		if err != nil || len(waiting) < room && from != end {
			continue
		}
		docs, err = k.contenders(waiting, r.size)
		waiting = append(waiting[:0], docs...)
		if err == nil && (len(waiting) > room/2 || from == end) {
			err = r.offerAll(waiting)
			waiting = waiting[:0]
		}
	}
	return err
}

func (r *run) offerAll(docs []uint32) (err error) {
	for i := 0; i < len(docs) && err == nil; i++ {
		err = cmp.Or(r.offer(uint64(docs[i]), math.NaN()), r.ctx.Err())
	}
	return err
}

// next returns the next matching document. It only counts the documents whose scores are too low.
func (r *run) next(query chooser, doc uint64) (uint64, error) {
	if query == nil || math.IsInf(r.least, -1) || r.post != nil || r.verifier != nil || r.plan.search.MinScore != nil {
		return r.query.seek(doc)
	}
	left := &r.left
	*left = leftOut{shareEvery: r.tuning.shareEvery}
	if r.counted {
		left.exactly = -1
	} else {
		left.exactly = r.plan.exactly() - r.found.Total
		left.shareWith(r.chunk.Counted, r.plan.exactly())
	}
	doc, err := query.choose(doc, r.least, left)
	left.share()
	r.found.AtLeast = r.found.AtLeast || left.more
	if left.docs > 0 {
		r.found.Total += left.docs
		r.found.MaxScore = maxScore(r.found.MaxScore, left.best)
	}
	return doc, err
}

// hit processes one document that matches the query.
func (r *run) hit(doc uint64, score float64) error {
	if r.post != nil {
		at, err := r.post.seek(doc)
		if err != nil || at != doc {
			return err
		}
	}
	if r.verifier == nil {
		r.count(score)
	}
	if r.groups != nil {
		if postponed, err := r.groups.postpone(r, doc, score); postponed || err != nil {
			return err
		}
	}
	return r.offer(doc, score)
}

// offer keeps a hit if it is among the first so far.
func (r *run) offer(doc uint64, score float64) error {
	wanted, err := r.wants(doc, score)
	switch {
	case err != nil:
		return err
	case !wanted:
		r.passed = r.passed || r.verifier != nil
		return nil
	case r.verifier != nil:
		if ok, err := r.verifier.holds(doc, r.wanted...); err != nil || !ok {
			return err
		}
		r.count(score)
	}
	return r.keep(doc, score)
}

func (r *run) count(score float64) {
	r.found.Total++
	r.found.MaxScore = maxScore(r.found.MaxScore, score)
}

// wants reports whether a hit may be among the top hits, and stores its key.
func (r *run) wants(doc uint64, score float64) (bool, error) {
	if score < r.least || r.cutoffs.excludes(doc) {
		return false, nil
	}
	var err error
	r.key, err = r.appendKey(r.key[:0], r.program.sorts, r.sorts, doc, score)
	if err != nil {
		return false, err
	}
	if r.program.after != nil {
		if behind, err := r.behind(doc); err != nil || !behind {
			return false, err
		}
	}
	switch {
	case r.last != nil && compareKeys(r.key, r.last) > 0:
		return false, r.cutoffs.learn(doc, r.last)
	case len(r.top) == r.size && compareKeys(r.key, r.top[0].Key) > 0:
		return false, r.cutoffs.learn(doc, r.top[0].Key)
	}
	return true, nil
}

// behind reports whether the hit with the current key comes after the one that search_after names. Hits with equal keys
// are ordered by their position.
func (r *run) behind(doc uint64) (bool, error) {
	place := r.plan.search.AfterPlace
	if c := compareKeys(r.key, r.program.after); c != 0 || place == nil {
		return c > 0, nil
	}
	hit := Hit{Topic: r.chunk.Topic, Partition: r.chunk.Partition, Offset: r.offset(doc)}
	return compareHits(&hit, &Hit{Topic: place.Topic, Partition: place.Partition, Offset: place.Offset}) > 0, nil
}

// keep adds a hit to the top hits, and evicts the last one if they are full.
func (r *run) keep(doc uint64, score float64) error {
	full := len(r.top) == r.size
	h := Hit{Topic: r.chunk.Topic, Partition: r.chunk.Partition, Offset: r.offset(doc), Score: score, Key: r.key}
	if r.groups != nil {
		return r.groups.keep(r, doc, h)
	}
	if !full {
		if err := r.limits.Memory.Add(hitCost + int64(len(r.key))); err != nil {
			return err
		}
		h.Key = slices.Clone(r.key)
		heap.Push(&r.top, h)
	} else if compareHits(&h, &r.top[0]) < 0 {
		if more := len(r.key) - cap(r.top[0].Key); more > 0 {
			if err := r.limits.Memory.Add(2 * int64(more)); err != nil {
				return err
			}
		}
		h.Key = append(r.top[0].Key[:0], r.key...)
		r.top[0] = h
		heap.Fix(&r.top, 0)
	}
	if len(r.top) == r.size && r.bestFirst() {
		r.least = max(r.least, r.top[0].Score)
		if len(r.program.sorts) == 1 && r.snapshot.LeastID(doc+1) > r.top[0].Offset {
			r.least = max(r.least, math.Nextafter(r.top[0].Score, math.Inf(1))) // the rest would lose a tie
		}
	}
	return nil
}

// bestFirst reports whether hits sort primarily by descending score.
func (r *run) bestFirst() bool { return r.program.sorts[0].score && r.program.sorts[0].desc }

// appendKey appends the sort key of a document.
func (r *run) appendKey(dst []byte, keys []sortKey, from []*column, doc uint64, score float64) ([]byte, error) {
	for i := range keys {
		switch k := &keys[i]; {
		case k.score:
			dst = k.appendScore(dst, score)
		case k.offset:
			dst = k.appendOffset(dst, r.offset(doc))
		case from[i] == nil:
			dst = k.appendMissing(dst)
		default:
			values, err := from[i].terms(doc)
			if err != nil {
				return nil, err
			}
			dst = k.appendFirst(dst, values)
		}
	}
	return dst, nil
}

// hitHeap has the last of the hits on top.
type hitHeap []Hit

func (h hitHeap) Len() int           { return len(h) }
func (h hitHeap) Less(i, j int) bool { return compareHits(&h[i], &h[j]) > 0 }
func (h hitHeap) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *hitHeap) Push(x any)        { *h = append(*h, x.(Hit)) }
func (h *hitHeap) Pop() any          { panic("hits are never taken one by one") }
