// Package txn is the transaction coordinator: it takes a transaction from its producer's requests to the markers in its
// partitions (replication.md 17).
//
// Each request is a raftmeta command, and all durable state is in the metadata image, which every node has. So a new
// coordinator has nothing to load, and a partition leader validates batches and markers against its own image, under
// the append lock.
//
//	rules.go        pure decisions from an image and a time, which partition/txn/sim exercises
//	coordinator.go  proposes the commands for producers' requests
//	markers.go      sends and writes the markers of decided transactions
//	tend.go         checks ten times a second for timeouts, missing markers and expired ids
//	member.go       adds this node's partitions and groups to a transaction
//	rollback.go     aborts the transactions that a metadata rollback has lost
//	hanging.go      finds open transactions that no coordinator knows
//
// A Coordinator keeps in memory only which markers are written. If it loses that, it writes them again.
package txn
