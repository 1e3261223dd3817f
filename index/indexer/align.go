package indexer

import (
	"github.com/chronik-stream/chronik/index/chunk"
	"github.com/chronik-stream/chronik/partition"
)

// align removes the records from the index that its log no longer has. That is everything after the point where their
// histories diverge, after an unclean election or a power loss, or everything if the log was reset.
func (s *Shard) align(set *chunk.Set, l partition.History) error {
	next := set.Next()
	if start := l.StartOffset(); start > next {
		return set.DeleteBefore(s.life, start)
	}
	to := agreed(set, l)
	if to >= next {
		return nil
	}
	s.truncations.Add(1)
	defer s.truncations.Add(1)
	s.mu.Lock()
	s.expected = min(s.expected, to)
	s.mu.Unlock()
	s.keeper.opt.Logger.Warn("the log lost records that were indexed, so the index forgets them", "partition", s.name(), "from", to, "to", next)
	return set.TruncateTo(s.life, to)
}

// agreed returns the offset up to which an index and a log have the same records. Two logs that share an epoch are
// identical up to the earlier end of that epoch.
//
//	index 3@0 4@50 5@70, next 100    log 3@0 4@50, end 60             4 ends at 60 there: 60
//	                                 log 3@0 6@60, end 200            no 4 and no 5: 3 ends at 50 here, 50
func agreed(set *chunk.Set, l partition.History) int64 {
	ck := set.Checkpoint()
	if epoch, end := l.EpochEnd(ck.Epoch); epoch == ck.Epoch && end >= ck.Next && epoch >= 0 {
		return ck.Next // by far the most frequent case
	}
	until, history := ck.Next, set.Epochs()
	if len(history) == 0 {
		return min(ck.Next, l.EndOffset())
	}
	for i := len(history) - 1; i >= 0; i-- {
		mine := history[i]
		if epoch, end := l.EpochEnd(mine.Epoch); epoch == mine.Epoch && end > mine.From {
			return min(until, end)
		}
		until = mine.From
	}
	return min(until, max(l.StartOffset(), set.Start()))
}
