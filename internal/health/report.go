package health

import (
	"path"
	"slices"

	dto "github.com/prometheus/client_model/go"
)

// Report is what one node finds wrong with itself. Nodes exchange it as JSON, and ignore the kinds that they do not know.
type Report map[Kind]Finding

// Finding says what a problem affects on one node. A tenant's topic or group is named as in acme/orders.
type Finding struct {
	Topics []string `json:"topics,omitempty"`
	Groups []string `json:"groups,omitempty"`
	Detail string   `json:"detail,omitempty"`
}

// Kind is a kind of problem that only the affected node can see.
type Kind string

// The kinds that a node finds in its own state. The others come from its metrics.
const (
	OutOfTouch      Kind = "out_of_touch"
	DirectoryFailed Kind = "directory_failed"
	DiskFull        Kind = "disk_full"
	DiskFillsUp     Kind = "disk_fills_up"
	DiskFilled      Kind = "disk_filled"
	NotCreated      Kind = "not_created"
	NoRoom          Kind = "no_room"
	Damaged         Kind = "damaged"
	Hanging         Kind = "hanging_transaction"
)

// limit is the range of a metric's values that are a problem.
type limit struct {
	metric  string
	exceeds func(value float64) bool
}

func above(metric string, most float64) limit {
	return limit{metric, func(value float64) bool { return value > most }}
}

func below(metric string, least float64) limit {
	return limit{metric, func(value float64) bool { return value < least }}
}

// kinds lists the most urgent first. The limits are those of the alerts, or stricter where an alert also looks at the past.
var kinds = []struct {
	kind              Kind
	severity, runbook string
	summary           string // in which NODES, TOPICS and GROUPS stand for what is affected
	limits            []limit
}{
	{OutOfTouch, Error, "ChronikNoController", "the controller is out of reach for NODES, whose view of the cluster may be outdated", nil},
	{DirectoryFailed, Error, "ChronikDirectoryFailed", "a write or sync has failed on NODES", nil},
	{DiskFull, Error, "ChronikDiskFull", "the disk is full on NODES, so no records are accepted there", nil},
	{DiskFillsUp, Error, "ChronikDiskFillsUp", "the disk has less than 40 % free on NODES, and is filling up", nil},
	{NotCreated, Error, "ChronikDiskFull", "replicas of TOPICS cannot be created on NODES for lack of space", nil},
	{Damaged, Error, "ChronikPartitionDamaged", "replicas of TOPICS are corrupt or cannot be opened on NODES", nil},
	{"certificate_expired", Error, "ChronikCertificateEnds", "a TLS certificate has expired on NODES",
		[]limit{below("chronik_tls_expiry_seconds", 0)}},
	{DiskFilled, Warning, "ChronikDiskFillsUp", "the disk has less than 40 % free on NODES; it has filled quickly in the last hour, but is not filling now", nil},
	{NoRoom, Warning, "", "new replicas of TOPICS do not fit on NODES, and are not being copied; free space there, or see `chronik cluster reassign --list` and `--cancel`", nil},
	{"certificate_ends", Warning, "ChronikCertificateEnds", "a TLS certificate is valid for less than 14 more days on NODES",
		[]limit{below("chronik_tls_expiry_seconds", 14*86400)}},
	{"not_settled", Warning, "ChronikNodeNotSettled", "replicas have not caught up since the start of NODES",
		[]limit{below("chronik_settled", 1)}},
	{Hanging, Warning, "", "a hanging transaction blocks read_committed consumers of TOPICS; see `chronik txn list`", nil},
	{"search_behind", Warning, "ChronikSearchBehind", "the search index of TOPICS is more than 15 s behind on NODES",
		[]limit{above("chronik_search_lag_seconds", 15)}},
	{"records_missed", Warning, "ChronikGroupFallsBehind", "records of TOPICS were deleted before these groups read them: GROUPS",
		[]limit{above("chronik_group_missed_records", 0)}},
	{"group_behind", Warning, "ChronikGroupFallsBehind", "groups that are more than a minute behind in TOPICS: GROUPS",
		[]limit{above("chronik_group_lag_seconds", 60)}},
	{"dead_letters", Warning, deadLetters, "dead letters cannot be written for these share groups: GROUPS",
		[]limit{above("chronik_share_dead_letters_owed", 0)}},
	{"jobs_lost", Warning, "ChronikJobsLost", "share groups that have given up records without a dead letter in the last hour: GROUPS",
		[]limit{above("chronik_share_group_losing_records", 0)}},
	{"compaction_overdue", Warning, "ChronikCompactionOverdue", "overwritten values are kept for longer than max.compaction.lag.ms on NODES",
		[]limit{above("chronik_log_compaction_overdue_seconds", 60)}},
	{"mirror_unhealthy", Warning, "ChronikMirrorUnhealthy", "mirror topics that have stopped, are an hour behind, or differ from their source: TOPICS; see `chronik mirror status`, with --tenant for a tenant's topics",
		[]limit{above("chronik_mirror_stopped_partitions", 0), above("chronik_mirror_inconsistent", 0), above("chronik_mirror_behind_seconds", 3600)}},
	{"mirror_skipped", Warning, "ChronikMirrorUnhealthy", "since the start of NODES, a source has deleted records before they were mirrored; see `chronik mirror status`, with --tenant for a tenant's topics",
		[]limit{above("chronik_mirror_skipped_offsets_total", 0)}},
	{"handler_bug", Warning, "ChronikHandlerBug", "a request handler has hit a bug since the start of NODES",
		[]limit{above("chronik_wire_handler_panics_total", 0), above("chronik_wire_handler_violations_total", 0)}},
}

// FromMetrics finds the problems that a node's own metrics show, so that the status and the alerts rest on the same numbers.
func FromMetrics(families []*dto.MetricFamily) Report {
	series := map[string][]*dto.Metric{}
	for _, family := range families {
		series[family.GetName()] = family.Metric
	}
	report := Report{}
	for _, k := range kinds {
		for _, l := range k.limits {
			for _, m := range series[l.metric] {
				if l.exceeds(m.GetGauge().GetValue() + m.GetCounter().GetValue()) {
					report.Add(k.kind, labeled(m, "topic"), labeled(m, "group"))
				}
			}
		}
	}
	return report
}

// labeled returns the name in a label with its tenant, or "".
func labeled(m *dto.Metric, label string) string {
	value := func(name string) string {
		if at := slices.IndexFunc(m.Label, func(l *dto.LabelPair) bool { return l.GetName() == name }); at >= 0 {
			return m.Label[at].GetValue()
		}
		return ""
	}
	if name := value(label); name == "" || value("tenant") == "" {
		return name
	}
	return path.Join(value("tenant"), value(label))
}

// maxNames bounds the topics and the groups of a Finding, so that a Report fits into a peer message.
const maxNames = 100

// Add records a problem that affects a topic and a group. Either may be "".
func (r Report) Add(kind Kind, topic, group string) {
	with := func(names []string, name string) []string {
		if name == "" || len(names) == maxNames || slices.Contains(names, name) {
			return names
		}
		return append(names, name)
	}
	f := r[kind]
	f.Topics = with(f.Topics, topic)
	f.Groups = with(f.Groups, group)
	r[kind] = f
}
