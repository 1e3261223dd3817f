package index

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronik-stream/chronik/index/chunk"
	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/exec"
	"github.com/chronik-stream/chronik/index/indexer"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/internal/base/budget"
)

const (
	timeIsUp      = "the time was up"
	staleSchemas  = "offsets %d to %d are being indexed again, because a schema that they name was added or deleted"
	earlierConfig = "offsets %d to %d are still indexed by an earlier config of the topic"
)

// visit is a request in progress on this node's chunks.
type visit struct {
	s       *Searcher
	search  *dsl.Search
	views   []*chunk.View   // except those of versioned
	nothing []*exec.Partial // the result of searching no chunks, by topic
	pieces  []piece         // in the order in which to search them
	stored  []piece         // the chunks in tiered storage, which are searched after the local ones
	waiting chan struct{}   // signals that a time slice waits for tiered storage; nil without stored chunks
	tiered  bool            // some partition has tiered records
	work    atomic.Int64    // nanoseconds in chunks

	versioned []*versioned
	states    []state

	mu       sync.Mutex    // guards the fields below
	memory   *budget.Meter // for the plans and the results; each chunk has its own
	parts    []finished
	timedOut bool
	refusal  *dsl.Error // set if the search exceeds a limit
}

// piece is a chunk that may have hits.
type piece struct {
	plan *exec.Plan
	info exec.Info
	part *chunk.Part
	from *indexer.Shard
	of   int // an index into visit.parts

	fixed   bool                 // its offsets must not grow with the part, because another chunk may serve the offsets after it
	stored  *indexer.StoredChunk // in tiered storage; part is nil until it is opened
	mapping *mapping.Mapping     // of the topic, for a stored chunk

	versioned *versioned      // nil if the search sees all records of its partition
	current   *versionedChunk // set by eachCurrent
}

// newVisit finds the chunks that a request covers. The caller releases them.
func (s *Searcher) newVisit(q *question, search *dsl.Search, memory *budget.Meter) *visit {
	v := &visit{s: s, search: search, memory: memory}
	for i := 0; i < len(q.Topics) && memory.Err() == nil; i++ {
		v.addTopic(&q.Topics[i])
	}
	v.order(v.pieces)
	v.order(v.stored)
	return v
}

func (v *visit) release() {
	for _, view := range v.views {
		view.Release()
	}
	for _, h := range v.versioned {
		h.close()
	}
}

func (v *visit) addTopic(t *topicPart) {
	var plan *exec.Plan
	var m *mapping.Mapping
	for _, partition := range t.Partitions {
		shard := v.s.o.Keeper.Shard(indexer.ID{Topic: t.ID, Partition: partition})
		if shard == nil {
			v.parts = append(v.parts, finished{Absent: true, Failure: "the node has no index of it"})
			continue
		}
		if plan == nil { // all shards of a topic have the same config, except while it changes
			m = mapping.NewMapping(shard.Partition().Config).With(mapping.Union(t.Learned, taught(shard)))
			// The coordinating node has validated the search, so a value that does not fit here fits another topic.
			limits := v.s.settings().Chunk
			limits.Memory = v.memory
			made, err := exec.NewPartPlan(v.search, t.Name, m, limits)
			if err != nil { // the coordinating node has a different config, because one of the two is behind
				v.parts = append(v.parts, finished{Absent: true, Failure: err.Error()})
				continue
			}
			plan = made
			v.nothing = append(v.nothing, plan.Nothing())
		}
		f := v.addShard(shard, plan, m, exec.Info{Topic: t.Name, Partition: partition})
		if m.Config().HasVersions() && v.hides() {
			v.states = append(v.states, state{shard, plan.End(partition, f.End), len(v.parts)})
		}
		v.parts = append(v.parts, f)
	}
}

