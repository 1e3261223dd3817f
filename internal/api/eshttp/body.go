package eshttp

import (
	"bytes"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zlib"
	"github.com/klauspost/compress/zstd"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/internal/base/budget"
)

const (
	// firstBuffer caps what is allocated before any of the body has arrived, so that a Content-Length alone holds little memory.
	firstBuffer = 64 << 10
	// usualRatio is how much compression is expected to shrink log lines. It is not trusted beyond maxGuess.
	usualRatio = 8
	maxGuess   = 8 << 20
	// zstdWindow is the largest window of a zstd body, as RFC 9659 has it for HTTP.
	zstdWindow = 8 << 20
)

// Body describes which request bodies an endpoint accepts.
type Body struct {
	Limit  int    // of its bytes after decompression
	Config string // that sets Limit
	// CheckType rejects a Content-Type.
	CheckType func(contentType string) error
	// OpenGzip accepts a gzip stream without its end, if the request has arrived whole and ends with a line.
	OpenGzip bool
}

// Read reads and decompresses the body of r, and reserves its memory as it arrives. An error is an *Error or a
// *budget.ExceededError.
func (b Body) Read(w http.ResponseWriter, r *http.Request, memory *budget.Meter) (body []byte, err error) {
	if r.ContentLength == 0 {
		return nil, nil
	}
	if r.ContentLength > int64(b.Limit) {
		return nil, b.overLimit()
	}
	if err := b.CheckType(r.Header.Get("Content-Type")); err != nil {
		return nil, err
	}
	control := http.NewResponseController(w)
	_ = control.SetReadDeadline(time.Now().Add(TransferTime))   // not every writer has one
	defer func() { _ = control.SetReadDeadline(time.Time{}) }() // or it would cancel the request while it waits
	sent := &endSpotter{Reader: r.Body}
	in, expected, err := decompressed(r, sent, memory)
	for err == nil {
		if have := len(body); have == cap(body) {
			size := 2 * have
			if have <= expected {
				size = min(expected, max(firstBuffer, 4*have))
			}
			// One more byte lets the read find the end of the body, or the excess.
			body, err = Grow(memory, body, min(size, b.Limit)+1-have)
			if err != nil {
				return nil, err
			}
		}
		var n int
		n, err = in.Read(body[len(body):cap(body)])
		body = body[:len(body)+n]
		if len(body) > b.Limit {
			return nil, b.overLimit()
		}
	}
	var network net.Error
	switch {
	case err == io.EOF && in != nil, err == io.ErrUnexpectedEOF && b.OpenGzip && sent.ended && bytes.HasSuffix(body, []byte("\n")):
		return body, nil
	case errors.As(err, new(*Error)), errors.As(err, new(*budget.ExceededError)):
		return nil, err
	case errors.Is(err, zstd.ErrWindowSizeExceeded):
		return nil, Errorf(http.StatusBadRequest, dsl.IllegalArgument,
			"the window of a zstd body may have %d MiB: compress with level 19 or lower", zstdWindow>>20)
	case errors.As(err, &network) && network.Timeout():
		return nil, Errorf(http.StatusServiceUnavailable, "unavailable_shards_exception", "the body did not arrive within %v", TransferTime)
	}
	return nil, Errorf(http.StatusBadRequest, dsl.IllegalArgument, "the body could not be read: %s", err)
}

func (b Body) overLimit() error {
	return Errorf(http.StatusRequestEntityTooLarge, "circuit_breaking_exception",
		"a request may have %d bytes after decompression [%s]", b.Limit, b.Config)
}

// endSpotter tells a body that has arrived whole from one whose connection has failed.
type endSpotter struct {
	io.Reader
	ended bool
}

func (s *endSpotter) Read(p []byte) (int, error) {
	n, err := s.Reader.Read(p)
	s.ended = err == io.EOF
	return n, err
}

// decompressed returns the content of a request's body, and a guess of its size.
func decompressed(r *http.Request, body io.Reader, memory *budget.Meter) (in io.Reader, expected int, err error) {
	expected = int(r.ContentLength)
	if expected < 0 {
		expected = 32 << 10
	}
	switch encoding := r.Header.Get("Content-Encoding"); strings.ToLower(encoding) {
	case "", "identity":
		return body, expected, nil
	case "gzip":
		in, err = gzip.NewReader(body)
	case "deflate":
		in, err = zlib.NewReader(body)
	case "zstd":
		err = memory.Add(2 * zstdWindow)
		if err == nil { // with a concurrency of 1, the decoder needs no Close
			in, err = zstd.NewReader(body, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true), zstd.WithDecoderMaxWindow(zstdWindow))
		}
	default:
		err = Errorf(http.StatusUnsupportedMediaType, dsl.IllegalArgument,
			"Content-Encoding [%.100s] is not supported: use gzip, zstd or deflate", encoding)
	}
	if err != nil {
		return nil, 0, err
	}
	return in, min(usualRatio*expected, maxGuess), nil
}

// Grow returns a copy of buf with room for n more bytes. It reserves the new capacity in place of the old one.
func Grow(memory *budget.Meter, buf []byte, n int) ([]byte, error) {
	if err := memory.Add(int64(len(buf) + n)); err != nil {
		return buf, err
	}
	defer memory.Sub(int64(cap(buf)))
	return append(make([]byte, 0, len(buf)+n), buf...), nil
}
