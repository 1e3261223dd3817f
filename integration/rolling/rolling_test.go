package rolling

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/integration/fleet"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

var must = testutil.Must

// TestRestartThatHurts checks that the measurement detects a restart that disturbs clients.
func TestRestartThatHurts(t *testing.T) {
	binary, err := fleet.Build(t.Context(), "../..", t.TempDir())
	must(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	f, err := fleet.New(fleet.Options{Binary: binary, Dir: t.TempDir(), Direct: true})
	must(t, err)
	defer f.Close()
	must(t, f.Start(ctx))
	client, err := kgo.NewClient(kgo.SeedBrokers(f.Node(1).Kafka), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	must(t, err)
	defer client.Close()

	must(t, create(ctx, f.Bootstrap(), "other"))
	must(t, client.ProduceSync(ctx, &kgo.Record{Topic: "other", Value: []byte("a")}, &kgo.Record{Topic: "other", Value: []byte("b")}).FirstErr())
	if lost, err := missing(ctx, f.Bootstrap(), "other", map[place]string{{0, 0}: "a", {0, 1}: "c"}); lost != 1 || err != nil {
		t.Errorf("%d records count as lost, want 1: %v", lost, err)
	}

	r, err := Measure(ctx, f.Bootstrap(), 1, func(int) error {
		err := errors.Join(f.Node(2).Stop(ctx), f.Node(3).Stop(ctx))
		time.Sleep(2 * time.Second) // the outage
		return errors.Join(err, f.Start(ctx))
	}, kgo.MetadataMinAge(100*time.Millisecond))
	must(t, err)
	if r.Refusals == 0 || r.Gap(99) <= MaxGap || r.Lost != 0 || r.Acknowledged == 0 {
		t.Errorf("with two of three nodes away: %v", r)
	}
	if trace := strings.Join(r.Trace, "\n"); !strings.HasPrefix(trace, "round 0: partition") || !strings.Contains(trace, "moving producing partition") {
		t.Errorf("the trace does not tell of the gap and of new leaders:\n%s", trace)
	}
}

func TestBar(t *testing.T) {
	must(t, Result{Gaps: append(make([]time.Duration, 98), MaxGap, time.Hour)}.Check())
	for want, r := range map[string]Result{
		"refused": {Refusals: 1, Gaps: []time.Duration{0}},
		"lost":    {Lost: 1, Gaps: []time.Duration{0}},
		"gaps":    {Gaps: append(make([]time.Duration, 98), MaxGap+1)},
	} {
		if err := r.Check(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: got %v, want %q in it", r, err, want)
		}
	}
}
