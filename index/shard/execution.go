package shard

import (
	"cmp"
	"context"
	"errors"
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
	"github.com/chronik-stream/chronik/index/message"
	"github.com/chronik-stream/chronik/internal/base/budget"
)

const timeIsUp = "the time was up"

// chunkCost is the memory of a chunkTask with its view of the chunk, and learnedFieldCost that of one field of the chunk, in bytes.
const chunkCost, learnedFieldCost = 1024, 400

// execution is a request in progress on this node's chunks.
type execution struct {
	s       *Server
	search  *dsl.Search
	limits  exec.Limits
	views   []*chunk.View
	nothing []*exec.Partial // the result of searching no chunks, by topic
	local   []chunkTask     // in the order in which to search them
	stored  []chunkTask     // the chunks in tiered storage, which are searched after the local ones
	waiting chan struct{}   // signals that a time slice waits for tiered storage; nil without stored chunks
	tiered  bool            // some partition has tiered records
	work    atomic.Int64    // nanoseconds in chunks
	steps   atomic.Int64    // see progress

	versioned []*versioned
	states    []state

	mu        sync.Mutex    // guards the fields below
	memory    *budget.Meter // for the plans and the results; each chunk has its own
	parts     []message.PartitionResult
	timedOut  bool
	rejection *dsl.Error // set if the search exceeds a limit
}

// chunkTask is a chunk that may have hits.
type chunkTask struct {
	plan *exec.Plan
	info exec.Info
	part *chunk.Part
	from *indexer.Shard
	of   int // an index into execution.parts

	fixed   bool                 // its offsets must not grow with the part, because another chunk may serve the offsets after it
	stored  *indexer.StoredChunk // in tiered storage; part is nil until it is opened
	mapping *mapping.Mapping     // of the topic, for a stored chunk

	versioned *versioned              // nil if the search sees all records of its partition
	current   *indexer.VersionedChunk // set by eachCurrent
}

// newExecution finds the chunks that a request covers. The caller releases them.
func (s *Server) newExecution(q *message.SearchRequest, search *dsl.Search, limits exec.Limits, memory *budget.Meter) *execution {
	limits.Memory = memory
	e := &execution{s: s, search: search, limits: limits, memory: memory}
	var m *mapping.Mapping
	for i := 0; i < len(q.Topics) && memory.Err() == nil; i++ {
		m = e.addTopic(&q.Topics[i], m)
	}
	e.order(e.local)
	e.order(e.stored)
	return e
}

func (e *execution) release() {
	for _, h := range e.versioned {
		h.Close()
	}
	for _, view := range e.views {
		view.Release()
	}
}

// addTopic returns the topic's mapping, which may be m, that of the previous topic.
func (e *execution) addTopic(t *message.TopicPartitions, m *mapping.Mapping) *mapping.Mapping {
	var plan *exec.Plan
	for _, partition := range t.Partitions {
		shard := e.s.o.Keeper.Shard(indexer.ID{Topic: t.ID, Partition: partition})
		if shard == nil {
			e.parts = append(e.parts, message.PartitionResult{Absent: true, Failure: "the node has no index of it"})
			continue
		}
		if plan == nil { // all shards of a topic have the same config, except while it changes
			m = m.Reuse(shard.Partition().Config, mapping.Union(t.Learned, learnedBy(shard)))
			// The coordinating node has validated the search, so a value that does not fit here fits another topic.
			made, err := exec.NewPartPlan(e.search, t.Name, m, e.limits)
			if err != nil { // the coordinating node has a different config, because one of the two is behind
				e.parts = append(e.parts, message.PartitionResult{Absent: true, Failure: err.Error()})
				continue
			}
			plan = made
			e.nothing = append(e.nothing, plan.Nothing())
		}
		f := e.addShard(shard, plan, m, exec.Info{Topic: t.Name, Partition: partition})
		if m.Config().HasVersions() && !e.search.History {
			e.states = append(e.states, state{shard, plan.End(partition, f.End), len(e.parts)})
		}
		e.parts = append(e.parts, f)
	}
	return m
}

