// Package sim runs transactions between simulated brokers, producers and consumers, one step at a time and from one
// seed. The decisions come from production code: the commands of raftmeta, the rules of txn, and real replicas on
// in-memory logs. The simulator adds the faults, and a checker that knows each producer's intent.
//
// Metadata lags, roles lag behind the metadata, leaders and coordinators move, brokers restart, and messages arrive
// late or twice. ISR changes are left to partition/sim.
package sim
