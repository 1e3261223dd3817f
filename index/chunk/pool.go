package chunk

import (
	"cmp"
	"container/list"
	"math"
	"sync"

	index "github.com/blevesearch/bleve_index_api"

	"github.com/chronik-stream/chronik/internal/base/budget"
)

// Pool holds the resources that a node's Sets share: the limits on open chunks, enforced by closing the least recently
// used one, the merge budgets, and Bleve's analysis goroutine. A Pool
// outlives its Sets.
type Pool struct {
	limits   Limits
	analysis *index.AnalysisQueue

	mu               sync.Mutex // guards the fields below; taken last
	sealed, unsealed list.List  // of *chunk, most recently used first
	at               map[*chunk]poolEntry
}

type poolEntry struct {
	in *list.List
	at *list.Element
}

// Limits bounds the resources of all Sets of a Pool.
type Limits struct {
	Sealed      int   // open sealed chunks; default DefaultMaxOpen
	Unsealed    int   // other open chunks, usually one for each partition in use; default no limit
	NumberBytes int64 // ignored: searches cache no numbers

	Memory *budget.Pool // for merges; nil means no limit
	Disk   *budget.Disk // for merges and copies; nil means no limit
}

// DefaultMaxOpen is how many sealed chunks a node keeps open. One costs a descriptor, 20 to 60 KiB and a
// goroutine.
const DefaultMaxOpen = 256

// NewPool makes a Pool that keeps maxOpen sealed chunks open, DefaultMaxOpen if that is 0.
func NewPool(maxOpen int) *Pool { return NewLimitedPool(Limits{Sealed: max(maxOpen, 0)}) }

// NewLimitedPool makes a Pool with the given limits.
func NewLimitedPool(limits Limits) *Pool {
	limits.Sealed, limits.Unsealed = cmp.Or(limits.Sealed, DefaultMaxOpen), cmp.Or(limits.Unsealed, math.MaxInt)
	return &Pool{
		limits:   limits,
		analysis: index.NewAnalysisQueue(1), // documents arrive already analyzed, so one worker is enough
		at:       map[*chunk]poolEntry{},
	}
}

// Close ends the Pool's goroutine. All Sets that use it are closed by then.
func (p *Pool) Close() { p.analysis.Close() }

// Open returns the number of open sealed chunks.
func (p *Pool) Open() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.sealed.Len()
}

// touch marks the open chunk c as used, and returns the chunks to evict.
func (p *Pool) touch(c *chunk, sealed bool) (evicted []*chunk) {
	used, limit := &p.unsealed, p.limits.Unsealed
	if sealed {
		used, limit = &p.sealed, p.limits.Sealed
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if e := p.at[c]; e.in == used {
		used.MoveToFront(e.at)
		return nil
	}
	p.forgetLocked(c)
	p.at[c] = poolEntry{used, used.PushFront(c)}
	for used.Len() > limit {
		last := used.Back().Value.(*chunk)
		p.forgetLocked(last)
		evicted = append(evicted, last)
	}
	return evicted
}

func (p *Pool) forget(c *chunk) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.forgetLocked(c)
}

func (p *Pool) forgetLocked(c *chunk) {
	if e, ok := p.at[c]; ok {
		e.in.Remove(e.at)
		delete(p.at, c)
	}
}
