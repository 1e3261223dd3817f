package status

import (
	"cmp"
	"encoding/json"
	"net"
	"slices"
	"strconv"
	"sync"

	"github.com/chronik-stream/chronik/cluster"
	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/base/finding"
	"github.com/chronik-stream/chronik/internal/service/apitypes"
	"github.com/chronik-stream/chronik/internal/service/status/health"
	"github.com/chronik-stream/chronik/partition/manager"
	"github.com/chronik-stream/chronik/raftmeta"
)

func (s *Node) Cluster() apitypes.Cluster {
	img := s.meta.Image()
	votes := s.cluster.Votes()
	v := clusterView{img: img, brokers: map[int32]*apitypes.Broker{}, outages: map[int32]*outage{}}
	v.out = apitypes.Cluster{
		ClusterID: img.ClusterID().String(), Node: s.nodeID, Controller: s.cluster.Controller(), Topics: img.TopicCount(),
		UnderReplicated: []apitypes.ClusterPartition{}, Offline: []apitypes.ClusterPartition{},
		UnderMinISR: []apitypes.ClusterPartition{}, Reassignments: []apitypes.ClusterPartition{},
		Votes: &apitypes.Votes{
			Up: shown(votes.Up), Away: shown(votes.Away), Waiting: shown(votes.Waiting), Wanted: votes.Wanted, Safe: votes.Safe(),
			CriticalRacks: votes.CriticalRacks, Leaving: votes.Leaving,
		},
	}
	needed, stale := cluster.Needed(img, votes), ""
	if v.out.Controller < 0 || s.cluster.OutOfTouch() {
		stale = "this node has no contact with a controller, so it cannot tell which replicas are in sync"
	}
	for broker := range img.Brokers() {
		v.brokers[broker.ID] = &apitypes.Broker{
			ID: broker.ID, State: stateNames[broker.State], Host: broker.KafkaHost, Port: broker.KafkaPort,
			PeerAddress: broker.PeerAddress, Rack: broker.Rack, Epoch: broker.Epoch, Draining: broker.Draining, Needed: cmp.Or(stale, needed[broker.ID]),
			Listeners: addresses(broker.Endpoints),
		}
		if !broker.Draining {
			v.takers = append(v.takers, broker.ID)
		}
		v.outages[broker.ID] = &outage{}
		if len(votes.Up)+len(votes.Away) < 3 && slices.Contains(votes.Up, broker.ID) {
			v.outages[broker.ID].add("", "the metadata log has fewer than three voters, so the cluster would have no controller", !slices.Contains(votes.Leaving, broker.ID))
		}
	}
	for t := range img.AllTopics() {
		for i := range t.Partitions {
			v.add(t, int32(i))
		}
		v.addSetup(t)
		if t.Tenant == "" && config.IsMirror(t.Config) {
			v.out.MirrorTopics++
		}
	}
	for share := range img.AllShares() {
		v.out.DeadLettersOwed += share.Owed()
	}
	if s.startup != nil {
		v.out.StartupWarnings = s.startup()
	}
	v.countShards()
	v.out.Brokers = []apitypes.Broker{}
	for broker := range img.Brokers() {
		b, o := v.brokers[broker.ID], v.outages[broker.ID]
		b.Outage, b.OutageEnds = o.String(), o.first != "" && !o.lasts
		v.out.Brokers = append(v.out.Brokers, *b)
	}
	var asking sync.WaitGroup // all wait for other nodes
	var nodes health.Nodes
	var stores finding.Stores
	asking.Go(func() { nodes = s.allReports() })
	if s.store != nil {
		asking.Go(func() { stores = s.store() })
	}
	v.out.Incomplete = s.allIncomplete()
	asking.Wait()
	v.out.StoreProblems, v.out.StoreWarnings = stores.Problems, stores.Warnings
	nodes.StoreKinds = stores.Kinds
	v.out.Counts.Incomplete = len(v.out.Incomplete)
	if v.out.Counts.Incomplete > apitypes.MaxListed {
		v.out.Incomplete, v.out.Truncated = v.out.Incomplete[:apitypes.MaxListed], true
	}
	v.out.Lag = []apitypes.ReplicaLag{}
	if s.cluster.Unwell() == "" { // its replicas may be locked by a write that hangs
		v.out.Lag = s.lags(img)
	}
	if len(v.out.Lag) > apitypes.MaxListed {
		v.out.Lag, v.out.Truncated = v.out.Lag[:apitypes.MaxListed], true
	}
	if stale != "" { // no controller has fenced the nodes that are down
		silent := func(id int32) bool { return slices.Contains(nodes.Silent, id) }
		up := slices.DeleteFunc(slices.Clone(v.out.Votes.Up), silent)
		away := slices.DeleteFunc(slices.Concat(votes.Up, votes.Away), func(id int32) bool { return slices.Contains(up, id) })
		v.out.Votes.Up, v.out.Votes.Away = up, shown(away)
		v.out.Votes.Safe = cluster.Votes{Up: up, Away: away, Wanted: votes.Wanted}.Safe()
	}
	v.setup.Throttle = img.Config(raftmeta.BrokerResource, "")["follower.replication.throttled.rate"]
	for _, report := range nodes.Reports {
		if _, held := report[finding.ClockAhead]; held {
			v.out.ExpiryHeld = true
		}
	}
	v.out.Problems = health.Assess(&v.out, v.setup, nodes)
	return v.out
}

