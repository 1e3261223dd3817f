package wire

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/base/budget"
)

// metrics holds the metrics of one listener. Per-request metrics are resolved to their labels when the server is
// created, because a label lookup for each request would show up in the profile.
type metrics struct {
	connections   prometheus.Gauge
	accepted      prometheus.Counter
	refused       *prometheus.CounterVec // by reason
	acceptErrors  prometheus.Counter
	closed        [closeReasons]prometheus.Counter
	inFlight      prometheus.Gauge
	requestBytes  prometheus.Counter
	responseBytes prometheus.Counter
	violations    prometheus.Counter
	panics        prometheus.Counter
	unsupported   prometheus.Counter
	throttles     prometheus.Counter
	apis          [kmsg.MaxKey + 1]apiMetrics // by key; only those that are served are set
}

// apiMetrics holds the metrics of one API key.
type apiMetrics struct {
	requests             prometheus.Counter
	queue, handle, reply prometheus.Observer
}

func newMetrics(reg prometheus.Registerer, listener string, apis []API) *metrics {
	f := promauto.With(labelled(reg, listener))
	counter := func(name, help string) prometheus.Counter {
		return f.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
	}
	gauge := func(name, help string) prometheus.Gauge {
		return f.NewGauge(prometheus.GaugeOpts{Name: name, Help: help})
	}
	m := &metrics{
		connections:   gauge("chronik_wire_connections", "Open connections."),
		accepted:      counter("chronik_wire_connections_accepted_total", "Connections accepted. Rising fast with few open: clients reconnect in a loop."),
		acceptErrors:  counter("chronik_wire_accept_errors_total", "Failed accepts. Rising: out of file descriptors."),
		inFlight:      gauge("chronik_wire_requests_in_flight", "Requests that await their response."),
		requestBytes:  counter("chronik_wire_request_bytes_total", "Bytes of requests, with their length prefixes."),
		responseBytes: counter("chronik_wire_response_bytes_total", "Bytes of responses, with their length prefixes."),
		violations:    counter("chronik_wire_handler_violations_total", "Requests that got two responses. Above 0 is a bug."),
		panics:        counter("chronik_wire_handler_panics_total", "Panics in handlers. Any is a bug."),
		throttles:     counter("chronik_wire_throttles_total", "Times a connection was not read for a while because of a quota."),
		unsupported:   counter("chronik_wire_requests_unsupported_total", "Requests of keys or versions that are not served. Rising: clients ignore ApiVersions."),
	}
	m.refused = f.NewCounterVec(prometheus.CounterOpts{
		Name: "chronik_wire_connections_refused_total",
		Help: "Connections closed at once because a limit was reached, by limit.",
	}, []string{"reason"})
	closed := f.NewCounterVec(prometheus.CounterOpts{
		Name: "chronik_wire_connections_closed_total",
		Help: "Connections that ended, by reason. Rising bad_request: a broken client, or not a Kafka client.",
	}, []string{"reason"})
	for r := range closeReasons {
		m.closed[r] = closed.WithLabelValues(r.String())
	}
	m.addAPIs(f, apis)
	return m
}

// watchMemory exports the request memory that all listeners of a server share.
func watchMemory(reg prometheus.Registerer, listener string, mem *budget.Pool) {
	promauto.With(labelled(reg, listener)).NewGaugeFunc(prometheus.GaugeOpts{
		Name: "chronik_wire_request_memory_bytes",
		Help: "Memory of request buffers in use. Near its limit, connections wait and are closed.",
	}, func() float64 { return float64(mem.Used()) })
}

func (m *metrics) addAPIs(f promauto.Factory, apis []API) {
	requests := f.NewCounterVec(prometheus.CounterOpts{
		Name: "chronik_wire_requests_total",
		Help: "Requests handed to handlers, by API.",
	}, []string{"api"})
	seconds := f.NewHistogramVec(prometheus.HistogramOpts{
		Name: "chronik_wire_request_seconds",
		Help: "Time of requests by API and phase: queue until the handler is called (rising: the connection is " +
			"busy), handle until the response is ready, reply until it is written (rising: earlier responses or the client are slow).",
		Buckets: []float64{50e-6, 200e-6, 1e-3, 5e-3, 20e-3, 100e-3, 500e-3, 2, 10, 60},
	}, []string{"api", "phase"})
	for _, a := range apis {
		name := kmsg.NameForKey(a.Key)
		m.apis[a.Key] = apiMetrics{
			requests: requests.WithLabelValues(name),
			queue:    seconds.WithLabelValues(name, "queue"),
			handle:   seconds.WithLabelValues(name, "handle"),
			reply:    seconds.WithLabelValues(name, "reply"),
		}
	}
}

func labelled(reg prometheus.Registerer, listener string) prometheus.Registerer {
	if reg == nil {
		return nil
	}
	return prometheus.WrapRegistererWith(prometheus.Labels{"listener": listener}, reg)
}

// observe records the phases of a request whose reply was written, or skipped, at now.
func (m *apiMetrics) observe(r *Request, now time.Time) {
	m.requests.Inc()
	m.queue.Observe(r.started.Sub(r.Received).Seconds())
	took := time.Duration(r.took.Load())
	m.handle.Observe(took.Seconds())
	m.reply.Observe((now.Sub(r.started) - took).Seconds())
}
