package tenants

import "github.com/prometheus/client_golang/prometheus"

var (
	storedBytes = prometheus.NewDesc("chronik_tenant_stored_bytes", "Bytes of a tenant's partitions that this node leads, and of its search indexes on this node. The sum over all nodes meets its limit storage_bytes.", []string{"tenant"}, nil)
	connections = prometheus.NewDesc("chronik_tenant_connections", "Connections of Kafka clients of a tenant to this node. The sum over all nodes meets its limit connections.", []string{"tenant"}, nil)
	partitions  = prometheus.NewDesc("chronik_tenant_partitions", "Partitions of a tenant in the cluster. At its limit partitions no topic or partition can be created.", []string{"tenant"}, nil)
)

// collector computes the metrics at each scrape.
type collector struct{ k *Keeper }

// Describe implements prometheus.Collector.
func (collector) Describe(out chan<- *prometheus.Desc) {
	out <- storedBytes
	out <- connections
	out <- partitions
}

// Collect implements prometheus.Collector.
func (c collector) Collect(out chan<- prometheus.Metric) {
	img, here := c.k.o.Meta.Image(), c.k.here()
	for t := range img.Tenants() {
		gauge := func(desc *prometheus.Desc, v int64) {
			out <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, float64(v), t.Name)
		}
		gauge(storedBytes, here[t.Name].StorageBytes)
		gauge(connections, here[t.Name].Connections)
		gauge(partitions, img.TenantPartitions(t.Name))
	}
}
