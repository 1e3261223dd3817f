package savedsearch

import (
	"maps"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/chronik-stream/chronik/internal/service/notify"
)

// A value gets an alert if and only if it was past the threshold in a window of the gap, unless that window is reported as unchecked.
func TestNoWindowIsLeftOut(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		rule := Rule{By: "host", Above: new(rapid.Int64Range(0, 3).Draw(t, "above"))}
		j := judge{"s", &Definition{Window: rapid.SampledFrom([]string{"1m", "90s", "5m", "1h"}).Draw(t, "window"), Rule: rule}}
		gap := rapid.IntRange(1, 50_000).Draw(t, "seconds")
		now := epoch.Add(time.Duration(gap) * time.Second)
		records := rapid.MapOf(rapid.SampledFrom([]string{"a", "b", "c"}), rapid.SliceOfN(rapid.IntRange(0, gap), 0, 200)).Draw(t, "records")
		count := func(from, to time.Time) (*tally, error) {
			counted := new(tally)
			for host, seconds := range records {
				v := valueCount{value: host}
				for _, second := range seconds {
					if at := epoch.Add(time.Duration(second) * time.Second); !at.Before(from) && at.Before(to) {
						v.count++
					}
				}
				counted.values = append(counted.values, v)
			}
			return counted, nil
		}
		m := j.replayGap(notify.State{Memory: notify.Memory{Evaluated: epoch}}, now, count)
		got, want := map[string]int64{}, map[string]int64{}
		for _, c := range m.checks {
			got[c.Labels["host"]] = *c.Count
		}
		for end := epoch.Add(interval); end.Before(now) && (m.err == nil || end.Add(-j.window()).Before(m.from)); end = end.Add(interval) {
			counted, _ := count(end.Add(-j.window()), end)
			for _, v := range counted.values {
				if want[v.value] == 0 && rule.holds(v.count) {
					want[v.value] = v.count
				}
			}
		}
		if !maps.Equal(got, want) || j.checkMissed(m).Holds != (m.err != nil) {
			t.Fatalf("alerts for %v, want %v; error: %v", got, want, m.err)
		}
	})
}
