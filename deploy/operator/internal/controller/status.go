package controller

import (
	"errors"
	"regexp"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/chronik-stream/chronik/deploy/operator/internal/api"
)

const maxMessageBytes = 800 // an event takes 1,024

// localPort changes with each connection, and would make each pass write the status.
var localPort = regexp.MustCompile(`\S+:\d+->`)

func tidy(message string) string {
	message = localPort.ReplaceAllString(strings.Join(strings.Fields(message), " "), "")
	if len(message) > maxMessageBytes {
		message = strings.ToValidUTF8(message[:maxMessageBytes], "") + "…"
	}
	return message
}

// pending is an error that ends by itself. Its text completes "The operator is waiting for".
type pending string

func (p pending) Error() string { return string(p) }

// explain returns a condition's reason for an error, and what the operator is waiting for.
func explain(err error) (reason, waitingFor string) {
	if b, ok := errors.AsType[blocked](err); ok {
		return "Blocked", string(b)
	}
	if p, ok := errors.AsType[pending](err); ok {
		return "Pending", string(p)
	}
	if err != nil {
		return "Failed", "a request to succeed: " + err.Error()
	}
	return "Ready", ""
}

// report sets waitingFor and the condition Ready, which is true if the operator waits for nothing.
func report(p *api.Progress, generation int64, reason, waitingFor string) {
	p.ObservedGeneration, p.WaitingFor = generation, tidy(waitingFor)
	message := ""
	if waitingFor != "" {
		message = "Waiting for " + p.WaitingFor
	}
	setCondition(p, "Ready", waitingFor == "", reason, message)
}

func setCondition(p *api.Progress, name string, holds bool, reason, message string) {
	status := metav1.ConditionFalse
	if holds {
		status = metav1.ConditionTrue
	}
	meta.SetStatusCondition(&p.Conditions, metav1.Condition{
		Type: name, Status: status, Reason: reason, Message: message, ObservedGeneration: p.ObservedGeneration,
	})
}

// upToDate reports whether a resource has been ready with its present spec.
func upToDate(p *api.Progress, generation int64) bool {
	return p.ObservedGeneration == generation && meta.IsStatusConditionTrue(p.Conditions, "Ready")
}
