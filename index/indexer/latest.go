package indexer

import (
	"context"

	"github.com/chronik-stream/chronik/index/latest"
)

// Latest returns the cache of the shard's replaced records. Another generation than last time gets an empty one.
func (s *Shard) Latest(generation string) *latest.Cache {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.latest == nil || s.generation != generation {
		s.latest, s.generation = new(latest.Cache), generation
	}
	return s.latest
}

// Truncations returns a number that rises before and after each truncation of the index. As long as it stays the same, an offset
// stands for the same record.
func (s *Shard) Truncations() int64 { return s.truncations.Load() }

// Go runs work on a goroutine of the shard, unless the shard is released. Release cancels it and waits for it.
func (s *Shard) Go(work func(life context.Context)) (started bool) {
	if !s.reads.enter() {
		return false
	}
	go func() {
		defer s.reads.leave()
		work(s.life)
	}()
	return true
}

// TakeTurn admits one caller at a time, so that searches which need the same long latest.Pass do not each run it.
func (s *Shard) TakeTurn(ctx context.Context) (leave func(), err error) {
	select {
	case s.passTurn <- struct{}{}:
		return func() { <-s.passTurn }, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}
