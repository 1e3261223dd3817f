package drills

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// ruleCase specifies whether an alert fires at a given minute. A series is "NAME@INSTANCE VALUES", with one value per
// minute in promtool's notation. More labels may follow INSTANCE, as in a,namespace="x".
type ruleCase struct {
	what   string
	fires  bool
	minute int
	series []string
}

func fires(what string, minute int, series ...string) ruleCase {
	return ruleCase{what, true, minute, series}
}

func silent(what string, minute int, series ...string) ruleCase {
	return ruleCase{what, false, minute, series}
}

// above0 are the cases of a gauge that has to be above 0 for some minutes.
func above0(metric string, minutes int, beside ...string) []ruleCase {
	series := append(beside, metric+"@a 0x9 1x30")
	return []ruleCase{fires("it lasts", 10+minutes, series...), silent("a minute earlier", 9+minutes, series...)}
}

// ofCluster adds the cases in which the reporting node has stale metadata.
func ofCluster(metric string, minutes int) []ruleCase {
	const inTouch, ready = "chronik_cluster_contact_age_seconds@a 0x40", "chronik_ready@a 1x40"
	return append(above0(metric, minutes, inTouch, ready),
		silent("the node is cut off", 30, metric+"@a 1x40", ready, "chronik_cluster_contact_age_seconds@a 0+60x40"),
		silent("the node starts", 30, metric+"@a 1x40", inTouch, "chronik_ready@a 0x40"))
}

// neverFills checks a disk of 1,000 bytes every five minutes, for two hours.
func neverFills(what, free string, beside ...string) (cases []ruleCase) {
	series := append(beside, "chronik_log_disk_free_bytes@a "+free, "chronik_log_disk_size_bytes@a 1000x130")
	for minute := 5; minute <= 120; minute += 5 {
		cases = append(cases, silent(what, minute, series...))
	}
	return cases
}

