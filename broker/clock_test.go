package broker

import (
	"testing"
	"time"
)

func TestExpiryTimeHoldsJumps(t *testing.T) {
	const day, hour = 24 * time.Hour, time.Hour
	type step struct{ stopped, ran, lead time.Duration } // the clock moves by stopped between two runs
	for name, steps := range map[string][]step{
		"a restart":                    {{10 * time.Minute, 0, 0}},
		"a long stop":                  {{30 * day, 0, 30 * day}, {0, 23 * hour, 30 * day}, {0, hour, 0}},
		"restarts keep the hold":       {{30 * day, 12 * hour, 30 * day}, {time.Minute, 11 * hour, 30 * day}, {time.Minute, hour, 0}},
		"the clock is corrected":       {{30 * day, hour, 30 * day}, {-30*day + 5*time.Minute, 0, 0}},
		"it is corrected a bit later":  {{30 * day, hour, 30 * day}, {-30*day + 2*hour, 0, 2 * hour}, {0, 2 * hour, 0}},
		"a jump as a hold ends":        {{2 * hour, 119 * time.Minute, 2 * hour}, {30 * day, time.Minute, 30 * day}},
		"a clock behind is corrected":  {{-3000 * day, hour, 0}, {3000 * day, 0, 0}},
		"a machine is off every night": {{16 * hour, 8 * hour, 16 * hour}, {16 * hour, 8 * hour, 16 * hour}, {16 * hour, 8 * hour, 16 * hour}},
	} {
		now := time.Unix(1e9, 0)
		e := expiryTime{Time: now}
		for i, s := range steps {
			now = now.Add(s.stopped)
			e = e.advanced(now, 0, minHold)
			now = now.Add(s.ran)
			e = e.advanced(now, s.ran, maxClockLead)
			if e.lead() != s.lead {
				t.Errorf("%s, step %d: the lead is %v, want %v", name, i, e.lead(), s.lead)
			}
		}
	}
}

func TestExpiryTimeHoldsAJumpWhileRunning(t *testing.T) {
	now := time.Unix(1e9, 0)
	e := expiryTime{Time: now}
	for range 2 * maxJumps {
		now = now.Add(10 * time.Minute)
		e = e.advanced(now, 0, maxClockLead)
	}
	if want := 2 * maxJumps * 10 * time.Minute; e.lead() != want || len(e.Jumps) != maxJumps {
		t.Errorf("%d jumps of %v, want %v", len(e.Jumps), e.lead(), want)
	}
	e = e.advanced(now.Add(maxHold), maxHold, maxClockLead)
	if !e.Time.Equal(now.Add(maxHold)) {
		t.Errorf("after the hold: %+v", e)
	}
}
