package indexer

import (
	"path"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/chronik-stream/chronik/index/chunk"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/internal/base/finding"
)

// metrics holds this node's indexing metrics.
type metrics struct {
	records     prometheus.Counter
	skipped     *prometheus.CounterVec
	malformed   prometheus.Counter
	input       prometheus.Counter
	batches     prometheus.Histogram
	visible     prometheus.Histogram
	cpu         prometheus.Counter
	yields      prometheus.Counter
	flushes     prometheus.Counter
	seals       prometheus.Counter
	rebuilds    *prometheus.CounterVec
	asyncErrors prometheus.Counter
	scrubErrors prometheus.Counter
	copied      prometheus.Counter
	copiedBytes prometheus.Counter
	copyRefused *prometheus.CounterVec
}

func newMetrics(reg prometheus.Registerer, k *Keeper) *metrics {
	f := promauto.With(reg)
	counter := func(name, help string) prometheus.Counter {
		return f.NewCounter(prometheus.CounterOpts{Name: "chronik_search_" + name, Help: help})
	}
	counters := func(name, help, label string) *prometheus.CounterVec {
		return f.NewCounterVec(prometheus.CounterOpts{Name: "chronik_search_" + name, Help: help}, []string{label})
	}
	f.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "chronik_search_share", Help: "Cores that indexing may keep busy now. Below its usual value: producers had to wait, and indexing yields.",
	}, k.cpu.cores)
	if reg != nil {
		reg.MustRegister(levels{k})
	}
	return &metrics{
		records:   counter("indexed_records_total", "Records that were indexed, those of chunks that are built again too."),
		skipped:   counters("skipped_records_total", "Values, or with reason unreadable, too_large and poisoned whole records, that are not in the index.", "reason"),
		malformed: counter("malformed_envelopes_total", "Records of Kafka Connect that do not match the schema in their envelope, and are searched as plain JSON."),
		input:     counter("input_bytes_total", "Bytes of keys, values and headers that were indexed."),
		batches: f.NewHistogram(prometheus.HistogramOpts{
			Name: "chronik_search_batch_seconds", Help: "Time to index one batch.", Buckets: prometheus.ExponentialBuckets(0.001, 2, 14),
		}),
		visible: f.NewHistogram(prometheus.HistogramOpts{
			Name: "chronik_search_visible_seconds", Help: "Time from commit until records can be found, the oldest of each batch. Rising: indexing does not keep up.",
			Buckets: prometheus.ExponentialBuckets(0.005, 2, 16),
		}),
		cpu:         counter("cpu_seconds_total", "CPU that indexing has used, as estimated from the time its batches took."),
		yields:      counter("yield_total", "Seconds in which the share was halved, because producers waited or the garbage collector was busy."),
		flushes:     counter("memory_flushes_total", "Batches that waited for the disk because search.memory.bytes was used up."),
		seals:       counter("seal_seconds_total", "Time spent on merging and sealing complete chunks."),
		rebuilds:    counters("rebuild_total", "Rebuilt chunks, by reason. Reasons other than asked and stale mean corruption.", "reason"),
		asyncErrors: counter("async_errors_total", "Indexes that were closed because a goroutine of Bleve failed. Rising: look at the disk."),
		scrubErrors: counter("scrub_errors_total", "Sealed chunks that failed their checksum. Rising: check the disk."),
		copied:      counter("copied_chunks_total", "Chunks that were copied from other nodes, instead of indexing their records here."),
		copiedBytes: counter("copied_bytes_total", "Bytes of chunks that came from other nodes, those that were refused in the end too."),
		copyRefused: counters("copy_refused_total", "Chunks of other nodes that were not copied, by reason. Their records are indexed here.", "reason"),
	}
}

// indexed counts one batch.
func (m *metrics) indexed(done chunk.Indexed) {
	m.records.Add(float64(done.Docs))
	for reason, n := range done.Skipped {
		if n > 0 {
			m.skipped.WithLabelValues(mapping.Reason(reason).String()).Add(float64(n))
		}
	}
	if done.Poisoned > 0 {
		m.skipped.WithLabelValues("poisoned").Add(float64(done.Poisoned))
	}
}

