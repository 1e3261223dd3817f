package observe

// Dashboard is a Grafana dashboard for the cluster that its variable job selects.
type Dashboard struct {
	Title  string
	panels []panel
}

// panel shows one query, which is written without the label job. With a legend it is a time series. Without one it is a
// single number that should be 0.
type panel struct{ title, unit, legend, query string }

const (
	byNode  = "{{instance}}"
	byGroup = "{{tenant}} {{group}} in {{topic}}"
)

func rate(by, counter string) string {
	return `sum by (` + by + `) (rate(` + counter + `[$__rate_interval]))`
}

func p99(by, buckets string) string {
	return `histogram_quantile(0.99, ` + rate("le, "+by, buckets) + `)`
}

// Dashboards lists all dashboards.
var Dashboards = []Dashboard{
	{"Overview", []panel{
		{"Nodes not ready", "short", "", `count(up) - (sum(chronik_ready) or vector(0))`},
		{"Partitions without a leader", "short", "", ofCluster("chronik_cluster_offline_partitions")},
		{"Partitions below min ISR", "short", "", ofCluster("chronik_cluster_under_min_isr_partitions")},
		{"Disks full or failed", "short", "", `sum(chronik_log_disk_full + chronik_log_dir_failed > bool 0)`},
		{"Records produced", "cps", byNode, rate("instance", "chronik_broker_produced_records_total")},
		{"Bytes produced", "Bps", byNode, rate("instance", "chronik_broker_produced_bytes_total")},
		{"Bytes fetched", "Bps", byNode, rate("instance", "chronik_broker_fetched_bytes_total")},
		{"Time to acknowledge, p99", "s", byNode, p99("instance", `chronik_wire_request_seconds_bucket{api="Produce", phase="handle"}`)},
		{"Requests of clients", "reqps", "{{api}}", rate("api", `chronik_wire_requests_total{listener!="PEER"}`) + ` > 0`},
		{"Connections", "short", "{{instance}} {{listener}}", `chronik_wire_connections`},
		{"Free disk", "percentunit", byNode, `chronik_log_disk_free_bytes / chronik_log_disk_size_bytes`},
		{"Time to sync, p99", "s", byNode, p99("instance", "chronik_log_commit_seconds_bucket")},
		{"File descriptors in use", "percentunit", byNode, `process_open_fds / process_max_fds`},
		{"Cores busy", "short", byNode, rate("instance", "process_cpu_seconds_total")},
		{"Memory", "bytes", byNode, `process_resident_memory_bytes`},
		{"Time since the start", "s", byNode, `time() - process_start_time_seconds`},
		{"Age of the newest backup", "s", "{{job}}", `min by (job) (chronik_backup_age_seconds)`},
		{"Bytes uploaded for backups", "Bps", byNode, rate("instance", "chronik_backup_uploaded_bytes_total")},
		{"Bytes in tiered storage", "bytes", "{{job}}", `sum by (job) (chronik_tier_stored_bytes)`},
		{"Bytes waiting for tiered storage", "bytes", byNode, `chronik_tier_upload_lag_bytes`},
		{"Downloads from tiered storage", "Bps", byNode, rate("instance", "chronik_tier_downloaded_bytes_total")},
		{"Failures of tiered storage", "ops", "{{operation}}", rate("operation", "chronik_tier_failures_total")},
	}},
	{"Replication", []panel{
		{"Nodes not settled", "short", "", `count(up) - (sum(chronik_settled) or vector(0))`},
		{"Nodes without a controller", "short", "", `sum(chronik_cluster_contact_age_seconds >= bool 5)`},
		{"Damaged replicas", "short", "", `sum(chronik_broker_damaged_partitions)`},
		{"Partitions that lack records", "short", "", `sum(chronik_broker_incomplete_partitions)`},
		{"Under-replicated partitions", "short", "{{job}}", ofCluster("chronik_cluster_under_replicated_partitions")},
		{"Leaders", "short", byNode, `chronik_broker_leading_partitions`},
		{"Replicas", "short", byNode, `chronik_broker_partitions`},
		{"Bytes sent to other nodes", "Bps", byNode, rate("instance", `chronik_wire_response_bytes_total{listener="PEER"}`)},
		{"Controller", "short", byNode, `chronik_cluster_controller_active`},
		{"Last contact with a controller", "s", byNode, `chronik_cluster_contact_age_seconds`},
		{"Heartbeats", "ops", "{{instance}} {{outcome}}", rate("instance, outcome", "chronik_cluster_heartbeats_total")},
		{"Changes of metadata", "ops", "{{outcome}}", rate("outcome", "chronik_raftmeta_proposals_total")},
		{"Time to commit metadata, p99", "s", byNode, p99("instance", "chronik_raftmeta_commit_seconds_bucket")},
	}},
	{"Groups", []panel{
		{"Lag in seconds, the 20 largest", "s", byGroup, `topk(20, max by (tenant, group, topic) (chronik_group_lag_seconds))`},
		{"Lag in records, the 20 largest", "short", byGroup, `topk(20, sum by (tenant, group, topic) (chronik_group_lag_records{topic!=""}))`},
		{"Lag in records, all groups", "short", "{{job}}", `sum by (job) (chronik_group_lag_records)`},
		{"Offsets committed", "ops", byNode, rate("instance", "chronik_group_offset_commits_total")},
		{"Failed commits", "ops", byNode, rate("instance", "chronik_group_offset_commit_failures_total")},
		{"Rebalances", "ops", byNode, rate("instance", "chronik_group_rebalances_total")},
		{"Expired members", "ops", byNode, rate("instance", "chronik_group_expired_members_total")},
		{"Groups in memory", "short", byNode, `chronik_groups_loaded`},
		{"Oldest transaction that blocks consumers", "s", byNode, `chronik_last_stable_offset_age_seconds`},
	}},
	{"Search", []panel{
		{"Searches", "reqps", "{{code}}", rate("code", "chronik_search_queries_total")},
		{"Time of a search, p99", "s", byNode, p99("instance", "chronik_search_query_seconds_bucket")},
		{"Chunks looked at", "ops", byNode, rate("instance", "chronik_search_chunks_visited_total")},
		{"Lag of indexes, the 20 largest", "s", "{{topic}}", `topk(20, max by (topic) (chronik_search_lag_seconds))`},
		{"Time until a record is found, p99", "s", byNode, p99("instance", "chronik_search_visible_seconds_bucket")},
		{"Records indexed", "cps", byNode, rate("instance", "chronik_search_indexed_records_total")},
		{"Indexing CPU, relative to its share", "percentunit", byNode, `rate(chronik_search_cpu_seconds_total[$__rate_interval]) / chronik_search_share`},
		{"Indexes on disk", "bytes", byNode, `chronik_search_index_bytes`},
		{"Indexes in memory", "bytes", byNode, `chronik_search_memory_bytes`},
	}},
}
