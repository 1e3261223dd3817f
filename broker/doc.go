// Package broker wires, starts and stops a node. It makes no decisions itself: kafkaapi serves clients, hosting manages
// replicas, searching runs the search engine, and httpapi serves operators.
//
// A node starts from the bottom up and stops from the top down: the data directory and its lock, the logs, the metadata
// log (a single node is a Raft group of one), the registration, the replicas, the group coordinator, and last the
// listeners. It serves nothing until it has loaded everything that is committed.
package broker
