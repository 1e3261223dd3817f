package backup

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

type metrics struct {
	uploaded, failures prometheus.Counter
}

func newMetrics(n *Node) *metrics {
	with, started := promauto.With(n.o.Registerer), n.o.Now()
	with.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "chronik_backup_age_seconds",
		Help: "Time since the newest complete backup began, or without one since the node started. A restore loses this much.",
	}, func() float64 {
		since := n.lastComplete()
		if since.IsZero() {
			since = started
		}
		return max(n.o.Now().Sub(since), time.Duration(0)).Seconds()
	})
	with.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "chronik_backup_interval_seconds", Help: "The config backup.interval.ms. 0: no backups are scheduled.",
	}, func() float64 { return n.interval().Seconds() })
	return &metrics{
		uploaded: with.NewCounter(prometheus.CounterOpts{
			Name: "chronik_backup_uploaded_bytes_total", Help: "Records that this node has uploaded for backups.",
		}),
		failures: with.NewCounter(prometheus.CounterOpts{
			Name: "chronik_backup_failures_total",
			Help: "Backups that failed, were partial or lost objects, and failed sweeps. The controller's log has the reason.",
		}),
	}
}
