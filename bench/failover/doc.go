// Command failover measures how long a producer waits when its leader in a three-node cluster fails, and the cost of
// running a thousand partitions. `make failover-bench` builds the broker and runs it; --help lists the flags.
//
// The nodes are local processes with the defaults of a three-node cluster: min.insync.replicas=2 and flush.mode=sync.
// Two idempotent producers with acks=all send a record every few milliseconds to one partition with three replicas. A
// sample is one fault, and its gap is the longest time between two consecutive acknowledgments.
//
//	kill     SIGKILL of the leader, which is not the controller
//	both     SIGKILL of the leader, which is also the controller
//	pause    SIGSTOP of the leader, and SIGCONT once the others have taken over
//	cut      a network partition between the leader and the other nodes; clients still reach all nodes
//	restart  SIGTERM of the leader and a restart, until it leads its partitions again
//
//	partitions  create a topic of 1,000 partitions with three replicas, kill a node, and restart it
//
// The stock producer is franz-go with its defaults. It refreshes metadata at most every 5 s, so a fault is injected
// only after 5 s without a refresh, as in a stable cluster. The quick producer is tuned for a short failover; see
// quickOptions. A client of a paused node waits for its own request timeout, which is 20 s in franz-go and longer
// elsewhere, so pauses are measured only with the quick producer.
//
// After each sample the fault is healed and all replicas catch up. A consumer must then have read every acknowledged
// record at its acknowledged offset, once and in order, or the run fails.
package main
