package index

import (
	"context"
	"fmt"
	"time"
)

// The node that a tenant sends a search to counts the work of all nodes on it: the time in chunks, without that of waiting for a turn, and the
// time of reading records. A search that has begun is never refused halfway.

// LimitError says that the searches of a tenant have cost more than its limit allows.
type LimitError struct {
	Wait time.Duration // until the next one is taken
}

func (e *LimitError) Error() string {
	return fmt.Sprintf("the searches of this tenant have used up its limit [search_ms]: try again in %v, or ask an operator for more", e.Wait.Round(time.Millisecond))
}

// admit refuses a tenant in debt.
func (s *Searcher) admit(who Principal) error {
	if debt := s.o.Allowance.Debt(who.Tenant); debt > 0 {
		return &LimitError{debt}
	}
	return nil
}

// billedQuestion is a question whose answer says what it has cost. Nodes of releases without tenants do not know it.
type billedQuestion struct{ question }

// billedFinding is that answer.
type billedFinding struct{ finding }

func (f *billedFinding) code(c *coder) {
	f.finding.code(c)
	c.duration(&f.work)
}

func (s *Searcher) billHere(ctx context.Context, q *billedQuestion) (*billedFinding, error) {
	f, err := s.searchHere(ctx, &q.question)
	if err != nil {
		return nil, err
	}
	return &billedFinding{*f}, nil
}

// askFor has a node search at the cost of a tenant. Without an answer the cost is the time that it took, or searches that fail at a
// limit or are given up would be free.
func (s *Searcher) askFor(ctx context.Context, tenant string, node int32, q *question) (*finding, error) {
	if tenant == "" {
		return ask[finding](ctx, s, node, q)
	}
	began := time.Now()
	f, err := ask[billedFinding](ctx, s, node, &billedQuestion{*q})
	if err != nil {
		s.o.Allowance.Spend(tenant, time.Since(began))
		return nil, err
	}
	s.o.Allowance.Spend(tenant, max(f.work, 0))
	return &f.finding, nil
}
