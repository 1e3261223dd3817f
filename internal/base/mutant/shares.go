package mutant

// The bugs of share groups, each with what it allows.
const (
	ShareIgnoresLeaderEpoch Bug = "share-ignores-leader-epoch" // a deposed leader overwrites its successor's state
	ShareIgnoresStateEpoch  Bug = "share-ignores-state-epoch"  // a leader undoes a reset of the offsets
	ShareIgnoresHolder      Bug = "share-ignores-holder"       // a member acknowledges the records of another
	ShareForgetsAcquired    Bug = "share-forgets-acquired"     // a failover loses the records that members hold
	ShareOutlivesLog        Bug = "share-outlives-log"         // new records at reused offsets are never delivered
	ShareDropsDeadLetters   Bug = "share-drops-dead-letters"   // a failover loses the dead letters that are owed
	ShareSkipsBackoff       Bug = "share-skips-backoff"        // a released record is delivered again too early
)

// OfShares lists them.
var OfShares = []Bug{
	ShareIgnoresLeaderEpoch, ShareIgnoresStateEpoch, ShareIgnoresHolder, ShareForgetsAcquired, ShareOutlivesLog,
	ShareDropsDeadLetters, ShareSkipsBackoff,
}
