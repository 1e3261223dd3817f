// Package cluster manages the membership of a cluster: discovery by gossip, the peer port, the bootstrap of the Raft
// group, heartbeats, and the controller. The controller runs on the Raft leader and proposes commands that follow from
// which brokers are alive; raftmeta checks their preconditions and decides.
//
// Invariants:
//
//   - A cluster bootstraps once. A node that has accepted one initial voter set rejects every other
//     (bootstrap_vote.go), and nodes of different clusters reject each other's connections.
//   - A node id with a new data directory is a new Raft server, so a wiped voter never votes under its old identity
//     (I24).
//   - The group changes by one server at a time, and the remaining voters always have a healthy majority
//     (voter_policy.go).
//   - Gossip never fences, elects or removes a node. Only the controller fences a broker, with a command in its own
//     term, after missed heartbeats or a refused connection (I23), or because the broker is sick (diagnosis.go).
//   - A sick broker is excluded only while most brokers are healthy without it, and keeps the partitions that no other can
//     lead.
//
// # Leases
//
// A partitioned or paused node does not learn at once that others have taken over. Five methods bound how long it keeps
// serving. Safety does not depend on them, but on epochs (replication.md 1). From strictest to mildest:
//
//	method       reports that                              for             used by
//	Leased       the controller acknowledged a heartbeat   a session       reads of committed offsets
//	MayBeFenced  the node has lagged behind the controller half a session  fetches that would return out of range or diverging
//	MayBeStale   the node has lagged behind the controller a session       searches, which then carry a warning
//	OutOfTouch   there has been no sign of a Raft leader   a session       acks=all, empty fetches, Metadata, coordinators
//	Isolated     there has been no sign of a Raft leader   IsolationGrace  all other requests for partitions led here
//
// The last two also hold for a node that is excluded and cannot apply the metadata log.
//
// A session is Options.SessionTimeout, 1.2 s. IsolationGrace is 10 s, which outlasts any election.
//
// # Goroutines
//
// Open starts discovery, the peer port's accept loop and memberlist's goroutines; Close stops them and waits. Run sends
// heartbeats, pings each other broker, and watches the Raft leadership. While this node leads, a term runs the
// controller's steps, membership changes, recovery elections, one probe per other broker and one goroutine per proposal in
// flight; they end with the term. Each peer connection has a reader.
//
// # Locks
//
// No lock is held across a call to another node or a proposal. controller.mu (sessions) comes before pings.mu (the other
// brokers), and that before brokerState.mu (the next heartbeat). term.mu (proposals in flight), gossip.mu (members), Link.mu
// and those of the connection pools are leaves. Two are held across I/O: gossip.telling, because memberlist takes one change
// at a time, and bootstrapVotes.busy, because a vote must be on disk before the next step. Other locks are taken under
// Node.checkingKeys, which is held while the accepted keys are chosen and stored.
package cluster
