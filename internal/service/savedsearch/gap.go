package savedsearch

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/chronik-stream/chronik/internal/service/notify"
)

// A gap is a time without evaluations: a restart, a failover, or a run of failures. It has two effects. Records from just before it
// or within it may be in no window that was counted, so a rule with Above counts those windows afterwards. And writes may have
// failed too, so a window that overlaps it has a count that is too low.
const (
	// maxDoubt bounds how long after a gap a low count proves nothing.
	maxDoubt = 15 * time.Minute
	// maxCatchUp and catchUpWait bound the searches for the windows of one gap.
	maxCatchUp  = 200
	catchUpWait = 5 * time.Second
)

// followsGap reports whether an evaluation is too soon after a gap for a low count to be trusted. previous is the time of the last count,
// or zero. The doubt lasts as long as the gap, which gives a shipper that backs off the time to catch up, or until the window has left the gap.
//
// Rejected: always the whole window. A rolling restart would then suspend an alert with a window of a day for a day.
func (r *result) followsGap(previous time.Time, window time.Duration) bool {
	if gap := r.At.Sub(previous); !previous.IsZero() && (!r.continues || gap > 2*interval) {
		r.trustAt = r.At.Add(min(max(gap, r.trustAt.Sub(r.At)), window-tick, maxDoubt))
	}
	return r.At.Before(r.trustAt)
}

// missed is what the windows of a gap have shown.
type missed struct {
	checks []notify.Check // of the first window in which a value was past the threshold
	// If err is not nil, the windows from one time to another are still unchecked.
	from, to time.Time
	err      error
}

// catchUp checks the windows since the last evaluation. There are none unless that was more than an interval ago.
func (s *Service) catchUp(ctx context.Context, tenant string, saved *stored, j judge, state notify.State, now time.Time) missed {
	ctx, cancel := context.WithTimeout(ctx, catchUpWait)
	defer cancel()
	return j.replayGap(state, now, func(from, to time.Time) (*tally, error) {
		request := saved.counting(saved.owner(tenant), []object{saved.between(from, to)})
		request.Now = to
		found, err := complete(s.searchAsOwner(ctx, tenant, saved, request))
		if err != nil {
			return nil, err
		}
		return tallyOf(found), nil
	})
}

// replayGap checks the windows that end an interval apart, after the last evaluation and before now. It counts a run of windows at
// once, and halves the run only if that count is past the threshold. So a quiet gap of any length takes one search.
func (j judge) replayGap(state notify.State, now time.Time, count func(from, to time.Time) (*tally, error)) (m missed) {
	if j.Above == nil || state.Evaluated.IsZero() {
		return m
	}
	endOf := func(window int) time.Time { return state.Evaluated.Add(time.Duration(window) * interval) }
	firing, searches := j.firing(state), 0
	var check func(first, last int)
	check = func(first, last int) {
		if m.err != nil || first > last {
			return
		}
		m.from = endOf(first).Add(-j.window())
		searches++
		if searches > maxCatchUp {
			m.err = fmt.Errorf("that takes more than %d searches", maxCatchUp)
			return
		}
		t, err := count(m.from, endOf(last))
		if err != nil {
			m.err = err
			return
		}
		t.end = endOf(last)
		begun := slices.DeleteFunc(j.holding(nil, t), func(c notify.Check) bool {
			_, fires := firing[c.Labels[j.label()]]
			return fires
		})
		if first == last {
			for _, c := range begun {
				firing[c.Labels[j.label()]] = notify.Alert{}
			}
			m.checks = append(m.checks, begun...)
		} else if len(begun) > 0 || j.holds(t.unlisted) {
			check(first, (first+last)/2)
			check((first+last)/2+1, last)
		}
	}
	check(1, int((now.Sub(state.Evaluated)-1)/interval))
	m.to = now
	return m
}

// checkMissed tells of the windows that remain unchecked. The next evaluation resolves it.
func (j judge) checkMissed(m missed) notify.Check {
	c := notify.Check{Labels: j.labels(missedAlert, ""), Holds: m.err != nil, Summary: fmt.Sprintf("Saved search %s is evaluated again.", j.name)}
	if c.Holds {
		c.Summary = fmt.Sprintf("%s: an alert may be missing, because the records from %s to %s could not be checked after a gap in the evaluations: %.500s",
			j.name, notify.Minute(m.from), notify.Minute(m.to), m.err)
	}
	return c
}
