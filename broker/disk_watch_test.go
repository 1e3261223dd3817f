package broker

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/internal/base/vfs"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// TestASlowDiskIsNotUnwell checks that no call, however long, makes a node unwell while a sync completes every two seconds. One
// check may find a commit of any age, as after a pause of the process.
func TestASlowDiskIsNotUnwell(t *testing.T) {
	rng := rand.New(rand.NewPCG(testutil.Seed(t), 0))
	var h diskHealth
	for range 1000 {
		checks := rng.IntN(hungChecks)
		for i := range checks {
			s := diskSample{Activity: vfs.Activity{Blocked: true, Wrote: rng.IntN(2) == 0}, committing: time.Hour + time.Duration(i)*diskCheck}
			if reason := h.observe(s).Unwell; reason != "" {
				t.Fatalf("after %d checks without a sync: %s", i+1, reason)
			}
		}
		if reason := h.observe(diskSample{Activity: vfs.Activity{Blocked: true, Synced: true}}).Unwell; reason != "" {
			t.Fatalf("with a sync: %s", reason)
		}
	}
}

func TestDiskHealthNoticesEachSymptomInTime(t *testing.T) {
	for name, c := range map[string]struct {
		sample diskSample
		commit bool
		after  time.Duration
	}{
		"a call hangs":                             {diskSample{Activity: vfs.Activity{Blocked: true}}, false, 2500 * time.Millisecond},
		"syncs hang, and writes reach the cache":   {diskSample{Activity: vfs.Activity{Blocked: true, Wrote: true}}, true, 2500 * time.Millisecond},
		"the metadata log hangs":                   {diskSample{}, true, 2500 * time.Millisecond},
		"one file hangs, and others can be synced": {diskSample{Activity: vfs.Activity{Blocked: true, Synced: true}}, true, 8 * time.Second},
		"the process barely runs":                  {diskSample{paused: true}, false, 2 * time.Second},
		"the process has no more file descriptors": {diskSample{noDescriptors: true}, false, 2 * time.Second},
	} {
		var h diskHealth
		for age := diskCheck; age <= c.after; age += diskCheck {
			if c.commit {
				c.sample.committing = age
			}
			if reason := h.observe(c.sample).Unwell; (reason != "") != (age == c.after) {
				t.Errorf("%s: after %v: %q", name, age, reason)
			}
		}
		if reason := h.observe(diskSample{}).Unwell; reason != "" {
			t.Errorf("%s: after the end: %s", name, reason)
		}
	}
}

// A blocked call or a pause explains late pings for as long as those are remembered, and no longer.
func TestAStallIsRemembered(t *testing.T) {
	for _, stall := range []diskSample{{Activity: vfs.Activity{Blocked: true, Synced: true}}, {paused: true}, {late: true}} {
		var h diskHealth
		h.observe(stall)
		for age := diskCheck; age < time.Minute; age += diskCheck {
			if stalled := h.observe(diskSample{}).Stalled; stalled != (age < 12*time.Second) {
				t.Errorf("%v after %+v: %t", age, stall, stalled)
			}
		}
	}
}

// Whatever its disk did before, a process that keeps pausing says so after the same number of checks, and no earlier.
func TestPausesCountAfterAnyHistory(t *testing.T) {
	rng := rand.New(rand.NewPCG(testutil.Seed(t), 0))
	var h diskHealth
	for range 1000 {
		for i := range 1 + rng.IntN(2*pausedChecks) {
			s := diskSample{Activity: vfs.Activity{Blocked: rng.IntN(2) == 0, Synced: true}, metadata: time.Duration(rng.IntN(2)) * slowWrite, paused: i > 0}
			if c := h.observe(s); (c.Unwell != "") != (i >= pausedChecks) || c.Unwell == "" && c.Slow != s.paused {
				t.Fatalf("after %d pauses: %+v", i, c)
			}
		}
	}
}
