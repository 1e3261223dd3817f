package budget

import (
	"maps"
	"sync"
	"time"
)

const (
	// rejectionWeight is how long one rejection counts against a tenant, so one a second never adds up.
	rejectionWeight = time.Second
	// freeRejections is what a tenant's rejections may add up to before it counts as retrying.
	freeRejections = 10 * rejectionWeight
)

// retries finds the tenants that keep sending requests that a budget rejects. It is a leaky bucket for each tenant.
// The methods are safe for concurrent use, also under a Pool's lock.
type retries struct {
	mu      sync.Mutex           // guards emptyAt
	emptyAt map[string]time.Time // when the tenant's bucket will have drained
}

func newRetries() *retries { return &retries{emptyAt: map[string]time.Time{}} }

func (r *retries) noteRejection(tenant string) {
	now := time.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	emptyAt, known := r.emptyAt[tenant]
	if !known {
		maps.DeleteFunc(r.emptyAt, func(_ string, at time.Time) bool { return at.Before(now) })
	}
	level := max(emptyAt.Sub(now), 0) + rejectionWeight
	r.emptyAt[tenant] = now.Add(min(level, freeRejections+floodLinger))
}

// retrying is false at most floodLinger after the tenant's last rejection.
func (r *retries) retrying(tenant string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return time.Until(r.emptyAt[tenant]) > freeRejections
}
