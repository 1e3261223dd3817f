package cluster

import (
	"math"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

type metrics struct {
	members         prometheus.Gauge
	heartbeats      *prometheus.CounterVec // by outcome
	fencings        *prometheus.CounterVec // by reason
	controller      prometheus.Gauge
	proposals       *prometheus.CounterVec // by outcome
	divergences     prometheus.Counter
	callsInFlight   prometheus.Gauge
	callSeconds     *prometheus.HistogramVec // by method
	callErrors      *prometheus.CounterVec   // by method
	membershipMoves *prometheus.CounterVec   // by action
}

func newMetrics(reg prometheus.Registerer) *metrics {
	auto := promauto.With(reg)
	counters := func(name, help, label string) *prometheus.CounterVec {
		return auto.NewCounterVec(prometheus.CounterOpts{Name: "chronik_cluster_" + name, Help: help}, []string{label})
	}
	gauge := func(name, help string) prometheus.Gauge {
		return auto.NewGauge(prometheus.GaugeOpts{Name: "chronik_cluster_" + name, Help: help})
	}
	return &metrics{
		members: gauge("members", "Nodes that gossip considers alive, this one included. Falling: nodes died or cannot be reached."),
		heartbeats: counters("heartbeats_total",
			"Heartbeats of this broker to the controller, by outcome. Rising failed: the controller is unreachable or rejects them.", "outcome"),
		fencings: counters("fencings_total",
			"Brokers that this node fenced as the controller, by reason. Rising: brokers die, hang or lose their network.", "reason"),
		controller: gauge("controller_active", "1 while this node is the controller. The sum over all nodes is 1, or 0 during an election."),
		proposals: counters("controller_proposals_total",
			"Commands that this node proposed as the controller, by outcome. Rising failed: the Raft group has no steady leader.", "outcome"),
		divergences: auto.NewCounter(prometheus.CounterOpts{Name: "chronik_cluster_metadata_divergences_total",
			Help: "Brokers whose metadata differed from the others' at the same log index. Anything but 0 is a bug or a broken disk or memory."}),
		callsInFlight: gauge("rpc_in_flight", "Internal requests to other nodes that await a response. Rising: a node or the network is slow."),
		callSeconds: auto.NewHistogramVec(prometheus.HistogramOpts{Name: "chronik_cluster_rpc_seconds",
			Help:    "Duration of internal requests to other nodes. Rising: a node or the network is slow.",
			Buckets: prometheus.ExponentialBuckets(0.0002, 3, 11)}, []string{"method"}),
		callErrors: counters("rpc_errors_total", "Failed internal requests to other nodes. Rising: a node is unreachable or rejects them.", "method"),
		membershipMoves: counters("membership_changes_total",
			"Changes of the Raft group that this node made as its leader: servers added, promoted, demoted and removed.", "change"),
	}
}

// showContact exports the time of the last contact with a Raft leader, which each iteration of beat records, and the
// broken links.
func (n *Node) showContact() {
	promauto.With(n.o.Registerer).NewGaugeFunc(prometheus.GaugeOpts{
		Name: "chronik_cluster_contact_age_seconds",
		Help: "Time since this node heard from a controller, +Inf until it has found its cluster. Above a few seconds, its view of the cluster is stale.",
	}, func() float64 {
		if last := n.broker.contact.Load(); last != nil {
			return n.o.Now().Sub(*last).Seconds()
		}
		return math.Inf(1)
	})
	promauto.With(n.o.Registerer).NewGaugeFunc(prometheus.GaugeOpts{
		Name: "chronik_cluster_broken_links",
		Help: "Nodes with which this node cannot exchange data, although a third node can with both. Above 0: check the network between them.",
	}, func() float64 { return float64(len(n.BrokenLinks())) })
}
