package shard

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-stream/chronik/index/message"
)

// TestBusyNodeRejectsHedges checks that a busy node rejects hedged requests, so that slow nodes do not slow down the others.
func TestBusyNodeRejectsHedges(t *testing.T) {
	s := newNode(t).server
	for range s.limiter.cores {
		if err := s.limiter.enter("", 0); err != nil {
			t.Fatal(err)
		}
	}
	q := &message.SearchRequest{Left: time.Second, Raw: request(`{}`).Raw}
	if _, err := s.search(t.Context(), q); err != nil {
		t.Errorf("a request that can wait: %v", err)
	}
	q.Hedge = true
	if _, err := s.search(t.Context(), q); !errors.Is(err, message.ErrBusy) {
		t.Errorf("a hedged request: %v", err)
	}
}

// TestTooManySearches fills the queue of a node.
func TestTooManySearches(t *testing.T) {
	n := newNode(t)
	n.fill(3)
	limiter := n.server.limiter
	admitted := 0
	for limiter.enter("", 128) == nil {
		admitted++
	}
	if admitted != limiter.cores+128 {
		t.Errorf("%d searches are let in", admitted)
	}
	if _, err := n.searcher.Search(t.Context(), request(`{}`)); !errors.Is(err, message.ErrBusy) {
		t.Errorf("a search too many: %v", err)
	}
	limiter.leave("")
	n.search(`{}`)
	for admitted = 0; limiter.enter("another", 128) == nil; {
		admitted++
	}
	if admitted != (limiter.cores+128)/2 {
		t.Errorf("%d searches of another tenant are let in", admitted)
	}
}

// A node works on a search for as long as the request asks, up to search.max.timeout. Here it waits for a core meanwhile.
func TestLongTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		n.fill(10)
		s := n.server
		for busy, timesOut := range map[time.Duration]bool{59 * time.Second: false, 61 * time.Second: true} {
			cores := int64(s.limiter.cores)
			if err := s.limiter.chunks.Take(t.Context(), "", cores); err != nil {
				t.Fatal(err)
			}
			time.AfterFunc(busy, func() { s.limiter.chunks.Give(cores) })
			a, err := n.searcher.Search(t.Context(), request(`{"timeout":"60s"}`))
			if err != nil || a.TimedOut != timesOut || (len(a.Hits) == 10) == timesOut {
				t.Errorf("busy for %v: %+v, %v", busy, a, err)
			}
			time.Sleep(busy)
		}
	})
}
