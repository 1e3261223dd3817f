package notify

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"time"
)

const (
	// MaxQueued bounds the messages of one group that wait for their target.
	MaxQueued = 100
	// formerTargetWait is how long a message waits for a target that its group no longer has.
	formerTargetWait = 10 * time.Minute
	// repeatSlack keeps an observation that comes a little early from putting a repetition off until the next one.
	repeatSlack = 5 * time.Second
)

// State is a group of alerts as the metadata has it. See docs/internals/format/metadata.md.
type State struct {
	Subject string    `json:"subject,omitempty"`
	Target  string    `json:"target,omitempty"`
	Alerts  []Alert   `json:"alerts,omitempty"` // those whose condition holds
	Queue   []Message `json:"queue,omitempty"`
	Memory
}

// Memory is what the observer of a saved search must remember through a failover.
type Memory struct {
	Known []string `json:"known,omitempty"` // the values that it watches
	// Evaluated is when it last had a count. While nothing else changes, the metadata has a time that is up to checkpointInterval older.
	Evaluated time.Time `json:"evaluated,omitzero"`
	Unknown   []string  `json:"unknown,omitempty"` // the fields that no record had then
	Configs   string    `json:"configs,omitempty"` // identifies how the records were indexed then
}

// Labels identify an alert.
type Labels = map[string]string

// Alert is a condition that holds.
type Alert struct {
	Labels Labels    `json:"labels"`
	Since  time.Time `json:"since"`
	// Sent is when its last message was queued. It is zero if the target has not been told.
	Sent    time.Time `json:"sent,omitzero"`
	Summary string    `json:"summary,omitempty"` // of that message
	// Title is the same in all its messages, because some receivers identify an alert by it.
	Title string  `json:"title,omitempty"`
	Nodes []int32 `json:"nodes,omitempty"` // that it has affected
}

// Message tells a target that an alert is firing or resolved.
type Message struct {
	Alert
	Subject  string `json:"subject"`
	Target   string `json:"target"`
	Count    *int64 `json:"count,omitempty"`
	Resolved bool   `json:"resolved,omitempty"`
	Repeated bool   `json:"repeated,omitempty"`
	Dropped  int    `json:"dropped,omitempty"` // earlier messages that did not fit into the queue
	// CountedAt is the time that Count is about, if that is earlier than Sent.
	CountedAt time.Time `json:"counted_at,omitzero"`
}

// Observation is what the owner of a group has found. An alert without a Check stays as it is, so that it cannot be
// resolved by a failure to look.
type Observation struct {
	Checks []Check
	Memory
}

// Check says whether the condition of one alert holds.
type Check struct {
	Labels  Labels
	Holds   bool
	Summary string
	Title   string // without a count or a time; default the first Summary
	Count   *int64
	For     time.Duration // how long it must hold before the target is told
	Nodes   []int32       // the message is repeated when one is added

	CountedAt time.Time // see Message
}

// encode returns "" if there is nothing to remember.
func (s State) encode() string {
	if len(s.Alerts)+len(s.Known)+len(s.Queue) == 0 && s.Evaluated.IsZero() {
		return ""
	}
	text, _ := json.Marshal(s) // it has nothing that can fail
	return string(text)
}

// watching returns the state for a watch. The alerts of another subject or target end.
func (s State) watching(w Watch, now time.Time) State {
	s.Queue = slices.DeleteFunc(slices.Clone(s.Queue), func(m Message) bool {
		return m.Target != w.Target && now.Sub(m.Sent) > formerTargetWait
	})
	if s.Subject == w.Subject && s.Target == w.Target {
		return s
	}
	for _, a := range s.Alerts {
		if !a.Sent.IsZero() {
			a.Summary = "This alert was changed or deleted, so its condition is no longer checked. Its last message was: " + a.Summary
			a.Sent = now
			s.Queue = append(s.Queue, Message{Alert: a, Subject: s.Subject, Target: s.Target, Resolved: true})
		}
	}
	return State{Subject: w.Subject, Target: w.Target, Queue: s.Queue}
}

