package testutil

import (
	"bytes"
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Long marks the string of a request that WithLongString replaces.
const Long = "LONG"

// WithLongString returns req with a string of size bytes in place of Long. A flexible version can carry any size, but kmsg
// encodes at most 32,767 bytes.
func WithLongString(req kmsg.Request, size int) kmsg.Request { return longRequest{req, size} }

type longRequest struct {
	kmsg.Request
	size int
}

func (r longRequest) AppendTo(dst []byte) []byte {
	compact := func(s []byte) []byte { return append(binary.AppendUvarint(nil, uint64(len(s)+1)), s...) }
	long := compact(bytes.Repeat([]byte("x"), r.size))
	return append(dst, bytes.Replace(r.Request.AppendTo(nil), compact([]byte(Long)), long, 1)...)
}
