package index

import (
	"errors"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/message"
	"github.com/chronik-stream/chronik/internal/base/config"
)

type metrics struct {
	queries         *prometheus.CounterVec
	seconds         *prometheus.HistogramVec
	stale, partial  prometheus.Counter
	hedged          prometheus.Counter
	rejected        *prometheus.CounterVec
	fetched, waited prometheus.Histogram
}

func newMetrics(r prometheus.Registerer) *metrics {
	f := promauto.With(r)
	counter := func(name, help string) prometheus.Counter {
		return f.NewCounter(prometheus.CounterOpts{Name: "chronik_search_" + name, Help: help})
	}
	histogram := func(name, help string) prometheus.HistogramOpts {
		return prometheus.HistogramOpts{Name: "chronik_search_" + name, Help: help, Buckets: prometheus.ExponentialBuckets(0.0005, 2, 16)}
	}
	return &metrics{
		queries: f.NewCounterVec(prometheus.CounterOpts{
			Name: "chronik_search_queries_total", Help: "Searches that came to this node, by kind and outcome: ok, partial, refused, busy, failed.",
		}, []string{"op", "code"}),
		seconds:  f.NewHistogramVec(histogram("query_seconds", "Time of a search, from its arrival to its response, all nodes included."), []string{"op"}),
		stale:    counter("stale_hits_total", "Hits whose records were gone from the log. Rising: the index learns of deletions too late."),
		partial:  counter("partial_total", "Responses with missing or incomplete partitions. Rising: indexes are behind, being rebuilt, or nodes are down."),
		hedged:   counter("hedged_total", "Hedged requests to a second replica because the first showed no progress. Rising: a node hangs, its link is cut, or its searches are queued."),
		rejected: f.NewCounterVec(prometheus.CounterOpts{Name: "chronik_search_rejected_total", Help: "Searches that this node rejected, by the config that limits them."}, []string{"limit"}),
		fetched:  f.NewHistogram(histogram("fetch_seconds", "Time to read the records of a page from the logs.")),
		waited:   f.NewHistogram(histogram("wait_seconds", "Time that searches waited for records to be indexed, as they asked to.")),
	}
}

// limitOf returns the setting that a rejection names, as all rejections for a limit do. It returns "" for other
// rejections.
func limitOf(rejection *dsl.Error) string {
	for part := range strings.SplitSeq(rejection.Reason, "[") {
		name, _, closed := strings.Cut(part, "]")
		if _, known := config.Broker.Lookup(name); closed && known { // the message also contains client text
			return name
		}
	}
	return ""
}

// CountRejection counts a search that this node has rejected because of the config limit, wherever that search was received.
func (s *Searcher) CountRejection(limit string) { s.metrics.rejected.WithLabelValues(limit).Inc() }

// searched counts a search that came to this node.
func (m *metrics) searched(form dsl.Form, took time.Duration, a *Answer, err error) {
	op := "search"
	if form == dsl.CountForm {
		op = "count"
	}
	var rejection *dsl.Error
	var limited *LimitError
	code := "ok"
	switch {
	case errors.As(err, &rejection):
		code = "refused"
		if limit := limitOf(rejection); limit != "" {
			m.rejected.WithLabelValues(limit).Inc()
		}
	case errors.As(err, &limited):
		code = "refused"
		m.rejected.WithLabelValues("search_ms").Inc()
	case errors.Is(err, message.ErrBusy):
		code = "busy"
	case err != nil:
		code = "failed"
	case a.Partial():
		code = "partial"
		m.partial.Inc()
	}
	m.queries.WithLabelValues(op, code).Inc()
	m.seconds.WithLabelValues(op).Observe(took.Seconds())
}
