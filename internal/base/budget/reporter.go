package budget

import (
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/chronik-stream/chronik/internal/base/lograte"
)

// logInterval is the shortest time between two log lines about one resource.
const logInterval = 10 * time.Second

// Reporter exposes a budget in the metrics and the log. Every Pool has one. A budget whose use is recorded elsewhere,
// such as in the replicated metadata, needs only this and Share.
type Reporter struct {
	resource   string
	now        func() time.Time
	logger     *slog.Logger
	rejections prometheus.Counter
	logGate    lograte.Gate
}

// NewReporter registers the metrics of a resource. They call limit and used from any goroutine.
func (n *Node) NewReporter(resource string, limit, used func() int64) *Reporter {
	gauge := func(name, help string, value func() int64) {
		promauto.With(n.options.Registerer).NewGaugeFunc(
			prometheus.GaugeOpts{Name: name, Help: help, ConstLabels: prometheus.Labels{"resource": resource}},
			func() float64 { return float64(value()) })
	}
	gauge("chronik_budget_limit", "Size of a budget of this node, in the unit of its resource.", limit)
	gauge("chronik_budget_used", "Reserved part of a budget of this node, in the unit of its resource.", used)
	return &Reporter{
		resource: resource, now: n.options.Now, logger: n.options.Logger, rejections: n.rejections.WithLabelValues(resource),
	}
}

// Report counts a rejection, and logs it unless another one was logged recently.
func (r *Reporter) Report(e *ExceededError) {
	r.rejections.Inc()
	if suppressed, ok := r.logGate.Allow(r.now(), logInterval); ok {
		r.logger.Warn("resource budget exceeded", "resource", r.resource, "tenant", e.Tenant,
			"requested", e.Requested, "held", e.Held, "share", e.Share, "limit", e.Limit, "suppressed", suppressed)
	}
}
