package status

import (
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/prometheus/client_golang/prometheus"
)

// partitionMetrics exports the state of all partitions in the cluster from this node's metadata, so even a node that
// leads nothing reports problems. It computes them at each scrape.
type partitionMetrics struct {
	nodeID int32
	meta   *raftmeta.Node
}

var (
	clusterInfo               = prometheus.NewDesc("chronik_cluster_info", "1, with the id of the node's cluster. Alerts use it to tell apart the clusters of one job.", []string{"cluster_id"}, nil)
	leadingPartitions         = prometheus.NewDesc("chronik_broker_leading_partitions", "Partitions that this node leads.", nil, nil)
	underReplicatedPartitions = prometheus.NewDesc("chronik_cluster_under_replicated_partitions", "Partitions of the cluster with a replica that is not in sync. One more node lost may stop them.", nil, nil)
	underMinISRPartitions     = prometheus.NewDesc("chronik_cluster_under_min_isr_partitions", "Partitions of the cluster with fewer in-sync replicas than min.insync.replicas. They reject acks=all.", nil, nil)
	offlinePartitions         = prometheus.NewDesc("chronik_cluster_offline_partitions", "Partitions of the cluster without a leader: neither written nor read.", nil, nil)
)

// Describe implements prometheus.Collector.
func (partitionMetrics) Describe(out chan<- *prometheus.Desc) {
	out <- clusterInfo
	out <- leadingPartitions
	out <- underReplicatedPartitions
	out <- underMinISRPartitions
	out <- offlinePartitions
}

// Collect implements prometheus.Collector.
func (m partitionMetrics) Collect(out chan<- prometheus.Metric) {
	img := m.meta.Image()
	out <- prometheus.MustNewConstMetric(clusterInfo, prometheus.GaugeValue, 1, img.ClusterID().String())
	var leading, underReplicated, underMinISR, offline int
	count := func(n *int, counts bool) {
		if counts {
			*n++
		}
	}
	for t := range img.AllTopics() {
		for i := range t.Partitions {
			p := &t.Partitions[i]
			is := conditionOf(p, img.MinInSyncOf(t, p))
			count(&leading, p.Leader == m.nodeID)
			count(&underReplicated, is.underReplicated)
			count(&underMinISR, is.underMinISR)
			count(&offline, is.offline)
		}
	}
	for desc, n := range map[*prometheus.Desc]int{
		leadingPartitions: leading, underReplicatedPartitions: underReplicated, underMinISRPartitions: underMinISR, offlinePartitions: offline,
	} {
		out <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, float64(n))
	}
}
