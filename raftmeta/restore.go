package raftmeta

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/raftmeta/raftstore"
)

// Restoration describes a new cluster that starts from the image of a backup.
type Restoration struct {
	ClusterID uuid.ID
	Founders  []Server
	Brokers   []Broker          // the initial brokers by ascending ID, with their StorageIDs and PeerAddress
	State     map[string]string // replaces all BackupResources
	Now       time.Time
	// Starts has the start offset of each restored log. A start beyond the tiered records means that those were deleted
	// since.
	Starts map[TopicPartition]int64
}

// Image returns the first image of the new cluster. It is a pure function, so all initial brokers compute the same.
//
// It applies AfterRollback, replaces the old brokers, and removes all group members. Every replica is an eligible
// leader, so a broker must load its records before it registers. A broker that registers with a different directory
// loses that eligibility.
func (r *Restoration) Image(backup *Image) *Image {
	im := AfterRollback(backup, r.Now)
	e := newEdit(im)
	e.base.clusterID, e.base.term, e.base.backupPoint = r.ClusterID, 1, 0
	var old, fresh []int32
	for b := range im.Brokers() {
		old = append(old, b.ID)
		e.removeBroker(b)
	}
	for _, b := range r.Brokers {
		fresh = append(fresh, b.ID)
		b.State, b.Epoch, b.Levels = Fenced, int64(im.index), Levels{FirstLevel, im.featureLevel}
		e.putBroker(&b)
	}
	successors := successorsOf(old, fresh)
	e.eachTopic(func(t *Topic) []Partition {
		partitions := make([]Partition, len(t.Partitions))
		for i, p := range t.Partitions {
			replicas := p.restoredReplicas(successors, fresh)
			partitions[i] = Partition{
				Replicas: replicas, ELR: replicas, Leader: NoLeader,
				LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch, UncleanEpoch: p.UncleanEpoch,
			}
		}
		return partitions
	})
	for t := range im.Tombstones() {
		e.removeTombstone(t)
	}
	for t := range im.Tiers() {
		if _, ok := im.TopicByID(t.TopicID); !ok {
			e.removeTier(t)
		} else if start := r.Starts[TopicPartition{TopicID: t.TopicID, Partition: t.Partition}]; start > t.End {
			e.putTier(&Tier{TopicID: t.TopicID, Partition: t.Partition, Start: start, End: start, Log: TierList{Seq: t.Log.Seq}})
		}
	}
	for g := range im.AllGroups() {
		e.putGroup(g.emptied(r.Now))
	}
	for _, name := range im.ConfigNames("", BrokerResource) { // configs of single brokers, or of the old cluster's bootstrap
		if strings.HasPrefix(name, config.PublishedPrefix) { // the new nodes inherit the protections that they are started without
			continue
		}
		if id, err := strconv.ParseInt(name, 10, 32); name != "" && (err != nil || !slices.Contains(fresh, int32(id))) {
			e.putConfig(ConfigKey{Type: BrokerResource, Name: name}, nil)
		}
	}
	for _, name := range im.ConfigNames("", BackupResource) {
		e.putConfig(ConfigKey{Type: BackupResource, Name: name}, nil)
	}
	e.putConfig(ConfigKey{Type: BackupResource}, r.State)
	return e.done()
}

// successorsOf gives each old broker a new one, by its position in fresh. A broker that keeps its id keeps its replicas,
// and with them their spread over racks. The others go to the new brokers that have the fewest predecessors.
func successorsOf(old, fresh []int32) map[int32]int {
	successors, predecessors := map[int32]int{}, make([]int, len(fresh))
	for _, id := range old {
		if at := slices.Index(fresh, id); at >= 0 {
			successors[id], predecessors[at] = at, 1
		}
	}
	for _, id := range old {
		if _, kept := successors[id]; !kept {
			at := slices.Index(predecessors, slices.Min(predecessors))
			successors[id] = at
			predecessors[at]++
		}
	}
	return successors
}

// restoredReplicas completes a reassignment, and keeps the replication factor as far as there are brokers.
func (p *Partition) restoredReplicas(successors map[int32]int, fresh []int32) (replicas []int32) {
	for _, id := range p.Replicas {
		if slices.Contains(p.Removing, id) || len(replicas) == len(fresh) {
			continue
		}
		at := successors[id]
		for slices.Contains(replicas, fresh[at]) {
			at = (at + 1) % len(fresh)
		}
		replicas = append(replicas, fresh[at])
	}
	return replicas
}

// emptied returns the group without its members. Its offsets expire from now on.
func (g Group) emptied(now time.Time) *Group {
	g.Members, g.Leader, g.Protocol, g.EmptySince = nil, "", "", now.UnixMilli()
	if g.Consumer != nil {
		g.Consumer = &ConsumerGroup{Revision: g.Consumer.Revision, TargetEpoch: g.Consumer.TargetEpoch}
	}
	return &g
}

// Seed writes the result of Image as the only snapshot of a new Raft group into dir. Open then starts from it.
func (r *Restoration) Seed(dir string, im *Image) error {
	var members raft.Configuration
	for _, s := range r.Founders {
		members.Servers = append(members.Servers,
			raft.Server{Suffrage: raft.Voter, ID: raft.ServerID(s.ID), Address: raft.ServerAddress(s.Address)})
	}
	snapshots, err := raftstore.OpenSnapshots(dir, nil)
	if err != nil {
		return err
	}
	_, addresses := raft.NewInmemTransport("")
	index := jumpAt(r.Now).counter(im.index)
	sink, err := snapshots.Create(raft.SnapshotVersionMax, index, im.term, members, index, addresses)
	if err != nil {
		return fmt.Errorf("create the first snapshot: %w", err)
	}
	if err := writeSnapshot(sink, im); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	return sink.Close()
}
