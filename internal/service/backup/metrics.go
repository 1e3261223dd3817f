package backup

import (
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/chronik-stream/chronik/cluster/storeowner"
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
	flag := func(name, help string, holds func() bool) {
		with.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, func() float64 {
			if holds() {
				return 1
			}
			return 0
		})
	}
	flag("chronik_backup_damaged", "1 if the newest complete backup has lost objects, and no later one has replaced it.",
		func() bool { return n.damage() != "" })
	flag("chronik_store_not_owned", "1 if the cluster was recovered or copied, or has the wrong object store, and so deletes no objects.",
		func() bool {
			return slices.ContainsFunc(n.stores(), func(store *storeowner.Guard) bool {
				_, err := store.Standing()
				return err != nil || store.Problem() != nil
			})
		})
	return &metrics{
		uploaded: with.NewCounter(prometheus.CounterOpts{
			Name: "chronik_backup_uploaded_bytes_total", Help: "Records that this node has uploaded for backups, after compression.",
		}),
		failures: with.NewCounter(prometheus.CounterOpts{
			Name: "chronik_backup_failures_total",
			Help: "Backups that failed, were partial or lost objects, and failed sweeps and verifications. The controller's log has the reason.",
		}),
	}
}