var ruleCases = map[string][]ruleCase{
	"ChronikNodeNotReady": {
		fires("down", 2, "up@a 0x5"),
		fires("it crashes while it starts, again and again", 2, "up@a 0 1 0", "chronik_ready@a _ 0 stale"),
		fires("all pods vanish", 8, "up@a 1x4 stale"),
		fires("they stay away", 80, "up@a 1x4 stale"),
		fires("those of one cluster vanish", 8, `up@a,namespace="x" 1x4 stale`, `up@b,namespace="y" 1x10`),
		silent("a pod is replaced", 10, "up@a 1x4 stale", "up@b _x6 1x5"),
		silent("a restart", 2, "up@a 0 1 1", "chronik_ready@a _ 0 1"),
	},
	"ChronikNoController": {
		fires("nobody hears one", 2, "chronik_cluster_contact_age_seconds@a 0+60x5"),
		fires("beside a healthy cluster", 2, "chronik_cluster_contact_age_seconds@a 0+60x5", "chronik_cluster_contact_age_seconds@b 0x5",
			`chronik_cluster_info@a,cluster_id="x" 1x5`, `chronik_cluster_info@b,cluster_id="y" 1x5`),
		fires("beside one in another namespace", 2, `chronik_cluster_contact_age_seconds@a,namespace="x" 0+60x5`, `chronik_cluster_contact_age_seconds@b,namespace="y" 0x5`),
		silent("one node with an id is cut off", 5, "chronik_cluster_contact_age_seconds@a 0+60x5", "chronik_cluster_contact_age_seconds@b 0x5",
			`chronik_cluster_info@a,cluster_id="x" 1x5`, `chronik_cluster_info@b,cluster_id="x" 1x5`),
		silent("one node is cut off", 5, "chronik_cluster_contact_age_seconds@a 0+60x5", "chronik_cluster_contact_age_seconds@b 0x5"),
	},
	"ChronikPartitionsOffline": ofCluster("chronik_cluster_offline_partitions", 1),
	"ChronikBelowMinISR":       ofCluster("chronik_cluster_under_min_isr_partitions", 2),
	"ChronikUnderReplicated":   ofCluster("chronik_cluster_under_replicated_partitions", 15),
	"ChronikLinkBroken":        above0("chronik_cluster_broken_links", 2),
	"ChronikDirectoryFailed":   above0("chronik_log_dir_failed", 0),
	"ChronikDiskFull":          above0("chronik_log_disk_full", 0),
	"ChronikRecordsMissing":    above0("chronik_broker_incomplete_partitions", 0),
	"ChronikPartitionDamaged": append(above0("chronik_broker_damaged_partitions", 2, "chronik_log_dir_failed@a 0x40"),
		silent("the whole directory has failed", 5, "chronik_broker_damaged_partitions@a 9x5", "chronik_log_dir_failed@a 1x5")),
	"ChronikDiskFillsUp": slices.Concat(
		neverFills("a bulk load", "390x50 390-10x29 100x60"),
		neverFills("a bulk load just after the start", "700-20x20 300x110"),
		neverFills("retention runs every five minutes", strings.Repeat("300-10x4 ", 26)),
		neverFills("retention waits for the end of a segment", "390-2x130", "chronik_log_disk_expired_bytes@a 0+2x130"), []ruleCase{
			fires("three hours left", 60, "chronik_log_disk_free_bytes@a 240-1x60", "chronik_log_disk_size_bytes@a 1000x60"),
			fires("nothing has expired", 60, "chronik_log_disk_free_bytes@a 240-1x60", "chronik_log_disk_size_bytes@a 1000x60", "chronik_log_disk_expired_bytes@a 0x60"),
			silent("five hours left", 60, "chronik_log_disk_free_bytes@a 360-1x60", "chronik_log_disk_size_bytes@a 1000x60"),
			silent("a burst on an empty disk", 30, "chronik_log_disk_free_bytes@a 1000-10x30", "chronik_log_disk_size_bytes@a 1000x30"),
		}),
	"ChronikNodeNotSettled": {
		fires("it serves and lags", 15, "chronik_settled@a 0x15", "chronik_ready@a 1x15"),
		silent("a long start", 15, "chronik_settled@a 0x15", "chronik_ready@a 0x9 1x5"),
	},
	"ChronikSearchBehind": {
		fires("it lasts", 10, "chronik_search_lag_seconds@a 20x10"),
		silent("bursts", 10, "chronik_search_lag_seconds@a 60x4 1 60x4"),
	},
	"ChronikGroupFallsBehind": {
		fires("it stands still", 35, "chronik_group_lag_seconds@a 0+60x60"),
		fires("the leader changes meanwhile", 35, "chronik_group_lag_seconds@a 0+60x19 stale", "chronik_group_lag_seconds@b _x21 1260+60x30"),
		silent("it catches up", 60, "chronik_group_lag_seconds@a 9000-60x60"),
		silent("it keeps its distance", 60, "chronik_group_lag_seconds@a 600x60"),
		silent("by seconds", 50, "chronik_group_lag_seconds@a 0+1x60"),
	},
	"ChronikDeadLettersOwed": {
		fires("the topic is missing", 10, "chronik_share_dead_letters_owed@a 3x30"),
		fires("the leader changes meanwhile", 10, "chronik_share_dead_letters_owed@a 3x4 stale", "chronik_share_dead_letters_owed@b _x5 3x30"),
		silent("they are written in between", 12, "chronik_share_dead_letters_owed@a 3x5 stale 3x10"),
	},
	"ChronikJobsLost": {
		fires("a job was discarded", 2, "chronik_share_group_losing_records@a 1x30"),
		silent("that was long ago", 10, "chronik_share_group_losing_records@a 1x3 0x30"),
	},
	"ChronikBackupStale": {
		fires("backups fail", 26, "chronik_backup_age_seconds@a 0+60x30", "chronik_backup_interval_seconds@a 300x30"),
		fires("beside a healthy cluster", 26, "chronik_backup_age_seconds@a 0+60x30", "chronik_backup_interval_seconds@a 300x30",
			"chronik_backup_age_seconds@b 9x30", "chronik_backup_interval_seconds@b 86400x30",
			`chronik_cluster_info@a,cluster_id="x" 1x30`, `chronik_cluster_info@b,cluster_id="y" 1x30`),
		silent("a daily backup", 60, "chronik_backup_age_seconds@a 80000+60x60", "chronik_backup_interval_seconds@a 86400x60"),
		silent("none is scheduled", 60, "chronik_backup_age_seconds@a 0+60x60", "chronik_backup_interval_seconds@a 0x60"),
		silent("one node is cut off", 30, "chronik_backup_age_seconds@a 0+60x30", "chronik_backup_age_seconds@b 100x30",
			"chronik_backup_interval_seconds@a 300x30"),
	},
	"ChronikBackupDamaged": {
		fires("no new backup is complete", 12, "chronik_backup_damaged@a 1x30", "chronik_backup_damaged@b 1x30"),
		silent("a new backup replaces it", 30, "chronik_backup_damaged@a 0 1x4 0x30"),
	},
	"ChronikStoreNotOwned": {
		fires("only the controller sees the wrong store", 12, "chronik_store_not_owned@a 1x30", "chronik_store_not_owned@b 0x30"),
		silent("a recovered cluster adopts its store", 30, "chronik_store_not_owned@a 1x5 0x30"),
	},
	"ChronikCompactionOverdue": {
		fires("a transaction stays open", 43, "chronik_log_compaction_overdue_seconds@a 0+60x60"),
		silent("compaction takes some minutes", 60, "chronik_log_compaction_overdue_seconds@a 0+60x10 0x50"),
	},
	"ChronikTieringStalled": {
		fires("uploads fail", 12, "chronik_tier_upload_stalled_seconds@a 0+60x30"),
		silent("uploads are slow", 60, "chronik_tier_upload_stalled_seconds@a 20x60"),
	},
	"ChronikTieredObjectsMissing": {
		fires("a lifecycle rule", 8, "chronik_tier_missing_objects@a 3x30", "chronik_tier_missing_objects@b 0x30"),
		silent("one sweep races with another", 30, "chronik_tier_missing_objects@a 0 1x4 0x30"),
	},
	"ChronikMirrorUnhealthy": {
		fires("a partition has stopped", 10, "chronik_mirror_stopped_partitions@a 1x30"),
		fires("its leader changes meanwhile", 10, "chronik_mirror_stopped_partitions@a 1x4 stale", "chronik_mirror_stopped_partitions@b _x5 0 1x30"),
		fires("a topic is stale", 10, "chronik_mirror_inconsistent@a 1x30", "chronik_mirror_stopped_partitions@a 0x30"),
		fires("it does not catch up", 71, "chronik_mirror_behind_seconds@a 0+60x80"),
		fires("offsets were skipped", 30, "chronik_mirror_skipped_offsets_total@a 0 7x70"),
		silent("they were skipped long ago", 70, "chronik_mirror_skipped_offsets_total@a 0 7x70"),
		silent("the source restarts", 11, "chronik_mirror_stopped_partitions@a 0 1x4 0x30", "chronik_mirror_behind_seconds@a 0+60x5 0x30"),
	},
	"ChronikNotificationsFail": {
		fires("a target is down", 6, "chronik_notify_failing_targets@a 1x30"),
		silent("it restarts", 6, "chronik_notify_failing_targets@a 0 1x2 0x30"),
	},
	"ChronikCertificateEnds": {
		fires("13 days", 5, "chronik_tls_expiry_seconds@a 1123200-60x5"),
		silent("15 days", 5, "chronik_tls_expiry_seconds@a 1296000-60x5"),
	},
	"ChronikHandlerBug": {
		fires("a panic", 30, "chronik_wire_handler_panics_total@a 0 1x70", "chronik_wire_handler_violations_total@a 0x70"),
		fires("two answers", 30, "chronik_wire_handler_panics_total@a 0x70", "chronik_wire_handler_violations_total@a 0 1x70"),
		silent("long ago", 70, "chronik_wire_handler_panics_total@a 0 1x70", "chronik_wire_handler_violations_total@a 0x70"),
	},
}

