package indexer

import "time"

// Allowance limits how much work of one kind is done for each tenant. Its methods do not block, and may be called from
// any goroutine.
type Allowance interface {
	// Debt returns how long a tenant must wait before more of its work runs.
	Debt(tenant string) time.Duration
	// Spend counts work that was done.
	Spend(tenant string, work time.Duration)
}

// Unlimited is an Allowance that imposes no limits.
type Unlimited struct{}

// Debt implements Allowance.
func (Unlimited) Debt(string) time.Duration { return 0 }

// Spend implements Allowance.
func (Unlimited) Spend(string, time.Duration) {}
