// Package coder encodes and decodes what nodes send each other for a search. A type has one function that lists its fields in
// order, and that function serves both directions, so that they cannot disagree.
//
// Integers are varints, and lengths come first. Lengths in the input are not trusted: none may exceed what the remaining
// input can hold. After the first error, all decoded values are zero, so a caller checks only once, at the end.
//
// Encoding only reads the values that it is given, because requests to several nodes share data.
package coder

import (
	"encoding/binary"
	"maps"
	"math"
	"slices"
	"time"
)

// Coder appends values to a buffer, or decodes them from the front of one.
type Coder struct {
	buf      []byte
	decoding bool
	failed   bool
}

// NewEncoder returns a Coder that appends to dst.
func NewEncoder(dst []byte) *Coder { return &Coder{buf: dst} }

// NewDecoder returns a Coder that reads data.
func NewDecoder(data []byte) *Coder { return &Coder{buf: data, decoding: true} }

// Decoding reports the direction.
func (c *Coder) Decoding() bool { return c.decoding }

// Buffer returns the output of an encoder, or the remaining input of a decoder.
func (c *Coder) Buffer() []byte { return c.buf }

// Failed reports whether the input is invalid.
func (c *Coder) Failed() bool { return c.failed }

// Complete reports whether the input was valid, and has been read to its end.
func (c *Coder) Complete() bool { return !c.failed && len(c.buf) == 0 }

// Require rejects the input unless valid is true. An encoder ignores it.
func (c *Coder) Require(valid bool) {
	if !valid && c.decoding {
		c.Fail()
	}
}

// Fail ends the lists of an encoder or a decoder, whose result must not be used.
func (c *Coder) Fail() { c.failed, c.buf = true, nil }

// Optional reports whether the message has its optional last part. An encoder writes that part if it is needed.
func (c *Coder) Optional(needed bool) bool { return needed || c.decoding && len(c.buf) > 0 }

func (c *Coder) take(n uint64) []byte {
	c.Require(n <= uint64(len(c.buf)))
	if c.failed {
		return nil
	}
	taken := c.buf[:n:n]
	c.buf = c.buf[n:]
	return taken
}

// Raw codes the bytes of v, whose length both sides know.
func (c *Coder) Raw(v []byte) {
	if c.decoding {
		copy(v, c.take(uint64(len(v))))
	} else {
		c.buf = append(c.buf, v...)
	}
}

// Uint64 codes a varint.
func (c *Coder) Uint64(v *uint64) {
	if !c.decoding {
		c.buf = binary.AppendUvarint(c.buf, *v)
		return
	}
	read, n := binary.Uvarint(c.buf)
	*v = read
	c.take(uint64(max(n, 0)))
	c.Require(n > 0)
}

// Int64 codes a signed varint.
func (c *Coder) Int64(v *int64) {
	zigzag := uint64(*v<<1) ^ uint64(*v>>63)
	c.Uint64(&zigzag)
	if c.decoding {
		*v = int64(zigzag>>1) ^ -int64(zigzag&1)
	}
}

// Int codes an integer like Int64. A value that does not fit into T is invalid.
func Int[T int | int32 | uint32 | time.Duration](c *Coder, v *T) {
	wide := int64(*v)
	c.Int64(&wide)
	c.Require(int64(T(wide)) == wide)
	if c.decoding && !c.failed {
		*v = T(wide)
	}
}

// Fixed64 codes eight bytes in big-endian order.
func (c *Coder) Fixed64(v *uint64) {
	if !c.decoding {
		c.buf = binary.BigEndian.AppendUint64(c.buf, *v)
	} else if b := c.take(8); b != nil {
		*v = binary.BigEndian.Uint64(b)
	}
}

// Float64 codes the bits of a number like Fixed64.
func (c *Coder) Float64(v *float64) {
	bits := math.Float64bits(*v)
	c.Fixed64(&bits)
	if c.decoding {
		*v = math.Float64frombits(bits)
	}
}

// Byte codes one byte.
func (c *Coder) Byte(v *byte) {
	if !c.decoding {
		c.buf = append(c.buf, *v)
	} else if b := c.take(1); b != nil {
		*v = b[0]
	}
}

// Version codes a byte that the input must match.
func (c *Coder) Version(want byte) {
	got := want
	c.Byte(&got)
	c.Require(got == want)
}

// Bool codes one byte, 0 or 1.
func (c *Coder) Bool(v *bool) {
	var b byte
	if *v {
		b = 1
	}
	c.Byte(&b)
	if c.decoding {
		*v = b != 0
	}
}

// Length codes the number of some elements, each of which takes at least leastBytes. An encoder writes n, and a decoder
// ignores it. Both return the number.
func (c *Coder) Length(n, leastBytes int) int {
	length := uint64(n)
	c.Uint64(&length)
	c.Require(length <= uint64(len(c.buf)/leastBytes))
	if c.failed {
		return 0
	}
	return int(length)
}

// Text codes a length and that many bytes. A decoded value is a copy.
func Text[T string | []byte](c *Coder, v *T) {
	n := c.Length(len(*v), 1)
	if c.decoding {
		*v = T(string(c.take(uint64(n))))
	} else {
		c.buf = append(c.buf, *v...)
	}
}

// String is Text for a string.
func (c *Coder) String(v *string) { Text(c, v) }

// Bytes distinguishes nil from an empty slice. A decoded value is a part of the input.
func (c *Coder) Bytes(v *[]byte) {
	var n uint64 // one more than the length
	if *v != nil {
		n = uint64(len(*v)) + 1
	}
	c.Uint64(&n)
	if !c.decoding {
		c.buf = append(c.buf, *v...)
	} else if n > 0 {
		*v = c.take(n - 1)
	}
}

// List codes the elements of v, each of which takes at least one byte. A decoder allocates only for those that it has read.
func List[T any](c *Coder, v *[]T, each func(*T)) {
	n := c.Length(len(*v), 1)
	for i := 0; i < n && !c.failed; i++ {
		if c.decoding {
			*v = append(*v, *new(T))
		}
		each(&(*v)[i])
	}
}

// Map is like List for the entries of m. Unless compare is nil, they are sorted by key, so that equal maps have the same encoding.
func Map[K comparable, V any](c *Coder, m map[K]V, compare func(a, b K) int, each func(*K, *V)) {
	keys := slices.AppendSeq(make([]K, 0, len(m)), maps.Keys(m))
	if compare != nil {
		slices.SortFunc(keys, compare)
	}
	var value V
	List(c, &keys, func(key *K) {
		if c.decoding {
			value = *new(V)
			each(key, &value)
			m[*key] = value
		} else {
			value = m[*key]
			each(key, &value)
		}
	})
}
