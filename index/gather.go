package index

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/exec"
	"github.com/chronik-stream/chronik/index/indexer"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/index/message"
)

const (
	// aggregationGrace is how long after the deadline merging the aggregations, and reading the records of their hits, may take.
	aggregationGrace = 900 * time.Millisecond
	// fetchGrace is how long after the deadline reading the records of a page may take.
	fetchGrace = 2 * time.Second

	// partitionCost is the memory of a target with its replicas and its Shard. fieldCost is the memory of one mapped
	// field.
	partitionCost = 1024
	fieldCost     = 400
	// aliasCost is the memory of one alias of one topic.
	aliasCost = 80
)

// distributedSearch is a search that this node coordinates.
type distributedSearch struct {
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
	needs    map[indexer.ID]int64 // the offsets that wait waits for; chooseReplicas computes the missing ones
	caughtUp bool                 // the replicas have just reported all those offsets, so there is nothing to wait for
	timedOut bool

	part   bool // see Request
	lookup *Lookup

	unplanned int64 // the memory in use before the plans
	mismatch  error // why the search fits no topic; set while it waits for new records that may change that
}

// newDistributedSearch parses a request, and determines which nodes can serve it.
func (s *Searcher) newDistributedSearch(ctx context.Context, r Request) (*distributedSearch, error) {
	d := &distributedSearch{s: s, who: r.Who, settings: s.o.Settings(), raw: r.Raw, part: r.Part, lookup: r.lookup}
	d.settings.Chunk.Memory = r.Memory
	err := r.Memory.Add(r.Raw.Cost())
	if err != nil {
		return nil, err
	}
	d.search, err = r.Raw.Parse(d.settings.Request, cmp.Or(r.Now, s.o.Now()))
	if err != nil {
		return nil, err
	}
	patterns := r.Topics
	if len(d.search.Options.Indices) > 0 {
		patterns = d.search.Options.Indices
	}
	d.topics, err = s.resolve(ctx, r.Who, patterns, d.search.Options)
	if err != nil {
		return nil, err
	}
	if err := oneTopicWhereNoneIsNamed(d.search, d.topics); err != nil {
		return nil, err
	}
	for _, t := range d.topics {
		if err := r.Memory.Add(partitionCost * int64(len(t.Partitions))); err != nil {
			return nil, err
		}
	}
	d.unplanned = r.Memory.Used()
	age := maxAge
	if d.search.WaitHighWatermark {
		age = 0
	}
	s.needStatus(ctx, d.topics, age)
	all := d.chooseReplicas() // first, so that the plans have the fields of all that those replicas have indexed
	err = d.plan()
	if err == nil && all && len(d.unknown()) == 0 {
		d.caughtUp = age == 0 && !slices.ContainsFunc(d.targets, func(t *target) bool { return t.unconfirmed || t.behind })
		return d, nil
	}
	err = d.planAgain(ctx, freshAge) // a field may have been learned just now, or an index opened
	d.chooseReplicas()
	return d, err
}

// planAgain plans again, with learned fields that are at most age old.
func (d *distributedSearch) planAgain(ctx context.Context, age time.Duration) error {
	d.s.needStatus(ctx, d.topics, age)
	d.settings.Chunk.Memory.Rewind(d.unplanned)
	return d.plan()
}

// waitAndPlan waits for the indexes. The records that they add meanwhile may have new fields, or values of new types,
// so only then is a search rejected for a field that it does not fit.
func (d *distributedSearch) waitAndPlan(ctx context.Context) error {
	waited := d.wait(ctx)
	dynamic := slices.ContainsFunc(d.topics, func(t *Topic) bool { return len(d.plans[t.Name].DynamicFields()) > 0 })
	if waited && (dynamic || d.mismatch != nil) {
		if err := d.planAgain(ctx, 0); err != nil {
			return err
		}
	}
	return d.mismatch
}

