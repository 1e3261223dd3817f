package indexer

import "time"

// Quota limits how much work of one kind is done for each tenant. Its methods do not block, and may be called from
// any goroutine.
type Quota interface {
	// Debt returns how long a tenant must wait before more of its work runs.
	Debt(tenant string) time.Duration
	// Spend counts work that was done.
	Spend(tenant string, work time.Duration)
}

// Unlimited is a Quota that imposes no limits.
type Unlimited struct{}

// Debt implements Quota.
func (Unlimited) Debt(string) time.Duration { return 0 }

// Spend implements Quota.
func (Unlimited) Spend(string, time.Duration) {}
