package notify

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/internal/service/apitypes"
	"github.com/chronik-stream/chronik/internal/service/status/health"
)

const (
	problemsInterval = 15 * time.Second
	// An error or a warning must last this long, so that a rolling restart sends no message.
	errorDelay   = time.Minute
	warningDelay = 5 * time.Minute
	// resolveDelay is how long a problem must be gone. A node that has just started needs time to find its problems again.
	resolveDelay = 2 * time.Minute
)

// The prefixes of the groups that have the cluster's problems for a target.
const (
	clusterPrefix = "cluster/"
	nodePrefix    = "node/"
)

// The labels of a problem.
const (
	kindLabel    = "kind"
	runbookLabel = "runbook"
)

// watchCluster reports the cluster's problems while this node is the controller. A cluster without one cannot agree on a sender, so each
// node then reports that itself.
func (s *Service) watchCluster(ctx context.Context) {
	var history problemHistory
	for deadline.Sleep(ctx, problemsInterval) == nil {
		all := s.currentTargets()
		s.observeContact(ctx, all)
		if !s.isController() {
			history = problemHistory{}
			continue
		}
		s.observeProblems(ctx, all, &history)
	}
}

func (s *Service) observeContact(ctx context.Context, all targets) {
	c := Check{
		Labels: Labels{
			NameLabel: "ChronikNoController", runbookLabel: "ChronikNoController", kindLabel: "no_controller", SeverityLabel: health.Error,
			"node": fmt.Sprint(s.o.NodeID),
		},
		Holds: s.o.Controller() < 0, For: errorDelay, Summary: fmt.Sprintf("Node %d has contact with the controller again.", s.o.NodeID),
	}
	if c.Holds {
		c.Summary = fmt.Sprintf("Node %d has no contact with a controller: most of the voters are down, or the network has cut this node off.", s.o.NodeID)
	}
	for name, t := range all.byName {
		if t.problems != "" {
			w := s.clusterWatch(name)
			w.local = true
			w.Owned = func() bool { return true }
			s.Observe(ctx, Key{Name: nodePrefix + name}, s.o.Now(), w, func(State) Observation { return Observation{Checks: []Check{c}} })
		}
	}
	s.endUnwanted(ctx, all, nodePrefix)
}

func (s *Service) clusterWatch(target string) Watch {
	return Watch{
		Subject: "cluster", Target: target, Owned: s.isController, ofCluster: true,
		Evidence: func(context.Context, *Message) Evidence { return Evidence{Path: "cluster"} },
	}
}

// endUnwanted ends the groups of the targets that no longer ask for problems. A file that cannot be read may still do so,
// and so may all files if the directory has none: its volume may be missing.
func (s *Service) endUnwanted(ctx context.Context, all targets, prefix string) {
	for _, group := range s.Groups(s.o.Meta.Image(), "", prefix) {
		name := strings.TrimPrefix(group, prefix)
		if t := all.byName[name]; len(all.byName) > 0 && all.invalid[name] == nil && (t == nil || t.problems == "") {
			s.Observe(ctx, Key{Name: group}, s.o.Now(), Watch{Owned: s.isController, ofCluster: true, local: prefix == nodePrefix}, nil)
		}
	}
}

func (s *Service) observeProblems(ctx context.Context, all targets, history *problemHistory) {
	s.endUnwanted(ctx, all, clusterPrefix)
	if !slices.ContainsFunc(slices.Collect(maps.Values(all.byName)), func(t *target) bool { return t.problems != "" }) {
		return
	}
	cluster := s.o.Cluster()
	if !s.isController() {
		return
	}
	history.add(&cluster, s.o.Now())
	for name, t := range all.byName {
		if t.problems != "" {
			s.Observe(ctx, Key{Name: clusterPrefix + name}, s.o.Now(), s.clusterWatch(name), func(state State) Observation {
				return Observation{Checks: history.checks(state.Alerts, t.problems == onlyErrors)}
			})
		}
	}
}

// problemHistory is what a controller has seen of the cluster's problems.
type problemHistory struct {
	began, now time.Time
	present    map[problemID]Check
	lastSeen   map[problemID]time.Time
	// lastAway is when each node last made no report. Its problems are then missing from the list, although they are not solved.
	lastAway map[int32]time.Time
}

type problemID struct{ kind, severity string }

func (h *problemHistory) add(c *apitypes.Cluster, now time.Time) {
	if h.began.IsZero() {
		*h = problemHistory{began: now, lastSeen: map[problemID]time.Time{}, lastAway: map[int32]time.Time{}}
	}
	h.now = now
	h.present = map[problemID]Check{}
	for _, p := range c.Problems {
		id := problemID{p.Kind, p.Severity}
		h.lastSeen[id] = now
		check, again := h.present[id]
		if again {
			check.Summary += "; " + p.Summary
		} else {
			check = checkOf(&p)
		}
		check.Nodes = append(check.Nodes, p.Nodes...)
		h.present[id] = check
		if p.Kind == health.BrokersInactive || p.Kind == health.NodesSilent {
			for _, node := range p.Nodes {
				h.lastAway[node] = now
			}
		}
	}
}

func checkOf(p *apitypes.Problem) Check {
	c := Check{
		Labels: Labels{NameLabel: cmp.Or(p.Runbook, "ChronikProblem"), kindLabel: p.Kind, SeverityLabel: p.Severity},
		Holds:  true, For: errorDelay, Summary: "Cluster problem: " + p.Summary,
	}
	if p.Severity == health.Warning {
		c.For = warningDelay
		c.Summary = "Cluster warning: " + p.Summary
	}
	if p.Runbook != "" {
		c.Labels[runbookLabel] = p.Runbook
	}
	return c
}

// checks compares the last list of problems with the alerts that a target has.
func (h *problemHistory) checks(alerts []Alert, errorsOnly bool) (checks []Check) {
	for _, a := range alerts {
		id := problemID{a.Labels[kindLabel], a.Labels[SeverityLabel]}
		c, present := h.present[id]
		unwanted := errorsOnly && id.severity != health.Error
		if replaced := present && !maps.Equal(c.Labels, a.Labels); replaced || a.Sent.IsZero() && (!present || unwanted) || !present && h.isGone(id, a.Nodes) {
			checks = append(checks, Check{Labels: a.Labels, Summary: a.Summary})
		}
	}
	for _, id := range slices.SortedFunc(maps.Keys(h.present), func(a, b problemID) int { return cmp.Compare(a.severity+a.kind, b.severity+b.kind) }) {
		if !errorsOnly || id.severity == health.Error {
			checks = append(checks, h.present[id])
		}
	}
	return checks
}

// isGone reports whether a problem of some nodes, or without any of the whole cluster, has been absent for long enough while they reported.
func (h *problemHistory) isGone(id problemID, nodes []int32) bool {
	recent := func(at time.Time) bool { return h.now.Sub(at) < resolveDelay }
	for node, at := range h.lastAway {
		if recent(at) && (len(nodes) == 0 || slices.Contains(nodes, node)) {
			return false
		}
	}
	return !recent(h.began) && !recent(h.lastSeen[id])
}
