package index

import (
	"encoding/binary"
	"errors"
	"time"

	"github.com/chronik-stream/chronik/internal/base/uuid"
)

var errMessage = errors.New("a message between nodes is damaged, or of another version")

// coder appends a message to buf, or decodes one from the front of buf. Each message type has one method that lists its
// fields in order, for both directions. Lengths in the input are not trusted: memory is allocated only for elements that
// have been read.
type coder struct {
	buf     []byte
	reading bool
	failed  bool // set by a decoding error; all later values are zero
}

// message is a request or response that is sent between nodes.
type message interface{ code(c *coder) }

// encode does not modify m, because requests to several nodes share data.
func encode(dst []byte, m message) []byte {
	c := coder{buf: dst}
	m.code(&c)
	return c.buf
}

// decode reads m, whose byte slices are parts of data.
func decode(data []byte, m message) error {
	c := coder{buf: data, reading: true}
	m.code(&c)
	if c.failed || len(c.buf) > 0 {
		return errMessage
	}
	return nil
}

func (c *coder) fail() { c.failed, c.buf = true, nil }

func (c *coder) take(n uint64) []byte {
	if n > uint64(len(c.buf)) {
		c.fail()
		return nil
	}
	taken := c.buf[:n:n]
	c.buf = c.buf[n:]
	return taken
}

func (c *coder) uint64(v *uint64) {
	if !c.reading {
		c.buf = binary.AppendUvarint(c.buf, *v)
		return
	}
	read, n := binary.Uvarint(c.buf)
	if n <= 0 {
		c.fail()
		read, n = 0, 0
	}
	*v, c.buf = read, c.buf[n:]
}

func (c *coder) int64(v *int64) {
	zigzag := uint64(*v<<1) ^ uint64(*v>>63)
	c.uint64(&zigzag)
	if c.reading {
		*v = int64(zigzag>>1) ^ -int64(zigzag&1)
	}
}

func (c *coder) int32(v *int32) {
	wide := int64(*v)
	c.int64(&wide)
	if !c.reading {
		return
	}
	*v = int32(wide)
	if int64(*v) != wide {
		c.fail()
		*v = 0
	}
}

func (c *coder) byte(v *byte) {
	if !c.reading {
		c.buf = append(c.buf, *v)
	} else if b := c.take(1); b != nil {
		*v = b[0]
	}
}

func (c *coder) bool(v *bool) {
	var b byte
	if *v {
		b = 1
	}
	c.byte(&b)
	if c.reading {
		*v = b != 0
	}
}

func (c *coder) duration(v *time.Duration) { c.int64((*int64)(v)) }

func (c *coder) id(v *uuid.ID) {
	if !c.reading {
		c.buf = append(c.buf, v[:]...)
		return
	}
	copy(v[:], c.take(uint64(len(v))))
}

// bytes distinguishes nil from an empty slice.
func (c *coder) bytes(v *[]byte) {
	if c.reading {
		var n uint64
		c.uint64(&n)
		if n > 0 {
			*v = c.take(n - 1)
		}
		return
	}
	if *v == nil {
		c.buf = append(c.buf, 0)
		return
	}
	c.buf = append(binary.AppendUvarint(c.buf, uint64(len(*v))+1), *v...)
}

func (c *coder) string(v *string) {
	if c.reading {
		var n uint64
		c.uint64(&n)
		*v = string(c.take(n))
		return
	}
	c.buf = append(binary.AppendUvarint(c.buf, uint64(len(*v))), *v...)
}

// list encodes or decodes the elements of v, each of which takes at least one byte.
func list[T any](c *coder, v *[]T, each func(*T)) {
	n := uint64(len(*v))
	c.uint64(&n)
	if !c.reading {
		for i := range *v {
			each(&(*v)[i])
		}
		return
	}
	if n > uint64(len(c.buf)) {
		c.fail()
	}
	for ; n > 0 && !c.failed; n-- {
		var one T
		each(&one)
		*v = append(*v, one)
	}
}