// addShard adds the chunks of a partition, and returns what is known to be missing from it.
func (v *visit) addShard(shard *indexer.Shard, plan *exec.Plan, m *mapping.Mapping, info exec.Info) finished {
	status := shard.Status() // before the view, which then has all that the status promises
	truncations, local, stored := shard.Truncations(), len(v.pieces), len(v.stored)
	view, err := shard.Acquire(0, math.MaxInt64)
	if err != nil {
		return finished{Absent: true, Failure: err.Error()}
	}
	f := finished{Skipped: true, End: status.IndexedTo, IndexedTo: status.IndexedTo, HighWatermark: status.HighWatermark, Lag: status.Lag}
	info.LogStart = shard.Partition().Replica.Offsets().Start
	current := m.String()
	type omission struct {
		chunk.Range
		lacks mapping.Omission
	}
	var omitted []omission
	var stale, remapped chunk.Range // cover the chunks that cannot answer until they are rebuilt
	start, missing, cover := info.LogStart, view.Missing, shard.Cover(view)
	if cover != nil {
		missing, v.tiered = cover.Missing, true
		v.addStored(&f, cover, piece{plan: plan, info: info, from: shard, of: len(v.parts)}, m)
		for _, stored := range cover.Stored {
			omitted = append(omitted, omission{stored.Omitted, stored.Omission})
		}
	}
	for _, part := range view.Parts {
		if cover != nil {
			from, needed := cover.Local[part]
			if !needed {
				continue
			}
			info.LogStart = max(start, from)
		}
		f.End = max(f.End, part.End)
		f.LacksSchemas = f.LacksSchemas || part.Decoding.Lacks.Affect(plan.UsesKey) // before pruning, which trusts the fields
		f.DoubtsSchemas = f.DoubtsSchemas || part.Decoding.Doubts.Affect(plan.UsesKey)
		omitted = append(omitted, omission{part.Omitted, part.Omission})
		_ = v.memory.Add(partitionCost + fieldCost*int64(len(part.Mapping.Learned()))) // searchHere checks the Meter
		info.Base, info.End = part.Base, part.End
		info.MinTimestamp, info.MaxTimestamp, info.Untimed = part.MinTimestamp, part.MaxTimestamp, part.Untimed
		info.EventTimes, info.HasIDs = part.EventTimes, part.HasIDs()
		if part.Mapping.String() != current && part.Mapping.Config().TimeForm() != m.Config().TimeForm() {
			info.EventTimes = info.EventTimes.Doubted(part.MaxTimestamp)
		}
		if part.StaleSchemas {
			info.EventTimes = mapping.TimeSpan{} // decoding may reveal others
		}
		if plan.Prune(info) {
			v.s.metrics.pruned.Inc()
			continue
		}
		f.Skipped = false
		v.pieces = append(v.pieces, piece{plan: plan, info: info, part: part, from: shard, of: len(v.parts), fixed: cover != nil})
		if part.StaleSchemas {
			stale = stale.Cover(chunk.Range{From: part.Base, End: part.End})
		}
		if part.Mapping.String() != current && !plan.Reads(part.Mapping) {
			remapped = remapped.Cover(chunk.Range{From: part.Base, End: part.End})
		}
	}
	if stale.From < stale.End {
		f.fail(staleSchemas, stale.From, stale.End-1)
	}
	if remapped.From < remapped.End {
		f.fail(earlierConfig, remapped.From, remapped.End-1)
	}
	info.LogStart = start
	matters := func(from, end int64, lacks mapping.Omission) bool {
		info.Base, info.End = from, end
		return from < end && plan.Needs(info, lacks)
	}
	for _, gap := range missing {
		f.End = max(f.End, gap.End)
		if matters(gap.From, gap.End, mapping.Omission{Timestamps: gap.Timestamps, EventTimes: gap.EventTimes}) {
			if cover != nil && cover.Err != nil {
				f.fail("the index of offsets %d to %d is in tiered storage: %v", gap.From, gap.End-1, cover.Err)
			}
			if cover != nil && gap.From < cover.Kept {
				f.fail("offsets %d to %d are in tiered storage with the index of an earlier release; run `chronik cluster upgrade` "+
					"to index them again", gap.From, gap.End-1)
			}
			f.fail("offsets %d to %d are being indexed again", gap.From, gap.End-1)
		}
	}
	for _, r := range omitted {
		switch {
		case !matters(r.From, r.End, r.lacks):
		case r.lacks.Paths != nil:
			f.fail("large values (%.200s) at offsets %d to %d could not be indexed; search other fields or another time range, or "+
				"give the node more memory and rebuild the index", strings.Join(r.lacks.Paths, ", "), r.From, r.End-1)
		default:
			f.fail("records among offsets %d to %d could not be indexed; if the node's log says that they are too "+
				"large, give it more memory and rebuild the index", r.From, r.End-1)
		}
	}
	pieces := pointersTo(v.pieces[local:], v.stored[stored:])
	if len(pieces) == 0 || !v.hides() || !v.addVersions(&f, pieces, view, cover, missing, truncations) {
		v.views = append(v.views, view)
	}
	first := len(status.Missing) > 0 && status.Missing[0].End > max(f.End, status.IndexedTo) // the initial indexing is still running
	first = first || cover != nil && f.End < shard.Partition().Replica.Log().StartOffset()   // their age is unknown
	if (first || status.Lag > tolerableLag) && matters(f.End, status.HighWatermark, mapping.Omission{}) {
		f.fail("offsets from %d to %d are not indexed yet", f.End, status.HighWatermark-1)
	}
	if end := shard.Recovered(); matters(f.End, end, mapping.Omission{}) {
		f.fail("offsets from %d to %d may have been acknowledged before a restart, and are not indexed yet",
			f.End, end-1)
	}
	return f
}

