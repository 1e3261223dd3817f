package log

import (
	"math"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/chronik-stream/chronik/internal/base/vfs"
)

// metrics holds the metrics of one data directory.
type metrics struct {
	appends     prometheus.Counter
	appendBytes prometheus.Counter
	syncs       prometheus.Counter
	commits     prometheus.Histogram
	commitLogs  prometheus.Counter
	journalled  prometheus.Counter
	journalFull prometheus.Counter
	rolls       prometheus.Counter
	postponed   prometheus.Counter
	deleted     prometheus.Counter
	compactions prometheus.Counter
	torn        prometheus.Counter
	quarantined prometheus.Counter
	scrubbed    prometheus.Counter
	damaged     prometheus.Counter
	diskFull    prometheus.Counter
}

func newMetrics(reg prometheus.Registerer, d *Dir) *metrics {
	f := promauto.With(reg)
	gauge := func(name, help string, value func() float64) {
		f.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, value)
	}
	gauge("chronik_log_logs", "Partitions open in the data directory.", func() float64 { return float64(d.countLogs()) })
	gauge("chronik_log_open_segment_files", "Segment files held open. Near the limit: more partitions are in use than it allows for.",
		func() float64 { return float64(d.files.openFiles()) })
	gauge("chronik_log_compaction_overdue_seconds",
		"Longest time by which a partition has missed its max.compaction.lag.ms. Rising: overwritten and deleted values stay on disk.",
		func() float64 { return d.CompactionOverdue().Seconds() })
	gauge("chronik_log_dir_failed", "1 if a write or sync failed in this run: nothing is acknowledged until the node is restarted.",
		func() float64 { return float64(boolToInt(d.Failed() != nil)) })
	gauge("chronik_log_disk_full", "1 while free space is below the limit and producers are refused.",
		func() float64 { return float64(boolToInt(d.full.Load())) })
	disk := func(name, help string, of func(vfs.Usage) int64) {
		gauge(name, help, func() float64 {
			usage, err := d.Usage()
			if err != nil {
				return math.NaN()
			}
			return float64(of(usage))
		})
	}
	disk("chronik_log_disk_free_bytes", "Free space of the file system that holds the logs.", func(u vfs.Usage) int64 { return u.Free })
	disk("chronik_log_disk_size_bytes", "Size of the file system that holds the logs.", func(u vfs.Usage) int64 { return u.Total })
	gauge("chronik_log_disk_expired_bytes", "Records past their retention in segments that cannot be deleted yet. Measured only while less than half of the disk is free.",
		func() float64 { return float64(d.ExpiredBytes()) })
	gauge("chronik_log_scrub_age_seconds", "Time since all closed segments had been scrubbed, or since the start. Rising beyond weeks: log.scrub.bytes.per.second is too low for the disk.",
		func() float64 { return (d.elapsed() - time.Duration(d.scrubber.passed.Load())).Seconds() })
	counter := func(name, help string) prometheus.Counter {
		return f.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
	}
	return &metrics{
		appends:     counter("chronik_log_appends_total", "Appends of one or more batches."),
		appendBytes: counter("chronik_log_append_bytes_total", "Bytes of appended batches."),
		syncs:       counter("chronik_log_syncs_total", "Syncs of segment files and directories."),
		commits: f.NewHistogram(prometheus.HistogramOpts{
			Name: "chronik_log_commit_seconds", Help: "Time of a group commit. Rising: the disk is slow or busy, and acknowledgements wait for it.",
			Buckets: prometheus.ExponentialBuckets(0.0001, 2, 17),
		}),
		commitLogs:  counter("chronik_log_commit_logs_total", "Partitions synced by group commits; over commits, the size of a group."),
		journalled:  counter("chronik_log_journal_commits_total", "Group commits that the commit journal took with one sync."),
		journalFull: counter("chronik_log_journal_full_total", "Group commits that found no room in the journal and synced each partition by itself. Rising fast: the disk is slow, or log.journal.bytes too low."),
		rolls:       counter("chronik_log_rolled_segments_total", "Segments closed."),
		postponed:   counter("chronik_log_postponed_rolls_total", "Attempts to roll a segment that were postponed. Rising: the file system has few free inodes."),
		deleted:     counter("chronik_log_deleted_segments_total", "Segments removed by retention or record deletion."),
		compactions: counter("chronik_log_compactions_total", "Segments written by compaction, each in place of one or more."),
		torn:        counter("chronik_log_torn_bytes_total", "Bytes of unfinished writes that recovery cut off."),
		quarantined: counter("chronik_log_quarantined_total", "Partitions with corruption in synced data. Above 0: the disk loses data."),
		scrubbed:    counter("chronik_log_scrubbed_bytes_total", "Bytes of closed segments that were read to check for corruption."),
		damaged:     counter("chronik_log_damaged_segments_total", "Closed segments found to be corrupt. Above 0: the disk loses data."),
		diskFull:    counter("chronik_log_no_space_total", "Writes that were rejected or rolled back for lack of disk space."),
	}
}

func (m *metrics) appended(bytes int) {
	m.appends.Inc()
	m.appendBytes.Add(float64(bytes))
}

func (m *metrics) committed(logs int, took time.Duration) {
	m.commits.Observe(took.Seconds())
	m.commitLogs.Add(float64(logs))
}

func boolToInt(b bool) int {
	if b {
		return 1
	}
	return 0
}

// CompactionOverdue is the longest time by which a partition has missed its max.compaction.lag.ms.
func (d *Dir) CompactionOverdue() time.Duration { return time.Duration(d.compactionOverdue.Load()) }
