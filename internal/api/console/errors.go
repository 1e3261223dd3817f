package console

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/service/apitypes"
)

// errSessionEnded makes the app ask for the password again, instead of continuing as an anonymous user.
var errSessionEnded = refuse(http.StatusUnauthorized, "your session has expired or was revoked: sign in again")

func refuse(status int, format string, args ...any) error {
	return &apitypes.Refusal{Status: status, Text: fmt.Sprintf(format, args...)}
}

func invalid(format string, args ...any) error { return refuse(http.StatusBadRequest, format, args...) }

func overQuota(quota string, wait time.Duration) error {
	return refuse(http.StatusTooManyRequests, "the %s quota is exceeded; retry in %v", quota, wait.Round(time.Second))
}

// codedError is a Kafka error code with the broker's explanation.
type codedError struct {
	code *kerr.Error
	text string
}

func (e *codedError) Error() string { return e.text + " (" + e.code.Message + ")" }
func (e *codedError) Unwrap() error { return e.code }

// kafkaError returns nil for the code 0.
func kafkaError(code int16, message *string) error {
	err := kerr.TypedErrorForCode(code)
	switch {
	case code == 0:
		return nil
	case err == kerr.NotCoordinator || err == kerr.CoordinatorNotAvailable:
		return &codedError{err, "the group has no coordinator at the moment; retry, or check the Cluster page"}
	case err == kerr.NotController:
		return &codedError{err, "the cluster has no controller at the moment; retry, or check the Cluster page"}
	case message != nil && *message != "":
		return &codedError{err, *message}
	}
	return &codedError{err, strings.TrimSuffix(err.Description, ".")}
}

func statusOf(err error) int {
	if refusal, ok := errors.AsType[*apitypes.Refusal](err); ok {
		return refusal.Status
	}
	if _, ok := errors.AsType[*budget.ExceededError](err); ok {
		return http.StatusTooManyRequests
	}
	code, ok := errors.AsType[*kerr.Error](err)
	switch {
	case !ok:
		return http.StatusServiceUnavailable // another broker, or the metadata log, did not respond
	case strings.HasSuffix(code.Message, "AUTHORIZATION_FAILED"):
		return http.StatusForbidden
	case code == kerr.UnknownTopicOrPartition:
		return http.StatusNotFound
	case code == kerr.ThrottlingQuotaExceeded:
		return http.StatusTooManyRequests
	case code.Retriable:
		return http.StatusServiceUnavailable
	}
	return http.StatusBadRequest
}

type errorResponse struct {
	Error        string `json:"error"`
	SessionEnded bool   `json:"session_ended,omitempty"`
}

func sendError(w http.ResponseWriter, err error) {
	text := err.Error()
	if errors.Is(err, context.DeadlineExceeded) {
		text = "the cluster did not respond in time; a change may still take effect"
	}
	body, _ := json.Marshal(errorResponse{text, errors.Is(err, errSessionEnded)}) // strings cannot fail
	send(w, statusOf(err), body)
}

func send(w http.ResponseWriter, status int, body []byte) {
	w.Header().Set("Content-Type", "application/json")
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(transferTime)) // not every writer has one
	w.WriteHeader(status)
	_, _ = w.Write(body) // the client has gone
}

func lower(name fmt.Stringer) string { return strings.ToLower(name.String()) }
