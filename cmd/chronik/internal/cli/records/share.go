package records

import (
	"context"
	"iter"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
)

// share is the partitions of one topic that a group has given to this member. Its first three methods are callbacks of franz-go.
type share struct {
	mu         sync.Mutex
	partitions map[int32]bool // nil outside of a group
}

func (s *share) gain(_ context.Context, _ *kgo.Client, topics map[string][]int32) {
	s.set(topics, true)
}

func (s *share) lose(_ context.Context, _ *kgo.Client, topics map[string][]int32) {
	s.set(topics, false)
}

func (s *share) loseAll(context.Context, *kgo.Client, map[string][]int32) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.partitions = nil
}

func (s *share) set(topics map[string][]int32, mine bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.partitions == nil {
		s.partitions = map[int32]bool{}
	}
	for _, partitions := range topics {
		for _, p := range partitions {
			s.partitions[p] = mine
		}
	}
}

// hasNoneOf reports whether this is a member, and the partitions are all for others to read.
func (s *share) hasNoneOf(partitions iter.Seq[int32]) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for p := range partitions {
		if s.partitions[p] {
			return false
		}
	}
	return s.partitions != nil
}