// after returns the state after an observation. A silence holds back the messages that an alert is firing, but not the one that
// resolves what the target was told before.
func (s State) after(o Observation, now time.Time, repeat time.Duration, silenced bool) State {
	s.Alerts = slices.Clone(s.Alerts)
	s.Queue = slices.Clone(s.Queue)
	s.Memory = o.Memory
	for _, c := range o.Checks {
		at := slices.IndexFunc(s.Alerts, func(a Alert) bool { return maps.Equal(a.Labels, c.Labels) })
		if at < 0 && !c.Holds {
			continue
		}
		if at < 0 {
			at = len(s.Alerts)
			s.Alerts = append(s.Alerts, Alert{Labels: c.Labels, Since: now})
		}
		a := &s.Alerts[at]
		told := !a.Sent.IsZero()
		spreads := slices.ContainsFunc(c.Nodes, func(node int32) bool { return !slices.Contains(a.Nodes, node) })
		switch {
		case !c.Holds:
			if told {
				s.enqueue(a, c, now)
			}
			s.Alerts = slices.Delete(s.Alerts, at, at+1)
		case s.Target == "" || silenced:
		case !told && now.Sub(a.Since) >= c.For, told && (spreads || now.Sub(a.Sent) >= repeat-repeatSlack) && !s.hasQueued(a.Labels):
			s.enqueue(a, c, now)
		}
	}
	return s
}

func (s *State) enqueue(a *Alert, c Check, now time.Time) {
	repeated := c.Holds && !a.Sent.IsZero()
	a.Sent = now
	a.Summary = c.Summary
	a.Title = cmp.Or(a.Title, c.Title, c.Summary)
	a.Nodes = slices.Compact(slices.Sorted(slices.Values(slices.Concat(a.Nodes, c.Nodes))))
	s.Queue = append(s.Queue, Message{
		Alert: *a, Subject: s.Subject, Target: s.Target, Count: c.Count, CountedAt: c.CountedAt, Resolved: !c.Holds, Repeated: repeated,
	})
}

func (s *State) hasQueued(labels Labels) bool {
	return slices.ContainsFunc(s.Queue, func(m Message) bool { return maps.Equal(m.Labels, labels) })
}

// bounded drops messages from a queue that is too long, and counts them in its last one. It drops the oldest that an
// alert has both begun and ended in, so that the target still ends up with the right state of every alert. The first message stays,
// because it may have arrived.
func (s State) bounded() State {
	for len(s.Queue) > MaxQueued {
		drop := []int{1}
		for i := 1; i < len(s.Queue); i++ {
			if end := s.endOf(i); end > 0 {
				drop = []int{end, i}
				break
			}
		}
		s.Queue = slices.Clone(s.Queue)
		dropped := 0
		for _, i := range drop {
			dropped += 1 + s.Queue[i].Dropped
			s.Queue = slices.Delete(s.Queue, i, i+1)
		}
		s.Queue[len(s.Queue)-1].Dropped += dropped
	}
	return s
}

// endOf returns the position of the message that resolves the alert which message i begins, or -1.
func (s State) endOf(i int) int {
	begin := &s.Queue[i]
	if begin.Resolved || begin.Repeated {
		return -1
	}
	for end := i + 1; end < len(s.Queue); end++ {
		if m := &s.Queue[end]; m.Resolved && m.Target == begin.Target && maps.Equal(m.Labels, begin.Labels) {
			return end
		}
	}
	return -1
}

// next returns the oldest message for a target, or nil.
func (s State) next(target string) *Message {
	for i := range s.Queue {
		if s.Queue[i].Target == target {
			return &s.Queue[i]
		}
	}
	return nil
}

// without returns the state after a message has arrived.
func (s State) without(sent *Message) State {
	s.Queue = slices.DeleteFunc(slices.Clone(s.Queue), func(m Message) bool {
		return m.Sent.Equal(sent.Sent) && m.Resolved == sent.Resolved && m.Target == sent.Target && maps.Equal(m.Labels, sent.Labels)
	})
	return s
}