// TestRules has promtool check the file that users get, with its true durations.
func TestRules(t *testing.T) {
	t.Parallel()
	rules, err := filepath.Abs(root + "/deploy/prometheus/rules.yml")
	must(t, err)
	text := fmt.Appendf(nil, "rule_files: [%q]\ntests:\n", rules)
	for name, cases := range ruleCases {
		for _, c := range cases {
			text = fmt.Appendf(text, "- name: %q\n  interval: 1m\n  input_series:\n", c.what)
			for _, s := range c.series {
				metric, rest, _ := strings.Cut(s, "@")
				instance, values, _ := strings.Cut(rest, " ")
				instance, labels, _ := strings.Cut(instance, ",")
				text = fmt.Appendf(text, "  - {series: '%s{job=\"chronik\", instance=%q, %s}', values: %q}\n", metric, instance, labels, values)
			}
			want := ""
			if c.fires {
				want = "{labels: '{}', value: 1}"
			}
			text = fmt.Appendf(text, "  promql_expr_test:\n  - {expr: 'count(ALERTS{alertname=%q, alertstate=\"firing\"})', eval_time: %dm, exp_samples: [%s]}\n", name, c.minute, want)
		}
	}
	tests := filepath.Join(t.TempDir(), "tests.yml")
	must(t, os.WriteFile(tests, text, 0o644))
	for _, args := range [][]string{{"check", "rules", rules}, {"test", "rules", tests}} {
		if out, err := exec.CommandContext(t.Context(), program(t, "promtool"), args...).CombinedOutput(); err != nil {
			t.Errorf("promtool %v: %v\n%s", args, err, out)
		}
	}
}
