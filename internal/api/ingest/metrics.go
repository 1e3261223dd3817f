package ingest

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

type metrics struct {
	requests *prometheus.CounterVec
	seconds  *prometheus.HistogramVec
	bytes    prometheus.Counter

	created, retriable, rejected prometheus.Counter
}

func newMetrics(reg prometheus.Registerer) metrics {
	factory := promauto.With(reg)
	items := factory.NewCounterVec(prometheus.CounterOpts{
		Name: "chronik_ingest_items_total",
		Help: "Log lines received over HTTP, by outcome: created, retriable or rejected. Shippers drop rejected ones.",
	}, []string{"outcome"})
	return metrics{
		requests: factory.NewCounterVec(prometheus.CounterOpts{
			Name: "chronik_ingest_requests_total",
			Help: "Ingest requests by endpoint and HTTP status. Rising with 429 or 503: shippers are falling behind.",
		}, []string{"op", "code"}),
		seconds: factory.NewHistogramVec(prometheus.HistogramOpts{
			Name:    "chronik_ingest_request_seconds",
			Help:    "Time from an ingest request to the end of its response, by endpoint.",
			Buckets: prometheus.ExponentialBuckets(0.001, 4, 9),
		}, []string{"op"}),
		bytes: factory.NewCounter(prometheus.CounterOpts{
			Name: "chronik_ingest_bytes_total", Help: "Bytes of the records created over HTTP, before compression.",
		}),
		created: items.WithLabelValues("created"), retriable: items.WithLabelValues("retriable"),
		rejected: items.WithLabelValues("rejected"),
	}
}