// addShard adds the chunks of a partition, and returns what is known to be missing from it.
func (e *execution) addShard(shard *indexer.Shard, plan *exec.Plan, m *mapping.Mapping, info exec.Info) message.PartitionResult {
	status := shard.Status() // before the view, which then has all that the status promises
	truncations, local, stored := shard.Truncations(), len(e.local), len(e.stored)
	view, err := shard.Acquire(0, math.MaxInt64)
	if err != nil {
		return message.PartitionResult{Absent: true, Failure: err.Error()}
	}
	e.views = append(e.views, view)
	f := message.PartitionResult{Skipped: true, End: status.IndexedTo, IndexedTo: status.IndexedTo, HighWatermark: status.HighWatermark, Lag: status.Lag}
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
		missing, e.tiered = cover.Missing, true
		e.addStored(&f, cover, chunkTask{plan: plan, info: info, from: shard, of: len(e.parts)}, m)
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
		_ = e.memory.Add(chunkCost + learnedFieldCost*int64(len(part.Mapping.Learned()))) // search checks the Meter
		info.Base, info.End = part.Base, part.End
		info.MinTimestamp, info.MaxTimestamp, info.Untimed = part.MinTimestamp, part.MaxTimestamp, part.Untimed
		info.EventTimes, info.HasIDs = part.EventTimes, part.HasIDs()
		if part.StaleSchemas || part.Mapping.String() != current && part.Mapping.Config().TimeForm() != m.Config().TimeForm() {
			info.EventTimes = mapping.TimeSpan{} // reading its records again may reveal any others
		}
		if plan.Prune(info) {
			e.s.pruned.Inc()
			continue
		}
		f.Skipped = false
		e.local = append(e.local, chunkTask{plan: plan, info: info, part: part, from: shard, of: len(e.parts), fixed: cover != nil})
		if part.StaleSchemas {
			stale = stale.Cover(chunk.Range{From: part.Base, End: part.End})
		}
		if part.Mapping.String() != current && !plan.Reads(part.Mapping) {
			remapped = remapped.Cover(chunk.Range{From: part.Base, End: part.End})
		}
	}
	if stale.From < stale.End {
		f.Fail(indexer.StaleSchemas, stale.From, stale.End-1)
	}
	if remapped.From < remapped.End {
		f.Fail(indexer.EarlierConfig, remapped.From, remapped.End-1)
	}
	info.LogStart = start
	matters := func(from, end int64, lacks mapping.Omission) bool {
		info.Base, info.End = from, end
		return from < end && plan.Needs(info, lacks)
	}
	if !status.Active && matters(f.End, status.HighWatermark, mapping.Omission{}) { // the coordinator asks another replica
		e.local, e.stored = e.local[:local], e.stored[:stored]
		return message.PartitionResult{Absent: true, Failure: "the leader has left indexing to its followers, and lacks the newest records"}
	}
	for _, gap := range missing {
		f.End = max(f.End, gap.End)
		if matters(gap.From, gap.End, mapping.Omission{Timestamps: gap.Timestamps, EventTimes: gap.EventTimes}) {
			if cover != nil && cover.Err != nil {
				f.Fail("the index of offsets %d to %d is in tiered storage: %v", gap.From, gap.End-1, cover.Err)
			}
			if cover != nil && gap.From < cover.Kept {
				f.Fail("offsets %d to %d are in tiered storage with the index of an earlier release; run `chronik cluster upgrade` "+
					"to index them again", gap.From, gap.End-1)
			}
			f.Fail("offsets %d to %d are being indexed again", gap.From, gap.End-1)
		}
	}
	for _, r := range omitted {
		switch {
		case !matters(r.From, r.End, r.lacks):
		case r.lacks.Paths != nil:
			f.Fail("large values (%.200s) at offsets %d to %d could not be indexed; search other fields or another time range, or "+
				"give the node more memory and rebuild the index", strings.Join(r.lacks.Paths, ", "), r.From, r.End-1)
		default:
			f.Fail("records among offsets %d to %d could not be indexed; if the node's log says that they are too "+
				"large, give it more memory and rebuild the index", r.From, r.End-1)
		}
	}
	if tasks := pointersTo(e.local[local:], e.stored[stored:]); len(tasks) > 0 && !e.search.History {
		if v := shard.Versions(view, cover, truncations); v != nil {
			e.addVersions(&f, tasks, v)
		}
	}
	first := len(status.Missing) > 0 && status.Missing[0].End > max(f.End, status.IndexedTo) // the initial indexing is still running
	first = first || cover != nil && f.End < shard.Partition().Replica.Log().StartOffset()   // their age is unknown
	if (first || status.Lag > message.TolerableLag) && matters(f.End, status.HighWatermark, mapping.Omission{}) {
		f.Fail("offsets from %d to %d are not indexed yet", f.End, status.HighWatermark-1)
	}
	if end := shard.Recovered(); matters(f.End, end, mapping.Omission{}) {
		f.Fail("offsets from %d to %d may have been acknowledged before a restart, and are not indexed yet",
			f.End, end-1)
	}
	return f
}

func pointersTo(lists ...[]chunkTask) (all []*chunkTask) {
	for _, list := range lists {
		for i := range list {
			all = append(all, &list[i])
		}
	}
	return all
}

// order sorts the chunks so that a search by time or offset finds its first hits early, and can skip the others.
func (e *execution) order(tasks []chunkTask) {
	newest := func(a, b chunkTask) int {
		return cmp.Or(cmp.Compare(b.info.MaxTimestamp, a.info.MaxTimestamp), cmp.Compare(b.info.End, a.info.End))
	}
	sorts := e.search.Sort
	byScore := len(sorts) == 0 && e.search.Size > 0 // where the lowest offset wins a tie; log lines have many
	if byScore || len(sorts) > 0 && sorts[0] == (dsl.Sort{Field: "_index"}) {
		slices.SortStableFunc(tasks, func(a, b chunkTask) int { return cmp.Or(a.of-b.of, cmp.Compare(a.info.Base, b.info.Base)) })
		return
	}
	if len(sorts) > 0 && (sorts[0].Field == "_offset" || sorts[0].Field == "_doc") {
		newest = func(a, b chunkTask) int { return cmp.Compare(b.info.End, a.info.End) }
	}
	if len(sorts) > 0 && sorts[0].Field == "@timestamp" {
		newest = func(a, b chunkTask) int {
			return cmp.Or(cmp.Compare(b.info.EventTimes.Max, a.info.EventTimes.Max), cmp.Compare(b.info.End, a.info.End))
		}
	}
	if len(sorts) > 0 && !sorts[0].Desc {
		slices.SortStableFunc(tasks, func(a, b chunkTask) int { return newest(b, a) })
		return
	}
	slices.SortStableFunc(tasks, newest)
}

