// Package groups is the consumer group coordinator. It tracks each group's members, generation, assignment and
// committed offsets, and implements the semantics of Kafka's group APIs. The caller handles their wire formats.
//
// Invariants:
//
//   - A group's generation only increases while the group exists (I44). A generation has at most one assignment, and no
//     member learns it before it is durable.
//   - Every join and sync gets exactly one response, even across a failed save or a shutdown.
//   - A commit succeeds only if its member belongs to the durable generation. The coordinator checks that, and the
//     Store checks again when it applies the commit (I43).
//   - A committed offset disappears only through a later commit, a delete, or expiry (I42).
//   - A group has one coordinator. Each write carries the epoch in which the group was loaded, and the Store rejects
//     older epochs (I43).
//
// There are two layers. The core (type group) is a state machine without goroutines, clocks, locks or I/O: it takes
// events and the time, and returns responses, at most one Store operation, and the next deadline. The shell (type
// Coordinator) owns the locks, the timer loop and the calls to the Store.
//
// Groups move between brokers by shard (raftmeta.ShardOf), with what was saved: generation, members, assignments and
// offsets. A Stable group continues at its new coordinator. A rebalance in progress is lost, so its members rejoin.
//
// At most one Store operation per group is in flight. Meanwhile heartbeats are served from the old state, and changes
// wait in order in a bounded queue. So a transition takes effect only once the Store has it, and nothing is rolled
// back. If the outcome of a write is unknown, the group is evicted and reloaded on its next use, and continues with a
// higher generation than that write.
//
// A group of the consumer protocol (KIP-848; type consumerGroup) has no leader: the coordinator assigns, and never
// gives a member a partition that another still holds. Everything except its timers is durable. It changes in memory
// first, writes the difference, and responds after the write. Heartbeats that arrive meanwhile share the next write.
// After a failed write it is reloaded. A share group (KIP-932) is a mode of it; see share.go.
//
// Lock order: entry.mu, then shard.mu, then the timers' lock or persister.mu. None is held across a write to the Store.
package groups
