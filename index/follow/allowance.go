package follow

import "time"

// Allowance holds tenants to how much work of a kind may be done for them. Its methods do not block, and may be called from any goroutine.
type Allowance interface {
	// Debt is how long a tenant has to wait until more is done for it; 0: not at all.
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
