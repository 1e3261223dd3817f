// Package chaos injects faults into a fleet of brokers under load, and checks the guarantees of replication.md.
//
// A Run starts a fleet and a workload that produces, consumes, commits and administers. It then applies faults one at a
// time, each chosen from the seed. The workload records every attempt in a Ledger: its start, its end, and whether it
// was acknowledged, definitely rejected, or unknown. After each round, pure functions check the History and the
// replicas' logs, one for each invariant of replication.md 21. They return Violations with the rows that prove them.
//
// A fault "bites" if it has a visible effect, such as a leader change, blocked traffic or a full disk. A cycle whose
// fault did not bite proves nothing and is not counted.
package chaos
