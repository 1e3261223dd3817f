package rate

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"
)

// With steps of any size, a caller that never idles gets the rate, give or take a second's worth and the largest step.
func TestBucketKeepsItsRate(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		rate, start := rapid.Int64Range(1, 1<<40).Draw(t, "rate"), time.Unix(1000, 0)
		var p Bucket
		now, taken, largest := start, int64(0), int64(0)
		for now.Sub(start) < time.Minute {
			if pause := p.Pause(rate, now); pause > 0 {
				now = now.Add(pause)
				continue
			}
			step := rapid.Int64Range(max(rate/10, 1), rate*10).Draw(t, "step")
			p.Take(step, rate, now)
			taken, largest = taken+step, max(largest, step)
			now = now.Add(time.Duration(rapid.Int64Range(0, int64(time.Second/20)).Draw(t, "work")))
		}
		allowed := now.Sub(start).Seconds() * float64(rate)
		if got := float64(taken); got > allowed+float64(rate+largest) || got < allowed-float64(rate+largest) {
			t.Errorf("%d bytes came in %v at a rate of %d", taken, now.Sub(start), rate)
		}
	})
}

func TestBucketFollowsItsRate(t *testing.T) {
	now := time.Unix(1000, 0)
	var p Bucket
	if pause := p.Pause(0, now); pause != longestPause {
		t.Errorf("at a rate of 0 the pause is %v", pause)
	}
	p.Take(1000, 10, now)
	if pause := p.Pause(10, now); pause != longestPause { // 99 s
		t.Errorf("after 1000 bytes at 10 a second the pause is %v", pause)
	}
	if pause := p.Pause(500, now); pause > 2*time.Second {
		t.Errorf("with the rate raised to 500 the pause is still %v", pause)
	}
}

func TestLimiterSpreadsBytes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, start := NewLimiter(1000), time.Now()
		for range 7 {
			if err := l.Wait(t.Context(), 500); err != nil {
				t.Fatal(err)
			}
		}
		if took := time.Since(start); took != 2*time.Second { // the bucket held the first second
			t.Errorf("the seventh half-second began after %v", took)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		if err := l.Wait(ctx, 1); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("Wait with a deadline: %v", err)
		}
	})
	if l := NewLimiter(0); l != nil || l.Wait(t.Context(), 1<<30) != nil {
		t.Error("a rate of 0 is a limit")
	}
}
