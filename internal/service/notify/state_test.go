package notify

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/chronik-stream/chronik/internal/service/apitypes"
	"github.com/chronik-stream/chronik/internal/service/status/health"
)

var epoch = time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)

// Whatever the outages of a target and the silences, it ends up with the right state of every alert, and with every change or the
// number of those that were dropped.
func TestTargetEndsUpWithTheRightState(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		state, now := State{Subject: "s", Target: "t"}, epoch
		holds, told := map[string]bool{}, map[string]bool{}
		queued, accounted := 0, 0
		observe := func(silenced bool) {
			var o Observation
			for _, name := range slices.Sorted(maps.Keys(holds)) {
				o.Checks = append(o.Checks, Check{Labels: Labels{"name": name}, Holds: holds[name]})
			}
			now = now.Add(time.Minute)
			next := state.after(o, now, time.Hour, silenced)
			queued += len(next.Queue) - len(state.Queue)
			state = next.bounded()
			if len(state.Queue) > MaxQueued {
				t.Fatalf("%d messages are queued", len(state.Queue))
			}
		}
		deliver := func(most int) {
			for m := state.next("t"); m != nil && most > 0; m = state.next("t") {
				name := m.Labels["name"]
				if told[name] != (m.Resolved || m.Repeated) {
					t.Fatalf("%+v follows firing=%v", m, told[name])
				}
				told[name] = !m.Resolved
				accounted += 1 + m.Dropped
				state = state.without(m)
				most--
			}
		}
		for range rapid.IntRange(1, 80).Draw(t, "evaluations") {
			flips := rapid.Uint32().Draw(t, "flips")
			for i := range 20 {
				holds[fmt.Sprint(i)] = holds[fmt.Sprint(i)] != (flips>>i&1 == 1)
			}
			observe(rapid.IntRange(0, 9).Draw(t, "silence") == 9)
			deliver(rapid.IntRange(-20, 5).Draw(t, "deliveries"))
		}
		observe(false)
		deliver(MaxQueued)
		for name := range holds {
			if holds[name] != told[name] {
				t.Errorf("alert %s: holds=%v, and the target has firing=%v", name, holds[name], told[name])
			}
		}
		if accounted != queued {
			t.Errorf("%d messages were queued, and the target knows of %d", queued, accounted)
		}
	})
}

func TestMessageForAFormerTargetExpires(t *testing.T) {
	state := State{Subject: "s", Target: "old"}.after(Observation{Checks: []Check{{Holds: true}}}, epoch, time.Hour, false)
	state = state.watching(Watch{Subject: "s", Target: "new"}, epoch)
	if len(state.Queue) != 2 || !state.Queue[1].Resolved || state.Queue[1].Target != "old" || len(state.Alerts) > 0 {
		t.Errorf("after a change of the target: %+v", state)
	}
	state = state.watching(Watch{}, epoch.Add(formerTargetWait+1))
	if state.encode() != "" {
		t.Errorf("later: %+v", state)
	}
}

func TestProblemOfANodeThatIsDownIsNotResolved(t *testing.T) {
	var history problemHistory
	state, now := State{Subject: "s", Target: "t"}, epoch
	lasts := func(d time.Duration, problems ...apitypes.Problem) (sent string) {
		for end := now.Add(d); now.Before(end); now = now.Add(problemsInterval) {
			history.add(&apitypes.Cluster{Problems: problems}, now)
			state = state.after(Observation{Checks: history.checks(state.Alerts, true)}, now, defaultRepeat, false)
		}
		for _, m := range state.Queue {
			sent += fmt.Sprintf("%s:%v ", m.Labels[kindLabel], !m.Resolved)
		}
		state.Queue = nil
		return sent
	}
	problem := func(kind string, nodes ...int32) apitypes.Problem {
		return apitypes.Problem{Kind: kind, Severity: health.Error, Nodes: nodes}
	}
	for i, step := range [][2]string{
		{lasts(45*time.Second, problem("brief", 1)), ""},
		{lasts(time.Hour, problem("full", 2), apitypes.Problem{Kind: "minor", Severity: health.Warning}), "full:true "},
		{lasts(time.Minute, problem("full", 2, 3)), "full:true "},
		{lasts(time.Hour, problem(health.BrokersInactive, 2)), "brokers_inactive:true "},
		{lasts(time.Minute), ""},
		{lasts(2 * time.Minute), "full:false brokers_inactive:false "},
	} {
		if step[0] != step[1] {
			t.Errorf("step %d sends %q, want %q", i, step[0], step[1])
		}
	}
}
