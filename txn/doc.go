// Package txn carries transactions from a producer's requests to the markers in its partitions (replication.md 17).
//
// What a request does to a transaction is a command of raftmeta, and all that lasts is in its table, which every node has. So a coordinator
// has nothing to load when a shard comes to it, and the leader of a partition judges batches and markers by its own table, under the lock
// of the append. This package has the rest:
//
//	rules.go        pure functions of a table and a time, which txn/sim plays: may this batch in, is this marker due, what is to be done
//	coordinator.go  proposes what producers ask for
//	markers.go      has the markers of decided transactions written, and writes those that others ask for
//	tend.go         looks ten times a second for what has timed out, lacks markers, or has expired
//	member.go       brings partitions and groups of this node into a transaction
//	rollback.go     ends the transactions that a rollback of the metadata has forgotten
//	hanging.go      finds open transactions that no coordinator knows
//
// All that a Coordinator remembers is which markers are written. If that is lost they are written again.
package txn
