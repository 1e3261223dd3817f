package console

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/service/leaderstats"
	"github.com/chronik-stream/chronik/partition/lag"
	"github.com/chronik-stream/chronik/raftmeta"
)

const (
	fineStep, fineSamples     = 10 * time.Second, 360 // an hour
	coarseStep, coarseSamples = 5 * time.Minute, 288  // a day
	trendSamples              = 60

	groupHistoryBytes = 8*(fineSamples+coarseSamples) + 512
	maxHistoryBytes   = 16 << 20

	unknownLag = -1
)

// history keeps the total lag of each group, in the memory of the node whose console is used. It samples a tenant from
// the first request of one of its users until the node stops.
//
// Rejected: sampling on the coordinators from the start. It would cover the time before the console is opened, at a
// cost to every cluster that never opens it. Prometheus has that time: chronik_group_lag_records.
type history struct {
	pool    *budget.Pool
	watched chan struct{} // holds one token: a tenant was added

	mu      sync.Mutex // guards the fields below
	tenants map[string]map[leaderstats.Key]*groupHistory
}

type groupHistory struct {
	fine, coarse series
	memory       budget.Reservation
}

// series holds the highest lag of each of the latest steps.
type series struct {
	step   time.Duration
	last   int64   // the number of the latest step since the epoch
	values []int64 // oldest first; its capacity never changes
}

func (s *series) put(at time.Time, lag int64) {
	step := at.UnixMilli() / s.step.Milliseconds()
	if len(s.values) == 0 {
		s.last = step - 1
	}
	for range min(step-s.last, int64(cap(s.values))) { // none if the clock went back
		if len(s.values) == cap(s.values) {
			s.values = slices.Delete(s.values, 0, 1)
		}
		s.values = append(s.values, unknownLag)
	}
	s.last = max(s.last, step)
	s.values[len(s.values)-1] = max(s.values[len(s.values)-1], lag)
}

func newHistory(limit int64) *history {
	return &history{
		pool: budget.NewPool("console_history_bytes", limit), watched: make(chan struct{}, 1),
		tenants: map[string]map[leaderstats.Key]*groupHistory{},
	}
}

func (h *history) watch(tenant string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.tenants[tenant] == nil {
		h.tenants[tenant] = map[leaderstats.Key]*groupHistory{}
		select {
		case h.watched <- struct{}{}:
		default:
		}
	}
}

// record takes the lag of all groups that a tenant has now, and forgets the others.
func (h *history) record(tenant string, at time.Time, lags map[leaderstats.Key]int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	groups := h.tenants[tenant]
	for k, g := range groups {
		if _, ok := lags[k]; !ok {
			g.memory.Release()
			delete(groups, k)
		}
	}
	for k, lag := range lags {
		g := groups[k]
		if g == nil {
			memory, ok := h.pool.Try(tenant, groupHistoryBytes)
			if !ok {
				continue
			}
			g = &groupHistory{
				fine:   series{step: fineStep, values: make([]int64, 0, fineSamples)},
				coarse: series{step: coarseStep, values: make([]int64, 0, coarseSamples)}, memory: memory,
			}
			groups[k] = g
		}
		g.fine.put(at, lag)
		g.coarse.put(at, lag)
	}
}

type lagHistory struct {
	Hour lagSeries `json:"hour"`
	Day  lagSeries `json:"day"`
}

type lagSeries struct {
	Start  int64   `json:"start"` // of the first value, in ms since the epoch
	Step   int64   `json:"step"`  // ms
	Values []int64 `json:"values"`
}

func (s *series) shown() lagSeries {
	step := s.step.Milliseconds()
	return lagSeries{(s.last - int64(len(s.values)) + 1) * step, step, slices.Clone(s.values)}
}

// of returns nil for a group that has not been sampled.
func (h *history) of(group *raftmeta.Group) *lagHistory {
	h.mu.Lock()
	defer h.mu.Unlock()
	g := h.tenants[group.Tenant][leaderstats.KeyOf(group.ID)]
	if g == nil {
		return nil
	}
	return &lagHistory{g.fine.shown(), g.coarse.shown()}
}

func (h *history) trend(group *raftmeta.Group) []int64 {
	all := h.of(group)
	if all == nil {
		return []int64{}
	}
	return all.Hour.Values[max(len(all.Hour.Values)-trendSamples, 0):]
}

// Run samples the lag of groups until ctx ends. It starts with the first use of the console.
func (c *Console) Run(ctx context.Context) error {
	var due <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-c.history.watched:
		case <-due:
		}
		c.history.mu.Lock()
		tenants := slices.Collect(maps.Keys(c.history.tenants))
		c.history.mu.Unlock()
		now := c.o.Now()
		for _, tenant := range tenants {
			c.sample(ctx, tenant, now)
		}
		// In the middle of the next step, so that a timer that is a little early or late leaves no gap.
		due = time.After(now.Truncate(fineStep).Add(fineStep * 3 / 2).Sub(c.o.Now()))
	}
}

func (c *Console) sample(ctx context.Context, tenant string, at time.Time) {
	if !c.o.Tasks.Enter() {
		return
	}
	defer c.o.Tasks.Leave()
	img, lags := c.o.Meta.Image(), map[leaderstats.Key]int64{}
	memory := c.o.Budget.Memory.Meter(tenant)
	defer memory.Release()
	var sums leaderstats.Tally
	for g := range img.Groups(tenant) {
		if len(lags) == 0 { // a tenant without groups needs no survey
			sums, _ = c.leaders.Ask(ctx, leaderstats.Request{Tenant: tenant, By: leaderstats.ByGroup}, memory) // without memory, the lag is unknown
		}
		k, offsets := leaderstats.KeyOf(g.ID), 0
		for range lag.Partitions(img, g) {
			offsets++
		}
		lags[k] = unknownLag
		if sums[k].Partitions == offsets {
			lags[k] = sums[k].Lag
		}
	}
	c.history.record(tenant, at, lags)
	if _, exists := img.Tenant(tenant); !exists && tenant != "" {
		c.history.record(tenant, at, nil)
		c.history.mu.Lock()
		delete(c.history.tenants, tenant)
		c.history.mu.Unlock()
	}
}
