// Package observe defines Chronik's alerts and dashboards. `go test ./deploy/observe -update` writes deploy/prometheus,
// deploy/grafana and the table of docs/operate/monitoring.md from it, and integration/drills tests it on live clusters.
//
// Queries distinguish clusters by the label job, and alerts also by the labels namespace and cluster where those exist.
package observe

import (
	"fmt"
	"time"
)

// Alert is a Prometheus alerting rule. Its runbook is the page with the same name in docs/runbooks.
type Alert struct {
	Name     string
	Severity string
	// Expr is PromQL, in which seconds(4h) expands to a number. Ranges are at least 2m, to allow scrape intervals of up
	// to 30 s.
	Expr string
	For  time.Duration
	// Summary refers to labels by their names in capitals, such as INSTANCE.
	Summary string
}

const (
	page   = "page"   // wakes the on-call engineer
	ticket = "ticket" // can wait until the morning
)

// ofCluster reads a metric that every node reports for the whole cluster. It ignores nodes whose metadata is stale
// because they are partitioned or catching up.
func ofCluster(metric string) string {
	return `max by (job, namespace, cluster) (` + metric + ` and chronik_cluster_contact_age_seconds < 5 and chronik_ready == 1)`
}

// groupLag bridges the scrapes in which a partition is between two leaders.
func groupLag(offset string) string {
	return `max by (job, namespace, cluster, tenant, group, topic) (max_over_time(chronik_group_lag_seconds[2m]` + offset + `))`
}

// perCluster aggregates a metric by the cluster's id too. One job may scrape several clusters, and the minimum of a healthy one
// would hide the others. A node of release 0.5 exports no id.
func perCluster(aggregate, metric string) string {
	return fmt.Sprintf(`%s by (job, namespace, cluster, cluster_id) (%s * ignoring (cluster_id) group_left (cluster_id) chronik_cluster_info or ignoring (cluster_id) %[2]s)`,
		aggregate, metric)
}

const targets = `up{job=~".*chronik.*"}`

// vanished matches for an hour after service discovery has dropped all nodes of a cluster, and while it finds no node at all.
const vanished = `label_replace(count by (job, namespace, cluster) (max_over_time(` + targets + `[1h])) unless count by (job, namespace, cluster) (` + targets + `)` +
	` or on () absent(` + targets + `), "instance", "every node", "", "")`

// fillsUp is the rule of health.DiskTrend. The alert's delay stands for the last period.
func fillsUp() string {
	const free, expired = "chronik_log_disk_free_bytes", "chronik_log_disk_expired_bytes"
	expr := free + ` / chronik_log_disk_size_bytes < 0.4`
	later := ""
	for minutes := 10; minutes <= 40; minutes += 10 {
		earlier := fmt.Sprintf(" offset %dm", minutes)
		expr += fmt.Sprintf(` and (min_over_time(%s[10m]%s) - min_over_time(%[1]s[10m]%[3]s)) * 24 > %[1]s`, free, earlier, later)
		later = earlier
	}
	return expr + fmt.Sprintf(` unless (%s offset 40m + %s offset 40m - %[1]s - %[2]s) * 6 <= %[1]s + %[2]s`, free, expired)
}

