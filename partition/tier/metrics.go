package tier

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/chronik-stream/chronik/cluster/state"
	"github.com/chronik-stream/chronik/internal/base/lograte"
)

// logInterval is the shortest time between two log lines about one operation: a store that is down fails them all.
const logInterval = 10 * time.Second

type metrics struct {
	uploaded, downloaded     prometheus.Counter
	waiting, stored, stalled prometheus.Gauge
	failures                 *prometheus.CounterVec
	logGates                 map[string]*lograte.Gate // by operation
}

func newMetrics(n *Node) *metrics {
	with := promauto.With(n.o.Registerer)
	counter := func(name, help string) prometheus.Counter {
		return with.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
	}
	gauge := func(name, help string) prometheus.Gauge {
		return with.NewGauge(prometheus.GaugeOpts{Name: name, Help: help})
	}
	with.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "chronik_tier_cache_bytes", Help: "Disk space that downloads from tiered storage take or have reserved.",
	}, func() float64 { return float64(n.files.size()) })
	with.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "chronik_tier_missing_objects",
		Help: "Objects with records that are missing or corrupt in the object store, and not repaired. The controller reports them.",
	}, func() (objects float64) {
		if n.InUse() && n.o.Sweeps() {
			for _, loss := range state.Losses(n.o.Meta.Image()) {
				objects += float64(loss.Objects)
			}
		}
		return objects
	})
	m := &metrics{
		uploaded:   counter("chronik_tier_uploaded_bytes_total", "Records and index chunks uploaded to tiered storage."),
		downloaded: counter("chronik_tier_downloaded_bytes_total", "Records and index chunks requested from tiered storage."),
		stored: gauge("chronik_tier_stored_bytes",
			"Records, before compression, and index chunks in tiered storage, of the partitions that this node leads."),
		waiting: gauge("chronik_tier_upload_lag_bytes",
			"Closed segments that wait for their upload. Rising: the object store is down or too slow."),
		stalled: gauge("chronik_tier_upload_stalled_seconds",
			"Longest time that a partition has had something to upload without success."),
		failures: with.NewCounterVec(prometheus.CounterOpts{
			Name: "chronik_tier_failures_total", Help: "Failed operations of tiered storage. The node's log has the reason.",
		}, []string{"operation"}),
		logGates: map[string]*lograte.Gate{},
	}
	for _, operation := range []string{"upload", "index", "read", "retention", "sweep"} {
		m.failures.WithLabelValues(operation)
		m.logGates[operation] = new(lograte.Gate)
	}
	return m
}

// report counts a failure, and logs it unless a failure of the same operation was logged recently.
func (n *Node) report(operation, message, partition string, err error) {
	m := n.metrics
	m.failures.WithLabelValues(operation).Inc()
	switch suppressed, due := m.logGates[operation].Allow(time.Now(), logInterval); {
	case due && partition != "":
		n.o.Logger.Error(message, "log", partition, "err", err, "suppressed", suppressed)
	case due:
		n.o.Logger.Error(message, "err", err, "suppressed", suppressed)
	}
}

func (n *Node) readFailed(err error) {
	if n.life.Err() == nil {
		n.report("read", "failed to read from tiered storage", "", err)
	}
}
