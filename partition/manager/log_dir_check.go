package manager

import (
	"slices"

	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/raftmeta"
)

// checkLogDir compares the log directory with this node's last registration, before any log is opened. If it is a
// different directory or an older copy, all replicas may lack acknowledged records (I16).
func (r *reconciler) checkLogDir() {
	last, known := r.meta.Image().Broker(r.id)
	known = known && !last.Incarnation.IsZero() // a restore lists its nodes before their first run
	same := known && slices.Contains(last.StorageIDs, r.logs.ID())
	switch {
	case same && r.logs.Knows(last.Incarnation):
		return
	case same:
		r.suspectReason = "it is an older copy: this node has run with a newer one"
	case known && r.logs.Unused():
		r.emptyDirectory = true
		r.suspectReason = "it is empty; unless a disk was replaced, check --data-dir and the mount"
	case known && len(last.StorageIDs) > 1:
		r.suspectReason = "it is not the one with which this node last ran; unless a disk was replaced, check --data-dir and the mount"
	default: // a new node, or one whose previous release did not report on its logs
		r.logs.ForgetWitness()
		return
	}
	r.logger.Error("the log directory lacks records that this node had; replicating them from other replicas where possible",
		"directory", r.logDir, "because", r.suspectReason)
}

// lackOf returns and records what a newly opened replica has lost. Records that are missing at the end need no report if
// the cluster does not rely on this replica, because replication restores them. A hole must always be reported, or the
// replica would join the ISR with it.
func (r *reconciler) lackOf(l *log.Log, t *raftmeta.Topic, key Key) *log.Lack {
	p, losses := &t.Partitions[key.Number], r.losses
	counted := slices.Contains(p.ISR, r.id) || slices.Contains(p.ELR, r.id) || slices.Contains(p.LastKnownELR, r.id)
	lack := l.Lacks()
	if holed := lack != nil && lack.Hole; !holed && (r.epoch() != 0 || !counted) {
		return nil
	}
	switch {
	case lack != nil && lack.Hole && losses.accepted(key, lack):
		return nil // it has already led without these records
	case lack == nil && r.suspectReason != "":
		lack = &log.Lack{What: "the directory of the logs lacked records: " + r.suspectReason, Elsewhere: r.emptyDirectory}
	case lack == nil:
		lack = losses.pending(key)
		if lack == nil {
			return nil
		}
	}
	if r.suspectReason == "" { // otherwise the whole directory has already been reported
		r.logger.Error("a replica lacks records that it had", "log", l.Ident().String(), "missing", lack.What)
	}
	loss := Loss{Topic: t.Name, TopicID: t.ID.String(), Partition: key.Number, Missing: lack.What, Hole: lack.Hole, Since: r.now().UTC()}
	if lack.From < lack.To {
		loss.Holes = []offsetRange{{lack.From, lack.To}}
	}
	if lack.Elsewhere {
		loss.Reason = EmptyDirectory
	}
	losses.note(key, loss)
	return lack
}

// mayBeElsewhere reports whether a replica's records may all be in another directory, such as a volume that is not mounted yet.
// The caller holds the reconciler's lock.
func (h *Partition) mayBeElsewhere() bool {
	return h.lack != nil && h.lack.Elsewhere && h.Replica.Log().EndOffset() == 0
}

// isHoled reports whether a replica must be rebuilt, and can be because the cluster does not rely on it. A replica that
// lacks only its newest records gets them through normal replication.
func (r *reconciler) isHoled(h *Partition, p *raftmeta.Partition) bool {
	return h.lack != nil && h.lack.Hole && r.canBeReplaced(p)
}

// endLack resolves a replica's missing records once it has a role. A follower gets what the leader has. A leader was
// elected because no other replica can have more, so it continues without the records. They are a loss only after an unclean
// election: a clean one has shown that the log contains that of an eligible leader, and so all committed records (I50).
func (r *reconciler) endLack(t *raftmeta.Topic, h *Partition) {
	switch p, l := &t.Partitions[h.Key.Number], h.Replica.Log(); {
	case h.lack == nil || p.Leader == raftmeta.NoLeader:
		return
	case p.Leader == r.id && !h.lack.Hole && p.UncleanEpoch < l.EpochAt(l.EndOffset()-1):
		r.logger.Warn("a partition has lost records that were not committed yet", "topic", t.Name, "partition", h.Key.Number, "missing", h.lack.What)
		r.losses.forget(h.Key)
	case p.Leader == r.id:
		r.logger.Error("a partition is served without records that it had: no replica has them", "topic", t.Name, "partition", h.Key.Number, "missing", h.lack.What)
		r.losses.serve(h.Key)
	case h.lack.Hole:
		return // it is rebuilt as soon as the cluster no longer relies on it
	default:
		r.losses.forget(h.Key)
	}
	h.lack = nil
}

// saveLosses saves any changes. A failed write is retried with the next change.
func (r *reconciler) saveLosses() {
	if err := r.losses.save(); err != nil {
		r.logger.Warn("the next start may not know which partitions lack records", "err", err)
	}
}
