package share

import (
	"math"
	"time"
)

// selection chooses the records of one fetch from one partition. It starts with the offsets that are available, and its
// user shows it the batches of the log in order. So the log is read without the lock of the progress.
type selection struct {
	offered []run // ascending; what is neither picked nor skipped yet
	fresh   int64 // the first offset that was never delivered
	room    int64 // how many of those may be picked
	left    int64 // how many more records the client wants
	// alone marks records that have failed often. No others may be in the same response.
	alone  bool
	picked []run
}

// offer begins a selection of at most n records, of which room may be new.
//
// One bad record can crash a consumer, which fails all the records that it holds. So from half the delivery limit on,
// each attempt delivers half as many, and the last one a single record.
func (p *progress) offer(n, room int64, rules policy, now time.Time) selection {
	sel := selection{fresh: p.next, room: room, left: n}
	half := (rules.deliveries + 1) / 2
	for i := range p.spans {
		s := &p.spans[i]
		switch {
		case !s.available(now):
			continue
		case s.failures >= half && len(sel.offered) > 0:
			return sel
		}
		sel.offered = append(sel.offered, run{first: s.first, end: s.end, failures: s.failures})
		if s.failures >= half {
			sel.alone = true
			sel.left = max(min(n, s.size())>>(s.failures-half+1), 1)
			if s.failures+1 >= rules.deliveries {
				sel.left = 1
			}
			return sel
		}
	}
	sel.offered = append(sel.offered, run{first: p.next, end: math.MaxInt64})
	return sel
}

// wants returns the next offset to read, if the selection is not complete.
func (s *selection) wants() (offset int64, ok bool) {
	if len(s.offered) == 0 || s.left <= 0 || s.offered[0].first >= s.fresh && s.room <= 0 {
		return 0, false
	}
	return s.offered[0].first, true
}

// skip finishes the offered offsets below end, because they have no records for the group.
func (s *selection) skip(end int64) {
	for len(s.offered) > 0 && s.offered[0].first < end {
		s.pick(min(s.offered[0].end, end), true)
	}
}

// take picks records of the batch that ends at end, and contains the offset from wants.
func (s *selection) take(end int64) {
	for len(s.offered) > 0 && s.offered[0].first < end {
		r := s.offered[0]
		n := min(min(r.end, end)-r.first, s.left)
		if r.first >= s.fresh {
			n = min(n, s.room)
			s.room -= n
		}
		if n <= 0 {
			return
		}
		s.left -= n
		s.pick(r.first+n, false)
	}
}

// takeSome is take for a batch that has records only at these offsets.
func (s *selection) takeSome(offsets []int64, end int64) {
	for _, offset := range offsets {
		s.skip(offset)
		s.take(offset + 1)
		if len(s.offered) > 0 && s.offered[0].first <= offset {
			return // at a limit
		}
	}
	s.skip(end)
}

// pick moves the first offered offsets, up to end, to picked.
func (s *selection) pick(end int64, skip bool) {
	r := s.offered[0]
	s.offered[0].first = end
	if end == r.end {
		s.offered = s.offered[1:]
	}
	r.end, r.skip = end, skip
	if n := len(s.picked) - 1; n >= 0 && s.picked[n].end == r.first && s.picked[n].skip == skip && s.picked[n].failures == r.failures {
		s.picked[n].end = end
		return
	}
	s.picked = append(s.picked, r)
}
