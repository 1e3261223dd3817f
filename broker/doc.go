// Package broker wires, starts and stops a node. It makes no decisions itself: internal/api serves clients and
// operators, partition/manager manages replicas, and internal/service has the features.
//
// A node starts from the bottom up and stops from the top down: the data directory and its lock, the logs, the metadata
// log (a single node is a Raft group of one), the registration, the replicas, the group coordinator, and last the
// listeners. It serves nothing until it has loaded everything that is committed.
package broker
