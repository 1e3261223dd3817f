package cluster

import (
	"context"
	"slices"

	"github.com/chronik-stream/chronik/cluster/fanout"
	"github.com/chronik-stream/chronik/cluster/placement"
	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/raftmeta"
)

// maxDraining is how many partitions are reassigned from draining brokers at a time. A higher limit would finish sooner
// but leave less bandwidth for other traffic.
const maxDraining = 5

// Space is the response to MethodSpace: the bytes of a broker's disk, and of its replicas that are moving or have to.
type Space struct {
	Free     int64         `json:"free"`
	Total    int64         `json:"total"`
	Replicas []ReplicaSize `json:"replicas"`
}

// ReplicaSize is an entry of Space.
type ReplicaSize struct {
	TopicID   uuid.ID `json:"topic"`
	Partition int32   `json:"partition"`
	Bytes     int64   `json:"bytes"`
}

// keepDraining proposes a round of moves every BalanceInterval, until ctx ends.
func (t *term) keepDraining(ctx context.Context) {
	for deadline.Sleep(ctx, t.c.n.o.BalanceInterval) == nil {
		if im := t.meta.Image(); len(drainingBrokers(im)) > 0 && !t.over() {
			spaces := t.c.n.askSpaces(ctx, im)
			t.wish(drain(t.meta.Image(), spaces))
		}
	}
}

// askSpaces asks the active brokers. One that does not respond is assumed to have room.
func (n *Node) askSpaces(ctx context.Context, im *raftmeta.Image) map[int32]Space {
	ctx, cancel := context.WithTimeout(ctx, healthTimeout)
	defer cancel()
	send := func(ctx context.Context, broker int32, body []byte) ([]byte, error) {
		return n.callBroker(ctx, broker, MethodSpace, body)
	}
	var active []int32
	for b := range im.Brokers() {
		if b.State == raftmeta.Active {
			active = append(active, b.ID)
		}
	}
	spaces := map[int32]Space{}
	fanout.Ask(ctx, active,
		func(ctx context.Context, broker int32) (Space, error) {
			return fanout.JSON[Space](ctx, send, broker, nil)
		},
		func(broker int32, s Space) { spaces[broker] = s })
	return spaces
}

// drainingBrokers returns the draining brokers that still have replicas.
func drainingBrokers(im *raftmeta.Image) map[int32]bool {
	draining := map[int32]bool{}
	for b := range im.Brokers() {
		if replicas, _ := im.Assigned(b.ID); b.Draining && replicas > 0 {
			draining[b.ID] = true
		}
	}
	return draining
}

// drainRound is what one round of a drain knows.
type drainRound struct {
	placer   *placement.Placer
	draining map[int32]bool
	spaces   map[int32]Space
	bytes    map[partitionKey]map[int32]int64 // of each replica
}

// drain moves replicas off draining brokers.
func drain(im *raftmeta.Image, spaces map[int32]Space) (moves []move) {
	d := drainRound{placement.ForImage(im), drainingBrokers(im), spaces, map[partitionKey]map[int32]int64{}}
	for id, s := range spaces {
		d.placer.SetDisk(id, budget.RoomForCopies(s.Free, s.Total), s.Total)
		for _, r := range s.Replicas {
			key := partitionKey{r.TopicID, r.Partition}
			if d.bytes[key] == nil {
				d.bytes[key] = map[int32]int64{}
			}
			d.bytes[key][id] = r.Bytes
		}
	}
	onTheWay := 0
	for t := range im.AllTopics() {
		for i := range t.Partitions {
			p, key := &t.Partitions[i], partitionKey{t.ID, int32(i)}
			if slices.ContainsFunc(p.Removing, d.drains) {
				onTheWay++
			}
			for _, id := range p.Adding {
				if !d.lacksRoom(key, id) {
					d.placer.Reserve(id, d.size(key)-d.bytes[key][id])
				}
			}
		}
	}
	for t := range im.AllTopics() {
		for i := range t.Partitions {
			p, key := &t.Partitions[i], partitionKey{t.ID, int32(i)}
			var target []int32
			switch {
			case p.Leader == raftmeta.NoLeader:
			case p.Reassigning():
				target = d.redirected(key, p)
			case onTheWay < maxDraining:
				target = d.drained(key, p)
				onTheWay += min(len(target), 1)
			}
			if target != nil {
				moves = append(moves, move{key, &raftmeta.Reassign{TopicID: t.ID, Partition: int32(i), Replicas: target}})
			}
		}
	}
	return moves
}

func (d *drainRound) drains(broker int32) bool { return d.draining[broker] }

// size returns the bytes of a partition's largest replica, or 0 if they are unknown.
func (d *drainRound) size(key partitionKey) (largest int64) {
	for _, bytes := range d.bytes[key] {
		largest = max(largest, bytes)
	}
	return largest
}

// lacksRoom reports whether the rest of a new replica does not fit on its broker, which then does not copy it.
func (d *drainRound) lacksRoom(key partitionKey, broker int32) bool {
	s := d.spaces[broker]
	return s.Total > 0 && d.size(key)-d.bytes[key][broker] > max(budget.RoomForCopies(s.Free, s.Total), 0)
}

// drained returns a partition's new replicas, or nil. It replaces one draining broker at a time, and puts the replacement
// last so that an existing replica becomes the leader. Without a replacement, the draining broker moves to the end of the
// list, and so stops leading. A broker with a full disk can be the replacement: it reports that, and copies once it has space.
func (d *drainRound) drained(key partitionKey, p *raftmeta.Partition) []int32 {
	at := slices.IndexFunc(p.Replicas, d.drains)
	if at < 0 {
		return nil
	}
	leaving := p.Replicas[at]
	rest := slices.Delete(slices.Clone(p.Replicas), at, at+1)
	if heir, _, ok := d.placer.Replace(p.Replicas, leaving, d.size(key)); ok {
		return append(rest, heir)
	}
	if at == 0 && len(rest) > 0 && !d.drains(rest[0]) {
		return append(rest, leaving)
	}
	return nil
}

// redirected returns another target for a reassignment that a drain waits for, or nil. It replaces a new replica whose broker
// is draining, and may never return. In a move off a draining broker, it also replaces one that does not fit.
func (d *drainRound) redirected(key partitionKey, p *raftmeta.Partition) []int32 {
	target := slices.DeleteFunc(slices.Clone(p.Replicas), func(id int32) bool { return slices.Contains(p.Removing, id) })
	at := slices.IndexFunc(target, func(id int32) bool {
		return slices.Contains(p.Adding, id) && !slices.Contains(p.ISR, id) &&
			(d.drains(id) || slices.ContainsFunc(p.Removing, d.drains) && d.lacksRoom(key, id))
	})
	if at < 0 {
		return nil
	}
	unfit := target[at]
	rest := slices.Delete(target, at, at+1)
	if old := slices.IndexFunc(p.Removing, func(id int32) bool { return !d.drains(id) && slices.Contains(p.ISR, id) }); old >= 0 {
		return append(rest, p.Removing[old]) // it needs no copy
	}
	if heir, fits, ok := d.placer.Replace(p.Replicas, unfit, d.size(key)); ok && (fits || d.drains(unfit)) {
		return append(rest, heir)
	}
	return nil
}
