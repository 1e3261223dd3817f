package index

import (
	"errors"
	"fmt"
)

// The types of a *dsl.Error that this package adds, as Elasticsearch calls them.
const (
	IndexNotFound = "index_not_found_exception" // a named topic does not exist or is not searchable: status 404
	Forbidden     = "security_exception"        // the caller may not read a named topic: status 403
)

// ErrOutOfTouch means that ACLs are enforced and this node's metadata may be stale.
var ErrOutOfTouch = errors.New("this node has no contact with the cluster, so its permissions may be stale: use another node")

// PartialError carries an incomplete result for a request that forbids partial results.
type PartialError struct{ Answer *Answer }

func (e *PartialError) Error() string {
	if e.Answer.TimedOut && e.Answer.Search != nil {
		return fmt.Sprintf("the search did not finish within %v: narrow it, set a longer [timeout] or [search.timeout], or "+
			"accept an incomplete result with allow_partial_search_results=true", e.Answer.Search.Timeout)
	}
	for _, s := range e.Answer.Shards {
		if s.Failure != "" {
			return fmt.Sprintf("not all partitions could be searched: %s-%d: %s", s.Topic, s.Partition, s.Failure)
		}
	}
	return "not all partitions could be searched"
}
