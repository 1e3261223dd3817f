package mutant

// The bugs of transactions, each with the rule that it breaks.
const (
	InitKeepsEpoch         Bug = "init-keeps-epoch"         // 17.2: a new instance does not fence the old one
	InitForgetsOpen        Bug = "init-forgets-open"        // 17.2: the old instance's transaction is dropped without markers
	EpochOverflows         Bug = "epoch-overflows"          // 17.2: no new producer id after the last epoch
	EndKeepsEpoch          Bug = "end-keeps-epoch"          // 17.3: in version 2 two transactions share an epoch
	RetryIgnoresOutcome    Bug = "retry-ignores-outcome"    // 17.3: a commit that comes after the timeout succeeds
	TimeoutKeepsEpoch      Bug = "timeout-keeps-epoch"      // 17.3: the producer continues as if nothing was aborted
	OldCoordinatorDecides  Bug = "old-coordinator-decides"  // 17.1: a former coordinator's commands take effect
	NoVerification         Bug = "no-verification"          // 17.4: a partition accepts records without being added to the transaction
	VerificationReused     Bug = "verification-reused"      // 17.4: a verification stays valid after the transaction ends
	BatchEpochUnchecked    Bug = "batch-epoch-unchecked"    // 17.4: a batch of an earlier epoch enters the open transaction
	OffsetsVisibleEarly    Bug = "offsets-visible-early"    // 17.5: offsets count before the commit
	AbortPublishesOffsets  Bug = "abort-publishes-offsets"  // 17.5
	OffsetsLeak            Bug = "offsets-leak"             // 17.5: offsets of an aborted transaction stay for the next
	LateMarkerWritten      Bug = "late-marker-written"      // 17.6: a marker that is late, doubled or of an old coordinator ends the next transaction
	MarkerBeforeDecision   Bug = "marker-before-decision"   // 17.6: a leader that has not applied the decision treats its marker as late
	MarkerNotReplicated    Bug = "marker-not-replicated"    // 17.6: a marker is counted while it can still be truncated
	CompleteAnyTransaction Bug = "complete-any-transaction" // 17.6: the markers of one transaction count for the next
	DecisionForgotten      Bug = "decision-forgotten"       // 17.7: a new coordinator sends no markers for what the old one decided
	StableFromNewest       Bug = "stable-from-newest"       // 8.5: only the newest open transaction blocks consumers
	SnapshotLacksOpen      Bug = "snapshot-lacks-open"      // 17.9: a restart forgets open transactions
	TruncationKeepsAborted Bug = "truncation-keeps-aborted" // 17.9: a marker that was truncated still aborts
	AbortedOfOneSegment    Bug = "aborted-of-one-segment"   // 17.9: markers in later segments are not looked at
	AbortedListEndsEarly   Bug = "aborted-list-ends-early"  // 17.9: the search ends at the first marker after the fetched range
)

// OfTransactions lists them.
var OfTransactions = []Bug{
	InitKeepsEpoch, InitForgetsOpen, EpochOverflows, EndKeepsEpoch, RetryIgnoresOutcome, TimeoutKeepsEpoch, OldCoordinatorDecides,
	NoVerification, VerificationReused, BatchEpochUnchecked, OffsetsVisibleEarly, AbortPublishesOffsets, OffsetsLeak,
	LateMarkerWritten, MarkerBeforeDecision, MarkerNotReplicated, CompleteAnyTransaction, DecisionForgotten,
	StableFromNewest, SnapshotLacksOpen, TruncationKeepsAborted, AbortedOfOneSegment, AbortedListEndsEarly,
}
