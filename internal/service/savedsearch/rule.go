package savedsearch

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/internal/service/notify"
)

const (
	// maxFiring bounds the values of one search that have an alert, and maxKnown those that it watches for silence.
	maxFiring = 20
	maxKnown  = 200
	// maxValues is how many values an evaluation counts.
	maxValues     = 1000
	maxValueBytes = 200
	// forgetAfter is how long a value may have no record before it is taken for a source that was removed.
	forgetAfter = 24 * time.Hour
	// failureDelay is how long evaluations must fail before the target is told. A failover takes less.
	failureDelay = 5 * time.Minute
)

// The names of the alerts of a search. The first two are also those of its Prometheus rules.
const (
	matchesAlert = "SavedSearchMatches"
	failsAlert   = "SavedSearchFails"
	limitAlert   = "SavedSearchTooManyValues"
	missedAlert  = "SavedSearchMissedWindows"
)

// noValue stands for the records that lack the field of a rule.
const noValue = "(none)"

// Rule makes an alert of a search with a window.
type Rule struct {
	// The alert fires while the count is more than Above, or less than Below. A rule has one of them.
	Above *int64 `json:"above,omitempty"`
	Below *int64 `json:"below,omitempty"`
	// By is a field, each of whose values has its own count and alert.
	By string `json:"by,omitempty"`
	// Notify is the name of the target that gets the messages.
	Notify string `json:"notify,omitempty"`
}

func (r *Rule) isSet() bool { return *r != Rule{} }

func (r *Rule) holds(count int64) bool {
	if r.Below != nil {
		return count < *r.Below
	}
	return count > *r.Above
}

func (r *Rule) condition() string {
	if r.Below != nil {
		return fmt.Sprint("below ", *r.Below)
	}
	return fmt.Sprint("above ", *r.Above)
}

var notInLabel = regexp.MustCompile(`\W`)

// label returns the name of the label that has the value of By.
func (r *Rule) label() string {
	name := notInLabel.ReplaceAllString(strings.TrimSuffix(r.By, ".keyword"), "_")
	taken := []string{notify.NameLabel, notify.SeverityLabel, "search", "instance", "tenant", "cluster_id", "runbook"}
	if name == "" || name[0] <= '9' || name[0] == '_' || slices.Contains(taken, name) {
		return "by_" + name
	}
	return name
}

// tally is what an evaluation has counted.
type tally struct {
	total   int64
	values  []valueCount // the most frequent first; without noValue
	missing int64        // records without a value
	// unlisted is the most records that a value outside of values can have, and slack the most that a count in it can lack. Both are 0
	// unless the field has more than maxValues values.
	unlisted, slack int64

	end     time.Time // of a window that was missed; zero for the present one
	warning string
	// afterGap means that the window may lack records because the cluster was down. A low count then proves nothing.
	afterGap bool
	missed   missed
}

type valueCount struct {
	value string
	count int64
}

// bounds returns the least and the most records that a value can have.
func (t *tally) bounds(value string) (least, most int64) {
	switch value {
	case "":
		return t.total, t.total
	case noValue:
		return t.missing, t.missing
	}
	for _, v := range t.values {
		if v.value == value {
			return v.count, v.count + t.slack
		}
	}
	return 0, t.unlisted
}

// labelValue returns a value as it is stored and shown. One that is too long is cut, and stays distinct by a hash. One that
// could be taken for no value is in quotes.
func labelValue(text string) string {
	if text == "" || text == noValue || text[0] == '"' {
		return `"` + cut(text) + `"`
	}
	return cut(text)
}

func cut(text string) string {
	whole := strings.ToValidUTF8(text, "\ufffd")
	if len(whole) <= maxValueBytes {
		return whole
	}
	sum := sha256.Sum256([]byte(text))
	return fmt.Sprintf("%s…%x", strings.ToValidUTF8(whole[:maxValueBytes], ""), sum[:4])
}

// textOf is the inverse of labelValue. ok is false if the value was cut.
func textOf(value string) (text string, ok bool) {
	if quoted, is := strings.CutPrefix(value, `"`); is {
		value = strings.TrimSuffix(quoted, `"`)
	}
	return value, len(value) <= maxValueBytes
}

// judge applies the rule of a search to its evaluations.
type judge struct {
	name string
	*Definition
}

// labels returns those of an alert. The value "" stands for the whole search.
func (j judge) labels(alert, value string) notify.Labels {
	labels := notify.Labels{notify.NameLabel: alert, notify.SeverityLabel: "warning", "search": j.name}
	if alert == matchesAlert {
		labels[notify.SeverityLabel] = "error"
	}
	if value != "" {
		labels[j.label()] = value
	}
	return labels
}

// firing returns the alerts about the count, by their value.
func (j judge) firing(state notify.State) map[string]notify.Alert {
	byValue := map[string]notify.Alert{}
	for _, a := range state.Alerts {
		if a.Labels[notify.NameLabel] == matchesAlert {
			byValue[a.Labels[j.label()]] = a
		}
	}
	return byValue
}

// failed is the observation of an evaluation without a count. It says nothing of the other alerts, so they stay.
func (j judge) failed(state notify.State, reason string) notify.Observation {
	summary := fmt.Sprintf("Saved search %s cannot be evaluated, so its alerts can neither fire nor be resolved: %s", j.name, reason)
	return notify.Observation{Memory: state.Memory, Checks: []notify.Check{{Labels: j.labels(failsAlert, ""), Holds: true, For: failureDelay, Summary: summary}}}
}

