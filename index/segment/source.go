package segment

import (
	"encoding/binary"
	"errors"
	"math/bits"
)

// ErrFormat means that a segment has an unknown format: it is from another version, or corrupt.
var ErrFormat = errors.New("the segment has a format that is not known")

// source reads numbers sequentially. After the end or an invalid number it is marked bad, and returns zeros from then
// on.
type source struct {
	data []byte // the unread bytes
	bad  bool
}

func (s *source) number() uint64 {
	if len(s.data) > 0 && s.data[0] < 0x80 {
		v := s.data[0]
		s.data = s.data[1:]
		return uint64(v)
	}
	if len(s.data) >= 8 { // up to four bytes need no branch that depends on the length, which would be unpredictable
		word := binary.LittleEndian.Uint64(s.data)
		if ends := ^word & 0x80808080; ends != 0 {
			size := bits.TrailingZeros64(ends)/8 + 1
			v := word & (1<<(8*size&63) - 1)
			s.data = s.data[size:]
			return v&0x7f | v>>1&(0x7f<<7) | v>>2&(0x7f<<14) | v>>3&(0x7f<<21)
		}
	}
	v, size := binary.Uvarint(s.data)
	if size <= 0 {
		s.data, s.bad = nil, true
		return 0
	}
	s.data = s.data[size:]
	return v
}

func (s *source) byte() byte {
	if len(s.data) == 0 {
		s.bad = true
		return 0
	}
	b := s.data[0]
	s.data = s.data[1:]
	return b
}

func (s *source) take(n uint64) []byte {
	if n > uint64(len(s.data)) {
		s.data, s.bad = nil, true
		return nil
	}
	taken := s.data[:n:n]
	s.data = s.data[n:]
	return taken
}

func (s *source) err() error {
	if s.bad {
		return ErrFormat
	}
	return nil
}
