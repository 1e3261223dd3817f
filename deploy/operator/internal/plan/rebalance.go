package plan

import (
	"cmp"
	"slices"
)

// maxMoves is the number of reassignments that a rebalance starts at a time. It bounds the replication traffic.
const maxMoves = 10

// rebalance gives joining brokers their share of the replicas, once. It never moves a replica to another broker, so it
// does not fight with assignments that a user has made.
func (p *planner) rebalance() *Action {
	if p.Cluster == nil {
		return nil
	}
	var joining []int32
	var first *Claim
	for i, c := range p.Claims {
		if b := p.Broker(c.Node); c.Mark.Stage == Joining && c.Node < p.nodes && b != nil && b.ID == c.Mark.Broker {
			joining, first = append(joining, b.ID), cmp.Or(first, &p.Claims[i])
		}
	}
	if first == nil {
		return nil
	}
	if p.want.Rebalance {
		if why := p.unsettled(-1); why != "" {
			return wait(Rebalancing, why)
		}
		draining := slices.ContainsFunc(p.Cluster.Brokers, func(b Broker) bool { return b.Draining })
		if draining || len(p.Cluster.Reassignments) > 0 {
			return wait(Rebalancing, "partition reassignments to finish")
		}
		if moves := share(p.Cluster, joining); len(moves) > 0 {
			return Action{Kind: Reassign, Moves: moves}.until(Rebalancing,
				"%d replicas to move to new brokers", len(moves))
		}
	}
	mark := Action{Kind: MarkClaim, Node: first.Node, Mark: Mark{first.Mark.Cluster, first.Mark.Broker, Member}}
	return mark.until(Rebalancing, "the rebalance to finish")
}

// load counts what a broker has.
type load struct {
	id                  int32
	rack                string
	replicas, preferred int
}

type loads []load

func loadsOf(brokers []Broker, partitions []Partition) loads {
	all := make(loads, len(brokers))
	for i, b := range brokers {
		all[i] = load{id: b.ID, rack: b.Rack}
	}
	for _, p := range partitions {
		for i, id := range p.Replicas {
			all.of(id).add(i, 1)
		}
	}
	return all
}

// of returns a broker's load, or an empty one that is not kept.
func (all loads) of(id int32) *load {
	for i := range all {
		if all[i].id == id {
			return &all[i]
		}
	}
	return &load{id: id}
}

func (l *load) add(position, n int) {
	l.replicas += n
	if position == 0 {
		l.preferred += n
	}
}

// inRack counts the replicas that are in the same rack as a broker.
func (all loads) inRack(replicas []int32, l *load) (n int) {
	for _, id := range replicas {
		if id == l.id || l.rack != "" && all.of(id).rack == l.rack {
			n++
		}
	}
	return n
}

// share returns the next moves to the joining brokers. Each goes to a broker that has at least two replicas fewer than
// its source, so the sum of the squared loads falls, and the rebalance ends.
func share(c *Cluster, joining []int32) (moves []Partition) {
	all, left := loadsOf(c.Brokers, c.Partitions), slices.Clone(c.Partitions)
	type holding struct {
		topic  string
		broker int32
	}
	held, led := map[holding]int{}, map[holding]int{}
	for _, p := range left {
		for at, id := range p.Replicas {
			if held[holding{p.Topic, id}]++; at == 0 {
				led[holding{p.Topic, id}]++
			}
		}
	}
	for len(moves) < maxMoves && len(joining) > 0 {
		to := all.of(slices.MinFunc(joining, func(a, b int32) int { return all.of(a).replicas - all.of(b).replicas }))
		index, position, best := -1, 0, [3]int{}
		for i, p := range left {
			for at, id := range p.Replicas {
				from := all.of(id)
				if from.replicas < to.replicas+2 || !all.mayMove(p.Replicas, from, to) {
					continue
				}
				// The fullest broker gives first, of the topic that it has most of, and a leader if it can spare one,
				// both in total and of that topic.
				score := [3]int{from.replicas, held[holding{p.Topic, id}] - held[holding{p.Topic, to.id}]}
				if at == 0 {
					ofTopic := led[holding{p.Topic, id}] - led[holding{p.Topic, to.id}]
					score[2] = min(2*(from.preferred-to.preferred)-3, 2*ofTopic-1)
				}
				if index < 0 || slices.Compare(score[:], best[:]) > 0 {
					index, position, best = i, at, score
				}
			}
		}
		if index < 0 {
			joining = slices.DeleteFunc(slices.Clone(joining), func(id int32) bool { return id == to.id })
			continue
		}
		move := left[index]
		from := move.Replicas[position]
		all.of(from).add(position, -1)
		to.add(position, 1)
		held[holding{move.Topic, from}]--
		held[holding{move.Topic, to.id}]++
		if position == 0 {
			led[holding{move.Topic, from}]--
			led[holding{move.Topic, to.id}]++
		}
		move.Replicas = slices.Clone(move.Replicas)
		move.Replicas[position] = to.id
		moves, left = append(moves, move), slices.Delete(left, index, index+1)
	}
	return moves
}

// mayMove reports whether a replica can move without making its partition depend more on one rack.
func (all loads) mayMove(replicas []int32, from, to *load) bool {
	if slices.Contains(replicas, to.id) {
		return false
	}
	return from.rack == to.rack || all.inRack(replicas, to) < all.inRack(replicas, from)
}

// SetReplicationFactor returns the new replicas of those partitions of a topic that have another number than factor.
// There must be at least that many brokers. Replicas are added in unused racks and on the least used brokers, and
// removed in the opposite order; the preferred leader stays.
func SetReplicationFactor(partitions []Partition, brokers []Broker, factor int) (moves []Partition) {
	all := loadsOf(brokers, partitions)
	for _, p := range partitions {
		if len(p.Replicas) == factor {
			continue
		}
		p.Replicas = slices.Clone(p.Replicas)
		crowding := func(a, b int32) int {
			x, y := all.of(a), all.of(b)
			return cmp.Or(all.inRack(p.Replicas, x)-all.inRack(p.Replicas, y), x.replicas-y.replicas)
		}
		for len(p.Replicas) > factor {
			drop := slices.MaxFunc(p.Replicas[1:], crowding)
			all.of(drop).replicas--
			p.Replicas = slices.DeleteFunc(p.Replicas, func(id int32) bool { return id == drop })
		}
		for len(p.Replicas) < factor {
			var free []int32
			for _, b := range brokers {
				if !slices.Contains(p.Replicas, b.ID) {
					free = append(free, b.ID)
				}
			}
			add := slices.MinFunc(free, crowding)
			all.of(add).replicas++
			p.Replicas = append(p.Replicas, add)
		}
		moves = append(moves, p)
	}
	return moves
}
