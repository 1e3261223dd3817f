// Package sim runs the replication protocol with simulated brokers, networks, disks and clients, in one goroutine and
// from one seed. The decisions come from production code: partition/core for replicas and raftmeta.Apply for the
// metadata. The simulator adds the faults, and a checker that sees every log, every disk and every response.
//
// The checker asserts the invariants of replication.md 21 after every step. A failing seed prints the invariant and the
// preceding events, and fails the same way on every run.
package sim
