package segment

import (
	"encoding/binary"
	"math/bits"
)

// ID encodes a non-negative document number as a Bleve id: a length byte, followed by the number's big-endian bytes. Ids
// therefore sort like numbers.
func ID(number int64) string {
	var id [1 + 8]byte
	binary.BigEndian.PutUint64(id[1:], uint64(number))
	n := (bits.Len64(uint64(number)) + 7) / 8
	id[8-n] = byte(n)
	return string(id[8-n:])
}

// ParseID is the inverse of ID. ok reports whether id is valid.
func ParseID(id []byte) (number int64, ok bool) {
	if len(id) == 0 || len(id) > 1+8 || int(id[0]) != len(id)-1 {
		return 0, false
	}
	var u uint64
	for _, b := range id[1:] {
		u = u<<8 | uint64(b)
	}
	return int64(u), u < 1<<63 && (len(id) == 1 || id[1] != 0)
}
