package plan

import (
	"fmt"
	"slices"
	"testing"
)

// threeToSix has ten topics of twelve partitions on brokers 1 to 3, and three empty brokers in the same racks.
func threeToSix() *Cluster {
	c := &Cluster{}
	for id := range int32(6) {
		c.Brokers = append(c.Brokers, Broker{ID: id + 1, Rack: fmt.Sprint("zone-", id%3)})
	}
	for i := range int32(120) {
		c.Partitions = append(c.Partitions, Partition{
			fmt.Sprint(i / 12), i % 12, []int32{i%3 + 1, (i+1)%3 + 1, (i+2)%3 + 1},
		})
	}
	return c
}

func shareAll(c *Cluster, joining ...int32) (moved int) {
	for moves := share(c, joining); len(moves) > 0; moves = share(c, joining) {
		for _, m := range moves {
			moved++
			same := func(p Partition) bool { return p.Topic == m.Topic && p.Number == m.Number }
			c.Partitions[slices.IndexFunc(c.Partitions, same)] = m
		}
	}
	return moved
}

// The largest topic moves first, and usually has most of the traffic.
func TestShareDoesNotSkewALargeTopic(t *testing.T) {
	const large, small = 36, 60
	for factor := 1; factor <= 3; factor++ {
		c := &Cluster{Brokers: []Broker{{ID: 1}, {ID: 2}, {ID: 3}, {ID: 4}}}
		for i := range int32(large + small) {
			replicas := []int32{i%3 + 1, (i+1)%3 + 1, (i+2)%3 + 1}[:factor]
			c.Partitions = append(c.Partitions, Partition{fmt.Sprint(max(i, large-1)), i, replicas})
		}
		shareAll(c, 4)
		for _, partitions := range [][]Partition{c.Partitions[:large], c.Partitions} {
			for _, l := range loadsOf(c.Brokers, partitions) {
				if even := len(partitions) / 4; l.replicas > factor*even+1 || l.preferred > even+1 {
					t.Errorf("factor %d: of %d partitions, broker %+v", factor, len(partitions), l)
				}
			}
		}
	}
}

func TestShareEvensOutReplicasLeadersAndTopics(t *testing.T) {
	c := threeToSix()
	moved := shareAll(c, 4, 5, 6)
	if moved != 180 {
		t.Errorf("%d replicas moved, want half of 360", moved)
	}
	all := loadsOf(c.Brokers, c.Partitions)
	for _, l := range all {
		if l.replicas != 60 || l.preferred < 19 || l.preferred > 21 {
			t.Errorf("broker %+v, want 60 replicas and about 20 leaders", l)
		}
	}
	for topic := range slices.Chunk(c.Partitions, 12) {
		for _, l := range loadsOf(c.Brokers, topic) {
			if l.replicas < 5 || l.replicas > 7 {
				t.Errorf("broker %d has %d replicas of topic %s, want about 6", l.id, l.replicas, topic[0].Topic)
			}
		}
	}
	for _, p := range c.Partitions {
		if slices.ContainsFunc(p.Replicas, func(id int32) bool { return all.inRack(p.Replicas, all.of(id)) > 1 }) {
			t.Errorf("%+v has two replicas in one rack", p)
		}
	}
}

func TestSetReplicationFactor(t *testing.T) {
	c := threeToSix()
	topic := c.Partitions[:12]
	for _, factor := range []int{1, 3, 6, 2} {
		moves := SetReplicationFactor(topic, c.Brokers, factor)
		if len(moves) != len(topic) {
			t.Fatalf("factor %d: %d moves", factor, len(moves))
		}
		all := loadsOf(c.Brokers, nil)
		for i, m := range moves {
			crowded := slices.ContainsFunc(m.Replicas, func(id int32) bool {
				return all.inRack(m.Replicas, all.of(id)) > (factor+2)/3
			})
			if len(m.Replicas) != factor || m.Replicas[0] != topic[i].Replicas[0] || crowded {
				t.Errorf("factor %d: %v became %v", factor, topic[i].Replicas, m.Replicas)
			}
		}
		topic = moves
	}
}