// oneTopicWhereNoneIsNamed rejects offsets that could refer to more than one topic.
func oneTopicWhereNoneIsNamed(search *dsl.Search, topics []*Topic) error {
	unnamed := func(p dsl.PartitionOffset) bool { return p.Topic == "" }
	if len(topics) > 1 && (slices.ContainsFunc(search.MinOffset, unnamed) || slices.ContainsFunc(search.MaxOffset, unnamed)) {
		return dsl.Errorf(dsl.IllegalArgument, "min_offset and max_offset must name the topic, as in topic:partition:offset, where %d are searched", len(topics))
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
func (d *distributedSearch) plan() error {
	d.learned, d.mappings, d.plans = map[*Topic][]mapping.Field{}, map[string]*mapping.Mapping{}, map[string]*exec.Plan{}
	var rejection error
	var m *mapping.Mapping
	for _, t := range d.topics {
		d.learned[t] = d.s.learned(t)
		if err := d.settings.Chunk.Memory.Add(fieldCost * int64(len(t.Config.Fields)+len(d.learned[t]))); err != nil {
			return err
		}
		m = m.Reuse(t.Config, d.learned[t])
		d.mappings[t.Name] = m
		plan, err := exec.NewPlan(d.search, t.Name, m, d.settings.Chunk)
		if full := d.settings.Chunk.Memory.Err(); full != nil {
			return full
		}
		if err != nil {
			rejection = cmp.Or(rejection, err)
			continue
		}
		d.plans[t.Name] = plan
	}
	d.mismatch = nil
	if rejection != nil && len(d.plans) == 0 && !d.part && !slices.ContainsFunc(d.topics, d.s.stillLearning) {
		d.mismatch = rejection
		if !d.search.WaitHighWatermark && len(d.search.MinOffset) == 0 {
			return rejection
		}
	}
	for _, t := range d.topics {
		if d.plans[t.Name] != nil {
			continue
		}
		plan, err := exec.NewPartPlan(d.search, t.Name, d.mappings[t.Name], d.settings.Chunk)
		if err != nil {
			return err
		}
		d.plans[t.Name] = plan
	}
	plans := make([]*exec.Plan, len(d.topics))
	for i, t := range d.topics {
		plans[i] = d.plans[t.Name]
	}
	if d.search.Aliases == nil && slices.ContainsFunc(plans, (*exec.Plan).NeedsAliases) { // few searches do, and there may be many
		return d.planWithAliases()
	}
	return exec.CheckTypes(plans)
}

// planWithAliases plans again, with the aliases of the topics that the user may read.
func (d *distributedSearch) planWithAliases() error {
	all, memory := d.s.resolveAliases(d.who, "*"), d.settings.Chunk.Memory
	memory.Rewind(d.unplanned)
	if err := memory.Add(aliasCost * int64(len(all))); err != nil {
		return err
	}
	d.unplanned, d.search.Aliases = memory.Used(), map[string][]string{}
	for _, a := range all {
		d.search.Aliases[a.Topic.Name] = append(d.search.Aliases[a.Topic.Name], a.Alias)
	}
	return d.plan()
}

// stillLearning reports whether t has records whose fields are not known yet, because a partition's index is being
// built. A search that seems not to fit the fields is then incomplete rather than wrong.
func (s *Searcher) stillLearning(t *Topic) bool {
	complete := func(r replica) bool { return r.known && len(r.Missing) == 0 && r.Lag <= message.TolerableLag }
	for i := range t.Partitions {
		if t.Config.Dynamic && !slices.ContainsFunc(s.replicas(t, int32(i)), complete) {
			return true
		}
	}
	return false
}

// unknown lists the fields that the search names and none of its topics has.
func (d *distributedSearch) unknown() (names []string) {
	if d.part {
		return nil
	}
	for i := 0; i < len(d.topics) && (i == 0 || len(names) > 0); i++ {
		of := d.plans[d.topics[i].Name].Unknown()
		if i == 0 {
			names = of
		}
		names = slices.DeleteFunc(names, func(name string) bool { return !slices.Contains(of, name) })
	}
	return names
}

// stillUnknown reevaluates unknown after the search. The plans are older than the result, and the indexes may have
// learned a field while the search waited for them.
func (d *distributedSearch) stillUnknown(ctx context.Context) []string {
	names := d.unknown()
	if len(names) == 0 {
		return names
	}
	d.s.needStatus(ctx, d.topics, 0)
	for _, t := range d.topics {
		m := mapping.NewMapping(t.Config).With(d.s.learned(t))
		names = slices.DeleteFunc(names, func(name string) bool {
			_, known := m.Field(name)
			return known || (strings.Contains(name, "*") && len(m.Expand(name)) > 0)
		})
	}
	return names
}

// chooseReplicas lists the partitions to search and chooses a replica for each. It reports whether all of them have one.
func (d *distributedSearch) chooseReplicas() (all bool) {
	d.targets, all = nil, true
	for _, t := range d.topics {
		for i := range t.Partitions {
			partition := int32(i)
			if !wanted(d.search, partition, len(t.Partitions)) {
				continue
			}
			one := &target{topic: t, id: indexer.ID{Topic: t.ID, Partition: partition}, node: noNode}
			need, known := d.needs[one.id]
			if !known {
				commits := func() []indexer.Commit { return d.s.commits(t, partition) }
				need, known = needed(d.search, t.Name, partition, commits)
			}
			one.need, one.unconfirmed = need, !known
			c := choice{
				self: d.s.o.Cluster.NodeID(), id: one.id, need: one.need, preference: d.search.Options.Preference,
				tiered: t.Tiered, latest: t.Config.Start == mapping.StartLatest,
			}
			one.replicas = c.order(d.s.replicas(t, partition))
			one.behind = len(one.replicas) == 0 || !one.replicas[0].has(need)
			if !one.next() {
				one.PartitionResult = message.PartitionResult{Absent: true, Failure: d.s.whyNoReplica(t, partition)}
				all = false
			}
			d.targets = append(d.targets, one)
		}
	}
	return all
}

// whyNoReplica explains that no replica of a partition is known to have an index.
func (s *Searcher) whyNoReplica(t *Topic, partition int32) string {
	for _, node := range t.Partitions[partition].ISR {
		if k := s.peers.of(node, t.ID); k != nil && k.err != nil {
			return fmt.Sprintf("node %d has not reported its indexes: %v", node, k.err)
		}
	}
	return "no replica that is in sync has an index of it"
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
		return s.o.Local.Status(id)
	}
	if k := s.peers.of(node, id.Topic); k != nil {
		st, known = k.shards[id]
	}
	return st, known
}

// learned returns the fields that any node has learned for a topic.
func (s *Searcher) learned(t *Topic) (fields []mapping.Field) {
	for i := range t.Partitions {
		fields = message.UnionFields(fields, s.o.Local.Learned(indexer.ID{Topic: t.ID, Partition: int32(i)}))
	}
	for _, node := range s.others([]*Topic{t}) {
		if k := s.peers.of(node, t.ID); k != nil {
			fields = message.UnionFields(fields, k.learned[t.ID])
		}
	}
	return fields
}

// gather runs the search on all nodes and merges their results.
func (d *distributedSearch) gather(ctx context.Context, deadline time.Time) (*exec.Partial, error) {
	merging, cancel := context.WithDeadline(ctx, deadline.Add(aggregationGrace))
	defer cancel()
	ctx, cancel = context.WithDeadline(ctx, deadline.Add(message.ResponseGrace))
	defer cancel()
	var statistics []byte
	scores := d.needsStatistics()
	alone := scores && !slices.ContainsFunc(d.targets, func(t *target) bool {
		return t.node != d.s.o.Cluster.NodeID() || len(t.replicas) > 0
	})
	if scores && !alone {
		var err error
		statistics, err = d.statistics(ctx, deadline)
		if err != nil {
			return nil, err
		}
	}
	var decoding sync.Mutex // guards the Meter
	parts := make([]*exec.Partial, 0, len(d.plans))
	for _, plan := range d.plans {
		parts = append(parts, plan.Nothing())
	}
	err := d.s.scatter(ctx, d.targets, d.progressRequest(), func(ctx context.Context, e *nodeRequest) (*reply, error) {
		q := d.newRequest(e, deadline, false, statistics)
		q.OnlyNode = alone
		f, err := d.send(ctx, e, q)
		if err != nil {
			return nil, err
		}
		decoding.Lock()
		defer decoding.Unlock()
		one, err := exec.DecodePartial(ctx, d.search, d.settings.Chunk, f.Found)
		return d.reply(f, func() { parts = append(parts, one) }), message.Breaker(err)
	})
	if err != nil {
		return nil, err
	}
	d.timedOut = d.timedOut || errors.Is(ctx.Err(), context.DeadlineExceeded)
	if slices.ContainsFunc(d.targets, func(t *target) bool { return t.Absent && t.busy }) {
		return nil, message.ErrBusy
	}
	found, err := exec.Merge(merging, d.search, parts...)
	if err != nil {
		d.aggregationsTimedOut()
	}
	return found, nil
}

// aggregationsTimedOut marks all partitions as timed out, because the aggregations are empty.
func (d *distributedSearch) aggregationsTimedOut() {
	d.timedOut = true
	for _, t := range d.targets {
		t.Fail("the time was up while the aggregations were merged")
	}
}

// statistics gathers the term statistics that make scores consistent. It takes at most half of the time, so that a
// hanging node leaves the others time to search.
func (d *distributedSearch) statistics(ctx context.Context, deadline time.Time) ([]byte, error) {
	left := time.Until(deadline)
	ctx, cancel := context.WithTimeout(ctx, left/2)
	defer cancel()
	all := exec.NewStatistics()
	err := d.s.scatter(ctx, d.targets, d.progressRequest(), func(ctx context.Context, e *nodeRequest) (*reply, error) {
		f, err := d.send(ctx, e, d.newRequest(e, deadline.Add(-2*left/3), true, nil))
		if err != nil {
			return nil, err
		}
		one, err := exec.DecodeStatistics(f.Found)
		return d.reply(f, func() { all.Merge(one) }), err
	})
	d.timedOut = d.timedOut || errors.Is(ctx.Err(), context.DeadlineExceeded)
	return all.Append(nil), err
}

func (d *distributedSearch) needsStatistics() bool {
	for _, plan := range d.plans {
		if plan.NeedsStatistics() {
			return true
		}
	}
	return false
}

func (d *distributedSearch) newRequest(e *nodeRequest, deadline time.Time, counting bool, statistics []byte) *message.SearchRequest {
	q := &message.SearchRequest{
		Now: d.search.Now.UnixNano(), Left: time.Until(deadline), Raw: d.raw, Counting: counting, Statistics: statistics, Hedge: e.hedge, Parsed: d.search,
		AllTerms: d.settings.Chunk.AllTerms, Candidates: d.settings.Chunk.Candidates,
	}
	for _, t := range e.targets { // they are sorted by topic
		if n := len(q.Topics); n == 0 || q.Topics[n-1].ID != t.topic.ID {
			name := t.topic.Name
			q.Topics = append(q.Topics, message.TopicPartitions{ID: t.topic.ID, Name: name, Learned: d.learned[t.topic], Aliases: d.search.Aliases[name]})
		}
		last := &q.Topics[len(q.Topics)-1]
		last.Partitions = append(last.Partitions, t.id.Partition)
	}
	return q
}

func (d *distributedSearch) progressRequest() *message.ProgressRequest {
	return &message.ProgressRequest{Now: d.search.Now.UnixNano()}
}

// send runs the search for a node's targets on that node.
func (d *distributedSearch) send(ctx context.Context, e *nodeRequest, q *message.SearchRequest) (*message.SearchResponse, error) {
	f, err := d.s.sendSearch(ctx, d.who.Tenant, e.node, q)
	if err != nil {
		return nil, err
	}
	if len(f.Parts) != len(e.targets) {
		return nil, message.ErrInvalid
	}
	for i, t := range e.targets {
		switch p := &f.Parts[i]; {
		case p.End < t.need:
			p.Fail("offsets from %d on are not indexed yet, and were waited for up to %d", p.End, t.need-1)
		case t.unconfirmed:
			p.Fail("no leader has confirmed the high watermark, so records from offset %d on may be missing", p.End)
		}
	}
	return f, nil
}

// reply converts a response for scatter. take merges it with the others.
func (d *distributedSearch) reply(f *message.SearchResponse, take func()) *reply {
	return &reply{parts: f.Parts, keep: func() {
		take()
		d.timedOut = d.timedOut || f.TimedOut
	}}
}
