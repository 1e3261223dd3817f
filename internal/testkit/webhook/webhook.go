// Package webhook is a receiver of notifications for tests, which can be made to fail.
package webhook

import (
	"encoding/json"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"
)

// Message is a body in Alertmanager's webhook format.
type Message struct {
	Status, Text, Receiver, GroupKey string
	Alerts                           []struct {
		Labels, Annotations       map[string]string
		StartsAt, EndsAt          time.Time
		GeneratorURL, Fingerprint string
	}

	Body   string      `json:"-"`
	Header http.Header `json:"-"`
}

// Label returns a label of the first alert.
func (m Message) Label(name string) string { return m.Alerts[0].Labels[name] }

// Annotation returns an annotation of the first alert.
func (m Message) Annotation(name string) string { return m.Alerts[0].Annotations[name] }

// Hang is a status for Fail with which a request gets no response.
const Hang = -1

// Receiver keeps the messages that it accepts, by the first segment of their path. The zero value accepts all.
type Receiver struct {
	// Blocked is a text for which it rejects a message with 403, as a firewall does. Set it before the first request.
	Blocked string

	mu       sync.Mutex
	accepted map[string][]Message
	rejected map[string][]time.Time
	failing  map[string]int
}

// Fail makes a path respond with a status, or with 0 accept messages again. 429 asks for a pause of 3 s.
func (r *Receiver) Fail(path string, status int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.failing == nil {
		r.failing = map[string]int{}
	}
	r.failing[path] = status
}

func (r *Receiver) ServeHTTP(w http.ResponseWriter, request *http.Request) {
	body, err := io.ReadAll(request.Body)
	m := Message{Body: string(body), Header: request.Header}
	if err != nil || json.Unmarshal(body, &m) != nil || len(m.Alerts) == 0 {
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	if r.Blocked != "" && strings.Contains(m.Body, r.Blocked) {
		w.WriteHeader(http.StatusForbidden)
		return
	}
	path, _, _ := strings.Cut(request.URL.Path[1:], "/")
	switch status := r.take(path, m); status {
	case 0:
	case Hang:
		<-request.Context().Done()
	default:
		if status == http.StatusTooManyRequests {
			w.Header().Set("Retry-After", "3")
		}
		w.Header().Set("Location", "/redirected")
		http.Error(w, "cannot accept "+request.URL.String(), status)
	}
}

func (r *Receiver) take(path string, m Message) (status int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.accepted == nil {
		r.accepted = map[string][]Message{}
		r.rejected = map[string][]time.Time{}
	}
	if r.failing[path] == 0 {
		r.accepted[path] = append(r.accepted[path], m)
	} else {
		r.rejected[path] = append(r.rejected[path], time.Now())
	}
	return r.failing[path]
}

// Accepted returns the messages of a path that have these pairs of a label and its value, in order.
func (r *Receiver) Accepted(path string, labels ...string) []Message {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(r.accepted[path]), func(m Message) bool {
		for pair := range slices.Chunk(labels, 2) {
			if m.Label(pair[0]) != pair[1] {
				return true
			}
		}
		return false
	})
}

// Statuses returns the status of each message that Accepted returns, with spaces between them.
func (r *Receiver) Statuses(path string, labels ...string) string {
	var statuses []string
	for _, m := range r.Accepted(path, labels...) {
		statuses = append(statuses, m.Status)
	}
	return strings.Join(statuses, " ")
}

// Rejected returns the times of the requests that a path has not accepted.
func (r *Receiver) Rejected(path string) []time.Time {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.rejected[path])
}
