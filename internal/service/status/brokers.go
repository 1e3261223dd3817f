package status

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/chronik-stream/chronik/cluster/placement"
	"github.com/chronik-stream/chronik/raftmeta"
)

// outage collects what fails while one broker is down.
type outage struct {
	first  string   // in full
	more   int      // the number of other partitions
	topics []string // the first few of their topics
	lasts  bool     // not all of it ends with the reassignments in progress
}

func (o *outage) add(topic, what string, lasts bool) {
	const named = 10
	o.lasts = o.lasts || lasts
	if o.first == "" {
		o.first = what
		return
	}
	o.more++
	if len(o.topics) < named && !slices.Contains(o.topics, topic) {
		o.topics = append(o.topics, topic)
	} else if len(o.topics) == named && o.topics[named-1] != topic {
		o.topics = append(o.topics, "and more")
	}
}

func (o *outage) String() string {
	if o.more == 0 {
		return o.first
	}
	return fmt.Sprintf("%s; other partitions that would be offline or reject acks=all: %d (%s)", o.first, o.more, strings.Join(o.topics, ", "))
}

// addOutage records a partition that cannot do without its replica on a broker.
func (v *clusterView) addOutage(broker int32, t *raftmeta.Topic, number int32) {
	p := &t.Partitions[number]
	factor, minISR := len(p.Replicas)-len(p.Adding), v.img.MinInSyncOf(t, p)
	if factor > minISR {
		return
	}
	topic := path.Join(t.Tenant, t.Name)
	what := fmt.Sprintf("%s:%d has %d replicas and min.insync.replicas is %d, so it would reject acks=all", topic, number, factor, minISR)
	if factor == 1 {
		what = fmt.Sprintf("%s:%d has no other replica, so it would be offline", topic, number)
	}
	after := raftmeta.Partition{Replicas: slices.DeleteFunc(slices.Clone(p.Replicas), func(id int32) bool { return slices.Contains(p.Removing, id) })}
	leaves := slices.Contains(p.Removing, broker) || v.brokers[broker].Draining && v.hasTaker(p, anyBroker)
	v.outages[broker].add(topic, what, !leaves && len(after.Replicas) <= v.img.MinInSyncOf(t, &after))
}

// hasTaker reports whether a broker that is not draining lacks a replica of a partition, and meets a condition.
func (v *clusterView) hasTaker(p *raftmeta.Partition, able func(broker int32) bool) bool {
	return slices.ContainsFunc(v.takers, func(id int32) bool { return !slices.Contains(p.Replicas, id) && able(id) })
}

func anyBroker(int32) bool { return true }

// drainBlocked says why a draining broker will not get rid of a partition by waiting, or returns "". It is silent about a
// follower that stays because all other brokers have a replica: a drain ends without moving that.
func (v *clusterView) drainBlocked(broker int32, t *raftmeta.Topic, number int32) string {
	p := &t.Partitions[number]
	able := func(id int32) bool { return v.brokers[id].State == "active" && !placement.HasFullDisk(v.img, id) }
	why := ""
	switch movable := v.hasTaker(p, anyBroker); {
	case len(v.takers) == 0:
		return "there is no other broker to take its partitions; add a node"
	case p.Leader == raftmeta.NoLeader && (movable || p.Reassigning()):
		why = "%s:%d has no leader to copy from; start one of its replicas, or see docs/operate/recovery.md#replace-a-failed-node-or-disk"
	case slices.Contains(p.Adding, broker) && len(p.Removing) == 0 && !movable && !able(broker):
		why = "%s:%d is getting a replica on it, which no other broker can take; run `chronik cluster reassign --cancel`"
	case !p.Reassigning() && movable && !v.hasTaker(p, able):
		why = "the brokers that could take %s:%d are down or have full disks"
	default:
		return ""
	}
	return fmt.Sprintf(why, path.Join(t.Tenant, t.Name), number)
}

// addSetup records a topic that is less durable than its owner may think. A replica counts once it has been copied.
func (v *clusterView) addSetup(t *raftmeta.Topic) {
	const minInSync = "min.insync.replicas"
	fewest := len(t.Partitions[0].Replicas)
	for i := range t.Partitions {
		fewest = min(fewest, len(t.Partitions[i].Replicas)-len(t.Partitions[i].Adding))
	}
	switch {
	case fewest == 1:
		v.out.SingleReplicaTopics++
		v.setup.SingleReplica = append(v.setup.SingleReplica, path.Join(t.Tenant, t.Name))
	case fewest >= 3 && t.Config[minInSync] == "" && v.img.Config(raftmeta.BrokerResource, "")[minInSync] == "":
		v.setup.OneInSync = append(v.setup.OneInSync, path.Join(t.Tenant, t.Name))
	}
}
