package placement

import (
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

type cluster struct {
	Brokers    []Broker
	Partitions []Partition
}

func loadsOf(brokers []Broker, partitions []Partition) *Placer {
	p := New(brokers)
	p.Count(partitions)
	return p
}

// mostInOneRack returns the largest number of replicas in one rack.
func mostInOneRack(brokers []Broker, replicas []int32) (most int) {
	members := New(brokers).sitesOf(replicas)
	for _, s := range members {
		most = max(most, inRack(members, s.rack))
	}
	return most
}

// threeToSix has ten topics of twelve partitions on brokers 1 to 3, and three empty brokers in the same racks.
func threeToSix() *cluster {
	c := &cluster{}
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

func shareAll(c *cluster, joining ...int32) (moved int) {
	for moves := Share(c.Brokers, c.Partitions, joining, 10); len(moves) > 0; moves = Share(c.Brokers, c.Partitions, joining, 10) {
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
		c := &cluster{Brokers: []Broker{{ID: 1}, {ID: 2}, {ID: 3}, {ID: 4}}}
		for i := range int32(large + small) {
			replicas := []int32{i%3 + 1, (i+1)%3 + 1, (i+2)%3 + 1}[:factor]
			c.Partitions = append(c.Partitions, Partition{fmt.Sprint(max(i, large-1)), i, replicas})
		}
		shareAll(c, 4)
		for _, partitions := range [][]Partition{c.Partitions[:large], c.Partitions} {
			for _, l := range loadsOf(c.Brokers, partitions).sites {
				if even := len(partitions) / 4; l.replicas > factor*even+1 || l.leaders > even+1 {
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
	for _, l := range loadsOf(c.Brokers, c.Partitions).sites {
		if l.replicas != 60 || l.leaders < 19 || l.leaders > 21 {
			t.Errorf("broker %+v, want 60 replicas and about 20 leaders", l)
		}
	}
	for topic := range slices.Chunk(c.Partitions, 12) {
		for _, l := range loadsOf(c.Brokers, topic).sites {
			if l.replicas < 5 || l.replicas > 7 {
				t.Errorf("broker %d has %d replicas of topic %s, want about 6", l.id, l.replicas, topic[0].Topic)
			}
		}
	}
	for _, p := range c.Partitions {
		if mostInOneRack(c.Brokers, p.Replicas) > 1 {
			t.Errorf("%+v has two replicas in one rack", p)
		}
	}
}

func TestResizeKeepsTheLeaderAndTheRacks(t *testing.T) {
	c := threeToSix()
	topic := c.Partitions[:12]
	for _, factor := range []int{1, 3, 6, 2} {
		p := loadsOf(c.Brokers, topic)
		for i, old := range topic {
			got := p.Resize(old.Replicas, factor, old.Replicas[0], nil)
			if len(got) != factor || got[0] != old.Replicas[0] || mostInOneRack(c.Brokers, got) > (factor+2)/3 {
				t.Errorf("factor %d: %v became %v", factor, old.Replicas, got)
			}
			topic[i].Replicas = got
		}
	}
}

// TestRebalance starts from random assignments and racks.
func TestRebalance(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		racks := rapid.SliceOfN(rapid.SampledFrom([]string{"a", "b", "c", "d"}), 1, 9).Draw(t, "racks")
		brokers := inRacks(racks)
		old := New(brokers[:rapid.IntRange(1, len(brokers)).Draw(t, "old brokers")]).Brokers()
		var partitions []Partition
		for i := range int32(rapid.IntRange(0, 40).Draw(t, "partitions")) {
			replicas := rapid.Permutation(old).Draw(t, "replicas")[:rapid.IntRange(1, len(old)).Draw(t, "factor")]
			partitions = append(partitions, Partition{fmt.Sprint(i / 8), i % 8, replicas})
		}
		replicas, complete := Rebalance(brokers, partitions, maxSteps)
		for i := range partitions {
			checkMembers(t, replicas[i], racks, len(partitions[i].Replicas))
			partitions[i].Replicas = replicas[i]
		}
		sites := loadsOf(brokers, partitions).sites
		for _, a := range sites {
			for _, b := range sites {
				if a.rack == b.rack && a.replicas > b.replicas+1 {
					t.Fatalf("in one rack: %+v and %+v", a, b)
				}
			}
		}
		again, _ := Rebalance(brokers, partitions, maxSteps)
		if !complete || !slices.EqualFunc(replicas, again, slices.Equal) {
			t.Fatalf("complete: %v; a second rebalance turns %v into %v", complete, replicas, again)
		}
	})
}

func TestRebalanceMovesOnlyTheShareOfNewBrokers(t *testing.T) {
	c := threeToSix()
	c.Brokers = append(c.Brokers, Broker{ID: 7, Draining: true}, Broker{ID: 8, Fenced: true}, Broker{ID: 9, Stopping: true})
	replicas, _ := Rebalance(c.Brokers, c.Partitions, maxSteps)
	if _, complete := Rebalance(c.Brokers, c.Partitions, 100); complete {
		t.Error("100 steps are reported to be enough")
	}
	for i := range replicas {
		c.Partitions[i].Replicas = replicas[i]
	}
	for _, s := range loadsOf(c.Brokers, c.Partitions).sites[:6] {
		if s.replicas != 60 || s.leaders != 20 {
			t.Errorf("broker %+v, want 60 replicas and 20 leaders", s)
		}
	}
}