// Alerts lists all alerts.
var Alerts = []Alert{
	{"ChronikNodeNotReady", page, targets + ` == 0 or chronik_ready == 0 or ` + vanished, 2 * time.Minute,
		"INSTANCE is down or not ready"},
	{"ChronikNoController", page, perCluster("min", "chronik_cluster_contact_age_seconds") + ` >= 5`, time.Minute,
		"JOB has no controller"},
	{"ChronikPartitionsOffline", page, ofCluster("chronik_cluster_offline_partitions") + ` > 0`, time.Minute,
		"Partitions of JOB have no leader"},
	{"ChronikBelowMinISR", page, ofCluster("chronik_cluster_under_min_isr_partitions") + ` > 0`, 2 * time.Minute,
		"Partitions of JOB are below min.insync.replicas"},
	{"ChronikDirectoryFailed", page, `chronik_log_dir_failed == 1`, 0,
		"A write or sync has failed on INSTANCE"},
	{"ChronikDiskFull", page, `chronik_log_disk_full == 1`, 0,
		"The disk of INSTANCE is full, and producers are rejected"},
	{"ChronikDiskFillsUp", page, fillsUp(), 10 * time.Minute,
		"The disk of INSTANCE has less than 40 % free, and will be full within 4 hours at the rate of the last 40 minutes"},
	{"ChronikPartitionDamaged", page, `chronik_broker_damaged_partitions > 0 unless chronik_log_dir_failed == 1`, 2 * time.Minute,
		"INSTANCE has a corrupt replica that no other replica can replace"},
	{"ChronikRecordsMissing", page, `chronik_broker_incomplete_partitions > 0`, 0,
		"INSTANCE has lost records that no other replica has"},

	{"ChronikUnderReplicated", ticket, ofCluster("chronik_cluster_under_replicated_partitions") + ` > 0`, 15 * time.Minute,
		"Replicas of JOB are not in sync"},
	{"ChronikLinkBroken", ticket, `chronik_cluster_broken_links > 0`, 2 * time.Minute,
		"INSTANCE cannot exchange data with another node, although a third node can with both"},
	{"ChronikNodeNotSettled", ticket, `chronik_settled == 0 and chronik_ready == 1`, 15 * time.Minute,
		"INSTANCE has not caught up after its start"},
	{"ChronikSearchBehind", ticket, `max by (job, namespace, cluster, topic) (chronik_search_lag_seconds) > 15`, 10 * time.Minute,
		"An index of TOPIC is more than 15 s behind"},
	{"ChronikGroupFallsBehind", ticket, groupLag("") + ` > seconds(1m) > ` + groupLag(" offset 5m"), 30 * time.Minute,
		"GROUP is more than a minute behind in TOPIC, and the lag is growing"},
	{"ChronikDeadLettersOwed", ticket, `sum by (job, namespace, cluster, tenant, group) (chronik_share_dead_letters_owed) > 0`, 10 * time.Minute,
		"The dead letters of GROUP cannot be written"},
	{"ChronikJobsLost", ticket, `chronik_share_group_losing_records > 0`, time.Minute,
		"GROUP has given up records without an accept or a dead letter"},
	{"ChronikBackupStale", ticket,
		perCluster("min", "chronik_backup_age_seconds") + ` > 3 * (` + perCluster("max", "chronik_backup_interval_seconds") + ` > 0)`, 10 * time.Minute,
		"The newest complete backup of JOB is older than three intervals"},
	{"ChronikBackupDamaged", ticket, `max by (job, namespace, cluster) (chronik_backup_damaged) > 0`, 10 * time.Minute,
		"The newest backup of JOB has lost objects, and could not be replaced"},
	{"ChronikStoreNotOwned", ticket, `max by (job, namespace, cluster) (chronik_store_not_owned) > 0`, 10 * time.Minute,
		"JOB does not own its object store, so it deletes nothing there"},
	{"ChronikCompactionOverdue", ticket, `chronik_log_compaction_overdue_seconds > seconds(30m)`, 10 * time.Minute,
		"INSTANCE keeps overwritten values for longer than max.compaction.lag.ms"},
	{"ChronikTieringStalled", ticket, `chronik_tier_upload_stalled_seconds > seconds(1m)`, 10 * time.Minute,
		"INSTANCE cannot upload to tiered storage, so its disk fills up"},
	{"ChronikTieredObjectsMissing", page, `chronik_tier_missing_objects > 0`, 6 * time.Minute,
		"INSTANCE finds that the object store has lost tiered records"},
	{"ChronikMirrorUnhealthy", ticket,
		`max by (job, namespace, cluster, tenant, topic) (max_over_time(chronik_mirror_stopped_partitions[2m]) > 0 or max_over_time(chronik_mirror_inconsistent[2m]) > 0` +
			` or chronik_mirror_behind_seconds > seconds(1h) or increase(chronik_mirror_skipped_offsets_total[1h]) > 0)`, 10 * time.Minute,
		"A mirror topic of JOB has stopped, is an hour behind, or differs from its source"},
	{"ChronikNotificationsFail", ticket, `chronik_notify_failing_targets > 0`, 5 * time.Minute,
		"INSTANCE cannot send notifications to a target"},
	{"ChronikCertificateEnds", ticket, `chronik_tls_expiry_seconds < 14 * 86400`, 5 * time.Minute,
		"The certificate of LISTENER on INSTANCE expires within 14 days"},
	{"ChronikHandlerBug", ticket,
		`increase(chronik_wire_handler_panics_total[1h]) + increase(chronik_wire_handler_violations_total[1h]) > 0`, 0,
		"A request handler on INSTANCE hit a bug in the last hour"},
}
