// Package eshttp has what the search and ingest APIs share of Elasticsearch's use of HTTP: how a request body is read, how a
// response is sent, and what an error consists of.
package eshttp

import (
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/chronik-stream/chronik/internal/api/rest"
)

// TransferTime is how long a client may take to send a request or to read a response.
const TransferTime = 30 * time.Second

// Error is an error of a request or of one of its items, as the client sees it.
type Error struct {
	Status       int
	Type, Reason string        // Type is the name of Elasticsearch's exception
	Line, Col    int           // in the body, from 1; 0 if unknown
	Allow        string        // the header, with status 405
	Wait         time.Duration // the header Retry-After
}

// Errorf returns an Error with a formatted reason.
func Errorf(status int, exception, format string, args ...any) *Error {
	return &Error{Status: status, Type: exception, Reason: fmt.Sprintf(format, args...)}
}

func (e *Error) Error() string { return e.Type + ": " + e.Reason }

// Retriable reports whether the same request may succeed later.
func (e *Error) Retriable() bool {
	return e.Status == http.StatusTooManyRequests || e.Status >= http.StatusInternalServerError
}

// Send writes a response, with the header Retry-After unless wait is 0.
func Send(w http.ResponseWriter, r *http.Request, status int, contentType string, body []byte, wait time.Duration) {
	header := w.Header()
	header.Set("X-Elastic-Product", "Elasticsearch") // the official clients require it
	header.Set("X-Content-Type-Options", "nosniff")
	header.Set("Content-Type", contentType)
	header.Set("Content-Length", strconv.Itoa(len(body)))
	if status == http.StatusUnauthorized {
		rest.DemandLogin(header)
	}
	if wait > 0 {
		header.Set("Retry-After", strconv.Itoa(int((wait+time.Second-1)/time.Second)))
	}
	// The server's own deadline began with the request, which may have been a long search.
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(TransferTime)) // not every writer has one
	w.WriteHeader(status)
	if r.Method != http.MethodHead {
		_, _ = w.Write(body) // on error the client is gone, so there is nowhere to report it
	}
}
