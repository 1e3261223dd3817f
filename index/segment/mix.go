package segment

import (
	"math"
	"slices"
)

// mix walks the documents of several readers, and adds up their frequencies. It implements reader.
type mix struct {
	sources []*buffered
	freqs   [BlockDocs]uint32 // of the block that Next read
	most    uint32            // the greatest of those
}

// buffered is a reader with its current block, of which the documents [at, n) remain.
type buffered struct {
	reader
	docs, freqs [BlockDocs]uint32
	at, n       int
}

// mixBytes is about the memory of a mix, and of each of its sources.
const mixBytes = 10 * BlockDocs

func newMix(readers []reader) *mix {
	m := &mix{}
	for _, r := range readers {
		m.sources = append(m.sources, &buffered{reader: r})
	}
	return m
}

// simplified returns the last source if it can take the place of m, and else m. Only a List can skip blocks by their scores.
func (m *mix) simplified() reader {
	if len(m.sources) == 1 && m.sources[0].at == m.sources[0].n {
		return m.sources[0].reader
	}
	return m
}

// refill reads a block of each source that needs one, and drops those that have ended.
func (m *mix) refill() (err error) {
	for _, s := range m.sources {
		if s.at < s.n {
			continue
		}
		s.at = 0
		s.n, err = s.Next(&s.docs)
		if err != nil {
			return err
		}
		s.readFreqs(s.freqs[:s.n])
	}
	m.sources = slices.DeleteFunc(m.sources, func(s *buffered) bool { return s.n == 0 })
	return nil
}

// Next is like List.Next. A block ends where that of a source does.
func (m *mix) Next(to *[BlockDocs]uint32) (n int, err error) {
	if err := m.refill(); err != nil || len(m.sources) == 0 {
		return 0, err
	}
	for more := true; more && n < BlockDocs; {
		first, until := m.sources[0], uint32(math.MaxUint32) // the source with the least document, and the least of the others
		for _, s := range m.sources[1:] {
			doc, least := s.docs[s.at], first.docs[first.at]
			until = min(until, max(doc, least))
			if doc < least {
				first = s
			}
		}
		if first.docs[first.at] == until {
			to[n] = until
			m.freqs[n], more = m.take(until)
			n++
			continue
		}
		for ; n < BlockDocs && first.at < first.n && first.docs[first.at] < until; n, first.at = n+1, first.at+1 {
			to[n], m.freqs[n] = first.docs[first.at], first.freqs[first.at]
		}
		more = first.at < first.n
	}
	m.most = slices.Max(m.freqs[:n])
	return n, nil
}

// take passes a document in all sources, and returns its frequency. more is false if that has ended the block of one.
func (m *mix) take(doc uint32) (freq uint32, more bool) {
	more = true
	for _, s := range m.sources {
		if s.docs[s.at] == doc {
			freq += s.freqs[s.at]
			s.at++
			more = more && s.at < s.n
		}
	}
	return freq, more
}

// Freq is like List.Freq.
func (m *mix) Freq(at int) uint32 { return m.freqs[at] }

func (m *mix) readFreqs(to []uint32) { copy(to, m.freqs[:]) }

// Skip is like List.Skip.
func (m *mix) Skip(target uint32) error {
	for _, s := range m.sources {
		for s.at < s.n && s.docs[s.at] < target {
			s.at++
		}
		if s.at < s.n {
			continue
		}
		if err := s.Skip(target); err != nil {
			return err
		}
	}
	return nil
}

func (m *mix) bound() Bound { return Bound{Freq: max(1, m.most), Length: 1} }

func (m *mix) skipWhile(func(Bound) bool) (docs uint64, ended bool, _ error) { return 0, false, nil }
