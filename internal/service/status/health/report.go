package health

import "github.com/chronik-stream/chronik/internal/base/finding"

// kinds lists the most urgent first. A service adds a finding at the limit of its alert, or earlier where the alert also
// looks at the past.
var kinds = []struct {
	kind              finding.Kind
	severity, runbook string
	summary           string // in which NODES, TOPICS and GROUPS stand for what is affected
}{
	{finding.OutOfTouch, Error, "ChronikNoController", "the controller is out of reach for NODES, whose view of the cluster may be outdated"},
	{finding.Unwell, Error, notReady, "NODES cannot work"},
	{finding.DirectoryFailed, Error, "ChronikDirectoryFailed", "a write or sync has failed on NODES"},
	{finding.DiskFull, Error, "ChronikDiskFull", "the disk is full on NODES, so no records are accepted there"},
	{finding.DiskFillsUp, Error, "ChronikDiskFillsUp", "the disk has less than 40 % free on NODES, and is filling up"},
	{finding.NotCreated, Error, "ChronikDiskFull", "replicas of TOPICS cannot be created on NODES for lack of space"},
	{finding.Damaged, Error, "ChronikPartitionDamaged", "replicas of TOPICS are corrupt or cannot be opened on NODES"},
	{finding.CertificateExpired, Error, "ChronikCertificateEnds", "a TLS certificate has expired on NODES"},
	{finding.DiskFilled, Warning, "ChronikDiskFillsUp", "the disk has less than 40 % free on NODES, and has filled quickly in the last ten minutes, as in a bulk load"},
	{finding.Unlimited, Warning, "ChronikDiskFillsUp", "topics without a retention limit (TOPICS) will fill the disk of NODES"},
	{finding.ClockAhead, Warning, "", "records, offsets and backups expire late on NODES"},
	{finding.NoRoom, Warning, "", "new replicas of TOPICS do not fit on NODES, and are not being copied; free space there, or see `chronik cluster reassign --list` and `--cancel`"},
	{finding.CertificateExpires, Warning, "ChronikCertificateEnds", "a TLS certificate is valid for less than 14 more days on NODES"},
	{finding.NotSettled, Warning, "ChronikNodeNotSettled", "replicas have not caught up since the start of NODES"},
	{finding.Hanging, Warning, "", "a hanging transaction blocks read_committed consumers of TOPICS; see `chronik txn list`"},
	{finding.SearchBehind, Warning, "ChronikSearchBehind", "the search index of TOPICS is more than 15 s behind on NODES"},
	{finding.SearchIncomplete, Warning, "ChronikSearchBehind", "some searches of TOPICS are incomplete on NODES, because the index is being rebuilt, or lacks values that are too large or cannot be read"},
	{finding.SearchNeedsUpgrade, Warning, "", "records of TOPICS in tiered storage have the index of an earlier release, and are not searched until you run `chronik cluster upgrade`"},
	{finding.SavedSearchFails, Warning, "", "saved searches fail, so their alerts cannot fire; `chronik saved-search list` says why. One of them"},
	{finding.NotificationsFail, Warning, "ChronikNotificationsFail", "notifications cannot be sent from NODES"},
	{finding.ShortRetention, Warning, "", "topics that delete records which their lifecycle policy keeps (TOPICS)"},
	{finding.LongRetention, Warning, "", "topics that keep records which their lifecycle policy or template deletes (TOPICS)"},
	{finding.MissingPolicy, Warning, "", "topics whose lifecycle policy does not exist, so that it deletes nothing (TOPICS)"},
	{finding.RecordsMissed, Warning, "ChronikGroupFallsBehind", "records of TOPICS were deleted before these groups read them: GROUPS"},
	{finding.GroupBehind, Warning, "ChronikGroupFallsBehind", "groups that are more than a minute behind in TOPICS: GROUPS"},
	{finding.DeadLettersOwed, Warning, deadLetters, "dead letters cannot be written for these share groups: GROUPS"},
	{finding.JobsLost, Warning, "ChronikJobsLost", "share groups that have given up records without a dead letter in the last hour: GROUPS"},
	{finding.CompactionOverdue, Warning, "ChronikCompactionOverdue", "overwritten values are kept for longer than max.compaction.lag.ms on NODES"},
	{finding.MirrorUnhealthy, Warning, "ChronikMirrorUnhealthy", "mirror topics that have stopped, are an hour behind, or differ from their source: TOPICS; see `chronik mirror status`, with --tenant for a tenant's topics"},
	{finding.MirrorSkipped, Warning, "ChronikMirrorUnhealthy", "since the start of NODES, a source has deleted records before they were mirrored; see `chronik mirror status`, with --tenant for a tenant's topics"},
	{finding.HandlerBug, Warning, "ChronikHandlerBug", "a request handler has hit a bug since the start of NODES"},
}

// storeRunbooks has the runbooks for the kinds in finding.Stores.
var storeRunbooks = map[finding.Kind]string{
	finding.BackupStale:    "ChronikBackupStale",
	finding.BackupDamaged:  "ChronikBackupDamaged",
	finding.TieringStalled: "ChronikTieringStalled",
	finding.ObjectsMissing: "ChronikTieredObjectsMissing",
	finding.StoreNotOwned:  "ChronikStoreNotOwned",
}
