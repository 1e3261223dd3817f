package index

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/exec"
	"github.com/chronik-stream/chronik/index/indexer"
	"github.com/chronik-stream/chronik/index/mapping"
)

const (
	// answerGrace is how long after a search's deadline the nodes' responses are still accepted. They send what they
	// have found by the deadline.
	answerGrace = 500 * time.Millisecond
	// fetchGrace is how long after the deadline reading the records of a page may take.
	fetchGrace = 2 * time.Second

	// partitionCost is the memory of a target with its replicas and its Shard. fieldCost is the memory of one mapped
	// field.
	partitionCost = 1024
	fieldCost     = 400
	// aliasCost is the memory of one alias of one topic.
	aliasCost = 80
)

// gathering is a search that this node coordinates.
type gathering struct {
	s        *Searcher
	who      Principal
	settings Settings
	raw      dsl.Raw
	search   *dsl.Search
	topics   []*Topic
	learned  map[*Topic][]mapping.Field
	mappings map[string]*mapping.Mapping // by topic, as plans
	plans    map[string]*exec.Plan
	targets  []*target            // by topic and partition
	needs    map[indexer.ID]int64 // the offsets that wait waits for; aim computes the missing ones
	timedOut bool

	part   bool // see Request
	lookup *Lookup

	unplanned int64 // the memory in use before the plans
	misfit    error // why the search fits no topic; set while it waits for new records that may change that
}

// newGathering parses a request, and determines which nodes can serve it.
func (s *Searcher) newGathering(ctx context.Context, r Request) (*gathering, error) {
	g := &gathering{s: s, who: r.Who, settings: s.settings(), raw: r.Raw, part: r.Part, lookup: r.lookup}
	g.settings.Chunk.Memory = r.Memory
	err := r.Memory.Add(r.Raw.Cost())
	if err != nil {
		return nil, err
	}
	g.search, err = r.Raw.Parse(g.settings.Request, cmp.Or(r.Now, s.o.Now()))
	if err != nil {
		return nil, err
	}
	patterns := r.Topics
	if len(g.search.Options.Indices) > 0 {
		patterns = g.search.Options.Indices
	}
	g.topics, err = s.resolve(ctx, r.Who, patterns, g.search.Options)
	if err != nil {
		return nil, err
	}
	if err := oneTopicWhereNoneIsNamed(g.search, g.topics); err != nil {
		return nil, err
	}
	for _, t := range g.topics {
		if err := r.Memory.Add(partitionCost * int64(len(t.Partitions))); err != nil {
			return nil, err
		}
	}
	g.unplanned = r.Memory.Used()
	age := maxAge
	if g.search.WaitHighWatermark {
		age = 0
	}
	s.peers.need(ctx, s.others(g.topics), age)
	// A field may have been learned just now, or an index opened.
	err = g.plan()
	if err != nil || !g.aim() || len(g.unknown()) > 0 {
		err = g.planAgain(ctx, freshAge)
		g.aim()
	}
	return g, err
}

// planAgain plans again, with learned fields that are at most age old.
func (g *gathering) planAgain(ctx context.Context, age time.Duration) error {
	g.s.peers.need(ctx, g.s.others(g.topics), age)
	g.settings.Chunk.Memory.Rewind(g.unplanned)
	return g.plan()
}

// waitAndPlan waits for the indexes. The records that they add meanwhile may have new fields, or values of new types,
// so only then is a search rejected for a field that it does not fit.
func (g *gathering) waitAndPlan(ctx context.Context) error {
	waited := g.wait(ctx)
	dynamic := slices.ContainsFunc(g.topics, func(t *Topic) bool { return len(g.plans[t.Name].DynamicFields()) > 0 })
	if waited && (dynamic || g.misfit != nil) {
		if err := g.planAgain(ctx, 0); err != nil {
			return err
		}
	}
	return g.misfit
}

