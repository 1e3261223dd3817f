// Package mutant holds seeded bugs: each breaks one rule of replication.md in one place, in builds with the tag "mutant"
// only. A check that has never caught a bug proves nothing (I49), so the simulator runs with each bug of All and must
// fail every time.
package mutant

// Bug names a seeded bug. CHRONIK_MUTANT selects one.
type Bug string

// The bugs, each with the rule that it breaks.
const (
	AckBeforeHW              Bug = "ack-before-hw"               // 7.3: acks=all is acknowledged once the leader has the batch
	AckInAnotherEpoch        Bug = "ack-in-another-epoch"        // 7.3: a waiter outlives the epoch it appended in
	HWIgnoresFollowers       Bug = "hw-ignores-followers"        // 8.1
	HWFromCommittedISR       Bug = "hw-from-committed-isr"       // 9.2: a proposed member is not waited for
	ShrinkCountsAtOnce       Bug = "shrink-counts-at-once"       // 9.2: a member proposed out is not waited for
	HWBelowMin               Bug = "hw-below-min"                // 8.1: raised while the ISR is below min (I10)
	OldRunFetch              Bug = "old-run-fetch"               // 10.2, I11: a fetch of an earlier run of the broker counts
	HWKnownAtOnce            Bug = "hw-known-at-once"            // 8.3: a new leader trusts its own high watermark at once
	AppendBelowMin           Bug = "append-below-min"            // 7.1
	HWFalls                  Bug = "hw-falls"                    // 8.3
	JoinBelowHW              Bug = "join-below-hw"               // 9.1 (a)
	JoinBelowEpochStart      Bug = "join-below-epoch-start"      // 9.1 (b)
	JoinWithoutFetch         Bug = "join-without-fetch"          // 9.1 (c)
	JoinOldBrokerEpoch       Bug = "join-old-broker-epoch"       // 9.1 (e): an earlier run of the broker had caught up
	AdoptOwnProposal         Bug = "adopt-own-proposal"          // 9.4: the response is treated as the committed entry
	RefusalForgets           Bug = "refusal-forgets"             // 9.4: a rejected proposal is forgotten, although a duplicate may still be accepted
	IdleNotRefreshed         Bug = "idle-not-refreshed"          // 10.1, I57: fetches skip an idle partition for longer than a follower may lag
	NoTruncation             Bug = "no-truncation"               // 10.3
	TruncateToHW             Bug = "truncate-to-hw"              // KIP-101: by high watermark, not by epoch
	StaleEpochFetch          Bug = "stale-epoch-fetch"           // 10.2: a fetch of an older epoch is served and counted
	NoDivergenceCheck        Bug = "no-divergence-check"         // 10.2
	DivergenceMovesState     Bug = "divergence-moves-state"      // 10.2, I12: a diverging fetch counts
	HWBeforeTruncation       Bug = "hw-before-truncation"        // 10.3: the high watermark of a diverging response is used
	StaleAnswerAppended      Bug = "stale-answer-appended"       // 10.3: a response for an earlier assignment is used
	FollowerHWPastEnd        Bug = "follower-hw-past-end"        // 8.4
	EarlierLeaderCompares    Bug = "earlier-leader-compares"     // I18: a former leader reports a divergence to a reader of later records
	ElectOutsideISR          Bug = "elect-outside-isr"           // 11.1
	ElectKeepsEpoch          Bug = "elect-keeps-epoch"           // 11.2
	ELRKeepsSuspect          Bug = "elr-keeps-suspect"           // 9.5, I16
	LostPartCounts           Bug = "lost-part-counts"            // 14.4, I16: a replica that has lost part of its log is treated as complete
	ELRForgotten             Bug = "elr-any-replica"             // 9.5: any replica is eligible
	AlterIgnoresEpoch        Bug = "alter-ignores-epoch"         // 9.3: partition epoch not compared
	AlterAdmitsFenced        Bug = "alter-admits-fenced"         // 9.3: members need not be active in their epoch
	FenceKeepsISR            Bug = "fence-keeps-isr"             // I14
	ReassignDropsEarly       Bug = "reassign-drops-early"        // 13.1, I28: complete before the new replicas are in sync
	NewReplicasRaiseMin      Bug = "new-replicas-raise-min"      // 13.1, I58: replicas that are being added count for min
	ShardEpochNotChecked     Bug = "shard-epoch-unchecked"       // 18.1, I43: a former coordinator's commands take effect
	CrashIsVerified          Bug = "crash-is-verified"           // 11.6, I50: an eligible leader is elected after a crash without a comparison
	ComparisonSkipsAbsent    Bug = "comparison-skips-absent"     // 11.6, I50: the controller does not wait for a second log
	LongestLogWins           Bug = "longest-log-wins"            // 11.6: a replica that is not eligible wins with a log that diverges
	PurgeIgnored             Bug = "purge-ignored"               // 10.9, I51: a follower that has missed a tombstone keeps its log
	PurgeNotInherited        Bug = "purge-not-inherited"         // 10.9, I51: a rebuilt replica forgets that its log lacks tombstones
	RollbackKeepsEpochs      Bug = "rollback-keeps-epochs"       // 4.12, I52: a rollback issues epochs again
	RollbackKeepsProducerIDs Bug = "rollback-keeps-producer-ids" // 4.12, I52: a rollback issues producer ids again
)

// All lists every bug.
var All = []Bug{
	AckBeforeHW, AckInAnotherEpoch, HWIgnoresFollowers, HWFromCommittedISR, ShrinkCountsAtOnce, HWBelowMin,
	OldRunFetch, HWKnownAtOnce, AppendBelowMin, HWFalls, JoinBelowHW, JoinBelowEpochStart, JoinWithoutFetch,
	JoinOldBrokerEpoch, AdoptOwnProposal, RefusalForgets, IdleNotRefreshed, NoTruncation, TruncateToHW, StaleEpochFetch,
	NoDivergenceCheck, DivergenceMovesState, HWBeforeTruncation, StaleAnswerAppended, FollowerHWPastEnd, EarlierLeaderCompares,
	ElectOutsideISR, ElectKeepsEpoch, ELRKeepsSuspect, LostPartCounts, ELRForgotten, AlterIgnoresEpoch, AlterAdmitsFenced, FenceKeepsISR,
	ReassignDropsEarly, NewReplicasRaiseMin, ShardEpochNotChecked, CrashIsVerified, ComparisonSkipsAbsent, LongestLogWins,
	PurgeIgnored, PurgeNotInherited, RollbackKeepsEpochs, RollbackKeepsProducerIDs,
}