// counted is the observation of an evaluation with a count. An alert changes only if its bounds leave no doubt.
func (j judge) counted(state notify.State, t *tally, now time.Time) notify.Observation {
	firing := j.firing(state)
	known, unwatched := j.watched(state.Known, t)
	o := notify.Observation{Checks: []notify.Check{{Labels: j.labels(failsAlert, ""), Summary: fmt.Sprintf("Saved search %s is evaluated again.", j.name)}}}
	room, waiting := maxFiring, 0
	for _, a := range state.Alerts {
		value := a.Labels[j.label()]
		if a.Labels[notify.NameLabel] != matchesAlert {
			continue
		}
		c, certain := j.check(value, t)
		if _, most := t.bounds(value); j.Below != nil && value != "" && most == 0 && certain && now.Sub(a.Since) >= forgetAfter {
			c.Holds = false
			c.Summary = fmt.Sprintf("%s: %s %s has had too few records for a day, and now has none. It is no longer watched until it has one again.", j.name, j.By, value)
			known = slices.DeleteFunc(known, func(v string) bool { return v == value })
		}
		if certain {
			o.Checks = append(o.Checks, c)
		}
		if c.Holds || !certain {
			room--
		}
	}
	for _, c := range slices.Concat(j.holding(known, t), t.missed.checks) {
		value := c.Labels[j.label()]
		if _, fires := firing[value]; fires {
			continue
		}
		firing[value] = notify.Alert{}
		if room == 0 {
			waiting++
			continue
		}
		room--
		o.Checks = append(o.Checks, c)
	}
	o.Known = known
	o.Checks = append(o.Checks, j.checkLimits(waiting, unwatched, t), j.checkMissed(t.missed))
	return o
}

// holding returns the checks of the values that are past the threshold without doubt.
func (j judge) holding(known []string, t *tally) (checks []notify.Check) {
	for _, value := range j.candidates(known, t) {
		if least, _ := t.bounds(value); !j.holds(least) {
			continue
		}
		if c, certain := j.check(value, t); certain {
			checks = append(checks, c)
		}
	}
	return checks
}

// watched returns the values that a rule with Below knows after an evaluation, and how many did not fit.
func (j judge) watched(before []string, t *tally) (known []string, unwatched int) {
	if j.Below == nil {
		return nil, 0
	}
	known = slices.Clone(before)
	for _, v := range t.values {
		switch {
		case slices.Contains(known, v.value):
		case len(known) < maxKnown:
			known = append(known, v.value)
		default:
			unwatched++
		}
	}
	return known, unwatched
}

// candidates returns the values whose alert may begin. A rule with Below that knows no value watches the total, or it would never
// notice a source that has been silent from the start.
func (j judge) candidates(known []string, t *tally) []string {
	switch {
	case j.By == "", j.Below != nil && len(known) == 0:
		return []string{""}
	case j.Below != nil:
		return known
	}
	values := []string{noValue}
	for _, v := range t.values {
		values = append(values, v.value)
	}
	return values
}

func (j judge) check(value string, t *tally) (c notify.Check, certain bool) {
	least, most := t.bounds(value)
	count, records, of := fmt.Sprint(least), "records", ""
	if least != most {
		count = fmt.Sprintf("%d to %d", least, most)
	} else if least == 1 {
		records = "record"
	}
	if value == noValue {
		of = " without " + j.By
	} else if value != "" {
		of = fmt.Sprintf(" with %s %s", j.By, value)
	}
	period := "the last " + j.Window
	if !t.end.IsZero() {
		period = fmt.Sprintf("the %s before %s, found after a gap in the evaluations", j.Window, notify.Minute(t.end))
	}
	c = notify.Check{Labels: j.labels(matchesAlert, value), Holds: j.holds(least), Count: &least, CountedAt: t.end}
	c.Summary = fmt.Sprintf("%s: %s %s%s in %s (the alert fires %s).", j.name, count, records, of, period, j.condition())
	c.Title = fmt.Sprintf("%s: too many records%s", j.name, of)
	if j.Below != nil {
		c.Title = fmt.Sprintf("%s: too few records%s", j.name, of)
	}
	if t.warning != "" {
		c.Summary += " Warning: " + t.warning
	}
	if t.afterGap {
		most = math.MaxInt64
	}
	return c, j.holds(least) == j.holds(most)
}

// checkLimits tells of the values that have no alert of their own.
func (j judge) checkLimits(waiting, unwatched int, t *tally) notify.Check {
	var reasons []string
	if waiting > 0 {
		reasons = append(reasons, fmt.Sprintf("%d more values of %s are %s, but at most %d values have an alert", waiting, j.By, j.condition(), maxFiring))
	}
	if unwatched > 0 {
		reasons = append(reasons, fmt.Sprintf("%s has more than %d values, and only that many are watched", j.By, maxKnown))
	} else if t.unlisted > 0 && (j.Below != nil || j.holds(t.unlisted)) {
		reasons = append(reasons, fmt.Sprintf("%s has more than %d values, and only the most frequent are counted", j.By, maxValues))
	}
	summary := cmp.Or(strings.Join(reasons, "; "), fmt.Sprintf("the values of %s are within the limits again", j.By))
	return notify.Check{Labels: j.labels(limitAlert, ""), Holds: reasons != nil, Summary: fmt.Sprintf("%s: %s.", j.name, summary)}
}
