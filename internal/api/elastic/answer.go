package elastic

import (
	"maps"
	"slices"
	"strconv"
	"sync/atomic"

	"github.com/chronik-stream/chronik/index"
	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/mapping"
)

const (
	clusterName = "chronik"
	// emulatedVersion is the Elasticsearch version that is reported to clients.
	emulatedVersion = "8.19.0"
)

// quota is the room that is left in a response. The searches of one _msearch share it.
type quota struct{ left atomic.Int64 }

func newQuota(n int64) *quota {
	q := &quota{}
	q.left.Store(n)
	return q
}

func (q *quota) take(n int64) bool {
	if q.left.Add(-n) < 0 {
		q.left.Add(n)
		return false
	}
	return true
}

func nodeName(node int32) string { return strconv.Itoa(int(node)) }

// answer writes a search response. It fails if the response exceeds its size limit.
func (w *writer) answer(a *index.Answer, room *quota, status int) bool {
	w.open('{')
	return w.answerMembers(a, room, status)
}

// answerMembers is like answer, for an object that is already open.
func (w *writer) answerMembers(a *index.Answer, room *quota, status int) bool {
	w.key("took").int(a.Took.Milliseconds())
	w.key("timed_out").bool(a.TimedOut)
	w.shards(a.Shards)
	w.key("hits").open('{')
	w.total(a)
	w.key("max_score").float(a.MaxScore)
	w.key("hits").open('[')
	written, size := 0, 0
	for i := range a.Hits {
		const metadata = 200 // of a typical hit
		size += len(a.Hits[i].Source) + metadata
	}
	if w.fits(size) { // growing by steps would copy the response several times
		w.buf = slices.Grow(w.buf, size)
	}
	for i := range a.Hits {
		w.hit(&a.Hits[i], a.Search)
		if w.memory.Err() != nil || !room.take(int64(len(w.buf)-written)) {
			return false
		}
		written = len(w.buf)
	}
	w.close(']')
	w.close('}')
	if len(a.Aggs) > 0 {
		w.key("aggregations")
		w.aggregations(a.Aggs, a)
	}
	w.chronik(a)
	if status != 0 {
		w.key("status").int(int64(status))
	}
	w.close('}')
	return w.memory.Err() == nil && room.take(int64(len(w.buf)-written))
}

func (w *writer) total(a *index.Answer) {
	switch {
	case a.Search.Options.TotalHitsAsInt && !a.Counted:
		w.key("total").int(-1)
	case !a.Counted:
	case a.Search.Options.TotalHitsAsInt:
		w.key("total").int(a.Total)
	default:
		relation := "eq"
		if a.AtLeast {
			relation = "gte"
		}
		w.key("total").open('{')
		w.key("value").int(a.Total)
		w.key("relation").string(relation)
		w.close('}')
	}
}

func (w *writer) hit(h *index.Hit, s *dsl.Search) {
	w.open('{')
	w.key("_index").string(h.Topic)
	w.key("_id").string(h.ID())
	if s.Version {
		w.key("_version").int(1) // a record never changes
	}
	if len(h.Ignored) > 0 {
		w.key("_ignored").open('[')
		for _, name := range h.Ignored {
			w.string(name)
		}
		w.close(']')
	}
	w.key("_score").float(h.Score)
	w.record(h)
	if len(h.Highlight) > 0 {
		w.key("highlight").marshal(h.Highlight)
	}
	if h.Sort != nil {
		w.key("sort").list(h.Sort)
	}
	w.close('}')
}

// record writes a record's _source, and its Kafka metadata as fields.
func (w *writer) record(h *index.Hit) {
	if h.Source != nil {
		w.key("_source").raw(h.Source)
	}
	w.key("fields").open('{')
	own := func(name string, write func()) {
		if _, asked := h.Fields[name]; !asked { // otherwise it is already there in the client's format
			w.key(name).open('[')
			write()
			w.close(']')
		}
	}
	own("_partition", func() { w.int(int64(h.Partition)) })
	own("_offset", func() { w.int(h.Offset) })
	if h.Timestamp != mapping.NoTimestamp {
		own("_timestamp", func() { w.int(h.Timestamp) })
	}
	if h.Key != nil {
		own("_key", func() { w.string(mapping.KeyText(h.Key)) })
	}
	if h.Undecoded != "" {
		own("_undecoded", func() { w.string(h.Undecoded) })
	}
	if h.Wrapped != "" {
		own("_wrapped", func() { w.string(h.Wrapped) })
	}
	if len(h.Headers) > 0 {
		own("_headers", func() { w.headers(h.Headers) })
	}
	for _, name := range slices.Sorted(maps.Keys(h.Fields)) {
		w.key(name).list(h.Fields[name])
	}
	w.close('}')
}

