package deadline

import (
	"testing"
	"time"

	"pgregory.net/rapid"
)

// An agenda must behave like a list that is searched linearly.
func TestAgendaAgreesWithAList(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		a, list := NewAgenda[int](), map[int]time.Time{}
		now := time.Unix(1000, 0)
		earliest := func() (at time.Time, some bool) {
			for _, due := range list {
				if !some || due.Before(at) {
					at, some = due, true
				}
			}
			return at, some
		}
		who := rapid.IntRange(0, 9)
		t.Repeat(map[string]func(*rapid.T){
			"add": func(t *rapid.T) {
				k, at := who.Draw(t, "who"), now.Add(time.Duration(rapid.IntRange(-5, 20).Draw(t, "in"))*time.Second)
				before, some := earliest()
				if was, waits := list[k]; !waits || at.Before(was) {
					list[k] = at
				}
				a.Add(k, at)
				if after, _ := earliest(); (!some || after.Before(before)) && len(a.sooner) == 0 {
					t.Fatalf("%d is due first, and nobody is told", k)
				}
			},
			"drop": func(t *rapid.T) {
				k := who.Draw(t, "who")
				delete(list, k)
				a.Drop(k)
			},
			"next": func(t *rapid.T) {
				now = now.Add(time.Duration(rapid.IntRange(0, 5).Draw(t, "later")) * time.Second)
				select {
				case <-a.Sooner():
				default:
				}
				first, some := earliest()
				k, wait, due := a.Next(now)
				switch {
				case due && (!some || !list[k].Equal(first) || first.After(now)):
					t.Fatalf("%d has its turn, and is due at %v of %v", k, list[k], list)
				case !due && some && wait != first.Sub(now), !due && !some && wait >= 0:
					t.Fatalf("a wait of %v at %v, with %v", wait, now, list)
				}
				if due {
					delete(list, k)
				}
			},
		})
	})
}
