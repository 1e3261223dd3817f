package elastic

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/index"
	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/exec"
	"github.com/chronik-stream/chronik/index/indexer"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/index/message"
	"github.com/chronik-stream/chronik/index/segment"
	segmentwriter "github.com/chronik-stream/chronik/index/segment/writer"
	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/internal/testkit/indextest"
)

// now is the moment of all requests in tests.
var now = time.Date(2026, 1, 15, 12, 0, 0, 0, time.UTC)

// removedKey marks a record that is still in the index, and no longer in the log.
var removedKey = []byte("removed")

// memory is a Searcher over records in memory: one node, with everything indexed.
type memory struct {
	t       testing.TB
	topics  []*memoryTopic // by name
	failure string         // of partition 0 of every topic
	err     error          // of every search
	rebuilt []string

	forbidden string // a topic, besides "secret"
}

type memoryTopic struct {
	index.Topic
	mapping *mapping.Mapping
	records [][]mapping.Record // by partition
	chunks  []*exec.Chunk
}

// add creates a searchable topic, and distributes values over its partitions in turn, a minute apart.
func (m *memory) add(name, fields string, partitions int, values ...string) {
	m.t.Helper()
	config, err := mapping.ParseConfig(map[string]string{mapping.KeyFields: fields})
	if err != nil {
		m.t.Fatal(err)
	}
	topic := &memoryTopic{
		Topic:   index.Topic{Name: name, ID: uuid.ID{byte(len(m.topics))}, Config: config, Partitions: make([]index.Replicas, partitions)},
		mapping: mapping.NewMapping(config), records: make([][]mapping.Record, partitions),
	}
	for i, value := range values {
		p := i % partitions
		topic.records[p] = append(topic.records[p], mapping.Record{
			Offset: int64(len(topic.records[p])), Timestamp: now.Add(time.Duration(i-len(values)) * time.Minute).UnixMilli(),
			Key: fmt.Appendf(nil, "key-%d", i), Value: []byte(value), Headers: []mapping.Header{{Name: []byte("n"), Value: fmt.Append(nil, i)}},
		})
	}
	for p := range partitions {
		topic.chunks = append(topic.chunks, m.chunk(topic, int32(p)))
	}
	m.topics = append(m.topics, topic)
}

func (m *memory) chunk(topic *memoryTopic, partition int32) *exec.Chunk {
	records := topic.records[partition]
	builder, counts := topic.mapping.NewBuilder(), map[string]mapping.FieldCount{}
	var segments []*segment.Segment
	for i := range records {
		segments = append(segments, indextest.Segment(m.t, func(batch *segmentwriter.Batch) {
			if _, err := builder.AddTo(batch, &records[i], nil); err != nil {
				m.t.Fatal(err)
			}
			mapping.CountBatch(batch, counts)
		}).Segment)
	}
	return &exec.Chunk{Snapshot: indextest.Snapshot(m.t, segments, nil), Fields: counts, Info: exec.Info{
		Topic: topic.Name, Partition: partition, End: int64(len(records)), MaxTimestamp: math.MaxInt64,
	}}
}

func (m *memory) Search(ctx context.Context, r index.Request) (*index.Answer, error) {
	if m.err != nil {
		return nil, m.err
	}
	s, err := r.Raw.Parse(dsl.DefaultLimits(), cmp.Or(r.Now, now))
	if err != nil {
		return nil, err
	}
	if len(s.Options.Indices) > 0 {
		r.Topics = s.Options.Indices
	}
	topics, err := m.named(r.Topics, s.Options)
	if err != nil {
		return nil, err
	}
	a := &index.Answer{Search: s, Took: 3 * time.Millisecond, RuleIDs: map[string]string{}}
	parts, plans := []*exec.Partial{}, map[string]*exec.Plan{}
	for _, topic := range topics {
		if id := topic.Config.TimeForm(); id != "" {
			a.RuleIDs[topic.Name] = id
		}
		plan, err := exec.NewPlan(s, topic.Name, topic.mapping, exec.DefaultLimits())
		if err != nil {
			return nil, err
		}
		plans[topic.Name] = plan
		parts = append(parts, plan.Nothing())
		for p, chunk := range topic.chunks {
			shard := index.Shard{Topic: topic.Name, Partition: int32(p), Node: 1, IndexedTo: chunk.End, HighWatermark: chunk.End}
			if p == 0 && m.failure != "" {
				shard.Failure, shard.Node = m.failure, -1
			} else {
				part, err := plan.Run(ctx, chunk, nil, nil)
				if err != nil {
					return nil, err
				}
				parts = append(parts, part)
			}
			a.Shards = append(a.Shards, shard)
			a.Snapshot = append(a.Snapshot, dsl.PartitionOffset{Topic: topic.Name, Partition: int32(p), Offset: chunk.End})
		}
	}
	if s.Options.ForbidPartial && a.Partial() {
		return nil, &index.PartialError{Answer: a}
	}
	found, err := exec.Merge(ctx, s, parts...)
	if err != nil {
		return nil, err
	}
	a.Total, a.AtLeast, a.Counted = found.Tracked(s)
	a.MaxScore = found.MaxScore
	if len(found.Hits) == 0 || len(s.Sort) > 0 {
		a.MaxScore = math.NaN()
	}
	a.Aggs, err = exec.Aggregations(context.Background(), s, exec.DefaultLimits(), found)
	if err != nil {
		return nil, err
	}
	hits := found.Hits[min(s.From, len(found.Hits)):min(s.From+s.Size, len(found.Hits))]
	for i := range hits {
		hit := m.hit(s, plans[hits[i].Topic], &hits[i])
		if place := (dsl.Place{Topic: hit.Topic, ID: dsl.ID{Partition: hit.Partition, Offset: hit.Offset}}); len(s.Sort) > 0 {
			a.Next = append(slices.Clone(hit.Sort), place.String())
		}
		if bytes.Equal(hit.Key, removedKey) {
			a.Removed++
			continue
		}
		a.Hits = append(a.Hits, hit)
	}
	return a, nil
}

