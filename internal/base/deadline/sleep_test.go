package deadline

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestTicksKeepTheirPeriodUntilTheContextEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 3500*time.Millisecond)
		defer cancel()
		start := time.Now()
		var got []time.Duration
		for range Ticks(ctx, time.Second) {
			got = append(got, time.Since(start))
			time.Sleep(300 * time.Millisecond)
		}
		got = append(got, time.Since(start))
		want := []time.Duration{time.Second, 2 * time.Second, 3 * time.Second, 3500 * time.Millisecond}
		if !slices.Equal(got, want) {
			t.Errorf("the ticks and the end came at %v, want %v", got, want)
		}
	})
}
