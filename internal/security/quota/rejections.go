package quota

import (
	"sync"
	"time"
)

// rejections remembers which tenant limits were logged in the last minute.
type rejections struct {
	mu     sync.Mutex // guards the fields below
	since  time.Time
	logged map[[2]string]bool // by tenant and limit
}

// Rejected logs that a limit of a tenant has rejected or postponed work, once a minute for each tenant and limit.
func (k *Keeper) Rejected(tenant, limit string) {
	if k.o.Logger != nil && k.rejections.first(tenant, limit, time.Now()) {
		k.o.Logger.Warn("tenant limit reached", "tenant", tenant, "limit", limit)
	}
}

func (r *rejections) first(tenant, limit string, now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.logged == nil || now.Sub(r.since) >= time.Minute {
		r.logged, r.since = map[[2]string]bool{}, now
	}
	key := [2]string{tenant, limit}
	if r.logged[key] {
		return false
	}
	r.logged[key] = true
	return true
}
