package tier

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/wire/record"
)

// timeSearch looks for one record in [from, limit), and downloads only blocks that can have a better one.
type timeSearch struct {
	reader
	from, limit int64
	atLeast     int64 // no record with a smaller timestamp counts
	largest     bool  // the largest timestamp wins; otherwise, and among equals, the first record does
	best        log.TimedOffset
	found       bool
}

// OffsetForTime is log.Log.OffsetForTime for a whole partition, whose log is l. It fails rather than answer from the
// log alone.
func (n *Node) OffsetForTime(ctx context.Context, l *log.Log, ts, limit int64) (log.TimedOffset, bool, error) {
	return n.searchTime(ctx, l, timeSearch{limit: limit, atLeast: ts}, func() (log.TimedOffset, bool, error) {
		return l.OffsetForTime(ts, limit)
	})
}

// MaxTimestamp is log.Log.MaxTimestamp in the same way.
func (n *Node) MaxTimestamp(ctx context.Context, l *log.Log, limit int64) (log.TimedOffset, bool, error) {
	return n.searchTime(ctx, l, timeSearch{limit: limit, largest: true}, func() (log.TimedOffset, bool, error) {
		return l.MaxTimestamp(limit)
	})
}

func (n *Node) searchTime(
	ctx context.Context, l *log.Log, s timeSearch, local func() (log.TimedOffset, bool, error),
) (_ log.TimedOffset, _ bool, err error) {
	s.best, s.found, err = local()
	if err != nil {
		return s.best, false, err
	}
	s.limit = min(s.limit, l.StartOffset()) // read afterward, so that the limit covers records that the log has deleted in the meantime
	s.reader = n.Partition(l.Ident()).waiting(ctx)
	s.from = s.head.Start
	if s.head.HasRecords() && s.from < s.limit {
		err = s.failure(s.inList(s.head.Log.Name))
	}
	return s.best, s.found && err == nil, err
}

// beats reports whether a record in [from, next) with a timestamp of up to maxTime could be better than the best.
func (s *timeSearch) beats(from, next, maxTime int64) bool {
	switch {
	case next <= s.from || from >= s.limit || maxTime < s.atLeast:
		return false
	case !s.found:
		return true
	case s.largest && maxTime != s.best.Timestamp:
		return maxTime > s.best.Timestamp
	}
	return from < s.best.Offset
}

// order returns the indexes 0 to n-1, the most promising first.
func (s *timeSearch) order(n int, maxTime func(int) int64) []int {
	order := make([]int, n)
	for i := range order {
		order[i] = i
	}
	if s.largest {
		slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(maxTime(b), maxTime(a)) })
	}
	return order
}

func (s *timeSearch) inList(name string) error {
	m, err := s.manifest(name)
	if err != nil {
		return err
	}
	for _, i := range s.order(len(m.Extents), func(i int) int64 { return m.Extents[i].MaxTime }) {
		switch e := m.Extents[i]; {
		case !s.beats(e.From, e.Next, e.MaxTime):
		case e.isPage():
			err = s.inList(e.Name)
		default:
			err = s.inObject(e)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *timeSearch) inObject(o extent) error {
	f, err := s.footer(o)
	if err != nil {
		return err
	}
	for _, i := range s.order(len(f.blocks)-1, func(i int) int64 { return f.blocks[i].MaxTime }) {
		if !s.beats(f.blocks[i].From, f.blocks[i+1].From, f.blocks[i].MaxTime) {
			continue
		}
		if err := s.inBlock(o, f, i); err != nil {
			return err
		}
	}
	return nil
}

func (s *timeSearch) inBlock(o extent, f *footer, at int) error {
	span, err := s.span(o, f, at, true)
	if err != nil {
		return err
	}
	defer span.close()
	if err := span.verify(f.blocks[at+1].Pos); err != nil {
		return err
	}
	size := f.blocks[at+1].Pos - f.blocks[at].Pos
	memory, err := s.node.o.Memory.Wait(s.ctx, s.id.Tenant, size)
	if err != nil {
		return err
	}
	defer memory.Release()
	batches := make([]byte, size)
	if n, err := span.file.ReadAt(batches, f.blocks[at].Pos-span.begin().Pos); n < len(batches) {
		return err
	}
	for len(batches) > 0 {
		b, rest, err := record.Next(batches)
		if err != nil {
			return err
		}
		batches = rest
		if b.Count() > 0 && s.beats(b.BaseOffset(), b.NextOffset(), b.MaxTimestamp()) {
			s.inBatch(b)
		}
	}
	return nil
}

var errNothingBetter = errors.New("no later record of the batch is better")

// inBatch uses the header's timestamp for a batch that cannot be decoded, as the log does.
func (s *timeSearch) inBatch(b record.Batch) {
	consider := func(offset, ts int64) {
		if s.beats(offset, offset+1, ts) {
			s.best, s.found = log.TimedOffset{Offset: offset, Timestamp: ts, LeaderEpoch: b.LeaderEpoch()}, true
		}
	}
	err := b.Each(record.Limits{}, func(r *record.Record) error {
		consider(r.Offset, r.Timestamp)
		if !s.beats(r.Offset+1, b.NextOffset()+1, b.MaxTimestamp()) {
			return errNothingBetter
		}
		return nil
	})
	if err != nil && !errors.Is(err, errNothingBetter) {
		consider(max(b.BaseOffset(), s.from), b.MaxTimestamp())
	}
}
