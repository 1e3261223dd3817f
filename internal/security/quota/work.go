package quota

import (
	"strconv"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

// Work limits each tenant's milliseconds of work per second across all brokers. The cost of work is known only
// afterward, so check Debt before the work and call Spend after it. The methods may be called from any goroutine.
type Work struct {
	keeper  *Keeper
	name    string // of the limit
	seconds *prometheus.CounterVec

	mu sync.Mutex // guards the field below; it comes before Keeper.mu
	of map[string]allowance
}

// allowance is a tenant's limit and its bucket. The zero value means no limit.
type allowance struct {
	ms   int64
	part *part
}

// savedWork lets a dashboard send all its searches at once.
const savedWork = 5 * time.Second

func (k *Keeper) newWork(limit string, metric prometheus.CounterOpts) *Work {
	return &Work{keeper: k, name: limit, seconds: promauto.With(k.o.Registerer).NewCounterVec(metric, []string{"tenant"}), of: map[string]allowance{}}
}

// Debt returns how long a tenant must wait before more of its work runs.
func (w *Work) Debt(tenant string) time.Duration {
	debt := w.debt(tenant)
	if debt > 0 {
		w.keeper.Rejected(tenant, w.name)
	}
	return debt
}

func (w *Work) debt(tenant string) time.Duration {
	switch a := w.allowance(tenant); {
	case a.part == nil:
		return 0
	case a.ms == 0:
		return time.Minute // a limit of 0 blocks until it is changed
	default:
		return a.part.bucket.debt(w.keeper.clock(time.Now()))
	}
}

// Spend counts work that was done for a tenant.
func (w *Work) Spend(tenant string, work time.Duration) {
	if tenant == "" {
		return
	}
	w.seconds.WithLabelValues(tenant).Add(work.Seconds())
	if a := w.allowance(tenant); a.ms > 0 {
		l := limit{bucket: a.part.bucket, rate: float64(a.ms) / 1000, part: a.part}
		l.charge(work.Seconds(), savedWork, w.keeper.clock(time.Now()))
	}
}

// allowance returns the current limit. A changed limit gets a new bucket, so that debt from a low limit does not outlast
// it.
func (w *Work) allowance(tenant string) (a allowance) {
	if tenant == "" {
		return a
	}
	limited := false
	if t, ok := w.keeper.o.Image().Tenant(tenant); ok {
		a.ms, limited = t.Limits[w.name]
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if was := w.of[tenant]; limited && was.part != nil && was.ms == a.ms {
		return was
	}
	if limited {
		a.part = w.keeper.partOf(&bucket{}, false, w.name, tenant, strconv.FormatInt(a.ms, 10))
	}
	w.of[tenant] = a
	return a
}

// forget drops the state of deleted tenants.
func (w *Work) forget() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for tenant := range w.of {
		if _, there := w.keeper.o.Image().Tenant(tenant); !there {
			delete(w.of, tenant)
			w.seconds.DeleteLabelValues(tenant)
		}
	}
}