// oneTopicWhereNoneIsNamed rejects offsets that could refer to more than one topic.
func oneTopicWhereNoneIsNamed(search *dsl.Search, topics []*Topic) error {
	unnamed := func(p dsl.PartitionOffset) bool { return p.Topic == "" }
	if len(topics) > 1 && (slices.ContainsFunc(search.MinOffset, unnamed) || slices.ContainsFunc(search.MaxOffset, unnamed)) {
		return refusef(dsl.IllegalArgument, "min_offset and max_offset must name the topic, as in topic:partition:offset, where %d are searched", len(topics))
	}
	return nil
}

// others lists the other nodes that are in sync for a partition of topics.
func (s *Searcher) others(topics []*Topic) (nodes []int32) {
	seen := map[int32]bool{s.o.Cluster.NodeID(): true}
	for _, t := range topics {
		for _, p := range t.Partitions {
			for _, node := range p.ISR {
				if !seen[node] {
					seen[node] = true
					nodes = append(nodes, node)
				}
			}
		}
	}
	return nodes
}

// plan validates the search against every topic. If a field has different kinds in different topics, the search need fit
// only one, and the others have no matching values.
func (g *gathering) plan() error {
	g.learned, g.mappings, g.plans = map[*Topic][]mapping.Field{}, map[string]*mapping.Mapping{}, map[string]*exec.Plan{}
	var refusal error
	for _, t := range g.topics {
		g.learned[t] = g.s.learned(t)
		if err := g.settings.Chunk.Memory.Add(fieldCost * int64(len(t.Config.Fields)+len(g.learned[t]))); err != nil {
			return err
		}
		g.mappings[t.Name] = mapping.NewMapping(t.Config).With(g.learned[t])
		plan, err := exec.NewPlan(g.search, t.Name, g.mappings[t.Name], g.settings.Chunk)
		if full := g.settings.Chunk.Memory.Err(); full != nil {
			return full
		}
		if err != nil {
			refusal = cmp.Or(refusal, err)
			continue
		}
		g.plans[t.Name] = plan
	}
	g.misfit = nil
	if refusal != nil && len(g.plans) == 0 && !g.part && !slices.ContainsFunc(g.topics, g.s.stillLearning) {
		g.misfit = refusal
		if !g.search.WaitHighWatermark && len(g.search.MinOffset) == 0 {
			return refusal
		}
	}
	for _, t := range g.topics {
		if g.plans[t.Name] != nil {
			continue
		}
		plan, err := exec.NewPartPlan(g.search, t.Name, g.mappings[t.Name], g.settings.Chunk)
		if err != nil {
			return err
		}
		g.plans[t.Name] = plan
	}
	plans := make([]*exec.Plan, len(g.topics))
	for i, t := range g.topics {
		plans[i] = g.plans[t.Name]
	}
	if g.search.Aliases == nil && slices.ContainsFunc(plans, (*exec.Plan).NeedsAliases) { // few searches do, and there may be many
		return g.planWithAliases()
	}
	return exec.CheckTypes(plans)
}

// planWithAliases plans again, with the aliases of the topics that the user may read.
func (g *gathering) planWithAliases() error {
	all, memory := g.s.aliased(g.who, "*"), g.settings.Chunk.Memory
	memory.Rewind(g.unplanned)
	if err := memory.Add(aliasCost * int64(len(all))); err != nil {
		return err
	}
	g.unplanned, g.search.Aliases = memory.Used(), map[string][]string{}
	for _, a := range all {
		g.search.Aliases[a.Topic.Name] = append(g.search.Aliases[a.Topic.Name], a.Alias)
	}
	return g.plan()
}

// stillLearning reports whether t has records whose fields are not known yet, because a partition's index is being
// built. A search that seems not to fit the fields is then incomplete rather than wrong.
func (s *Searcher) stillLearning(t *Topic) bool {
	complete := func(r replica) bool { return r.known && len(r.Missing) == 0 && r.Lag <= tolerableLag }
	for i := range t.Partitions {
		if t.Config.Dynamic && !slices.ContainsFunc(s.replicas(t, int32(i)), complete) {
			return true
		}
	}
	return false
}

// unknown lists the fields that the search names and none of its topics has.
func (g *gathering) unknown() (names []string) {
	if g.part {
		return nil
	}
	for i, t := range g.topics {
		of := g.plans[t.Name].Unknown()
		if i == 0 {
			names = of
		}
		names = slices.DeleteFunc(names, func(name string) bool { return !slices.Contains(of, name) })
	}
	return names
}