func (w *writer) headers(headers []mapping.Header) {
	for _, header := range headers {
		w.open('{')
		w.key("name").string(string(header.Name))
		w.key("value")
		if header.Value == nil {
			w.null()
		} else {
			w.string(mapping.KeyText(header.Value))
		}
		w.close('}')
	}
}

func (w *writer) list(values []any) {
	w.open('[')
	for _, v := range values {
		w.any(v)
	}
	w.close(']')
}

// shards writes the status of the partitions in _shards, where Elasticsearch's clients look for failures.
func (w *writer) shards(shards []index.Shard) {
	skipped, failed := 0, 0
	for _, s := range shards {
		if s.Skipped {
			skipped++
		}
		if s.Failure != "" {
			failed++
		}
	}
	w.key("_shards").open('{')
	w.key("total").int(int64(len(shards)))
	w.key("successful").int(int64(len(shards) - failed)) // includes the skipped ones
	w.key("skipped").int(int64(skipped))
	w.key("failed").int(int64(failed))
	if failed > 0 {
		w.key("failures")
		w.failures(shards)
	}
	w.close('}')
}

func (w *writer) failures(shards []index.Shard) {
	w.open('[')
	for _, s := range shards {
		if s.Failure == "" {
			continue
		}
		w.open('{')
		w.key("shard").int(int64(s.Partition))
		w.key("index").string(s.Topic)
		w.node(s.Node)
		w.key("reason").open('{')
		w.key("type").string("partition_incomplete_exception")
		w.key("reason").string(s.Failure)
		w.close('}')
		w.close('}')
	}
	w.close(']')
}

func (w *writer) node(node int32) {
	w.key("node")
	if node < 0 {
		w.null()
		return
	}
	w.string(nodeName(node))
}

// chronik writes the indexing progress of each partition, and the snapshot for later pages.
func (w *writer) chronik(a *index.Answer) {
	w.key("_chronik").open('{')
	w.key("partial").bool(a.Partial())
	w.key("partitions").open('[')
	for _, s := range a.Shards {
		w.open('{')
		w.key("topic").string(s.Topic)
		w.key("partition").int(int64(s.Partition))
		w.node(s.Node)
		w.key("indexed_to").int(s.IndexedTo)
		w.key("high_watermark").int(s.HighWatermark)
		w.key("lag").int(max(0, s.HighWatermark-s.IndexedTo))
		w.key("lag_ms").int(s.Lag.Milliseconds())
		w.close('}')
	}
	w.close(']')
	w.key("snapshot")
	w.snapshot(a.Snapshot)
	if len(a.TopicIDs) > 0 {
		w.key("topic_ids").marshal(a.TopicIDs)
	}
	if len(a.RuleIDs) > 0 {
		w.key("rule_ids").marshal(a.RuleIDs)
	}
	if a.Versioned {
		w.key("versioned").bool(true)
	}
	if a.Removed > 0 && a.Next != nil { // the page is short, but may not be the last
		w.key("removed").int(int64(a.Removed))
		w.key("search_after").list(a.Next)
	}
	if a.Search != nil && a.Search.Reading != "" {
		w.key("reading").string(a.Search.Reading)
	}
	if warnings := slices.Concat(a.Warnings, a.Hints); len(warnings) > 0 {
		w.key("warnings").marshal(warnings)
	}
	if len(a.Unknown) > 0 { // no record has these fields, so they are misspelled or not searchable
		w.key("unknown_fields").open('[')
		for _, name := range a.Unknown {
			w.string(name)
		}
		w.close(']')
	}
	w.close('}')
}

// snapshot writes offsets as max_offset takes them: {topic: {partition: offset}}.
func (w *writer) snapshot(offsets []dsl.PartitionOffset) {
	w.open('{')
	for i, o := range offsets {
		if i == 0 || o.Topic != offsets[i-1].Topic {
			w.key(o.Topic).open('{')
		}
		w.key(strconv.Itoa(int(o.Partition))).int(o.Offset)
		if i == len(offsets)-1 || o.Topic != offsets[i+1].Topic {
			w.close('}')
		}
	}
	w.close('}')
}