func addresses(endpoints []raftmeta.Endpoint) apitypes.Addresses {
	byName := map[string]string{}
	for _, e := range endpoints {
		byName[e.Listener] = net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port)))
	}
	text, _ := json.Marshal(byName) // strings always encode
	return apitypes.Addresses(text)
}

var stateNames = map[raftmeta.BrokerState]string{
	raftmeta.Fenced: "fenced", raftmeta.Active: "active", raftmeta.ShuttingDown: "shutting_down",
}

// clusterView builds one response from one metadata image.
type clusterView struct {
	img     *raftmeta.Image
	brokers map[int32]*apitypes.Broker
	takers  []int32 // the brokers that are not draining
	outages map[int32]*outage
	setup   health.Setup
	out     apitypes.Cluster
}

// add counts a partition, and lists it if it is unhealthy. The new replicas of a reassignment do not make it
// under-replicated.
func (v *clusterView) add(t *raftmeta.Topic, number int32) {
	p := &t.Partitions[number]
	v.out.Partitions++
	if b := v.brokers[p.Leader]; b != nil {
		b.Leaders++
	}
	minISR := v.img.MinInSyncOf(t, p)
	movable := p.Reassigning() || v.hasTaker(p, anyBroker)
	for _, id := range p.Replicas {
		b := v.brokers[id]
		if b == nil {
			continue
		}
		b.Replicas++
		if !movable {
			b.Immovable++
		}
		if !slices.Contains(p.Adding, id) {
			v.addOutage(id, t, number)
		}
		if b.Draining && b.DrainBlocked == "" {
			b.DrainBlocked = v.drainBlocked(id, t, number)
		}
	}
	list := func(wanted bool, count *int, to *[]apitypes.ClusterPartition) {
		if !wanted {
			return
		}
		*count++
		if len(*to) == apitypes.MaxListed {
			v.out.Truncated = true
			return
		}
		*to = append(*to, apitypes.ClusterPartition{
			Tenant: t.Tenant, Topic: t.Name, Partition: number, Leader: p.Leader, Replicas: shown(p.Replicas), ISR: shown(p.ISR), MinISR: minISR,
			ELR: shown(p.ELR), Unverified: p.Unverified, LastKnownELR: shown(p.LastKnownELR), Adding: shown(p.Adding), Removing: shown(p.Removing),
		})
	}
	is, counts := conditionOf(p, minISR), &v.out.Counts
	list(is.underReplicated, &counts.UnderReplicated, &v.out.UnderReplicated)
	list(is.offline, &counts.Offline, &v.out.Offline)
	list(is.underMinISR, &counts.UnderMinISR, &v.out.UnderMinISR)
	list(p.Reassigning(), &counts.Reassignments, &v.out.Reassignments)
}

// condition lists the ways in which a partition can be unhealthy.
type condition struct{ underReplicated, offline, underMinISR bool }

func conditionOf(p *raftmeta.Partition, minISR int) condition {
	offline := p.Leader == raftmeta.NoLeader
	return condition{
		underReplicated: slices.ContainsFunc(p.Replicas, func(id int32) bool {
			return !slices.Contains(p.ISR, id) && !slices.Contains(p.Adding, id)
		}),
		offline:     offline,
		underMinISR: !offline && len(p.ISR) < minISR,
	}
}

func (v *clusterView) countShards() {
	for i := range int32(raftmeta.GroupShards) {
		if b := v.brokers[v.img.Shard(i).Owner]; b != nil {
			b.Coordinators++
		}
	}
}

// shown keeps null out of JSON.
func shown(ids []int32) []int32 {
	if ids == nil {
		return []int32{}
	}
	return ids
}

// lags returns the lag of every follower of the partitions that this node leads. Followers with an unknown lag come
// first.
func (s *Node) lags(img *raftmeta.Image) []apitypes.ReplicaLag {
	list := []apitypes.ReplicaLag{}
	for _, h := range s.host.All() {
		t, ok := img.TopicByID(h.Key.Topic)
		if !ok {
			continue
		}
		for _, l := range s.lagOf(t, h) {
			list = append(list, apitypes.ReplicaLag{Tenant: t.Tenant, Topic: t.Name, Partition: h.Key.Number, Replica: l.Replica, Lag: l.Lag})
		}
	}
	slices.SortFunc(list, func(a, b apitypes.ReplicaLag) int {
		return cmp.Or(
			cmp.Compare(uint64(b.Lag), uint64(a.Lag)), // -1 as the largest of all
			cmp.Compare(a.Tenant, b.Tenant), cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.Replica, b.Replica),
		)
	})
	return list
}

// lagOf returns the lag of each follower if this replica is the leader, and nothing otherwise.
func (s *Node) lagOf(t *raftmeta.Topic, h *manager.Partition) []apitypes.FollowerLag {
	list := []apitypes.FollowerLag{}
	for _, id := range t.Partitions[h.Key.Number].Replicas {
		if id == s.nodeID {
			continue
		}
		if lag, leads := h.Replica.FollowerLag(id); leads {
			list = append(list, apitypes.FollowerLag{Replica: id, Lag: lag})
		}
	}
	return list
}
