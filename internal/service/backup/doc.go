// Package backup copies a running cluster to an object store, and restores a new cluster or one topic from the copy.
//
// A point is the metadata as of one Raft entry, and each partition's records up to a cut that fits it. A complete point
// holds everything that was acknowledged with acks=all before it began, whole transactions only, and no committed offset
// beyond its records. docs/internals/format/backup.md has the layout and the arguments.
//
//	point.go        names of points and objects
//	catalog.go      what a point and a manifest contain
//	coordinator.go  the controller begins a point, collects the partitions and commits it
//	upload.go       a leader uploads what its partitions have gained
//	sweep.go        the only code that deletes; tidy.go decides when
//	verify.go       reads a point back; scrub.go does that on a schedule
//	restore.go      fills the data directory of a new node
//	restore_topic.go plans the restore of one topic; restore_load.go carries it out
//	tier.go         the records that are in tiered storage
//	leftovers.go    finds the backups that never expire
//	health.go       what `chronik status` reports
//	node.go         requests between nodes; schedule.go starts the backups
//
// # Invariants
//
//   - Objects are immutable, and each is named after the point that wrote it.
//   - Committed points form one chain: each refers only to its own objects and to those that its predecessor refers to.
//   - So an object of point F or earlier that F does not refer to is not needed by F or by any later point.
//   - A cluster writes and deletes only below its own id, and deletes only while it owns the store (package storeowner).
package backup
