package mutant

// The bugs of tiered storage, each with the rule of replication.md 22 that it breaks.
const (
	TierIgnoresEpoch   Bug = "tier-ignores-epoch"    // commit: a deposed leader's upload counts
	TierIgnoresSeq     Bug = "tier-ignores-seq"      // commit: an upload replaces a list that it did not build on
	TierPassesStable   Bug = "tier-passes-stable"    // commit: an object lacks a transaction that is aborted later
	TierLeaderKeepsLog Bug = "tier-leader-keeps"     // election: a leader's log contradicts the store
	TierDeletesEarly   Bug = "tier-deletes-early"    // retention: a segment is deleted before its upload is committed
	TierSweepsAhead    Bug = "tier-sweeps-ahead"     // sweep: objects of an upload in progress are deleted
	TierSweepsBackups  Bug = "tier-sweeps-backups"   // sweep: objects that only a backup needs are deleted
	TierTrustsRollback Bug = "tier-trusts-rollback"  // rollback: objects that the metadata has forgotten are given up
	TierCopyDeletes    Bug = "tier-copy-deletes"     // ownership: a recovered copy sweeps the original's objects
	TierTrustsAnyStore Bug = "tier-trusts-any-store" // ownership: an empty mount point passes for the store
	TierForgetsLoss    Bug = "tier-forgets-loss"     // repair: local segments go although their object is known to be lost
	TierReusesProbe    Bug = "tier-reuses-probe"     // commit: a key is written twice, which a locked bucket rejects
)

// OfTiers lists them.
var OfTiers = []Bug{
	TierIgnoresEpoch, TierIgnoresSeq, TierPassesStable, TierLeaderKeepsLog, TierDeletesEarly, TierSweepsAhead,
	TierSweepsBackups, TierTrustsRollback, TierCopyDeletes, TierTrustsAnyStore, TierForgetsLoss, TierReusesProbe,
}
