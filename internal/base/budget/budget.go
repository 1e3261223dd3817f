// Package budget is the resource model of a node. It reads the limits of the process (cgroup, rlimits) and divides
// them into pools. Code that lets client input use a resource reserves the amount from a pool first, in the name of a
// tenant, and returns a clear error if the pool rejects it. For every pool and tenant, when a reservation is granted:
//
//	tenant's use <= 3/4 * (limit - use of all other tenants)
//
// So no tenant can exhaust a pool: one greedy tenant leaves a quarter of it, and a second one a quarter of that.
// Another tenant counts with at most 3/4 of the limit, even if Reservation.Set has given it more.
package budget

import (
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

// memoryPercent is the part of the process's memory that requests, responses, indexing and searches may hold at one
// time. The rest of the heap is for the metadata and for garbage that is not collected yet.
const memoryPercent = 35

// Options configures the budgets of a node. A zero field means its default.
type Options struct {
	// Process is what the budgets are derived from. Default OfProcess.
	Process Process
	// Now is the clock that limits the rate of log lines. Default time.Now.
	Now func() time.Time
	// Logger gets a line when a pool rejects a reservation, at most one per pool in ten seconds. Default none.
	Logger *slog.Logger
	// Registerer gets the metrics of all pools. Default none.
	Registerer prometheus.Registerer
}

// Node holds the budgets of one node.
type Node struct {
	Process Process
	// Memory is for bytes that are held while a request, a search or a batch of indexing is in progress.
	Memory *Pool
	// Turns schedules CPU-heavy requests.
	Turns *Turns
	// Ballast is set before the logs are opened. It may be nil.
	Ballast *Ballast

	options    Options
	rejections *prometheus.CounterVec
	promised   atomic.Int64                     // see PromiseDisk
	indexBytes atomic.Pointer[map[string]int64] // by tenant
}

// New derives the budgets of a node from the limits of its process.
func New(o Options) *Node {
	if o.Process == (Process{}) {
		o.Process = OfProcess()
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	n := &Node{Process: o.Process, options: o}
	n.rejections = promauto.With(o.Registerer).NewCounterVec(prometheus.CounterOpts{
		Name: "chronik_budget_rejections_total",
		Help: "Reservations that a budget rejected. Rising: a tenant is at its share, or the node is too small.",
	}, []string{"resource"})
	n.Memory = n.NewPool("memory", o.Process.MemoryBytes/100*memoryPercent)
	n.Turns = newTurns(n.Memory, o.Process.CPUs)
	promauto.With(o.Registerer).NewCounterFunc(prometheus.CounterOpts{
		Name: "chronik_budget_throttle_seconds_total",
		Help: "Delays of large requests and searches on a shared node. Rising: a tenant is being throttled.",
	}, func() float64 { return time.Duration(n.Turns.paused.Load()).Seconds() })
	return n
}

// NewPool adds a pool to the node. The resource names it in errors, log lines and the label of its metrics.
func (n *Node) NewPool(resource string, limit int64) *Pool {
	p := &Pool{limit: limit, tenants: map[string]int64{}}
	p.reporter = n.NewReporter(resource, p.Limit, p.Used)
	return p
}
