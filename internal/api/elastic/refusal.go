package elastic

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/chronik-stream/chronik/index"
	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/message"
	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/service/savedsearch"
)

// Error types in addition to those of package dsl, with Elasticsearch's names.
const (
	circuitBreaking      = message.CircuitBreaking
	searchPhaseExecution = "search_phase_execution_exception"
)

// refusal is an error as the client sees it.
type refusal struct {
	status       int
	kind, reason string
	line, col    int           // in the body, from 1; 0: nowhere
	shards       []index.Shard // the missing partitions, if the result was incomplete
	allow        string        // the header, with 405
	wait         time.Duration // the header Retry-After, with 429
}

func (r *refusal) Error() string { return r.kind + ": " + r.reason }

// refusalOf is the only place where an error becomes an HTTP status. ok is false for an internal error.
func refusalOf(err error) (r *refusal, ok bool) {
	var refused *dsl.Error
	var partial *index.PartialError
	var limited *index.LimitError
	var exceeded *budget.ExceededError
	switch {
	case errors.As(err, &r):
		return r, true
	case errors.As(err, &refused):
		status := http.StatusBadRequest
		switch refused.Type {
		case index.IndexNotFound:
			status = http.StatusNotFound
		case index.Forbidden:
			status = http.StatusForbidden
		case circuitBreaking:
			status = http.StatusTooManyRequests
		}
		return &refusal{status: status, kind: refused.Type, reason: refused.Reason, line: refused.Line, col: refused.Col}, true
	case errors.As(err, &partial):
		return &refusal{status: http.StatusServiceUnavailable, kind: searchPhaseExecution, reason: err.Error(), shards: partial.Answer.Shards}, true
	case errors.As(err, &limited):
		return &refusal{status: http.StatusTooManyRequests, kind: circuitBreaking, reason: err.Error(), wait: limited.Wait}, true
	case errors.As(err, &exceeded):
		reason := "data too large: " + exceeded.Error()
		return &refusal{status: http.StatusTooManyRequests, kind: circuitBreaking, reason: reason}, true
	case errors.Is(err, budget.ErrDiskReserve):
		reason := budget.ErrDiskReserve.Error()
		return &refusal{status: http.StatusTooManyRequests, kind: "cluster_block_exception", reason: reason}, true
	case errors.As(err, new(savedsearch.UnavailableError)):
		return &refusal{status: http.StatusServiceUnavailable, kind: "cluster_block_exception", reason: err.Error()}, true
	case errors.Is(err, message.ErrBusy):
		return &refusal{status: http.StatusTooManyRequests, kind: circuitBreaking, reason: err.Error()}, true
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		return &refusal{status: http.StatusServiceUnavailable, kind: searchPhaseExecution, reason: "the request timed out"}, true
	}
	return &refusal{status: http.StatusInternalServerError, kind: "exception", reason: "the request failed: the node's log says why"}, false
}

// refusal builds the response for an error.
func (h *handler) refusal(what string, err error) reply {
	refused, ok := refusalOf(err)
	if !ok {
		h.Logger.Error("a request of the search API failed", "op", what, "err", err)
	}
	w := &writer{}
	w.refusal(refused)
	return reply{status: refused.status, body: w.buf, allow: refused.allow, wait: refused.wait}
}

func (w *writer) refusal(r *refusal) {
	w.open('{')
	w.key("error").open('{')
	w.key("root_cause").open('[')
	w.open('{')
	w.cause(r)
	w.close('}')
	w.close(']')
	w.cause(r)
	if r.shards != nil {
		w.key("phase").string("query")
		w.key("grouped").bool(true)
		w.key("failed_shards")
		w.failures(r.shards)
	}
	w.close('}')
	w.key("status").int(int64(r.status))
	w.close('}')
}

func (w *writer) cause(r *refusal) {
	w.key("type").string(r.kind)
	w.key("reason").string(r.reason[:min(len(r.reason), maxReason)])
	if r.line > 0 {
		w.key("line").int(int64(r.line))
		w.key("col").int(int64(r.col))
	}
}
