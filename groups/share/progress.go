package share

import (
	"cmp"
	"errors"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/chronik-stream/chronik/internal/base/epochs"
	"github.com/chronik-stream/chronik/internal/base/mutant"
	"github.com/chronik-stream/chronik/raftmeta"
)

// progress is the state machine of one share-partition. It has no clock, lock or I/O.
//
// Every offset below next is either finished or in a span. A span is in one of three states:
//
//	available --acquire--> held --accept--> finished
//	    ^                   | |
//	    +---- release ------+ +--reject, or last failure--> owed --dead letter written--> finished
//
// An expired lock and the end of a session count as a release.
type progress struct {
	next       int64
	spans      []span // ascending
	spare      []span // the buffer that rewrite fills next
	unfinished int64  // records in spans
	counts     counts // since the owner last took them
}

// span is the unfinished records in [first, end).
type span struct {
	first, end int64
	spanState
}

type spanState struct {
	failures int32
	owed     raftmeta.DeadLetterCause
	holder   *holder
	// until is when the lock expires. Without a holder, it is the end of the backoff, or zero.
	until time.Time
}

// holder identifies a member for as long as it has a session.
type holder struct {
	suspects atomic.Pointer[queue] // where it last got records that had to come alone; only Session uses it
}

type counts struct {
	delivered, accepted, discarded, expired int64
	firstDiscarded                          int64 // the lowest offset, if any record was discarded
}

// discard counts records whose lowest offset is first.
func (c *counts) discard(first, records int64) {
	if records > 0 && (c.discarded == 0 || first < c.firstDiscarded) {
		c.firstDiscarded = first
	}
	c.discarded += records
}

// policy is what the group's configs say about its records.
type policy struct {
	lock                time.Duration
	deliveries          int32
	backoff, maxBackoff time.Duration
	deadLetters         bool
}

// run is the offsets [first, end), with what is to happen to them.
type run struct {
	first, end int64
	failures   int32 // in an offer or a selection
	skip       bool  // in a selection: there is no record to deliver
	ack        int8  // in an acknowledgment
}

var everything = []run{{first: 0, end: math.MaxInt64}}

// load returns the progress of a stored state. Locks and due times are not stored, so each backoff starts again.
func load(s *raftmeta.Share, rules policy, now time.Time) progress {
	p := progress{next: s.Next}
	for _, r := range s.Unfinished {
		state := spanState{failures: r.Failures, owed: r.Owed}
		if r.Owed == 0 {
			state.until = rules.retryAt(r.Failures, now)
		}
		p.spans = append(p.spans, span{r.First, r.End, state})
		p.unfinished += r.End - r.First
	}
	return p
}

// stored returns the unfinished records as a successor must find them. Held records look as they did before.
func (p *progress) stored() (ranges []raftmeta.ShareRange) {
	for _, s := range p.spans {
		if s.holder != nil && mutant.On(mutant.ShareForgetsAcquired) || s.owed != 0 && mutant.On(mutant.ShareDropsDeadLetters) {
			continue
		}
		if n := len(ranges) - 1; n >= 0 && ranges[n].End == s.first && ranges[n].Failures == s.failures && ranges[n].Owed == s.owed {
			ranges[n].End = s.end
			continue
		}
		ranges = append(ranges, raftmeta.ShareRange{First: s.first, End: s.end, Failures: s.failures, Owed: s.owed})
	}
	return ranges
}

// rewrite calls change for each part of a span that lies in one of the ascending runs. The part is finished if change
// returns false.
func (p *progress) rewrite(runs []run, change func(*span, run) (keep bool)) {
	out, part := p.spare[:0], new(span)
	for _, rest := range p.spans {
		for rest.first < rest.end {
			for len(runs) > 0 && runs[0].end <= rest.first {
				runs = runs[1:]
			}
			*part = rest
			keep := true
			if len(runs) > 0 && runs[0].first > rest.first {
				part.end = min(rest.end, runs[0].first)
			} else if len(runs) > 0 {
				part.end = min(rest.end, runs[0].end)
				keep = change(part, runs[0])
			}
			rest.first = part.end
			switch n := len(out) - 1; {
			case !keep:
				p.unfinished -= part.size()
			case n >= 0 && out[n].end == part.first && out[n].spanState == part.spanState:
				out[n].end = part.end
			default:
				out = append(out, *part)
			}
		}
	}
	p.spans, p.spare = out, p.spans
	if cap(p.spans)+cap(p.spare) > 4*len(out)+2*freeRecords { // the budget counts only what is unfinished
		p.spans, p.spare = slices.Clone(out), nil
	}
}

