// Package placement decides which brokers hold a partition: for new partitions, for another replication factor, for a
// drain and for a rebalance. Replicas go to distinct brokers in as many racks as possible, and then to the least
// loaded. Every decision is a pure function of its input.
//
// The operator's module links to placement.go and rebalance.go, so those import only the standard library.
package placement

import (
	"cmp"
	"slices"
)

// Broker is a candidate for replicas. Brokers without a rack are treated as one rack.
type Broker struct {
	ID                int32
	Rack              string
	Replicas, Leaders int  // its current load; see also Placer.Count
	Fenced            bool // gets replicas only where no active broker is left
	Draining          bool // gets replicas only where no other broker is left
	Stopping          bool // gets none
}

// Partition lists its replicas with the preferred leader first.
type Partition struct {
	Topic    string
	Number   int32
	Replicas []int32
}

// Placer counts the replicas that it has placed, so that the partitions of one request are spread over the brokers.
type Placer struct {
	sites []*site // that can get replicas, by id
	byID  map[int32]*site
	// together counts how often the Placer has put two brokers into the same partition. Low counts spread a failed
	// broker's leaderships over more brokers.
	together map[[2]int32]int
	bytes    int64 // of the partition that is being placed; 0 if it is new
}

// site is a broker with its load.
type site struct {
	id               int32
	rack             *rack
	fenced, draining bool
	// leaders counts preferred leaderships, not current ones. A broker leads nothing right after a restart, and should
	// not get all new partitions because of that.
	leaders  int
	replicas int
	// The bytes that copies may still take, and those of the disk. disk is 0 if they are unknown.
	room, disk int64
}

// rack is a failure domain.
type rack struct {
	sites    int
	replicas int // on all its sites
}

// New returns a Placer for some brokers.
func New(brokers []Broker) *Placer {
	p := &Placer{byID: map[int32]*site{}, together: map[[2]int32]int{}}
	racks := map[string]*rack{}
	for _, b := range brokers {
		if racks[b.Rack] == nil {
			racks[b.Rack] = &rack{}
		}
		s := &site{id: b.ID, rack: racks[b.Rack], fenced: b.Fenced, draining: b.Draining, replicas: b.Replicas, leaders: b.Leaders}
		p.byID[b.ID] = s
		if !b.Stopping {
			s.rack.sites++
			s.rack.replicas += s.replicas
			p.sites = append(p.sites, s)
		}
	}
	slices.SortFunc(p.sites, func(a, b *site) int { return cmp.Compare(a.id, b.id) })
	return p
}

// SetDisk says how many bytes copies may take on a broker, and how large its disk is. By default, everything fits.
func (p *Placer) SetDisk(broker int32, room, disk int64) {
	if s := p.byID[broker]; s != nil {
		s.room, s.disk = room, disk
	}
}

// Reserve subtracts a copy in progress from the room of a broker.
func (p *Placer) Reserve(broker int32, bytes int64) {
	if s := p.byID[broker]; s != nil {
		s.room -= bytes
	}
}

// Count adds partitions to the load of their brokers.
func (p *Placer) Count(partitions []Partition) {
	for _, partition := range partitions {
		for i, s := range p.sitesOf(partition.Replicas) {
			s.add(1, i == 0)
		}
	}
}

// sitesOf treats an unknown broker as down and in a rack of its own.
func (p *Placer) sitesOf(ids []int32) []*site {
	members := make([]*site, len(ids))
	for i, id := range ids {
		if p.byID[id] == nil {
			p.byID[id] = &site{id: id, rack: &rack{}, fenced: true}
		}
		members[i] = p.byID[id]
	}
	return members
}

func idsOf(sites []*site) []int32 {
	ids := make([]int32, len(sites))
	for i, s := range sites {
		ids[i] = s.id
	}
	return ids
}

func (s *site) add(n int, leads bool) {
	s.replicas += n
	s.rack.replicas += n
	if leads {
		s.leaders += n
	}
}

func (s *site) available() bool { return !s.fenced && !s.draining }

func (s *site) fits(bytes int64) bool { return s.disk == 0 || bytes <= s.room }

// isTight reports whether a copy would leave less than a tenth of the disk as room.
func (s *site) isTight(bytes int64) bool { return !s.fits(bytes + s.disk/10) }

// Brokers returns the brokers that can get replicas.
func (p *Placer) Brokers() []int32 { return idsOf(p.sites) }

// Place assigns factor replicas on distinct brokers to each new partition. The first replica is the preferred leader.
func (p *Placer) Place(partitions, factor int) [][]int32 {
	chosen := make([][]*site, partitions)
	for i := range chosen {
		chosen[i] = p.choose(factor)
	}
	p.evenLeaders(chosen)
	assignments := make([][]int32, partitions)
	for i, sites := range chosen {
		assignments[i] = idsOf(sites)
	}
	return assignments
}

// Resize returns factor replicas for a partition; there must be that many brokers. It never drops the leader. Of the
// others it drops those that are not in sync first, then those on draining brokers, and then those that share a rack.
func (p *Placer) Resize(replicas []int32, factor int, leader int32, inSync []int32) []int32 {
	members := p.sitesOf(replicas)
	for len(members) > factor {
		drop := slices.MinFunc(members, func(a, b *site) int {
			return cmp.Or(
				order(a.id == leader, b.id == leader),
				order(slices.Contains(inSync, a.id), slices.Contains(inSync, b.id)),
				order(b.draining, a.draining),
				cmp.Compare(inRack(members, b.rack), inRack(members, a.rack)),
				cmp.Compare(b.replicas, a.replicas),
			)
		})
		drop.add(-1, false)
		members = slices.DeleteFunc(members, func(s *site) bool { return s == drop })
	}
	return idsOf(p.grow(members, factor))
}

