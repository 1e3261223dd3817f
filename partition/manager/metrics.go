package manager

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

func (h *Host) register(registerer prometheus.Registerer) {
	factory := promauto.With(registerer)
	factory.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "chronik_broker_partitions",
		Help: "Replicas on this node.",
	}, func() float64 { return float64(len(h.replicas.all())) })
	factory.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "chronik_broker_incomplete_partitions",
		Help: "Partitions on this node that lack records which no other replica has. GET /v1/cluster lists them.",
	}, func() float64 { return float64(len(h.Lost())) })
	factory.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "chronik_broker_damaged_partitions",
		Help: "Replicas on this node that are corrupt or cannot be opened. Above 0 for minutes: no other replica can replace them.",
	}, func() float64 { return float64(len(h.Damaged())) })
	follows := func(of func(streams, partitions int) int) func() float64 {
		return func() float64 { return float64(of(h.fetchers.count())) }
	}
	factory.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "chronik_broker_fetch_streams",
		Help: "Brokers that this node replicates from.",
	}, follows(func(streams, _ int) int { return streams }))
	factory.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "chronik_broker_followed_partitions",
		Help: "Follower replicas on this node.",
	}, follows(func(_, partitions int) int { return partitions }))
}