func (s *span) size() int64 { return s.end - s.first }

func (s *span) available(now time.Time) bool {
	return s.holder == nil && s.owed == 0 && !s.until.After(now)
}

// retryAt returns when a record is due after its nth failure, or zero for at once.
func (r policy) retryAt(n int32, now time.Time) time.Time {
	if n == 0 || r.backoff == 0 || mutant.On(mutant.ShareSkipsBackoff) {
		return time.Time{}
	}
	wait := r.backoff
	for ; n > 1 && wait < r.maxBackoff; n-- {
		wait *= 2
	}
	return now.Add(min(wait, r.maxBackoff))
}

// fail ends a delivery without an accept. It returns false if the records are discarded.
func (p *progress) fail(s *span, rejected bool, rules policy, now time.Time) (keep bool) {
	s.spanState = spanState{failures: s.failures + 1}
	switch {
	case !rejected && s.failures < rules.deliveries:
		s.until = rules.retryAt(s.failures, now)
	case !rules.deadLetters:
		p.counts.discard(s.first, s.size())
		return false
	case rejected:
		s.owed = raftmeta.Rejected
	default:
		s.owed = raftmeta.DeliveriesExceeded
	}
	return true
}

// release fails the held records that match, and reports whether there were any.
func (p *progress) release(matches func(*span) bool, rules policy, now time.Time) bool {
	held := func(s span) bool { return s.holder != nil && matches(&s) }
	if !slices.ContainsFunc(p.spans, held) {
		return false
	}
	p.rewrite(everything, func(s *span, _ run) bool { return !held(*s) || p.fail(s, false, rules, now) })
	return true
}

// expireLocks releases the records whose locks have expired, and reports whether there were any.
func (p *progress) expireLocks(rules policy, now time.Time) bool {
	return p.release(func(s *span) bool { return !s.until.After(now) }, rules, now)
}

// shortenBackoffs lets no record wait for longer than if it had failed now, under rules that may have changed.
func (p *progress) shortenBackoffs(rules policy, now time.Time) {
	for i := range p.spans {
		s := &p.spans[i]
		if latest := rules.retryAt(s.failures, now); s.holder == nil && s.until.After(latest) {
			s.until = latest
		}
	}
}

// nextEvent returns when the next lock expires or backoff ends, or zero.
func (p *progress) nextEvent(now time.Time) (at time.Time) {
	for i := range p.spans {
		s := &p.spans[i]
		if (s.holder != nil || s.until.After(now)) && (at.IsZero() || s.until.Before(at)) {
			at = s.until
		}
	}
	return at
}

// trim gives up the records below the log start offset, and reports whether there were any. A held record can still be
// processed, and an owed one still gets its dead letter.
func (p *progress) trim(start int64) bool {
	before := p.counts.expired
	if len(p.spans) > 0 && p.spans[0].first < start {
		p.rewrite([]run{{end: start}}, func(s *span, _ run) bool {
			if s.holder != nil || s.owed != 0 {
				return true
			}
			p.counts.expired += s.size()
			return false
		})
	}
	p.counts.expired += max(start-p.next, 0)
	p.next = max(p.next, start)
	return p.counts.expired > before
}

// cut forgets the offsets from end on, because the log will reuse them.
func (p *progress) cut(end int64) {
	p.finish([]run{{first: end, end: math.MaxInt64}})
	p.next = min(p.next, end)
}

func (p *progress) finish(runs []run) { p.rewrite(runs, func(*span, run) bool { return false }) }

// hasWork reports whether a fetch may find records in a log that is readable up to visible.
func (p *progress) hasWork(visible, bound int64, now time.Time) bool {
	return p.next < visible && p.unfinished < bound || slices.ContainsFunc(p.spans, func(s span) bool { return s.available(now) })
}

