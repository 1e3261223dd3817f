package budget

import (
	"errors"
	"math"
)

// meterStep is how much a Meter reserves ahead, so that small additions do not take the lock of the pool.
const meterStep = 32 << 10

// Meter counts the bytes that one piece of work is about to allocate, in amounts as small as a single value, and keeps
// them reserved. Its first error stays until Rewind, so an inner loop may add without checking if an outer one checks
// Err. A Meter is not safe for concurrent use. A nil Meter has no limit and counts nothing.
type Meter struct {
	held Reservation
	used int64
	err  error
}

// Meter returns an empty Meter that reserves for a tenant. It is nil if the pool is.
func (p *Pool) Meter(tenant string) *Meter {
	if p == nil {
		return nil
	}
	return &Meter{held: Reservation{pool: p, tenant: tenant}}
}

// Fork returns an empty Meter of the same pool and tenant, for another goroutine.
func (m *Meter) Fork() *Meter {
	if m == nil {
		return nil
	}
	return m.held.pool.Meter(m.held.tenant)
}

// Most returns what one Meter of the pool can count. It is less than a tenant's largest share, so that work of this
// size does not have to wait for a node that is entirely idle.
func (p *Pool) Most() int64 {
	if p == nil {
		return math.MaxInt64
	}
	return Share(p.Largest(), 0)
}

// Most returns the Most of its pool.
func (m *Meter) Most() int64 {
	if m == nil {
		return math.MaxInt64
	}
	return m.held.pool.Most()
}

// Add counts n more bytes. The error is an *ExceededError, which is Permanent if the total is above Most.
func (m *Meter) Add(n int64) error {
	if m == nil {
		return nil
	}
	if m.used += n; m.used > m.held.n && m.err == nil {
		m.grow()
	}
	return m.err
}

func (m *Meter) grow() {
	if p := m.held.pool; m.used > p.Most() {
		m.err = p.rejectAbove(m.held.tenant, m.used)
		return
	}
	m.err = m.held.Grow(m.used - m.held.n + meterStep)
}

// Used returns the bytes that are counted.
func (m *Meter) Used() int64 {
	if m == nil {
		return 0
	}
	return m.used
}

// Err returns the first error of Add since the last Rewind.
func (m *Meter) Err() error {
	if m == nil {
		return nil
	}
	return m.err
}

// Sub stops counting n bytes that were added. An error stays.
func (m *Meter) Sub(n int64) {
	if m == nil {
		return
	}
	if m.used -= n; m.held.n > m.used+4*meterStep {
		m.held.Shrink(m.held.n - m.used - meterStep)
	}
}

// Rewind goes back to an earlier value of Used, and clears the error.
func (m *Meter) Rewind(used int64) {
	if m != nil {
		m.Sub(m.used - used)
		m.err = nil
	}
}

// Release returns everything to the pool. The Meter can be used again.
func (m *Meter) Release() {
	if m != nil {
		m.held.Release()
		m.used, m.err = 0, nil
	}
}

// rejectAbove rejects a total that is above Most, with an error that is Permanent.
func (p *Pool) rejectAbove(tenant string, total int64) error {
	err := &ExceededError{
		Resource: p.reporter.resource, Tenant: tenant, Requested: total, Share: p.Most(), Limit: p.Largest(),
	}
	p.reporter.Report(err)
	return err
}

// IsPermanent reports whether err is an *ExceededError that a retry cannot avoid.
func IsPermanent(err error) bool {
	var exceeded *ExceededError
	return errors.As(err, &exceeded) && exceeded.Permanent()
}
