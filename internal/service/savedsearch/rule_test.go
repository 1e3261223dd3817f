package savedsearch

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/chronik-stream/chronik/internal/service/notify"
)

var epoch = time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)

// apply returns the state after an observation, and the summary of the alert about the limits.
func apply(state notify.State, o notify.Observation, now time.Time) (_ notify.State, limits string) {
	state.Known = o.Known
	for _, c := range o.Checks {
		at := slices.IndexFunc(state.Alerts, func(a notify.Alert) bool { return fmt.Sprint(a.Labels) == fmt.Sprint(c.Labels) })
		switch {
		case c.Labels[notify.NameLabel] == limitAlert && c.Holds:
			limits = c.Summary
		case c.Holds && at < 0:
			state.Alerts = append(state.Alerts, notify.Alert{Labels: c.Labels, Since: now})
		case !c.Holds && at >= 0:
			state.Alerts = slices.Delete(state.Alerts, at, at+1)
		}
	}
	return state, limits
}

// An alert begins only if its true count is past the threshold, and ends only if that is not. A value past it has an alert, or the
// message about the limits says why not. That holds although the evaluation lists only the most frequent values.
func TestAlertsAgreeWithTheTrueCounts(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		rule := Rule{By: "host", Above: new(rapid.Int64Range(1, 4).Draw(t, "threshold"))}
		if rapid.Bool().Draw(t, "below") {
			rule.Above, rule.Below = nil, rule.Above
		}
		j, state := judge{"s", &Definition{Rule: rule}}, notify.State{}
		for range 5 {
			truth, counted := map[string]int64{}, new(tally)
			for i, n := range rapid.SliceOfN(rapid.Int64Range(0, 6), 0, 3*maxFiring).Draw(t, "counts") {
				truth[fmt.Sprint("h", i)] = n
				counted.total += n
				if n > 0 {
					counted.values = append(counted.values, valueCount{fmt.Sprint("h", i), n})
				}
			}
			truth[""] = counted.total
			slices.SortFunc(counted.values, func(a, b valueCount) int { return int(b.count - a.count) })
			if listed := rapid.IntRange(1, 4*maxFiring).Draw(t, "listed"); listed < len(counted.values) {
				counted.values = counted.values[:listed]
				counted.unlisted = counted.values[listed-1].count
			}
			before, limits := j.firing(state), ""
			state, limits = apply(state, j.counted(state, counted, epoch), epoch)
			after := j.firing(state)
			for value, n := range truth {
				_, fired := before[value]
				_, fires := after[value]
				watched := value != "" && (rule.Below == nil || n > 0 || slices.Contains(state.Known, value))
				if fired != fires && fires != rule.holds(n) || watched && rule.holds(n) && !fires && limits == "" {
					t.Fatalf("%q has %d records: firing %v, then %v; limits: %q", value, n, fired, fires, limits)
				}
			}
			if len(after) > maxFiring {
				t.Fatalf("%d values are firing", len(after))
			}
		}
	})
}

func TestMessageStatesTheLimit(t *testing.T) {
	counted := &tally{total: 250}
	for i := range 250 {
		counted.values = append(counted.values, valueCount{fmt.Sprint(i), 1})
	}
	for want, rule := range map[string]Rule{
		"230 more values of host are above 0, but at most 20 values have an alert": {By: "host", Above: new(int64(0))},
		"host has more than 200 values, and only that many are watched":            {By: "host", Below: new(int64(1))},
	} {
		j := judge{"s", &Definition{Rule: rule}}
		if _, limits := apply(notify.State{}, j.counted(notify.State{}, counted, epoch), epoch); !strings.Contains(limits, want) {
			t.Errorf("%q, want %q", limits, want)
		}
	}
}

func TestRemovedSourceIsForgottenAfterADay(t *testing.T) {
	j := judge{"s", &Definition{Rule: Rule{By: "host", Below: new(int64(1))}}}
	state, counted := notify.State{Memory: notify.Memory{Known: []string{"gone"}}}, &tally{total: 1, values: []valueCount{{"up", 1}}}
	for i, want := range []int{1, 1, 0, 0} {
		now := epoch.Add(time.Duration(i) * forgetAfter / 2)
		state, _ = apply(state, j.counted(state, counted, now), now)
		if len(state.Alerts) != want {
			t.Errorf("at %v: %+v", now, state)
		}
	}
}

func TestLongValuesStayDistinct(t *testing.T) {
	long := strings.Repeat("é", 5000)
	a, b := labelValue(long+"a"), labelValue(long+"b")
	if _, whole := textOf(a); a == b || whole || len(a) > maxValueBytes+20 {
		t.Errorf("%q and %q", a, b)
	}
}

func TestReplay(t *testing.T) {
	counts := [][]int64{{0, 0, 0, 2, 1, 0, 0, 0, 3, 0}}
	if got := (&Rule{Above: new(int64(2))}).replay(counts, 2); got != (Preview{Fired: 2, Minutes: 3, Highest: 3}) {
		t.Errorf("above: %+v", got)
	}
	if got := (&Rule{Below: new(int64(1))}).replay(counts, 2); got != (Preview{Fired: 1, Minutes: 2, Highest: 3}) {
		t.Errorf("below: %+v", got)
	}
}
