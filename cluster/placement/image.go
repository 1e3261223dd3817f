package placement

import (
	"path"
	"slices"
	"strconv"

	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/raftmeta"
)

// ForImage returns a Placer for the brokers of a cluster, with their current load.
func ForImage(im *raftmeta.Image) *Placer {
	brokers := brokersOf(im)
	for i := range brokers {
		b := &brokers[i]
		b.Replicas, b.Leaders = im.Assigned(b.ID)
	}
	return New(brokers)
}

func brokersOf(im *raftmeta.Image) (brokers []Broker) {
	for b := range im.Brokers() {
		brokers = append(brokers, Broker{
			ID: b.ID, Rack: b.Rack, Fenced: b.State == raftmeta.Fenced, Stopping: b.State == raftmeta.ShuttingDown,
			Draining: b.Draining || HasFullDisk(im, b.ID),
		})
	}
	return brokers
}

// HasFullDisk reports whether a broker has announced that its disk is full.
func HasFullDisk(im *raftmeta.Image, broker int32) bool {
	full := im.Config(raftmeta.BrokerResource, config.FullDisks)
	return len(full) > 0 && full[strconv.Itoa(int(broker))] != ""
}

// AnnounceDisk returns the command that sets the result of HasFullDisk.
func AnnounceDisk(broker int32, full bool) raftmeta.Command {
	op := raftmeta.ConfigOp{Kind: raftmeta.ConfigDelete, Key: strconv.Itoa(int(broker))}
	if full {
		op.Kind, op.Value = raftmeta.ConfigSet, "true"
	}
	return &raftmeta.SetConfig{Type: raftmeta.BrokerResource, Name: config.FullDisks, Change: raftmeta.ConfigChange{Ops: []raftmeta.ConfigOp{op}}}
}

// Plan is the response to GET /v1/cluster/rebalance.
type Plan struct {
	Moves    []Move `json:"moves"`
	Complete bool   `json:"complete"` // if not, another plan follows after these moves
}

// Move is a reassignment. A tenant's topic is named as in acme/orders.
type Move struct {
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	From      []int32 `json:"from"`
	To        []int32 `json:"to"`
}

// maxSteps bounds the time that a plan takes.
const maxSteps = 5000

// PlanFor plans the rebalance of all tenants' partitions. It treats reassignments in progress as complete.
func PlanFor(im *raftmeta.Image) Plan {
	var partitions []Partition
	for t := range im.AllTopics() {
		for i, p := range t.Partitions {
			target := slices.DeleteFunc(slices.Clone(p.Replicas), func(id int32) bool { return slices.Contains(p.Removing, id) })
			partitions = append(partitions, Partition{path.Join(t.Tenant, t.Name), int32(i), target})
		}
	}
	replicas, complete := Rebalance(brokersOf(im), partitions, maxSteps)
	plan := Plan{Moves: []Move{}, Complete: complete}
	for i, p := range partitions {
		if !slices.Equal(p.Replicas, replicas[i]) {
			plan.Moves = append(plan.Moves, Move{p.Topic, p.Number, p.Replicas, replicas[i]})
		}
	}
	return plan
}