// account adds an index's changes since the last call to the metrics and to the memory in use.
func (s *Shard) account(set *chunk.Set) {
	// Several goroutines call this. The lock orders their snapshots, because a counter panics on a negative difference.
	s.mu.Lock()
	was, now := s.counted, set.Stats()
	s.counted = now
	s.mu.Unlock()
	m := s.keeper.metrics
	s.keeper.memory.Add(now.MemoryBytes - was.MemoryBytes)
	m.input.Add(float64(now.InputBytes - was.InputBytes))
	m.seals.Add((now.SealTime - was.SealTime).Seconds())
	m.asyncErrors.Add(float64(now.AsyncErrors - was.AsyncErrors))
	m.scrubErrors.Add(float64(now.ScrubBad - was.ScrubBad))
	if n := now.Batches - was.Batches; n > 0 {
		m.batches.Observe((now.BatchTime - was.BatchTime).Seconds() / float64(n))
	}
	for how, n := range now.Quarantined {
		if n > was.Quarantined[how] {
			m.rebuilds.WithLabelValues(how).Add(float64(n - was.Quarantined[how]))
		}
	}
}

var (
	lagRecords = prometheus.NewDesc("chronik_search_lag_records", "Committed records of a topic that are not in the index yet.", []string{"topic"}, nil)
	lagSeconds = prometheus.NewDesc("chronik_search_lag_seconds", "Age of the oldest of them. Rising: indexing does not keep up.", []string{"topic"}, nil)
	chunks     = prometheus.NewDesc("chronik_search_chunks", "Chunks of the indexes on this node.", []string{"state"}, nil)
	indexBytes = prometheus.NewDesc("chronik_search_index_bytes", "Size of the sealed chunks.", nil, nil)
	memory     = prometheus.NewDesc("chronik_search_memory_bytes", "Memory of chunks that are being built, most of it not yet on disk.", nil, nil)
)

// levels collects the indexing progress at each scrape.
type levels struct{ keeper *Keeper }

// Describe implements prometheus.Collector.
func (c levels) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{lagRecords, lagSeconds, chunks, indexBytes, memory} {
		ch <- d
	}
}

// Collect implements prometheus.Collector.
func (c levels) Collect(ch chan<- prometheus.Metric) {
	type lag struct{ records, seconds float64 }
	topics := map[string]lag{}
	var all chunk.Stats
	for _, s := range c.keeper.Shards() {
		p, records, age := s.lag()
		if p.Active {
			name := path.Join(p.Tenant, p.Topic)
			was := topics[name]
			topics[name] = lag{was.records + float64(records), max(was.seconds, age.Seconds())}
		}
		s.mu.Lock()
		all.Chunks += s.counted.Chunks
		all.Sealed += s.counted.Sealed
		all.IndexBytes += s.counted.IndexBytes
		s.mu.Unlock()
	}
	gauge := func(d *prometheus.Desc, value float64, labels ...string) {
		ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, labels...)
	}
	for topic, l := range topics {
		gauge(lagRecords, l.records, topic)
		gauge(lagSeconds, l.seconds, topic)
	}
	gauge(chunks, float64(all.Sealed), "sealed")
	gauge(chunks, float64(all.Chunks-all.Sealed), "building")
	gauge(indexBytes, float64(all.IndexBytes))
	gauge(memory, float64(c.keeper.memory.Load()))
}

// Inspect adds the topics whose index on this node is behind or incomplete.
func (k *Keeper) Inspect(report finding.Report) {
	for _, s := range k.Shards() {
		if p, _, age := s.lag(); p.Active && age > 15*time.Second {
			report.Add(finding.SearchBehind, p.Tenant, p.Topic, "")
		}
		if p := s.Partition(); p.Active && (s.Status().Degraded || len(s.index().Missing()) > 0) {
			report.Add(finding.SearchIncomplete, p.Tenant, p.Topic, "")
		}
		if p := s.Partition(); p.Active && s.awaitsUpgrade() {
			report.Add(finding.SearchNeedsUpgrade, p.Tenant, p.Topic, "")
		}
	}
}
