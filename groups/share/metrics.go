package share

import (
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/chronik-stream/chronik/internal/base/finding"
	"github.com/chronik-stream/chronik/raftmeta"
)

type metrics struct {
	delivered, accepted, deadLetters, discarded, expired prometheus.Counter
}

func newMetrics(reg prometheus.Registerer, n *Node) *metrics {
	factory := promauto.With(reg)
	counter := func(name, help string) prometheus.Counter {
		return factory.NewCounter(prometheus.CounterOpts{Name: "chronik_share_" + name + "_total", Help: help})
	}
	factory.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "chronik_share_sessions", Help: "Open share sessions. A share consumer has one on each node that it fetches from.",
	}, func() (sessions float64) {
		n.mu.Lock()
		defer n.mu.Unlock()
		for _, ofTenant := range n.sessions {
			sessions += float64(len(ofTenant))
		}
		return sessions
	})
	if reg != nil {
		reg.MustRegister(groupCollector{n})
	}
	return &metrics{
		delivered:   counter("delivered_records", "Deliveries to share consumers. Rising faster than the accepted records: consumers fail."),
		accepted:    counter("accepted_records", "Records that share consumers have accepted."),
		deadLetters: counter("dead_letters", "Records written to dead letter topics."),
		discarded:   counter("discarded_records", "Records that were rejected or used up their deliveries in a group without a dead letter topic."),
		expired:     counter("expired_records", "Offsets that retention or a deletion removed before a share group had finished them, and retries that compaction removed."),
	}
}

func (m *metrics) add(c counts) {
	if c == (counts{}) {
		return
	}
	m.delivered.Add(float64(c.delivered))
	m.accepted.Add(float64(c.accepted))
	m.discarded.Add(float64(c.discarded))
	m.expired.Add(float64(c.expired))
}

var owedDesc = prometheus.NewDesc("chronik_share_dead_letters_owed",
	"Dead letters that wait in the partitions that this node leads, because the last attempt to write them has failed.",
	[]string{"tenant", "group"}, nil)

var lostDesc = prometheus.NewDesc("chronik_share_group_lost_records_total",
	"Records that a share group has given up on this node, by cause: discarded or expired. Absent until the group has lost one.",
	[]string{"tenant", "group", "cause"}, nil)

var losingDesc = prometheus.NewDesc("chronik_share_group_losing_records",
	"1 if records of a share group have expired in a partition of this node within the last hour, or were discarded and it still has no dead letter topic.",
	[]string{"tenant", "group"}, nil)

// maxGroupLabel is the length to which the lag metrics cut a group id too.
const maxGroupLabel = 255

func labelOf(g raftmeta.GroupKey) raftmeta.GroupKey {
	return raftmeta.GroupKey{Tenant: g.Tenant, ID: strings.ToValidUTF8(g.ID[:min(len(g.ID), maxGroupLabel)], "\uFFFD")}
}

// groupCollector has series only for the groups that have a problem. A busy group nearly always has some dead letters on their
// way, which must not raise an alert.
type groupCollector struct{ node *Node }

func (groupCollector) Describe(to chan<- *prometheus.Desc) {
	to <- owedDesc
	to <- lostDesc
	to <- losingDesc
}

func (c groupCollector) Collect(to chan<- prometheus.Metric) {
	for g, n := range c.node.failingLetters() {
		to <- prometheus.MustNewConstMetric(owedDesc, prometheus.GaugeValue, float64(n), g.Tenant, g.ID)
	}
	sums, losing := c.node.groupLosses()
	for g, sum := range sums {
		to <- prometheus.MustNewConstMetric(lostDesc, prometheus.CounterValue, float64(sum.discarded), g.Tenant, g.ID, "discarded")
		to <- prometheus.MustNewConstMetric(lostDesc, prometheus.CounterValue, float64(sum.expired), g.Tenant, g.ID, "expired")
		if !losing[g] { // the series stays after the hour
			to <- prometheus.MustNewConstMetric(losingDesc, prometheus.GaugeValue, 0, g.Tenant, g.ID)
		}
	}
	for g := range losing {
		to <- prometheus.MustNewConstMetric(losingDesc, prometheus.GaugeValue, 1, g.Tenant, g.ID)
	}
}

// Inspect adds the share groups that lose records, or whose dead letters cannot be written.
func (n *Node) Inspect(report finding.Report) {
	for g, owed := range n.failingLetters() {
		if owed > 0 {
			report.Add(finding.DeadLettersOwed, g.Tenant, "", g.ID)
		}
	}
	_, losing := n.groupLosses()
	for g := range losing {
		report.Add(finding.JobsLost, g.Tenant, "", g.ID)
	}
}

// failingLetters counts, by label, the dead letters that wait because the last attempt to write them has failed.
func (n *Node) failingLetters() map[raftmeta.GroupKey]int64 {
	img, owed := n.o.Meta.Image(), map[raftmeta.GroupKey]int64{}
	for _, g := range n.groups() {
		for _, q := range n.queuesOf(g) {
			if stored := img.Share(g.Tenant, g.ID, q.id); stored != nil && q.lettersFail.Load() {
				owed[labelOf(g)] += stored.Owed()
			}
		}
	}
	return owed
}

// groupLosses returns, by label, what groups have lost on this node, and those with a recent loss.
func (n *Node) groupLosses() (sums map[raftmeta.GroupKey]counts, losing map[raftmeta.GroupKey]bool) {
	sums = map[raftmeta.GroupKey]counts{}
	losing = map[raftmeta.GroupKey]bool{}
	note := func(g raftmeta.GroupKey, l loss) {
		if l != (loss{}) && l.isRecent(n.o.Now(), n.Config(g).DeadLetterTopic != "") {
			losing[labelOf(g)] = true
		}
	}
	for g, l := range n.losses.snapshot() {
		label := labelOf(g)
		sums[label] = counts{discarded: sums[label].discarded + l.discarded.Records, expired: sums[label].expired + l.expired.Records}
		note(g, l)
	}
	img := n.o.Meta.Image()
	for _, g := range n.groups() { // the stored losses include those under earlier leaders, and before a restart
		for _, q := range n.queuesOf(g) {
			if stored := img.Share(g.Tenant, g.ID, q.id); stored != nil {
				note(g, loss{stored.Discarded, stored.Expired})
			}
		}
	}
	return sums, losing
}
