package placement

import "slices"

// mover moves replicas of partitions that the Placer has counted. A move never makes a partition depend more on one
// rack. It goes to a broker with at least two replicas fewer than its source, so the sum of the squared loads falls,
// and a rebalance ends.
type mover struct {
	members [][]*site   // of each partition
	topics  []topicLoad // of each partition
	frozen  []bool      // it must not move
}

// topicLoad counts the replicas and the preferred leaders of one topic, by site.
type topicLoad struct{ replicas, leaders map[*site]int }

func (t topicLoad) add(s *site, n int, leads bool) {
	t.replicas[s] += n
	if leads {
		t.leaders[s] += n
	}
}

func (p *Placer) newMover(partitions []Partition) *mover {
	p.Count(partitions)
	m, topics := &mover{frozen: make([]bool, len(partitions))}, map[string]topicLoad{}
	for _, partition := range partitions {
		t, ok := topics[partition.Topic]
		if !ok {
			t = topicLoad{map[*site]int{}, map[*site]int{}}
			topics[partition.Topic] = t
		}
		members := p.sitesOf(partition.Replicas)
		for at, s := range members {
			t.add(s, 1, at == 0)
		}
		m.members, m.topics = append(m.members, members), append(m.topics, t)
	}
	return m
}

// Share returns up to limit partitions, each with one replica moved to one of the receivers. Repeated until it returns
// none, it gives them their share and leaves all other assignments alone.
func Share(brokers []Broker, partitions []Partition, receivers []int32, limit int) (moves []Partition) {
	p := New(brokers)
	m, to := p.newMover(partitions), p.sitesOf(receivers)
	for len(moves) < limit {
		i, ok := m.step(to)
		if !ok {
			break
		}
		m.frozen[i] = true
		moves = append(moves, Partition{partitions[i].Topic, partitions[i].Number, idsOf(m.members[i])})
	}
	return moves
}

// Rebalance returns the replicas that each partition should have: in as many racks as possible, and then with replicas
// and preferred leaders spread evenly. Each step takes a pass over the partitions; after limit steps it stops and
// returns complete false.
func Rebalance(brokers []Broker, partitions []Partition, limit int) (replicas [][]int32, complete bool) {
	p := New(brokers)
	m := p.newMover(partitions)
	to := slices.DeleteFunc(slices.Clone(p.sites), func(s *site) bool { return !s.available() })
	for i := range partitions {
		m.spread(p, i)
	}
	for steps := 0; steps < limit && !complete; steps++ {
		_, moved := m.step(to)
		complete = !moved
	}
	if complete && len(to) > 0 {
		p.evenLeaders(m.members)
	}
	for _, members := range m.members {
		replicas = append(replicas, idsOf(members))
	}
	return replicas, complete
}

// spread moves replicas of a partition out of racks that have at least two more of them than another.
func (m *mover) spread(p *Placer, i int) {
	members := m.members[i]
	for at := len(members) - 1; at >= 0; at-- {
		to := p.best(members)
		if to != nil && to.available() && inRack(members, to.rack)+2 <= inRack(members, members[at].rack) {
			m.move(i, at, to)
		}
	}
}

// step makes one move, to the least loaded receiver that can take a replica, and returns the index of its partition.
func (m *mover) step(receivers []*site) (index int, ok bool) {
	for _, to := range slices.SortedStableFunc(slices.Values(receivers), func(a, b *site) int { return a.replicas - b.replicas }) {
		i, at := m.source(to)
		if i >= 0 {
			m.move(i, at, to)
			return i, true
		}
	}
	return 0, false
}

// source chooses the replica that a site should take; index is -1 if there is none. It prefers the most loaded broker,
// and that broker's most frequent topic. It takes a leader if the broker has leaders to spare, both overall and in that
// topic.
func (m *mover) source(to *site) (index, position int) {
	index = -1
	var best [3]int
	for i, members := range m.members {
		if m.frozen[i] || slices.Contains(members, to) {
			continue
		}
		for at, from := range members {
			if from.replicas < max(to.replicas+2, best[0]) ||
				from.rack != to.rack && inRack(members, to.rack) >= inRack(members, from.rack) {
				continue
			}
			t := m.topics[i]
			score := [3]int{from.replicas, t.replicas[from] - t.replicas[to]}
			if at == 0 {
				score[2] = min(2*(from.leaders-to.leaders)-3, 2*(t.leaders[from]-t.leaders[to])-1)
			}
			if index < 0 || slices.Compare(score[:], best[:]) > 0 {
				index, position, best = i, at, score
			}
		}
	}
	return index, position
}

func (m *mover) move(i, at int, to *site) {
	from := m.members[i][at]
	from.add(-1, at == 0)
	to.add(1, at == 0)
	m.topics[i].add(from, -1, at == 0)
	m.topics[i].add(to, 1, at == 0)
	m.members[i][at] = to
}
