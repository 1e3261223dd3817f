package ingest

import (
	"bytes"
	"errors"
	"io"
	"mime"
	"net/http"
	"strings"
	"time"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zlib"
	"github.com/klauspost/compress/zstd"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/internal/api/ingest/shipper"
	"github.com/chronik-stream/chronik/internal/base/budget"
)

const (
	jsonMedia     = "application/json"
	protobufMedia = "application/x-protobuf"
	// firstBuffer caps the buffer that is allocated from Content-Length, before any of the body has arrived.
	firstBuffer = 1 << 20
	// usualRatio is how much gzip is expected to shrink log lines.
	usualRatio = 8
	// zstdWindow is the largest window of a zstd body, as RFC 9659 has it for HTTP.
	zstdWindow = 8 << 20
)

// readBody reads and decompresses the body.
func (h *handler) readBody(w http.ResponseWriter, r *http.Request, e *endpoint, q *request) error {
	if r.ContentLength == 0 {
		return nil
	}
	if r.ContentLength > int64(q.limit) {
		return q.overLimit()
	}
	if err := e.checkMedia(r.Header.Get("Content-Type")); err != nil {
		return err
	}
	control := http.NewResponseController(w)
	_ = control.SetReadDeadline(time.Now().Add(shipper.TransferTime)) // not every writer has one
	defer func() { _ = control.SetReadDeadline(time.Time{}) }()       // or it would cancel the request while it waits
	sent := &endSpotter{Reader: r.Body}
	in, expected, err := decompressed(r, sent, q)
	for err == nil {
		if have := len(q.body); have == cap(q.body) {
			size := 2 * have
			if have <= expected {
				size = min(expected, max(firstBuffer, 4*have))
			}
			// One more byte lets the read find the end of the body, or the excess.
			q.body, err = grown(q.memory, q.body, min(size, q.limit)+1-have)
			if err != nil {
				return err
			}
		}
		var n int
		n, err = in.Read(q.body[len(q.body):cap(q.body)])
		q.body = q.body[:len(q.body)+n]
		if len(q.body) > q.limit {
			return q.overLimit()
		}
	}
	var timeout interface{ Timeout() bool }
	switch {
	case err == io.EOF && in != nil:
		return nil
	case err == io.ErrUnexpectedEOF && sent.ended && bytes.HasSuffix(q.body, []byte("\n")) && shipper.LeavesGzipOpen(r.Header):
		return nil
	case errors.As(err, new(*failure)), errors.As(err, new(*budget.ExceededError)):
		return err
	case errors.Is(err, zstd.ErrWindowSizeExceeded):
		return invalid("the window of a zstd body may have %d MiB: compress with level 19 or lower", zstdWindow>>20)
	case errors.As(err, &timeout) && timeout.Timeout():
		return unavailable("the body did not arrive within %v", shipper.TransferTime)
	}
	return invalid("the body could not be read: %s", err)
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
func decompressed(r *http.Request, body io.Reader, q *request) (in io.Reader, expected int, err error) {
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
		err = q.memory.Add(2 * zstdWindow)
		if err == nil { // with a concurrency of 1, the decoder needs no Close
			in, err = zstd.NewReader(body, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true), zstd.WithDecoderMaxWindow(zstdWindow))
		}
	default:
		err = fail(http.StatusUnsupportedMediaType, dsl.IllegalArgument,
			"Content-Encoding [%s] is not supported: use gzip, zstd or deflate", encoding)
	}
	if err != nil {
		return nil, 0, err
	}
	return in, usualRatio * min(expected, firstBuffer), nil
}

func (q *request) overLimit() error {
	return tooLarge("a request may have %d bytes after decompression [http.ingest.max.request.bytes]", q.limit)
}

// grown returns buf with room for n more bytes, and reserves memory for the growth. The existing capacity is already
// reserved.
func grown(memory *budget.Meter, buf []byte, n int) ([]byte, error) {
	if cap(buf)-len(buf) >= n {
		return buf, nil
	}
	if err := memory.Add(int64(len(buf) + n)); err != nil {
		return buf, err
	}
	defer memory.Sub(int64(cap(buf)))
	return append(make([]byte, 0, len(buf)+n), buf...), nil
}

// ensure is like grown, for a buffer that is appended to many times.
func ensure(memory *budget.Meter, buf []byte, n int) ([]byte, error) {
	if cap(buf)-len(buf) >= n {
		return buf, nil
	}
	return grown(memory, buf, max(n, len(buf)))
}

func mediaOf(contentType string) string {
	media, _, _ := mime.ParseMediaType(contentType)
	return media
}

func (e *endpoint) checkMedia(contentType string) error {
	switch media := mediaOf(contentType); {
	case media == jsonMedia:
		return nil
	case e.name == otlp && media == protobufMedia:
		return nil
	case e.name == otlp:
		return fail(http.StatusUnsupportedMediaType, dsl.IllegalArgument,
			"Content-Type [%s] is not supported: use %s or %s", contentType, protobufMedia, jsonMedia)
	case contentType == "", media == "application/x-ndjson",
		media == "application/vnd.elasticsearch+json", media == "application/vnd.elasticsearch+x-ndjson":
		return nil
	}
	return fail(http.StatusNotAcceptable, "media_type_header_exception",
		"Content-Type header [%s] is not supported: use application/x-ndjson or application/json", contentType)
}