// stillUnknown reevaluates unknown after the search. The plans are older than the result, and the indexes may have
// learned a field while the search waited for them.
func (g *gathering) stillUnknown(ctx context.Context) []string {
	names := g.unknown()
	if len(names) == 0 {
		return names
	}
	g.s.peers.need(ctx, g.s.others(g.topics), 0)
	for _, t := range g.topics {
		m := mapping.NewMapping(t.Config).With(g.s.learned(t))
		names = slices.DeleteFunc(names, func(name string) bool {
			_, known := m.Field(name)
			return known || (strings.Contains(name, "*") && len(m.Expand(name)) > 0)
		})
	}
	return names
}

// aim lists the partitions to search and chooses a replica for each. It reports whether all of them have one.
func (g *gathering) aim() (all bool) {
	g.targets, all = nil, true
	for _, t := range g.topics {
		for i := range t.Partitions {
			partition := int32(i)
			if !wanted(g.search, partition, len(t.Partitions)) {
				continue
			}
			one := &target{topic: t, id: indexer.ID{Topic: t.ID, Partition: partition}, node: noNode}
			need, known := g.needs[one.id]
			if !known {
				commits := func() []indexer.Commit { return g.s.commits(t, partition) }
				need, known = needed(g.search, t.Name, partition, commits)
			}
			one.need, one.unconfirmed = need, !known
			c := choice{
				self: g.s.o.Cluster.NodeID(), id: one.id, need: one.need, preference: g.search.Options.Preference,
				latest: t.Config.Start == mapping.StartLatest,
			}
			one.replicas = c.order(g.s.replicas(t, partition))
			if !one.next() {
				one.finished = finished{Absent: true, Failure: "no replica that is in sync has an index of it"}
				all = false
			}
			g.targets = append(g.targets, one)
		}
	}
	return all
}

// wanted reports whether a search includes a partition.
func wanted(search *dsl.Search, partition int32, partitions int) bool {
	if search.Partitions != nil && !slices.Contains(search.Partitions, partition) {
		return false
	}
	belongs := func(key string) bool { return partitionOf([]byte(key), partitions) == partition }
	return len(search.Options.Routing) == 0 || slices.ContainsFunc(search.Options.Routing, belongs)
}

// replicas returns the known state of a partition's replicas.
func (s *Searcher) replicas(t *Topic, partition int32) (all []replica) {
	id := indexer.ID{Topic: t.ID, Partition: partition}
	for _, node := range t.Partitions[partition].ISR {
		r := replica{node: node, slow: s.peers.slow(node)}
		r.Status, r.known = s.status(id, node)
		all = append(all, r)
	}
	return all
}

// status returns the progress of a partition's index on a node. It is unknown if there is no such index or the node has
// not been polled.
func (s *Searcher) status(id indexer.ID, node int32) (st indexer.Status, known bool) {
	if node == s.o.Cluster.NodeID() {
		if shard := s.o.Keeper.Shard(id); shard != nil {
			return shard.Status(), true
		}
	} else if k := s.peers.of(node); k != nil {
		st, known = k.shards[id]
	}
	return st, known
}

// learned returns the fields that any node has learned for a topic.
func (s *Searcher) learned(t *Topic) (fields []mapping.Field) {
	for i := range t.Partitions {
		if shard := s.o.Keeper.Shard(indexer.ID{Topic: t.ID, Partition: int32(i)}); shard != nil {
			fields = union(fields, taught(shard))
		}
	}
	for _, node := range s.others([]*Topic{t}) {
		if k := s.peers.of(node); k != nil {
			fields = union(fields, k.learned[t.ID])
		}
	}
	return fields
}