func (m *memory) hit(s *dsl.Search, plan *exec.Plan, found *exec.Hit) index.Hit {
	topic := m.topic(found.Topic)
	r := &topic.records[found.Partition][found.Offset]
	hit := *topic.document(found.Partition, r, s.Source)
	hit.Score = found.Score
	if len(s.Sort) > 0 {
		var err error
		hit.Sort, err = exec.SortValues(s, found)
		if err != nil {
			m.t.Fatal(err)
		}
	}
	if marker := plan.NewHighlighter(); marker != nil {
		hit.Highlight = marker.Highlight(r)
	}
	for _, f := range append(s.DocvalueFields, s.Fields...) {
		x := topic.mapping.NewExtractor(f.Field)
		x.Read(r)
		if hit.Fields == nil {
			hit.Fields = map[string][]any{}
		}
		values := x.Values(f.Field)
		for i, v := range values {
			if ms, ok := v.(int64); ok && f.Format != "" {
				values[i] = dsl.FormatDate(ms, f.Format, time.UTC)
			}
		}
		hit.Fields[f.Field] = values
	}
	return hit
}

func (topic *memoryTopic) document(partition int32, r *mapping.Record, source dsl.Source) *index.Hit {
	hit := &index.Hit{Topic: topic.Name, Partition: partition, Offset: r.Offset, Score: math.NaN(), Timestamp: r.Timestamp, Key: r.Key, Headers: r.Headers}
	if !source.Disabled {
		hit.Source = mapping.FilterSource(topic.mapping.Source(r), source.Includes, source.Excludes)
	}
	return hit
}

func (m *memory) topic(name string) *memoryTopic {
	if i := slices.IndexFunc(m.topics, func(t *memoryTopic) bool { return t.Name == name }); i >= 0 {
		return m.topics[i]
	}
	return nil
}

func (m *memory) named(patterns []string, options dsl.Options) (topics []*memoryTopic, err error) {
	if len(patterns) == 0 {
		patterns = []string{"*"}
	}
	patterns = slices.Clone(patterns)
	for i := range patterns {
		pattern := strings.Trim(patterns[i], `"`)
		patterns[i] = pattern
		if pattern == "secret" || pattern == m.forbidden {
			return nil, &dsl.Error{Type: index.Forbidden, Reason: "somebody may not read topic [secret]"}
		}
		if !strings.Contains(pattern, "*") && m.topic(pattern) == nil && !options.IgnoreUnavailable {
			return nil, &dsl.Error{Type: index.IndexNotFound, Reason: "no such index [" + pattern + "]"}
		}
	}
	for _, t := range m.topics {
		if slices.ContainsFunc(patterns, func(p string) bool { return mapping.Matches(p, t.Name) }) {
			topics = append(topics, t)
		}
	}
	return topics, nil
}

func (m *memory) Topics(_ context.Context, _ index.Principal, patterns []string, options dsl.Options) ([]index.TopicStatus, error) {
	topics, err := m.named(patterns, options)
	if err != nil {
		return nil, err
	}
	all := []index.TopicStatus{}
	for _, t := range topics {
		status := index.TopicStatus{Topic: &t.Topic, Mapping: func() *mapping.Mapping { return t.mapping }, Bytes: 1000}
		for p, chunk := range t.chunks {
			if p == 0 && m.failure != "" {
				continue
			}
			status.Docs += chunk.End
			status.Shards = append(status.Shards, index.ShardStatus{Partition: int32(p), Node: 1, Status: indexer.Status{
				IndexedTo: chunk.End, HighWatermark: chunk.End + 1, Lag: time.Second, Active: true, Chunks: 1, Docs: chunk.End, IndexBytes: 500, InputBytes: 600,
			}})
		}
		all = append(all, status)
	}
	return all, nil
}

func (m *memory) Documents(_ context.Context, _ index.Principal, name string, ids []dsl.ID, source dsl.Source, _ *budget.Meter) (map[dsl.ID]*index.Hit, error) {
	topics, err := m.named([]string{name}, dsl.Options{})
	found := map[dsl.ID]*index.Hit{}
	for _, id := range ids {
		if err == nil && int(id.Partition) < len(topics[0].records) && id.Offset < int64(len(topics[0].records[id.Partition])) {
			found[id] = topics[0].document(id.Partition, &topics[0].records[id.Partition][id.Offset], source)
		}
	}
	return found, err
}

// Preview is tested with real nodes.
func (m *memory) Preview(context.Context, index.Request, *mapping.ParseRules) (*index.Preview, error) {
	return nil, message.ErrBusy
}

func (m *memory) Rebuild(_ context.Context, _ index.Principal, topic string) error {
	_, err := m.named([]string{topic}, dsl.Options{})
	m.rebuilt = append(m.rebuilt, topic)
	return err
}
