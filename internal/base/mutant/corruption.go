package mutant

// The bugs that turn off one check for corruption. TestCorruption in package broker must fail with each.
const (
	TrailerUnchecked      Bug = "trailer-unchecked"       // the checksums of state files
	RaftEntryUnchecked    Bug = "raft-entry-unchecked"    // of Raft entries
	RaftSummaryUnchecked  Bug = "raft-summary-unchecked"  // of the last transaction and the number of entries
	SnapshotMetaUnchecked Bug = "snapshot-meta-unchecked" // of a snapshot's meta.json
	SequenceUnchecked     Bug = "sequence-unchecked"      // the order of base offsets and leader epochs
	BaseIndexUnchecked    Bug = "base-index-unchecked"    // base offsets in a compacted segment
	TimeIndexUnchecked    Bug = "time-index-unchecked"    // the entry by which retention deletes
	TopicIDUnchecked      Bug = "topic-id-unchecked"      // partition.metadata
)
