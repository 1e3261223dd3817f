package fair

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"
)

// TestEqualParts checks that, regardless of history, two waiting tenants get equal shares to within one item each, and
// that each tenant's items stay in order.
func TestEqualParts(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		const most = 100
		type piece struct{ tenant, number, cost int }
		var q Queue[piece]
		var pushed, popped, got [2]int
		pop := func() {
			if pushed[0] == popped[0] || pushed[1] == popped[1] {
				got = [2]int{}
			}
			p := q.Pop()
			got[p.tenant] += p.cost
			if p.number != popped[p.tenant] || max(got[0]-got[1], got[1]-got[0]) > 3*most {
				t.Fatalf("%+v comes after %v, which makes %v", p, popped, got)
			}
			popped[p.tenant]++
		}
		for _, step := range rapid.SliceOfN(rapid.IntRange(0, 2), 5, 30).Draw(t, "steps") {
			cost := rapid.IntRange(1, most).Draw(t, "cost")
			for range 20 {
				if step < 2 {
					q.Push(fmt.Sprint(step), int64(cost), piece{step, pushed[step], cost})
					pushed[step]++
				} else if q.Len() > 0 {
					pop()
				}
			}
		}
		for q.Len() > 0 {
			pop()
		}
		if len(q.last) > 0 || q.Cost() != 0 {
			t.Fatalf("an empty queue keeps %v and costs %d", q.last, q.Cost())
		}
	})
}

func TestNewTenantsDoNotStarveOthers(t *testing.T) {
	var q Queue[string]
	q.Push("large", 100, "large")
	for i := range 101 {
		q.Push(fmt.Sprint(i), 1, "small")
		if q.Pop() == "large" {
			return
		}
	}
	t.Error("the large one still waits")
}

func TestPool(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, began := NewPool(10), time.Now()
		var users sync.WaitGroup
		for range 100 { // some leave just as they are served
			users.Go(func() {
				ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
				defer cancel()
				if p.Take(ctx, "loud", 4) == nil {
					time.Sleep(time.Second)
					p.Give(4)
				}
			})
		}
		synctest.Wait()
		if p.Used() != 8 || p.Try(1) {
			t.Errorf("%d of 10 are lent", p.Used())
		}
		if err := p.Take(t.Context(), "quiet", 4); err != nil || time.Since(began) != time.Second {
			t.Errorf("behind 100 of another tenant: %v after %v", err, time.Since(began))
		}
		p.Give(4)
		users.Wait()
		if !p.Try(10) {
			t.Errorf("%d were not given back", p.Used())
		}
	})
}
