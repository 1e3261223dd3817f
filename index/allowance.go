package index

import (
	"context"
	"fmt"
	"time"
)

// The node that receives a tenant's search accounts for the work of all nodes on it: the time spent in chunks,
// excluding waits for a time slice, and the time spent reading records. A search that has started is never rejected
// partway.

// LimitError means that a tenant's searches have exceeded its limit.
type LimitError struct {
	Wait time.Duration // until the next search is accepted
}

func (e *LimitError) Error() string {
	return fmt.Sprintf("the searches of this tenant have used up its limit [search_ms]: try again in %v, or ask an operator for more", e.Wait.Round(time.Millisecond))
}

// admit rejects a tenant that is in debt.
func (s *Searcher) admit(who Principal) error {
	if debt := s.o.Allowance.Debt(who.Tenant); debt > 0 {
		return &LimitError{debt}
	}
	return nil
}

// billedQuestion is a request whose response includes its cost. Releases without tenants do not support it.
type billedQuestion struct{ question }

// billedFinding is the response to a billedQuestion.
type billedFinding struct{ finding }

func (f *billedFinding) code(c *coder) {
	f.codeResult(c)
	c.duration(&f.work)
	f.codeSchemas(c)
}

func (s *Searcher) billHere(ctx context.Context, q *billedQuestion) (*billedFinding, error) {
	f, err := s.searchHere(ctx, &q.question)
	if err != nil {
		return nil, err
	}
	return &billedFinding{*f}, nil
}

// askFor runs a search on a node and charges it to a tenant. Without a response, the elapsed time is charged. Otherwise
// searches that hit a limit or are canceled would be free.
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
