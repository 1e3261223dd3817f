package index

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/indexer"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/index/message"
	"github.com/chronik-stream/chronik/internal/base/budget"
)

// resolve returns the topics that patterns name, sorted by name. Each name or pattern adds its topics, in order, and one
// that begins with '-' removes them. A leading exclusion starts from all topics. Patterns skip topics that the user may
// not read. A name in double quotes is that of a topic, not of an alias, and
// is literal, because Kafka allows topics such as _all and -x.
func (s *Searcher) resolve(ctx context.Context, who Principal, given []string, options dsl.Options) (_ []*Topic, err error) {
	patterns, now := make([]string, len(given)), s.o.Now()
	for i, pattern := range given {
		patterns[i], err = dsl.ResolveName(pattern, now)
		if err != nil {
			return nil, err
		}
	}
	s.expect(ctx, who, patterns...)
	all := s.o.Cluster.Topics(who.Tenant)
	if len(patterns) == 0 || strings.HasPrefix(patterns[0], "-") {
		patterns = append([]string{"*"}, patterns...)
	}
	chosen := map[*Topic]bool{}
	for _, pattern := range patterns {
		if excluded, is := strings.CutPrefix(pattern, "-"); is {
			for _, t := range all {
				if t.matches(excluded) {
					delete(chosen, t)
				}
			}
			for _, t := range topicsIn(all, s.resolveAliases(who, excluded)) {
				if !strings.Contains(excluded, "*") { // as in Elasticsearch, a pattern excludes only by the names of topics
					delete(chosen, t)
				}
			}
			continue
		}
		named, err := s.named(who, all, pattern, options)
		if err != nil {
			return nil, err
		}
		for _, t := range named {
			chosen[t] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(all), func(t *Topic) bool { return !chosen[t] }), nil
}

func (t *Topic) matches(pattern string) bool {
	return mapping.Matches(pattern, t.Name) || t.Index != "" && mapping.Matches(pattern, t.Index)
}

// laggingCluster is a Cluster whose topics may be older than those of another node.
type laggingCluster interface {
	CatchUp(context.Context)
}

// expect lets this node learn of the named topics, which another node may have created a moment ago. It disregards the
// topics that the user may not read, so that the delay does not reveal which of them exist.
func (s *Searcher) expect(ctx context.Context, who Principal, patterns ...string) {
	lagging, ok := s.o.Cluster.(laggingCluster)
	if !ok {
		return
	}
	all := s.o.Cluster.Topics(who.Tenant)
	for _, pattern := range patterns {
		if pattern == "_all" || strings.HasPrefix(pattern, "-") || strings.Contains(pattern, "*") {
			continue
		}
		name := strings.Trim(pattern, `"`)
		missing := withName(all, name) == nil && !slices.ContainsFunc(all, func(t *Topic) bool { return t.matches(name) })
		if missing && len(s.resolveAliases(who, pattern)) == 0 && s.mayInclude(who, name) {
			lagging.CatchUp(ctx)
			return
		}
	}
}

func (s *Searcher) mayInclude(who Principal, topic string) bool {
	if filter, ok := s.o.Cluster.(topicFilter); ok {
		return filter.MayInclude(who, topic)
	}
	return s.o.Cluster.MayRead(who, topic)
}

// anonymous is the name of a Principal that has not authenticated.
const anonymous = "User:ANONYMOUS"

// topicFilter is a Cluster that can leave a topic out of a pattern without recording a denial.
type topicFilter interface {
	MayInclude(who Principal, topic string) bool
}

// named returns the topics that one name or pattern refers to.
func (s *Searcher) named(who Principal, all []*Topic, pattern string, options dsl.Options) (named []*Topic, err error) {
	if pattern == "_all" {
		pattern = "*"
	}
	if pattern != "*" {
		named = topicsIn(all, s.resolveAliases(who, pattern))
	}
	if !strings.Contains(pattern, "*") {
		if len(named) > 0 {
			return named, nil
		}
		t, err := s.topicOf(who, all, strings.Trim(pattern, `"`))
		if err == nil {
			return []*Topic{t}, nil
		}
		var rejection *dsl.Error
		if errors.As(err, &rejection) && rejection.Type == IndexNotFound && options.IgnoreUnavailable {
			return nil, nil
		}
		return nil, err
	}
	for _, t := range all {
		if t.matches(pattern) && s.mayInclude(who, t.Name) {
			named = append(named, t)
		}
	}
	// A forgotten password must not look like missing data. The ACLs decide, so the response does not reveal topics.
	if len(named) == 0 && who.Name == anonymous && !s.o.Cluster.MayRead(who, pattern) {
		return nil, dsl.Errorf(Forbidden, "%s may not read topics [%s]", who.Name, pattern)
	}
	if len(named) == 0 && options.ForbidNoIndices {
		return nil, dsl.Errorf(IndexNotFound, "no such index [%s]", pattern)
	}
	return named, nil
}

// topic returns the topic with that name.
func (s *Searcher) topic(ctx context.Context, who Principal, name string) (*Topic, error) {
	s.expect(ctx, who, `"`+name+`"`)
	return s.topicOf(who, s.o.Cluster.Topics(who.Tenant), name)
}

// withName returns the topic with a name among those of Cluster.Topics, or nil.
func withName(all []*Topic, name string) *Topic {
	if at, found := slices.BinarySearchFunc(all, name, func(t *Topic, name string) int { return strings.Compare(t.Name, name) }); found {
		return all[at]
	}
	return nil
}

// topicOf finds the named topic in all. A principal that may not read the topic does not learn whether it exists.
func (s *Searcher) topicOf(who Principal, all []*Topic, name string) (*Topic, error) {
	if !who.Scope.Reads(name) {
		return nil, dsl.Errorf(Forbidden, "topic [%s] is outside the scope of this API key", name)
	}
	if !s.o.Cluster.MayRead(who, name) {
		return nil, dsl.Errorf(Forbidden, "%s may not read topic [%s]", who.Name, name)
	}
	if t := withName(all, name); t != nil {
		return t, nil
	}
	if s.o.Cluster.Exists(who.Tenant, name) {
		return nil, dsl.Errorf(IndexNotFound, "no such index [%s]: the topic is not searchable, which its config search.enable=true would change", name)
	}
	for _, t := range all {
		if t.Index != "" && t.Index == name && s.mayInclude(who, t.Name) {
			return t, nil
		}
	}
	return nil, dsl.Errorf(IndexNotFound, "no such index [%s]", name)
}

// TopicStatus is the state of a topic's index, over all nodes.
type TopicStatus struct {
	Topic   *Topic
	Mapping func() *mapping.Mapping // with learned fields; it costs more than the rest, and most callers need none
	Docs    int64                   // counted once for each partition
	Bytes   int64                   // of one replica's indexes
	Shards  []ShardStatus           // every replica that is in sync and has an index, by partition
}

// ShardStatus is the index of one partition on one node.
type ShardStatus struct {
	Partition, Node int32
	indexer.Status
}

// Complete reports whether every search of this index has a complete result.
func (s *ShardStatus) Complete() bool {
	return len(s.Missing) == 0 && s.Lag <= message.TolerableLag && !s.Degraded
}

// Topics returns the status of the topics that match patterns, as in Request.Topics, and that who may read. The error
// is a *dsl.Error if a named topic does not exist or may not be read.
func (s *Searcher) Topics(ctx context.Context, who Principal, patterns []string, options dsl.Options) ([]TopicStatus, error) {
	topics, err := s.resolve(ctx, who, patterns, options)
	if err != nil {
		return nil, err
	}
	s.needStatus(ctx, topics, time.Second)
	all := make([]TopicStatus, len(topics))
	for i, t := range topics {
		all[i] = s.statusOf(t)
	}
	return all, nil
}

func (s *Searcher) statusOf(t *Topic) TopicStatus {
	st := TopicStatus{Topic: t}
	st.Mapping = sync.OnceValue(func() *mapping.Mapping { return mapping.NewMapping(t.Config).With(s.learned(t)) })
	for partition := range int32(len(t.Partitions)) {
		var docs, bytes int64
		for _, r := range s.replicas(t, partition) {
			if r.known {
				st.Shards = append(st.Shards, ShardStatus{partition, r.node, r.Status})
				docs, bytes = max(docs, r.Docs), max(bytes, r.IndexBytes)
			}
		}
		st.Docs, st.Bytes = st.Docs+docs, st.Bytes+bytes
	}
	return st
}

// Documents reads records from the logs, each batch once. The result lacks those that do not exist, and is charged to memory.
func (s *Searcher) Documents(
	ctx context.Context, who Principal, topic string, ids []dsl.ID, source dsl.Source, memory *budget.Meter,
) (map[dsl.ID]*Hit, error) {
	t, err := s.topic(ctx, who, topic)
	if err != nil {
		return nil, err
	}
	if err := s.admit(who); err != nil {
		return nil, err
	}
	var places []place
	last := map[int32]int64{}
	for _, id := range ids {
		if id.Partition >= 0 && int(id.Partition) < len(t.Partitions) && id.Offset >= 0 {
			places = append(places, place{indexer.ID{Topic: t.ID, Partition: id.Partition}, id.Offset})
			last[id.Partition] = max(last[id.Partition], id.Offset)
		}
	}
	var targets []*target
	for partition, offset := range last {
		from := &target{topic: t, id: indexer.ID{Topic: t.ID, Partition: partition}}
		for _, node := range s.readers(t, partition, offset) {
			from.replicas = append(from.replicas, replica{node: node})
		}
		if !from.next() {
			from.PartitionResult = message.PartitionResult{Absent: true, Failure: "no replica of the partition is up"}
			return nil, &PartialError{&Answer{Shards: []Shard{from.shard()}}}
		}
		targets = append(targets, from)
	}
	found, m, settings, size := map[dsl.ID]*Hit{}, mapping.NewMapping(t.Config), s.o.Settings(), 0
	err = s.fetch(ctx, targets, places, !source.Disabled, func(p place, r *mapping.Record) error {
		id := dsl.ID{Partition: p.Partition, Offset: p.Offset}
		if found[id] != nil {
			return nil
		}
		if err := memory.Add(sourceCost(r)); err != nil {
			return err
		}
		h := newHit(t.Name, p.Partition, r, math.NaN())
		h.Source, h.Wrapped = sourceOf(m, r, source)
		memory.Sub(sourceCost(r))
		found[id] = h
		size += h.size()
		if len(found) > 1 && size > settings.AnswerBytes {
			return tooManyBytes(settings)
		}
		return memory.Add(int64(hitCost + h.size()))
	})
	if at := slices.IndexFunc(targets, func(t *target) bool { return t.unread }); err == nil && at >= 0 {
		err = &PartialError{&Answer{Shards: []Shard{targets[at].shard()}}}
	}
	return found, err
}

// readers returns the nodes to ask for a record: this one if it knows that the record is committed, and then the leader,
// which knows that first.
func (s *Searcher) readers(t *Topic, partition int32, offset int64) (nodes []int32) {
	self, p := s.o.Cluster.NodeID(), t.Partitions[partition]
	local, known := s.o.Local.Status(indexer.ID{Topic: t.ID, Partition: partition})
	if slices.Contains(p.ISR, self) && known && local.HighWatermark > offset {
		nodes = append(nodes, self)
	}
	if p.Leader != noNode {
		nodes = append(nodes, p.Leader)
	}
	return append(nodes, p.ISR...)
}

// Rebuild rebuilds the indexes of a topic on all nodes.
func (s *Searcher) Rebuild(ctx context.Context, who Principal, topic string) error {
	t, err := s.topic(ctx, who, topic)
	if err != nil {
		return err
	}
	var errs []error
	for _, node := range append(s.others([]*Topic{t}), s.o.Cluster.NodeID()) {
		if _, err := send[message.Empty](ctx, s, node, &message.RebuildRequest{Topic: t.ID}); err != nil {
			errs = append(errs, fmt.Errorf("node %d: %w", node, err))
		}
	}
	return errors.Join(errs...)
}
