package elastic

import (
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/klauspost/compress/gzip"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/internal/base/budget"
)

// transferTime is how long a client may take to send a request or to read a response.
const transferTime = 30 * time.Second

// quota is a byte budget that several goroutines share.
type quota struct{ left atomic.Int64 }

func newQuota(n int64) *quota {
	q := &quota{}
	q.left.Store(n)
	return q
}

func (q *quota) take(n int64) bool {
	if q.left.Add(-n) < 0 {
		q.left.Add(n)
		return false
	}
	return true
}

// readBody reads the body of r, which may be compressed, up to limit bytes. It reserves memory as bytes arrive,
// regardless of Content-Length. release returns the memory.
func (h *handler) readBody(
	w http.ResponseWriter, r *http.Request, limit int64, memory *budget.Meter,
) (body []byte, release func(), err error) {
	in := &limitedBody{in: r.Body, limit: limit, all: &h.bodies, memory: memory}
	free := func() { h.bodies.left.Add(in.taken) }
	if r.ContentLength == 0 {
		return nil, free, nil
	}
	control := http.NewResponseController(w)
	_ = control.SetReadDeadline(h.Now().Add(transferTime))      // not every writer has one
	defer func() { _ = control.SetReadDeadline(time.Time{}) }() // otherwise it would cancel the request during the search
	if err := in.open(r); err != nil {
		return nil, nil, err
	}
	body, err = io.ReadAll(in)
	if err == nil {
		return body, free, nil
	}
	free()
	if refused := (*refusal)(nil); errors.As(err, &refused) || memory.Err() != nil {
		return nil, nil, err
	}
	return nil, nil, dsl.Errorf(dsl.IllegalArgument, "the body could not be read: %s", err)
}

// limitedBody returns an error, not EOF, when a body exceeds its limit.
type limitedBody struct {
	in           io.Reader
	taken, limit int64
	all          *quota
	memory       *budget.Meter
}

// open checks the headers that describe the body.
func (b *limitedBody) open(r *http.Request) (err error) {
	if r.ContentLength > b.limit {
		return tooLarge(b.limit)
	}
	if err := checkContentType(r.Header.Get("Content-Type")); err != nil {
		return err
	}
	switch encoding := r.Header.Get("Content-Encoding"); encoding {
	case "", "identity":
	case "gzip":
		b.in, err = gzip.NewReader(r.Body)
		if err != nil {
			return dsl.Errorf(dsl.IllegalArgument, "the body is not gzip as its Content-Encoding says: %s", err)
		}
	default:
		return &refusal{
			status: http.StatusUnsupportedMediaType, kind: dsl.IllegalArgument,
			reason: fmt.Sprintf("Content-Encoding [%s] is not supported, only gzip is", encoding),
		}
	}
	return nil
}

func (b *limitedBody) Read(p []byte) (int, error) {
	n, err := b.in.Read(p)
	if !b.all.take(int64(n)) {
		return 0, &refusal{status: http.StatusTooManyRequests, kind: circuitBreaking, reason: "too many large requests at once"}
	}
	b.taken += int64(n)
	if b.taken > b.limit {
		return 0, tooLarge(b.limit)
	}
	if err := b.memory.Add(bodyByteCost * int64(n)); err != nil {
		return 0, err
	}
	return n, err
}

func tooLarge(limit int64) error {
	return &refusal{
		status: http.StatusRequestEntityTooLarge, kind: circuitBreaking,
		reason: fmt.Sprintf("a body may have %d bytes at most [search.max.request.bytes]", limit),
	}
}

// checkContentType accepts the types that Elasticsearch's clients send. A missing type means JSON, because Grafana sends
// none. Form types, such as curl's default, are rejected so that a web page cannot make a browser send a request.
func checkContentType(header string) error {
	if header == "" {
		return nil
	}
	media, parameters, err := mime.ParseMediaType(header)
	ok := err == nil
	switch media {
	case "application/json", "application/x-ndjson":
	case "application/vnd.elasticsearch+json", "application/vnd.elasticsearch+x-ndjson":
		version, given := parameters["compatible-with"]
		ok = ok && (!given || compatible(version))
	default:
		ok = false
	}
	if !ok {
		return &refusal{status: http.StatusNotAcceptable, kind: "media_type_header_exception", reason: fmt.Sprintf("Content-Type header [%s] is not supported: use application/json", header)}
	}
	return nil
}

// compatible reports whether Chronik supports an Elasticsearch major version. 7, 8 and 9 are identical in the features
// that Chronik has.
func compatible(version string) bool { return slices.Contains([]string{"7", "8", "9"}, version) }

// answerType returns the first supported type in an Accept header, or JSON by default. text reports that it is plain
// text, which only _cat supports. named reports that the header had a supported type.
func answerType(accept string) (media string, text, named bool) {
	for part := range strings.SplitSeq(accept, ",") {
		media, parameters, err := mime.ParseMediaType(part)
		switch {
		case err != nil:
		case media == "text/plain":
			return "application/json", true, true
		case media == "application/json":
			return media, false, true
		case media == "application/vnd.elasticsearch+json" && compatible(parameters["compatible-with"]):
			return media + ";compatible-with=" + parameters["compatible-with"], false, true
		}
	}
	return "application/json", false, false
}