func pointersTo(lists ...[]piece) (all []*piece) {
	for _, list := range lists {
		for i := range list {
			all = append(all, &list[i])
		}
	}
	return all
}

// fail records that part of a partition is missing. The first reason is enough for a client.
func (f *finished) fail(format string, args ...any) {
	f.Skipped = false
	if f.Failure == "" {
		f.Failure = fmt.Sprintf(format, args...)
	}
}

// order sorts the chunks so that a search by time or offset finds its first hits early, and can skip the others.
func (v *visit) order(pieces []piece) {
	newest := func(a, b piece) int {
		return cmp.Or(cmp.Compare(b.info.MaxTimestamp, a.info.MaxTimestamp), cmp.Compare(b.info.End, a.info.End))
	}
	sorts := v.search.Sort
	byScore := len(sorts) == 0 && v.search.Size > 0 // where the lowest offset wins a tie; log lines have many
	if byScore || len(sorts) > 0 && sorts[0] == (dsl.Sort{Field: "_index"}) {
		slices.SortStableFunc(pieces, func(a, b piece) int { return cmp.Or(a.of-b.of, cmp.Compare(a.info.Base, b.info.Base)) })
		return
	}
	if len(sorts) > 0 && (sorts[0].Field == "_offset" || sorts[0].Field == "_doc") {
		newest = func(a, b piece) int { return cmp.Compare(b.info.End, a.info.End) }
	}
	if len(sorts) > 0 && sorts[0].Field == "@timestamp" {
		newest = func(a, b piece) int {
			return cmp.Or(cmp.Compare(b.info.EventTimes.Max, a.info.EventTimes.Max), cmp.Compare(b.info.End, a.info.End))
		}
	}
	if len(sorts) > 0 && !sorts[0].Desc {
		slices.SortStableFunc(pieces, func(a, b piece) int { return newest(b, a) })
		return
	}
	slices.SortStableFunc(pieces, newest)
}

// turnLength is how long a thread keeps taking chunks before it yields to other searches. Waking a thread takes longer
// than searching most chunks.
const turnLength = 3 * time.Millisecond

// looking defines the work that each does on a chunk.
type looking struct {
	skip   func(*piece) bool
	look   func(context.Context, *piece, *exec.Chunk) error
	cancel context.CancelFunc
	pieces []piece
	next   atomic.Int64 // of pieces
}

// each calls look for every chunk that skip does not exclude, for several at a time if they take long. Both functions
// must guard their results with v.mu.
func (v *visit) each(
	ctx context.Context, local, stored []piece, skip func(*piece) bool, look func(context.Context, *piece, *exec.Chunk) error,
) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	v.eachLocal(ctx, &looking{skip: skip, look: look, cancel: cancel, pieces: local})
	if len(stored) > 0 {
		v.eachStored(ctx, &looking{skip: skip, look: look, cancel: cancel, pieces: stored})
	}
}