// Replace returns an active broker to take over a replica of some bytes, if there is one. It is one on which they fit, if
// possible.
func (p *Placer) Replace(replicas []int32, leaving int32, bytes int64) (id int32, fits, ok bool) {
	staying := slices.DeleteFunc(p.sitesOf(replicas), func(s *site) bool { return s.draining })
	id, fits, ok = p.Add(idsOf(staying), bytes)
	if ok {
		p.byID[leaving].add(-1, false)
	}
	return id, fits, ok
}

// Add is like Replace, for one more replica.
func (p *Placer) Add(replicas []int32, bytes int64) (id int32, fits, ok bool) {
	p.bytes = bytes
	defer func() { p.bytes = 0 }()
	members := p.sitesOf(replicas)
	s := p.best(members)
	if s == nil || !s.available() {
		return 0, false, false
	}
	for _, m := range members {
		p.together[pairOf(m, s)]++
	}
	s.add(1, false)
	fits = s.fits(bytes)
	if fits {
		s.room -= bytes
	}
	return s.id, fits, true
}

// best returns the site for one more replica of a partition, or nil if all have one.
func (p *Placer) best(members []*site) (best *site) {
	for _, s := range p.sites {
		if !slices.Contains(members, s) && (best == nil || p.compare(s, best, members) < 0) {
			best = s
		}
	}
	return best
}

func (p *Placer) grow(members []*site, factor int) []*site {
	for len(members) < factor {
		best := p.best(members)
		for _, m := range members {
			p.together[pairOf(m, best)]++
		}
		best.add(1, false)
		members = append(members, best)
	}
	return members
}

// choose picks the sites of one partition one at a time, and makes the one with the fewest leaderships the leader.
func (p *Placer) choose(factor int) []*site {
	members := p.grow(nil, factor)
	least := slices.MinFunc(members, func(a, b *site) int {
		return cmp.Or(order(a.fenced, b.fenced), order(a.draining, b.draining), cmp.Compare(a.leaders, b.leaders))
	})
	lead(members, least)
	least.leaders++
	return members
}

// compare orders sites for the next replica of a partition. It compares racks by their average load first, and then
// sites within a rack. Always choosing the least loaded site could leave one rack with too few replicas.
//
//	racks a b c of two, factor 2   by site: a1 b1, a2 b2, c1 a1   by rack: a1 b1, c1 a2, b2 c2
func (p *Placer) compare(a, b *site, members []*site) int {
	return cmp.Or(
		order(a.fenced, b.fenced),
		order(a.draining, b.draining),
		order(b.fits(p.bytes), a.fits(p.bytes)),
		cmp.Compare(inRack(members, a.rack), inRack(members, b.rack)),
		order(a.isTight(p.bytes), b.isTight(p.bytes)),
		cmp.Compare(a.rack.replicas*b.rack.sites, b.rack.replicas*a.rack.sites),
		cmp.Compare(a.replicas, b.replicas),
		cmp.Compare(p.met(a, members), p.met(b, members)),
		cmp.Compare(a.leaders, b.leaders),
		cmp.Compare(a.id, b.id),
	)
}

// order puts false before true.
func order(a, b bool) int {
	switch {
	case a == b:
		return 0
	case b:
		return -1
	}
	return 1
}

func inRack(members []*site, r *rack) (n int) {
	for _, m := range members {
		if m.rack == r {
			n++
		}
	}
	return n
}

func (p *Placer) met(s *site, members []*site) (n int) {
	for _, m := range members {
		n += p.together[pairOf(s, m)]
	}
	return n
}

func pairOf(a, b *site) [2]int32 { return [2]int32{min(a.id, b.id), max(a.id, b.id)} }

// lead moves a member to the front, which makes it the preferred leader.
func lead(members []*site, leader *site) {
	at := slices.Index(members, leader)
	members[0], members[at] = members[at], members[0]
}

// evenLeaders moves preferred leaderships, directly or along a chain of brokers, until no broker can pass one to a
// broker that has two fewer. If replica counts differ by at most one, leader counts then do too: dividing each
// leadership equally among its replicas would be balanced, and such fractions can be rounded along these chains.
func (p *Placer) evenLeaders(partitions [][]*site) {
	for {
		slices.SortStableFunc(p.sites, func(a, b *site) int { return cmp.Compare(b.leaders, a.leaders) })
		if !slices.ContainsFunc(p.sites, func(s *site) bool { return p.relieve(s, partitions) }) {
			break
		}
	}
	slices.SortFunc(p.sites, func(a, b *site) int { return cmp.Compare(a.id, b.id) })
}

// relieve moves one leadership away from a site along the shortest chain of partitions. It reports whether there was
// such a chain.
func (p *Placer) relieve(from *site, partitions [][]*site) bool {
	if from.leaders-p.sites[len(p.sites)-1].leaders < 2 {
		return false // no site has that many fewer
	}
	led := map[*site][][]*site{}
	for _, members := range partitions {
		led[members[0]] = append(led[members[0]], members)
	}
	via := map[*site][]*site{from: nil} // the partition through which a site was reached
	for queue := []*site{from}; len(queue) > 0; queue = queue[1:] {
		for _, members := range led[queue[0]] {
			for _, s := range members[1:] {
				if _, seen := via[s]; seen {
					continue
				}
				via[s] = members
				if s.leaders <= from.leaders-2 && s.available() {
					handOn(via, s)
					from.leaders--
					s.leaders++
					return true
				}
				queue = append(queue, s)
			}
		}
	}
	return false
}

// handOn moves each leadership of the chain that ends in s to the next site.
func handOn(via map[*site][]*site, s *site) {
	for via[s] != nil {
		before := via[s][0]
		lead(via[s], s)
		s = before
	}
}
