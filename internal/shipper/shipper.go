// Package shipper knows which failures log shippers retry. A failure that can pass must reach each shipper in a form
// that it retries, or the shipper drops the lines.
package shipper

import (
	"net/http"
	"strings"
)

// Retry is the weakest sign of a failure after which a shipper sends its lines again.
type Retry int

const (
	// Item is the status of one item of a bulk response.
	Item Retry = iota
	// Request is the status of the whole response. syslog-ng does not read the body, and some versions of Fluent Bit take
	// a chunk as delivered if any of its items was.
	Request
	// Connection is a connection that closes without a response. rsyslog takes every response as final.
	Connection
)

// Retries returns what the sender of a request needs in order to retry a failure with a status of 429 or above.
//
// rsyslog sends no User-Agent, and has libcurl's Accept header. Other clients without a User-Agent still get status
// 429, so that they can slow down.
func Retries(request http.Header, status int) Retry {
	switch agent := request.Get("User-Agent"); {
	case strings.HasPrefix(agent, "rsyslog"),
		agent == "" && (request.Get("Accept") == "*/*" || status != http.StatusTooManyRequests):
		return Connection
	case agent == "Fluent-Bit", strings.HasPrefix(agent, "syslog-ng"):
		return Request
	}
	return Item
}

// Guard returns a writer that closes the connection in place of a status that the sender would not retry.
func Guard(w http.ResponseWriter, r *http.Request) http.ResponseWriter {
	if r.Context().Value(http.ServerContextKey) == nil { // only a server recovers from http.ErrAbortHandler
		return w
	}
	return guard{w, r.Header}
}

type guard struct {
	http.ResponseWriter
	request http.Header
}

// WriteHeader implements http.ResponseWriter.
func (g guard) WriteHeader(status int) {
	passing := status == http.StatusTooManyRequests || status >= http.StatusInternalServerError
	if passing && Retries(g.request, status) == Connection {
		panic(http.ErrAbortHandler)
	}
	g.ResponseWriter.WriteHeader(status)
}

// Unwrap is for http.ResponseController.
func (g guard) Unwrap() http.ResponseWriter { return g.ResponseWriter }