// acquire applies a selection that offer has begun. Since then, only acknowledgments and releases may have come.
func (p *progress) acquire(picked []run, by *holder, until time.Time) {
	if len(picked) == 0 {
		return
	}
	for _, r := range picked {
		if r.skip && r.first < p.next { // it was delivered before, so compaction has removed a record
			p.counts.expired += min(r.end, p.next) - r.first
		}
	}
	if end := picked[len(picked)-1].end; end > p.next {
		p.spans = append(p.spans, span{first: p.next, end: end})
		p.unfinished += end - p.next
		p.next = end
	}
	p.rewrite(picked, func(s *span, r run) bool {
		if !r.skip {
			s.holder, s.until = by, until
			p.counts.delivered += s.size()
		}
		return !r.skip
	})
}

// The acknowledgment types of Kafka's protocol.
const (
	ackGap int8 = iota
	ackAccept
	ackRelease
	ackReject
	ackRenew
)

// ErrNotHeld is INVALID_RECORD_STATE.
var ErrNotHeld = errors.New("the member does not hold these records: their lock has expired, or the partition has a new leader")

// acknowledge applies all of the ascending runs, or none.
func (p *progress) acknowledge(runs []run, by *holder, rules policy, now time.Time) error {
	for _, r := range runs {
		if !p.holds(by, r) {
			return ErrNotHeld
		}
	}
	p.rewrite(runs, func(s *span, r run) bool {
		switch r.ack {
		case ackRenew:
			s.until = now.Add(rules.lock)
			return true
		case ackRelease, ackReject:
			return p.fail(s, r.ack == ackReject, rules, now)
		case ackAccept:
			p.counts.accepted += s.size()
		}
		return false
	})
	return nil
}

func (p *progress) holds(by *holder, r run) bool {
	i, _ := slices.BinarySearchFunc(p.spans, r.first, func(s span, offset int64) int { return cmp.Compare(s.end-1, offset) })
	for _, s := range p.spans[i:] {
		if s.first > r.first || s.holder != by && !mutant.On(mutant.ShareIgnoresHolder) {
			return false
		}
		if s.end >= r.end {
			return true
		}
		r.first = s.end
	}
	return false
}

// owedSpans returns the first records, at most limit, that need a dead letter.
func (p *progress) owedSpans(limit int64) (owed []span) {
	for _, s := range p.spans {
		if s.owed != 0 && limit > 0 {
			s.end = min(s.end, s.first+limit)
			owed, limit = append(owed, s), limit-s.size()
		}
	}
	return owed
}

// owed returns how many records need a dead letter.
func (p *progress) owed() (records int64) {
	for _, s := range p.owedSpans(math.MaxInt32) {
		records += s.size()
	}
	return records
}

// discardOwed finishes the records that need a dead letter, and reports whether there were any.
func (p *progress) discardOwed() bool {
	owed := p.owedSpans(math.MaxInt32)
	if len(owed) == 0 {
		return false
	}
	runs := make([]run, len(owed))
	for i, s := range owed {
		runs[i] = run{first: s.first, end: s.end}
		p.counts.discard(s.first, s.size())
	}
	p.finish(runs)
	return true
}

// keptEpochs is how many leader epochs a state remembers. An unclean election rarely loses more than one.
const keptEpochs = 4

// withEpoch returns the history after a state has advanced from an offset into a leader epoch. It counts all of that
// advance toward the epoch, so that losing the epoch repeats too many records rather than too few.
func withEpoch(h epochs.History, epoch int32, from int64) epochs.History {
	if n := len(h); epoch < 0 || n > 0 && h[n-1].Epoch >= epoch {
		return h
	}
	h = slices.DeleteFunc(slices.Clone(h), func(e epochs.Entry) bool { return e.Start >= from })
	return append(h[max(len(h)+1-keptEpochs, 0):], epochs.Entry{Epoch: epoch, Start: from})
}

// divergence returns the offset from which a log no longer has the records that a state was stored for. That is s.Next,
// unless an unclean election, a power loss or a restore has taken records. epochEnd is log.Log.EpochEnd.
func divergence(s *raftmeta.Share, logEnd int64, epochEnd func(int32) (int32, int64)) int64 {
	if len(s.LeaderEpochs) == 0 || mutant.On(mutant.ShareOutlivesLog) { // an administrator may choose an offset that is still to come
		return s.Next
	}
	end := min(s.Next, logEnd)
	for _, e := range slices.Backward(s.LeaderEpochs) {
		known, own := epochEnd(e.Epoch)
		if known >= 0 {
			end = min(end, own)
		}
		if known == e.Epoch {
			break
		}
		end = min(end, e.Start)
	}
	return end
}
