package record

import "math"

// skim summarizes the records of a batch. The produce path computes it for every uncompressed batch, so that allocates
// nothing and reads no key or value.
type skim struct {
	dense    bool  // offset deltas are 0, 1, 2, …
	nullKeys bool  // at least one key is null
	minDelta int64 // of timestamps; among records that have one
	maxDelta int64
	timed    bool // whether any record has a timestamp
	unset    int64
}

// skimRecords summarizes count records, which must fill p exactly. unset is the timestamp delta that means NoTimestamp.
func skimRecords(p []byte, count int32, unset int64) (s skim, ok bool) {
	s = skim{dense: true, unset: unset}
	for i := range int(count) {
		n, size := varint(p)
		if size == 0 || size > maxInt32Size || n < 0 || n > int64(len(p)-size) {
			return s, false
		}
		body := p[size : size+int(n)]
		if !s.plain(body, i) && !s.record(body, i) {
			return s, false
		}
		p = p[size+int(n):]
	}
	return s, len(p) == 0
}

// plain is a fast path of record, for the usual record: no headers, the next offset, and varints of one or two bytes. It
// takes a third of the time. For any other record, it returns false and changes nothing.
func (s *skim) plain(p []byte, i int) bool {
	time, at := first(p, 1), 2 // after the attributes
	if time >= 0x80 {
		time, at = time&0x7f|first(p, at)<<7, at+1
	}
	delta := first(p, at)
	at++
	if delta >= 0x80 {
		delta, at = delta&0x7f|first(p, at)<<7, at+1
	}
	key := first(p, at)
	at++
	if key >= 0x80 {
		key, at = key&0x7f|first(p, at)<<7, at+1
	}
	if key > 1 { // 1 is the length -1 of null
		at += int(key >> 1)
	}
	value := first(p, at)
	at++
	if value >= 0x80 {
		value, at = value&0x7f|first(p, at)<<7, at+1
	}
	if value > 1 {
		at += int(value >> 1)
	}
	odd := key > 1 && key&1 != 0 || value > 1 && value&1 != 0 // other negative lengths
	if max(time, delta, key, value) >= 1<<14 || odd || delta != uint64(i)<<1 || at+1 != len(p) || p[at] != 0 {
		return false
	}
	s.nullKeys = s.nullKeys || key == 1
	s.addTime(unzigzag(time))
	return true
}

// first returns p[at], or a value that fails the fast path if at is out of range.
func first(p []byte, at int) uint64 {
	if uint(at) < uint(len(p)) {
		return uint64(p[at])
	}
	return 1 << 14
}

// record parses the body of record i.
func (s *skim) record(p []byte, i int) bool {
	if len(p) == 0 {
		return false
	}
	at := 1 // attributes
	time, n := varint(p[at:])
	at += n
	delta, m := varint(p[at:])
	at += m
	key, k := varint(p[at:])
	at += k
	if n == 0 || m == 0 || k == 0 || max(m, k) > maxInt32Size || key < -1 || key > int64(len(p)-at) {
		return false
	}
	at += int(max(key, 0))
	value, v := varint(p[at:])
	at += v
	if v == 0 || v > maxInt32Size || value < -1 || value > int64(len(p)-at) {
		return false
	}
	at += int(max(value, 0))
	if at+1 != len(p) || p[at] != 0 { // nearly always the last byte says "no headers"
		if !skimHeaders(p[at:]) {
			return false
		}
	}
	if delta != int64(i) {
		s.dense = false
		if delta < math.MinInt32 || delta > math.MaxInt32 {
			return false
		}
	}
	s.nullKeys = s.nullKeys || key < 0
	s.addTime(time)
	return true
}

func (s *skim) addTime(delta int64) {
	switch {
	case delta == s.unset:
	case !s.timed:
		s.timed, s.minDelta, s.maxDelta = true, delta, delta
	case delta < s.minDelta:
		s.minDelta = delta
	case delta > s.maxDelta:
		s.maxDelta = delta
	}
}

func skimHeaders(p []byte) bool {
	c := cursor{b: p}
	n := c.int()
	if n < 0 || n > len(c.b)/2 {
		return false
	}
	for range n {
		c.nullable(0)
		c.nullable(-1)
		if c.bad {
			return false
		}
	}
	return !c.bad && len(c.b) == 0
}
