package search

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/chronik-stream/chronik/internal/base/deadline"
)

// A node that resumes from a pause still has the topics, replicas and records of before. Its first searches therefore wait
// until its metadata is current again, which takes a fraction of a second, or until a new controller is elected. If that
// does not happen, they say so.

const (
	staleWait    = 2 * time.Second
	stalePause   = 10 * time.Millisecond
	staleWarning = "this node has no contact with the cluster, so it may lack new records; use another node"
)

type staleness struct {
	stale func() bool
	until atomic.Pointer[time.Time] // the end of the wait that all requests share; nil while the metadata is current
}

// await reports whether the metadata may still be stale.
func (s *staleness) await(ctx context.Context) bool {
	for s.stale() {
		s.until.CompareAndSwap(nil, new(time.Now().Add(staleWait)))
		until := s.until.Load()
		if until != nil && time.Now().After(*until) || deadline.Sleep(ctx, stalePause) != nil {
			return true
		}
	}
	if s.until.Load() != nil {
		s.until.Store(nil)
	}
	return false
}