// sliceLength is how long a thread keeps taking chunks before it yields to other searches. Waking a thread takes longer
// than searching most chunks.
const sliceLength = 3 * time.Millisecond

// chunkQueue defines the work that each does on a chunk.
type chunkQueue struct {
	skip    func(*chunkTask) bool
	process func(context.Context, *chunkTask, *exec.Chunk) error
	cancel  context.CancelFunc
	tasks   []chunkTask
	next    atomic.Int64 // of tasks
}

// each calls process for every chunk that skip does not exclude, for several at a time if they take long. Both functions
// must guard their results with e.mu.
func (e *execution) each(
	ctx context.Context, local, stored []chunkTask, skip func(*chunkTask) bool, process func(context.Context, *chunkTask, *exec.Chunk) error,
) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	e.eachLocal(ctx, &chunkQueue{skip: skip, process: process, cancel: cancel, tasks: local})
	if len(stored) > 0 {
		e.eachStored(ctx, &chunkQueue{skip: skip, process: process, cancel: cancel, tasks: stored})
	}
}

func (e *execution) eachLocal(ctx context.Context, l *chunkQueue) {
	var running sync.WaitGroup
	defer running.Wait()
	for p, first := l.take(), true; p != nil; p, first = l.take(), false {
		if err := e.s.limiter.chunks.Take(ctx, p.from.Partition().Tenant, 1); err != nil {
			e.noteFailure(p, err)
			continue
		}
		slice := func() {
			defer e.s.limiter.chunks.Give(1)
			e.runSlice(ctx, l, p)
		}
		if first && len(e.search.Aggs) == 0 && e.s.limiter.isIdle() {
			slice()
			continue
		}
		running.Add(1)
		e.spawn(func() {
			defer running.Done()
			slice()
		})
	}
}

// take returns a chunk that is not taken yet, or nil.
func (l *chunkQueue) take() *chunkTask {
	if at := l.next.Add(1) - 1; at < int64(len(l.tasks)) {
		return &l.tasks[at]
	}
	return nil
}

// runSlice processes p, and then further chunks until the time slice is over.
func (e *execution) runSlice(ctx context.Context, l *chunkQueue, p *chunkTask) {
	began := time.Now()
	defer func() { e.work.Add(int64(time.Since(began))) }()
	for ; p != nil; p = l.take() {
		if !l.skip(p) {
			e.s.visited.Inc()
			if err := e.withChunk(ctx, p, l.process); err != nil && e.noteFailure(p, err) {
				l.cancel()
			}
		}
		if time.Since(began) >= sliceLength || ctx.Err() != nil {
			return
		}
	}
}

// withChunk opens a chunk and calls process. Undetected corruption may cause a panic or a fault in mapped memory, which
// fails only this chunk.
func (e *execution) withChunk(ctx context.Context, p *chunkTask, process func(context.Context, *chunkTask, *exec.Chunk) error) (err error) {
	memory := e.memory.Fork()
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
		aside = func(wait func()) { e.aside(ctx, p.from.Partition().Tenant, wait) }
	}
	if p.stored != nil {
		release, err := e.openStored(ctx, p, aside)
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
	return process(e.counting(ctx), p, &exec.Chunk{
		Info: p.info, Snapshot: snapshot, Fields: p.part.Fields,
		Mapping: p.part.Mapping, Learned: p.part.Mapping.Learned(),
		Record: records.Record, Memory: memory,
	})
}

// noteFailure records that a chunk could not be searched. final means that the remaining chunks can be skipped.
func (e *execution) noteFailure(p *chunkTask, err error) (final bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	f := &e.parts[p.of]
	var panicked *exec.PanicError
	switch {
	case errors.As(message.Breaker(err), &e.rejection):
		return true
	case errors.Is(err, errStillComparing):
		e.timedOut = true
		f.Fail("%v", err)
		return false
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		e.timedOut = true
		f.Fail(timeIsUp)
		return false
	case errors.As(err, &panicked):
		e.s.o.Logger.Error("searching a chunk panicked", "topic", p.info.Topic, "partition", p.info.Partition, "base", p.info.Base, "panic", panicked.Value, "stack", string(panicked.Stack))
	default:
		e.s.o.Logger.Warn("a chunk cannot be searched", "topic", p.info.Topic, "partition", p.info.Partition, "base", p.info.Base, "err", err)
	}
	f.Fail("offsets %d to %d cannot be searched: %v", p.info.Base, p.info.End-1, err)
	return false
}
