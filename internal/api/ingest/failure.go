package ingest

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/internal/api/eshttp"
	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/base/jsonlex"
)

const (
	securityException = "security_exception"
	rejectedExecution = "es_rejected_execution_exception"
	alreadyExists     = "resource_already_exists_exception"
	// maxReason is the length at which a reason is cut: it may quote the request.
	maxReason = 512
)

// rejects reports whether f, which may be nil, loses a line. A conflict does not: the document is there.
func rejects(f *eshttp.Error) bool {
	return f != nil && !f.Retriable() && f.Status != http.StatusConflict
}

func fail(status int, kind, format string, args ...any) *eshttp.Error {
	f := eshttp.Errorf(status, kind, format, args...)
	if len(f.Reason) > maxReason {
		f.Reason = f.Reason[:maxReason] + "..."
	}
	return f
}

func invalid(format string, args ...any) *eshttp.Error {
	return fail(http.StatusBadRequest, dsl.IllegalArgument, format, args...)
}

func forbidden(format string, args ...any) *eshttp.Error {
	return fail(http.StatusForbidden, securityException, format, args...)
}

func unavailable(format string, args ...any) *eshttp.Error {
	return fail(http.StatusServiceUnavailable, "unavailable_shards_exception", format, args...)
}

func tooLarge(format string, args ...any) *eshttp.Error {
	return fail(http.StatusRequestEntityTooLarge, "circuit_breaking_exception", format, args...)
}

func overQuota(wait time.Duration) *eshttp.Error {
	f := fail(http.StatusTooManyRequests, rejectedExecution,
		"a quota or a limit of the tenant is used up; nothing was written: retry in %v", wait.Round(time.Millisecond))
	f.Wait = wait
	return f
}

// failureOf is the only place where an error becomes a status. An error is retriable unless it is known to be permanent.
func (h *handler) failureOf(err error) *eshttp.Error {
	if f, ok := errors.AsType[*eshttp.Error](err); ok {
		return f
	}
	if exceeded, ok := errors.AsType[*budget.ExceededError](err); ok {
		if exceeded.Permanent() {
			return tooLarge("the request does not fit into this node's memory: %v", err)
		}
		return fail(http.StatusTooManyRequests, "circuit_breaking_exception", "%v", err)
	}
	if errors.Is(err, config.ErrMirrorTopic) {
		return fail(http.StatusForbidden, "cluster_block_exception", "%v", err)
	}
	code, known := errors.AsType[*kerr.Error](err)
	switch code {
	case kerr.TopicAuthorizationFailed, kerr.ClusterAuthorizationFailed:
		return forbidden("%v", err)
	case kerr.InvalidTopicException:
		return fail(http.StatusBadRequest, "invalid_index_name_exception", "%v", err)
	case kerr.TopicDeletionDisabled:
		return fail(http.StatusForbidden, "cluster_block_exception", "%v", err)
	case kerr.TopicAlreadyExists:
		return fail(http.StatusBadRequest, alreadyExists, "%v", err)
	case kerr.MessageTooLarge, kerr.RecordListTooLarge, kerr.InvalidRecord, kerr.InvalidTimestamp, kerr.InvalidConfig:
		return invalid("%v", err)
	case kerr.PolicyViolation, kerr.ThrottlingQuotaExceeded, kerr.KafkaStorageError: // a limit, or a full disk
		return fail(http.StatusTooManyRequests, rejectedExecution, "%v", err)
	}
	if !known && !errors.Is(err, context.DeadlineExceeded) && !errors.Is(err, context.Canceled) {
		h.Logger.Warn("an ingest request failed", "err", err)
	}
	return unavailable("%v", err)
}

// failed returns the response to a request that has failed as a whole.
func (e *endpoint) failed(q *request, f *eshttp.Error) reply {
	if e.name == otlp {
		return q.otlpFailure(f)
	}
	cause := jsonlex.AppendQuoted(append(jsonlex.AppendQuoted([]byte(`"type":`), []byte(f.Type)), `,"reason":`...), []byte(f.Reason))
	body := fmt.Appendf(nil, `{"error":{"root_cause":[{%s}],%[1]s},"status":%d}`, cause, f.Status)
	return reply{status: f.Status, body: body, wait: f.Wait}
}

// validReason returns the reason as protobuf wants a string: in valid UTF-8.
func validReason(f *eshttp.Error) []byte { return []byte(strings.ToValidUTF8(f.Reason, "\uFFFD")) }
