package kafka

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

// metrics counts what passes through the handlers.
type metrics struct {
	producedBytes   prometheus.Counter
	producedRecords prometheus.Counter
	fetchedBytes    prometheus.Counter

	ofTenants struct{ produced, fetched *prometheus.CounterVec }
}

func newMetrics(reg prometheus.Registerer, a *API) *metrics {
	factory := promauto.With(reg)
	factory.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "chronik_broker_waiting_requests",
		Help: "Requests that wait for a deadline: parked fetches and produces without their acks. Rising with steady load: acks are slow.",
	}, func() float64 { return float64(a.polls.Len() + a.deadlines.Len()) })
	factory.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "chronik_broker_fetch_sessions",
		Help: "Open incremental fetch sessions. At max.incremental.fetch.session.cache.slots new consumers fetch without one.",
	}, func() float64 { return float64(a.sessions.len()) })
	m := &metrics{
		producedBytes: factory.NewCounter(prometheus.CounterOpts{
			Name: "chronik_broker_produced_bytes_total", Help: "Bytes of record batches appended for clients.",
		}),
		producedRecords: factory.NewCounter(prometheus.CounterOpts{
			Name: "chronik_broker_produced_records_total", Help: "Records appended for clients.",
		}),
		fetchedBytes: factory.NewCounter(prometheus.CounterOpts{
			Name: "chronik_broker_fetched_bytes_total", Help: "Bytes of record batches sent to clients.",
		}),
	}
	m.ofTenants.produced = factory.NewCounterVec(prometheus.CounterOpts{
		Name: "chronik_tenant_produced_bytes_total", Help: "Bytes of record batches appended for clients of a tenant other than the default one.",
	}, []string{"tenant"})
	m.ofTenants.fetched = factory.NewCounterVec(prometheus.CounterOpts{
		Name: "chronik_tenant_fetched_bytes_total", Help: "Bytes of record batches sent to clients of a tenant other than the default one.",
	}, []string{"tenant"})
	return m
}

func (m *metrics) produced(tenant string, bytes, records int) {
	m.producedBytes.Add(float64(bytes))
	m.producedRecords.Add(float64(records))
	if tenant != "" {
		m.ofTenants.produced.WithLabelValues(tenant).Add(float64(bytes))
	}
}

func (m *metrics) fetched(tenant string, bytes int) {
	m.fetchedBytes.Add(float64(bytes))
	if tenant != "" {
		m.ofTenants.fetched.WithLabelValues(tenant).Add(float64(bytes))
	}
}
