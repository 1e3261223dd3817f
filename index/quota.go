package index

import (
	"context"
	"fmt"
	"time"

	"github.com/chronik-stream/chronik/index/message"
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
	if debt := s.o.Quota.Debt(who.Tenant); debt > 0 {
		return &LimitError{debt}
	}
	return nil
}

// sendSearch runs a search on a node and charges it to a tenant. Without a response, the elapsed time is charged. Otherwise
// searches that hit a limit or are canceled would be free.
func (s *Searcher) sendSearch(ctx context.Context, tenant string, node int32, q *message.SearchRequest) (*message.SearchResponse, error) {
	if tenant == "" {
		return send[message.SearchResponse](ctx, s, node, q)
	}
	began := time.Now()
	f, err := sendFor[message.BilledSearchResponse](ctx, s, tenant, node, &message.BilledSearchRequest{SearchRequest: *q})
	if err != nil {
		s.o.Quota.Spend(tenant, time.Since(began))
		return nil, err
	}
	s.o.Quota.Spend(tenant, max(f.Work, 0))
	return &f.SearchResponse, nil
}
