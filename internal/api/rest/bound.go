package rest

import (
	"bytes"
	"context"
	"net/http"
	"time"

	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/base/fair"
)

// bound selects how the memory of a route is limited. Every route must have a nonzero bound.
type bound int

const (
	// byState routes describe the state of the node, whose size the metadata limits bound. A few responses are built at
	// a time, and each is reserved from the memory budget until its client has taken it.
	byState bound = iota + 1
	// byBundle is like byState with a separate queue, because a bundle or a rebalance plan can take seconds.
	byBundle
	// byStore is like byState with a separate queue, because an object store can be slow.
	byStore
	// byBody routes take a body of at most maxChange bytes and return one object.
	byBody
)

func newTurns() map[bound]*fair.Pool {
	return map[bound]*fair.Pool{byState: fair.NewPool(4), byBundle: fair.NewPool(1), byStore: fair.NewPool(2)}
}

const (
	// turnWait is how long a request waits for its turn, and bodyWait how long a client may take to send a body.
	turnWait = 30 * time.Second
	bodyWait = 30 * time.Second
	// operators is the budget tenant for responses about the whole node, so that metrics do not compete with the default
	// tenant's searches.
	operators = "(operators)"
)

// serveBounded serves an admitted request within the bound of its route.
func (s *server) serveBounded(one route, w http.ResponseWriter, r *http.Request, tenant string) {
	turns := s.turns[one.bound]
	if turns == nil {
		control := http.NewResponseController(w)
		_ = control.SetReadDeadline(time.Now().Add(bodyWait)) // not every writer has one
		one.serve(s, w, r, tenant)
		return
	}
	holder := tenant
	if one.scope != OfTenant {
		holder = operators
	}
	ctx, cancel := context.WithTimeout(r.Context(), turnWait)
	defer cancel()
	if turns.Take(ctx, holder, 1) != nil {
		fail(w, http.StatusTooManyRequests, "too many status requests are in progress; retry later")
		return
	}
	response := &heldResponse{ResponseWriter: w, status: http.StatusOK, memory: s.Memory.Meter(holder)}
	defer response.memory.Release()
	func() {
		defer turns.Give(1)
		one.serve(s, response, r, tenant)
	}()
	response.send()
}

// heldResponse collects a response, so that a slow client holds reserved memory instead of a turn.
type heldResponse struct {
	http.ResponseWriter
	memory *budget.Meter
	status int
	parts  [][]byte
}

// WriteHeader implements http.ResponseWriter.
func (h *heldResponse) WriteHeader(status int) { h.status = status }

// Write implements http.ResponseWriter.
func (h *heldResponse) Write(p []byte) (int, error) {
	const sliceBytes = 64
	if err := h.memory.Add(int64(len(p) + sliceBytes)); err != nil {
		return 0, err
	}
	h.parts = append(h.parts, bytes.Clone(p))
	return len(p), nil
}

func (h *heldResponse) send() {
	if err := h.memory.Err(); err != nil {
		h.Header().Del("Content-Encoding")
		fail(h.ResponseWriter, http.StatusTooManyRequests, err.Error())
		return
	}
	h.ResponseWriter.WriteHeader(h.status)
	for _, part := range h.parts {
		if _, err := h.ResponseWriter.Write(part); err != nil {
			return // the client went away
		}
	}
}