// gather runs the search on all nodes and merges their results.
func (g *gathering) gather(ctx context.Context, deadline time.Time) (*exec.Partial, error) {
	ctx, cancel := context.WithDeadline(ctx, deadline.Add(answerGrace))
	defer cancel()
	var statistics []byte
	scores := g.needsStatistics()
	alone := scores && !slices.ContainsFunc(g.targets, func(t *target) bool {
		return t.node != g.s.o.Cluster.NodeID() || len(t.replicas) > 0
	})
	if scores && !alone {
		var err error
		statistics, err = g.statistics(ctx, deadline)
		if err != nil {
			return nil, err
		}
	}
	var decoding sync.Mutex // guards the Meter
	parts := make([]*exec.Partial, 0, len(g.plans))
	for _, plan := range g.plans {
		parts = append(parts, plan.Nothing())
	}
	err := g.s.scatter(ctx, g.targets, func(ctx context.Context, e *errand) (*reply, error) {
		q := g.question(e, deadline, false, statistics)
		q.alone = alone
		f, err := g.ask(ctx, e, q)
		if err != nil {
			return nil, err
		}
		decoding.Lock()
		defer decoding.Unlock()
		one, err := exec.DecodePartial(g.search, g.settings.Chunk, f.Found)
		return g.reply(f, func() { parts = append(parts, one) }), breaker(err)
	})
	if err != nil {
		return nil, err
	}
	g.timedOut = g.timedOut || errors.Is(ctx.Err(), context.DeadlineExceeded)
	if slices.ContainsFunc(g.targets, func(t *target) bool { return t.Absent && t.busy }) {
		return nil, ErrBusy
	}
	return exec.Merge(g.search, g.settings.Chunk, parts...)
}

// statistics gathers the term statistics that make scores consistent. It takes at most half of the time, so that a
// hanging node leaves the others time to search.
func (g *gathering) statistics(ctx context.Context, deadline time.Time) ([]byte, error) {
	left := time.Until(deadline)
	ctx, cancel := context.WithTimeout(ctx, left/2)
	defer cancel()
	all := exec.NewStatistics()
	err := g.s.scatter(ctx, g.targets, func(ctx context.Context, e *errand) (*reply, error) {
		f, err := g.ask(ctx, e, g.question(e, deadline.Add(-2*left/3), true, nil))
		if err != nil {
			return nil, err
		}
		one, err := exec.DecodeStatistics(f.Found)
		return g.reply(f, func() { all.Merge(one) }), err
	})
	g.timedOut = g.timedOut || errors.Is(ctx.Err(), context.DeadlineExceeded)
	return all.Append(nil), err
}

func (g *gathering) needsStatistics() bool {
	for _, plan := range g.plans {
		if plan.NeedsStatistics() {
			return true
		}
	}
	return false
}

func (g *gathering) question(e *errand, deadline time.Time, counting bool, statistics []byte) *question {
	q := &question{
		Now: g.search.Now.UnixNano(), Left: time.Until(deadline), Raw: g.raw, Counting: counting, Statistics: statistics, Spare: e.spare, search: g.search,
	}
	for _, t := range e.targets { // they are sorted by topic
		if n := len(q.Topics); n == 0 || q.Topics[n-1].ID != t.topic.ID {
			name := t.topic.Name
			q.Topics = append(q.Topics, topicPart{ID: t.topic.ID, Name: name, Learned: g.learned[t.topic], Aliases: g.search.Aliases[name]})
		}
		last := &q.Topics[len(q.Topics)-1]
		last.Partitions = append(last.Partitions, t.id.Partition)
	}
	return q
}

// ask runs the search for a node's targets on that node.
func (g *gathering) ask(ctx context.Context, e *errand, q *question) (*finding, error) {
	f, err := g.s.askFor(ctx, g.who.Tenant, e.node, q)
	if err != nil {
		return nil, err
	}
	if len(f.Parts) != len(e.targets) {
		return nil, errMessage
	}
	for i, t := range e.targets {
		switch p := &f.Parts[i]; {
		case p.End < t.need:
			p.fail("offsets from %d on are not indexed yet, and were waited for up to %d", p.End, t.need-1)
		case t.unconfirmed:
			p.fail("no leader has confirmed the high watermark, so records from offset %d on may be missing", p.End)
		}
	}
	return f, nil
}

// reply converts a finding for scatter. take merges the finding with the others.
func (g *gathering) reply(f *finding, take func()) *reply {
	return &reply{parts: f.Parts, keep: func() {
		take()
		g.timedOut = g.timedOut || f.TimedOut
	}}
}
