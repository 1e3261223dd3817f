package budget

import (
	"errors"
	"math"
	"sync/atomic"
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

	// family is the total that this Meter, its parent and all their forks have reserved.
	family *atomic.Int64
	shared int64 // this Meter's part of it
}

// Meter returns an empty Meter that reserves for a tenant. It is nil if the pool is.
func (p *Pool) Meter(tenant string) *Meter {
	if p == nil {
		return nil
	}
	return &Meter{held: Reservation{pool: p, tenant: tenant}, family: new(atomic.Int64)}
}

// deletionAllowance is the memory that a request which deletes something gets even if its tenant has none left. The
// limit on connections bounds the sum.
const deletionAllowance = 4 * meterStep

// Deleting reserves deletionAllowance, beyond the limit if necessary. Call it before Add.
func (m *Meter) Deleting() {
	if m != nil {
		m.held.Set(deletionAllowance)
		m.share()
	}
}

// Fork returns an empty Meter of the same pool and tenant, for another goroutine of the same work. It may be called
// while m is in use.
func (m *Meter) Fork() *Meter {
	if m == nil {
		return nil
	}
	return &Meter{held: Reservation{pool: m.held.pool, tenant: m.held.tenant}, family: m.family}
}

// Most returns the maximum that one Meter of the pool can count. It is less than a tenant's largest share, so work of
// this size does not need an idle node.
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
	m.used += n
	if m.used > m.held.n && m.err == nil {
		m.grow()
	}
	return m.err
}

func (m *Meter) grow() {
	if p := m.held.pool; m.used > p.Most() {
		m.err = p.rejectAbove(m.held.tenant, m.used)
		return
	}
	more := m.used - m.held.n + meterStep
	m.err = m.held.Grow(more)
	if p, total := m.held.pool, m.share()+more; m.err != nil && m.shared+more < total && total > p.Most() {
		m.err = p.above(m.held.tenant, total) // its own forks are in the way, so a retry would not help
	}
}

// share brings family up to date, and returns it.
func (m *Meter) share() int64 {
	more := m.held.n - m.shared
	m.shared = m.held.n
	return m.family.Add(more)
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
	m.used -= n
	if m.held.n > m.used+4*meterStep {
		m.held.Shrink(m.held.n - m.used - meterStep)
		m.share()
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
		m.share()
		m.used, m.err = 0, nil
	}
}

// rejectAbove rejects a total that is above Most, with an error that is Permanent.
func (p *Pool) rejectAbove(tenant string, total int64) error {
	err := p.above(tenant, total)
	p.reporter.Report(err)
	return err
}

func (p *Pool) above(tenant string, total int64) *ExceededError {
	return &ExceededError{Resource: p.reporter.resource, Tenant: tenant, Requested: total, Share: p.Most(), Limit: p.Largest()}
}

// IsPermanent reports whether err is an *ExceededError that a retry cannot avoid.
func IsPermanent(err error) bool {
	var exceeded *ExceededError
	return errors.As(err, &exceeded) && exceeded.Permanent()
}
