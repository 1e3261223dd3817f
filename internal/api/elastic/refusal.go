package elastic

import (
	"context"
	"errors"
	"net/http"

	"github.com/chronik-stream/chronik/index"
	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/message"
	"github.com/chronik-stream/chronik/internal/api/eshttp"
	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/service/savedsearch"
)

// Error types in addition to those of package dsl, with Elasticsearch's names.
const (
	circuitBreaking      = message.CircuitBreaking
	searchPhaseExecution = "search_phase_execution_exception"
)

// refusalOf is the only place where an error becomes an HTTP status. ok is false for an internal error.
func refusalOf(err error) (r *eshttp.Error, ok bool) {
	var refused *dsl.Error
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
		return &eshttp.Error{Status: status, Type: refused.Type, Reason: refused.Reason, Line: refused.Line, Col: refused.Col}, true
	case errors.As(err, new(*index.PartialError)):
		return &eshttp.Error{Status: http.StatusServiceUnavailable, Type: searchPhaseExecution, Reason: err.Error()}, true
	case errors.As(err, &limited):
		return &eshttp.Error{Status: http.StatusTooManyRequests, Type: circuitBreaking, Reason: err.Error(), Wait: limited.Wait}, true
	case errors.As(err, &exceeded):
		reason := "data too large: " + exceeded.Error()
		return &eshttp.Error{Status: http.StatusTooManyRequests, Type: circuitBreaking, Reason: reason}, true
	case errors.Is(err, budget.ErrDiskReserve):
		reason := budget.ErrDiskReserve.Error()
		return &eshttp.Error{Status: http.StatusTooManyRequests, Type: "cluster_block_exception", Reason: reason}, true
	case errors.As(err, new(savedsearch.UnavailableError)):
		return &eshttp.Error{Status: http.StatusServiceUnavailable, Type: "cluster_block_exception", Reason: err.Error()}, true
	case errors.Is(err, message.ErrBusy):
		return &eshttp.Error{Status: http.StatusTooManyRequests, Type: circuitBreaking, Reason: err.Error()}, true
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		return &eshttp.Error{Status: http.StatusServiceUnavailable, Type: searchPhaseExecution, Reason: "the request timed out"}, true
	}
	return &eshttp.Error{Status: http.StatusInternalServerError, Type: "exception", Reason: "the request failed: the node's log says why"}, false
}

// refusal builds the response for an error.
func (h *handler) refusal(what string, err error) reply {
	refused, ok := refusalOf(err)
	if !ok {
		h.Logger.Error("a request of the search API failed", "op", what, "err", err)
	}
	w := &writer{}
	w.open('{')
	w.key("error").open('{')
	w.key("root_cause").open('[')
	w.open('{')
	w.cause(refused)
	w.close('}')
	w.close(']')
	w.cause(refused)
	if partial, ok := errors.AsType[*index.PartialError](err); ok {
		w.key("phase").string("query")
		w.key("grouped").bool(true)
		w.key("failed_shards")
		w.failures(partial.Answer.Shards)
	}
	w.close('}')
	w.key("status").int(int64(refused.Status))
	w.close('}')
	return reply{status: refused.Status, body: w.buf, allow: refused.Allow, wait: refused.Wait}
}

func (w *writer) cause(r *eshttp.Error) {
	w.key("type").string(r.Type)
	w.key("reason").string(r.Reason[:min(len(r.Reason), maxReason)])
	if r.Line > 0 {
		w.key("line").int(int64(r.Line))
		w.key("col").int(int64(r.Col))
	}
}
