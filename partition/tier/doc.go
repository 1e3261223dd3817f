// Package tier keeps the old records of partitions, and their search indexes, in an object store (KIP-405).
//
// The metadata has a head for each partition, raftmeta.Tier, which names a manifest in the store, which lists objects.
// docs/internals/replication.md 22 has the invariants and docs/internals/format/tier.md the layout.
//
//	manifest.go   names and lists of objects
//	object.go     the format of a log object, and its upload
//	leader.go     what the leader of a partition uploads and commits
//	discover.go   its first look into the store, and the one after a rollback
//	shared.go     the proofs that a node and its followers see the cluster's store
//	inspect.go    finds and records lost objects; repair.go uploads them again, and repair_list.go rebuilds lists
//	retention.go  retention.* of a whole partition
//	read.go       reads by offset; times.go has those by timestamp
//	index.go      the chunks of search indexes
//	cache.go      downloads, and the bounds of disk and memory
//	unread.go     which partitions of a replay download next
//	sweep.go      the only code that deletes objects
//	backup.go     what backups verify and restore
//	node.go       the goroutines
//
// # Goroutines and locks
//
// Node.Run has four, for uploads, retention, sweeps and failed reads, and waits for those that they and the caches
// start. No lock is held during I/O.
package tier
