// Package shipper knows what log shippers do with a response. A failure that can pass must reach each shipper in a form
// that it retries, or the shipper drops the lines. A failure that cannot pass must not make it repeat the stored lines.
package shipper

import (
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/internal/api/eshttp"
)

// Retry is the weakest sign of a failure after which a shipper sends its lines again.
type Retry int

const (
	// Item is the status of one item of a bulk response.
	Item Retry = iota
	// Request is the status of the whole response.
	Request
	// Connection is a connection that closes without a response.
	Connection
)

// behavior is what a shipper does with its default settings.
type behavior struct {
	agent string // the start of its User-Agent
	retry Retry
	// wholeChunks means that it may send all lines again after a response with status 200.
	wholeChunks bool
	// splits means that it sends a large batch in several requests, and repeats all of them if one is rejected.
	splits bool
	// openGzip means that it may send a gzip body without its end.
	openGzip bool
	// only429 means that there are requests for which it retries no other status.
	only429 bool
}

// shippers is taken from their source code. All of them retry after a connection has closed.
//
// Filebeat and the official clients need no entry. They retry the items with status 429, and log the other failed items.
var shippers = []behavior{
	// It treats items as Filebeat does, but also retries those with status 403. It retries any status of a whole bulk request
	// without end. It splits a batch at 20 MiB, and only flushes the compressor of each part but the last. A failure during its
	// set-up stops the pipeline, unless the status is 429.
	{agent: "Logstash", retry: Item, splits: true, openGzip: true, only429: true},
	// The outputs es and opensearch retry any status but 200, and a response of over 512,000 bytes. After "errors":true,
	// opensearch retries the whole chunk, and es drops the failed lines if any line was stored. The output opentelemetry
	// sends a chunk in requests of 1,000 lines. It retries all of them after 429 or 502 to 504 for the last one, and ignores
	// the status of the others and a partial success.
	{agent: "Fluent-Bit", retry: Request, wholeChunks: true},
	{agent: "aws-fluent-bit-plugin", retry: Request, wholeChunks: true},
	// It retries 429 and 5xx. After "errors":true it logs the first reason, and retries nothing.
	{agent: "Vector", retry: Request},
	// It does not read the body.
	{agent: "syslog-ng", retry: Request},
	// It takes every response as final.
	{agent: "rsyslog", retry: Connection},
}

// ReturnsVersions reports whether a client sends the _primary_term of a response back with its next write, as if_primary_term, which is
// not supported. The class Document of the Python clients does.
func ReturnsVersions(request http.Header) bool {
	agent, _, _ := strings.Cut(request.Get("User-Agent"), "/")
	return slices.Contains([]string{"elasticsearch-py", "elasticsearch-dsl-py"}, agent)
}

// collectorAgent matches the User-Agent of the OpenTelemetry Collector, in which each distribution has its own name. Its
// Elasticsearch exporter retries only status 429, and its OTLP exporter that one too.
var collectorAgent = regexp.MustCompile(`/\S* \(\w+/\w+\)$`)

func behaviorOf(request http.Header) behavior {
	agent := request.Get("User-Agent")
	for _, b := range shippers {
		if strings.HasPrefix(agent, b.agent) {
			return b
		}
	}
	return behavior{retry: Item, only429: collectorAgent.MatchString(agent)}
}

// Retries returns what the sender of a request needs in order to retry a failure with a status of 429 or above.
//
// Most versions of rsyslog send no User-Agent, and have libcurl's Accept header. Other clients without a User-Agent still
// get status 429, so that they can slow down.
func Retries(request http.Header, status int) Retry {
	if request.Get("User-Agent") == "" && (request.Get("Accept") == "*/*" || status != http.StatusTooManyRequests) {
		return Connection
	}
	return behaviorOf(request).retry
}

// RepeatsChunks reports whether the sender may repeat the stored lines of a chunk if a response lists items, or
// rejects a part of the chunk.
func RepeatsChunks(request http.Header) bool { return behaviorOf(request).wholeChunks }

// RepeatsRequests reports whether the sender may repeat earlier requests, which have succeeded, if this one is rejected.
func RepeatsRequests(request http.Header) bool {
	b := behaviorOf(request)
	return b.wholeChunks || b.splits
}

// LeavesGzipOpen reports whether a complete body of the sender may lack the end of its gzip stream.
func LeavesGzipOpen(request http.Header) bool { return behaviorOf(request).openGzip }

// Guard returns a writer that replaces a status which the sender would not retry, by another or by closing the connection.
// Before an error, it reads the rest of the request: many clients look at a response only after they have sent everything,
// and would see a broken pipe instead.
func Guard(w http.ResponseWriter, r *http.Request) http.ResponseWriter {
	if r.Context().Value(http.ServerContextKey) == nil { // only a server recovers from http.ErrAbortHandler
		return w
	}
	return guard{w, r, time.Now().Add(eshttp.TransferTime)}
}

type guard struct {
	http.ResponseWriter
	request *http.Request
	sentBy  time.Time
}

// WriteHeader implements http.ResponseWriter.
func (g guard) WriteHeader(status int) {
	passing := status == http.StatusTooManyRequests || status >= http.StatusInternalServerError
	if passing && g.request.Method == http.MethodPost && Retries(g.request.Header, status) == Connection {
		panic(http.ErrAbortHandler)
	}
	if status == http.StatusServiceUnavailable && behaviorOf(g.request.Header).only429 {
		status = http.StatusTooManyRequests
	}
	if status >= http.StatusBadRequest && http.NewResponseController(g.ResponseWriter).SetReadDeadline(g.sentBy) == nil {
		_, _ = io.Copy(io.Discard, g.request.Body) // if that fails, the server closes the connection after the response
	}
	g.ResponseWriter.WriteHeader(status)
}

// Unwrap is for http.ResponseController.
func (g guard) Unwrap() http.ResponseWriter { return g.ResponseWriter }
