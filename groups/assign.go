package groups

import (
	"cmp"
	"container/heap"
	"encoding/binary"
	"slices"

	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/raftmeta"
)

type partition = raftmeta.TopicPartition

// wantedTopic is a topic whose partitions must be assigned.
type wantedTopic struct {
	id          uuid.ID
	partitions  int32
	subscribers []int // indexes of members, ascending; at least one
}

// assignor gives each partition to one of its topic's subscribers. former has each member's last target; the
// result has the next one, in any order.
type assignor func(topics []wantedTopic, former [][]partition) [][]partition

// shareAssignor is Kafka's name for the only assignor of share groups.
const shareAssignor = "simple"

var assignors = map[string]assignor{"range": assignRanges, "uniform": assignUniformly, shareAssignor: assignShares}

// assignRanges divides each topic into one range per subscriber, so that topics of equal size are divided alike and can
// be joined. The first subscribers get the remainder.
func assignRanges(topics []wantedTopic, former [][]partition) [][]partition {
	targets := make([][]partition, len(former))
	for _, t := range topics {
		next := int32(0)
		for i, m := range t.subscribers {
			left := int32(len(t.subscribers) - i)
			for range (t.partitions - next + left - 1) / left {
				targets[m] = append(targets[m], partition{TopicID: t.id, Partition: next})
				next++
			}
		}
	}
	return targets
}

// maxLevellingRounds bounds the search for balance among members with different subscriptions.
const maxLevellingRounds = 16

// assignUniformly gives all members about the same number of partitions, moving as few as possible. With equal
// subscriptions there is one pool, and the result is optimal in both respects. Otherwise it balances each pool in turn,
// taking into account what the members have from the other pools, until none changes.
func assignUniformly(topics []wantedTopic, former [][]partition) [][]partition {
	pools, load := poolsOf(topics, former), make([]int, len(former))
	for _, p := range pools {
		for _, s := range p.loads {
			load[s.member] += s.quota
		}
	}
	for round, moved := 0, true; moved && round < maxLevellingRounds; round++ {
		moved = false
		for _, p := range pools {
			moved = p.level(load) || moved
		}
	}
	targets := make([][]partition, len(former))
	for _, p := range pools {
		p.deal(targets)
	}
	return targets
}

// pool holds the partitions of all topics with the same subscribers. They are interchangeable for balancing.
type pool struct {
	size  int
	free  []partition
	loads []*memberLoad
}

// memberLoad is a member's part in a pool.
type memberLoad struct {
	member int
	kept   []partition // the partitions that it keeps from its previous target
	quota  int         // how many partitions it should get

	load, given int // during leveling: its partitions from all pools, and from this one
}

// poolsOf returns the pools, starting with those that have the fewest subscribers.
func poolsOf(topics []wantedTopic, former [][]partition) []*pool {
	had := map[partition]int{}
	for m, target := range former {
		for _, p := range target {
			had[p] = m
		}
	}
	var pools []*pool
	bySubscribers := map[string]*pool{}
	for _, t := range topics {
		var key []byte
		for _, m := range t.subscribers {
			key = binary.AppendUvarint(key, uint64(m))
		}
		p := bySubscribers[string(key)]
		if p == nil {
			p = &pool{}
			for _, m := range t.subscribers {
				p.loads = append(p.loads, &memberLoad{member: m})
			}
			bySubscribers[string(key)], pools = p, append(pools, p)
		}
		p.add(t, had)
	}
	slices.SortStableFunc(pools, func(a, b *pool) int { return len(a.loads) - len(b.loads) })
	return pools
}

func (p *pool) add(t wantedTopic, had map[partition]int) {
	p.size += int(t.partitions)
	for number := range t.partitions {
		one := partition{TopicID: t.id, Partition: number}
		m, taken := had[one]
		if i, subscribed := slices.BinarySearch(t.subscribers, m); taken && subscribed {
			p.loads[i].kept = append(p.loads[i].kept, one)
			p.loads[i].quota++
		} else {
			p.free = append(p.free, one)
		}
	}
}

// level sets the quotas by giving one partition after the other to the member that has fewest. It reports whether
// a quota changed.
func (p *pool) level(load []int) (moved bool) {
	for _, s := range p.loads {
		s.load, s.given = load[s.member]-s.quota, 0
	}
	queue := loadQueue(slices.Clone(p.loads))
	heap.Init(&queue)
	for range p.size {
		queue[0].load++
		queue[0].given++
		heap.Fix(&queue, 0)
	}
	for _, s := range p.loads {
		moved = moved || s.quota != s.given
		s.quota, load[s.member] = s.given, s.load
	}
	return moved
}

// deal assigns the partitions according to the quotas. It goes by partition number, not by topic, so that a busy topic
// is spread over the members.
func (p *pool) deal(targets [][]partition) {
	byNumber := func(a, b partition) int { return cmp.Or(cmp.Compare(a.Partition, b.Partition), a.Compare(b)) }
	for _, s := range p.loads {
		if len(s.kept) > s.quota {
			slices.SortFunc(s.kept, byNumber)
			s.kept, p.free = s.kept[:s.quota], append(p.free, s.kept[s.quota:]...)
		}
	}
	slices.SortFunc(p.free, byNumber)
	for _, s := range p.loads {
		lacks := s.quota - len(s.kept)
		targets[s.member] = append(append(targets[s.member], s.kept...), p.free[:lacks]...)
		p.free = p.free[lacks:]
	}
}

// loadQueue is a heap with the least loaded member on top. Ties go to a member that would otherwise lose a partition.
type loadQueue []*memberLoad

func (q loadQueue) Less(i, j int) bool {
	a, b := q[i], q[j]
	return cmp.Or(a.load-b.load, (a.given-a.quota)-(b.given-b.quota), a.member-b.member) < 0
}
func (q loadQueue) Len() int      { return len(q) }
func (q loadQueue) Swap(i, j int) { q[i], q[j] = q[j], q[i] }
func (q loadQueue) Push(any)      { panic("the seats of a pool are fixed") }
func (q loadQueue) Pop() any      { panic("the seats of a pool are fixed") }