func (v *visit) eachLocal(ctx context.Context, l *looking) {
	var running sync.WaitGroup
	defer running.Wait()
	for p, first := l.take(), true; p != nil; p, first = l.take(), false {
		if err := v.s.gate.chunks.Take(ctx, p.from.Partition().Tenant, 1); err != nil {
			v.noteFailure(p, err)
			continue
		}
		turn := func() {
			defer v.s.gate.chunks.Give(1)
			v.takeTurn(ctx, l, p)
		}
		if first && len(v.search.Aggs) == 0 && v.s.gate.isIdle() {
			turn()
			continue
		}
		running.Add(1)
		v.spawn(func() {
			defer running.Done()
			turn()
		})
	}
}

// take returns a chunk that is not taken yet, or nil.
func (l *looking) take() *piece {
	if at := l.next.Add(1) - 1; at < int64(len(l.pieces)) {
		return &l.pieces[at]
	}
	return nil
}

// takeTurn processes p, and then further chunks until the time slice is over.
func (v *visit) takeTurn(ctx context.Context, l *looking, p *piece) {
	began := time.Now()
	defer func() { v.work.Add(int64(time.Since(began))) }()
	for ; p != nil; p = l.take() {
		if !l.skip(p) {
			v.s.metrics.visited.Inc()
			if err := v.withChunk(ctx, p, l.look); err != nil && v.noteFailure(p, err) {
				l.cancel()
			}
		}
		if time.Since(began) >= turnLength || ctx.Err() != nil {
			return
		}
	}
}

// withChunk opens a chunk and calls look. Undetected corruption may cause a panic or a fault in mapped memory, which
// fails only this chunk.
func (v *visit) withChunk(ctx context.Context, p *piece, look func(context.Context, *piece, *exec.Chunk) error) (err error) {
	memory := v.memory.Fork()
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if value := recover(); value != nil {
			err = &exec.PanicError{Value: value, Stack: debug.Stack()}
		}
	}()
	if p.current != nil && p.versioned.failed != nil {
		return p.versioned.failed
	}
	var aside func(wait func())
	if p.fixed || p.stored != nil {
		aside = func(wait func()) { v.aside(ctx, p.from.Partition().Tenant, wait) }
	}
	if p.stored != nil {
		release, err := v.openStored(ctx, p, aside)
		if err != nil {
			return err
		}
		defer release()
	}
	snapshot, err := p.open(ctx)
	if err != nil {
		return err
	}
	defer snapshot.Close()
	p.info.Untimed = p.part.Untimed
	if p.fixed {
		p.info.Limit = cmp.Or(p.info.Limit, p.info.End)
	}
	p.info.End = p.part.End // a chunk that was closed may have grown
	p.info.MinTimestamp, p.info.MaxTimestamp = p.part.MinTimestamp, p.part.MaxTimestamp
	p.info.EventTimes, p.info.HasIDs = p.part.EventTimes, p.part.HasIDs()
	records := p.from.Cursor()
	defer records.Close()
	records.Aside = aside
	defer memory.Release()
	return look(ctx, p, &exec.Chunk{
		Info: p.info, Snapshot: snapshot, Fields: p.part.Fields,
		Mapping: p.part.Mapping, Learned: p.part.Mapping.Learned(),
		Record: records.Record, Memory: memory,
	})
}

// noteFailure records that a chunk could not be searched. final means that the remaining chunks can be skipped.
func (v *visit) noteFailure(p *piece, err error) (final bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	f := &v.parts[p.of]
	var panicked *exec.PanicError
	switch {
	case errors.As(breaker(err), &v.refusal):
		return true
	case errors.Is(err, errStillComparing):
		v.timedOut = true
		f.fail("%v", err)
		return false
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		v.timedOut = true
		f.fail(timeIsUp)
		return false
	case errors.As(err, &panicked):
		v.s.o.Logger.Error("searching a chunk panicked", "topic", p.info.Topic, "partition", p.info.Partition, "base", p.info.Base, "panic", panicked.Value, "stack", string(panicked.Stack))
	default:
		v.s.o.Logger.Warn("a chunk cannot be searched", "topic", p.info.Topic, "partition", p.info.Partition, "base", p.info.Base, "err", err)
	}
	f.fail("offsets %d to %d cannot be searched: %v", p.info.Base, p.info.End-1, err)
	return false
}
