package index

import (
	"slices"
	"time"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/exec"
	"github.com/chronik-stream/chronik/index/mapping"
)

// Answer is the result of a search.
type Answer struct {
	Search *dsl.Search // the request
	Took   time.Duration
	// TimedOut means that the search ran out of time before it covered everything. Some shards are then incomplete too.
	TimedOut bool

	Total    int64
	AtLeast  bool    // there may be more
	Counted  bool    // false: the request asked for no total
	MaxScore float64 // NaN: none
	Hits     []Hit
	Aggs     []exec.AggResult
	TopHits  map[*exec.TopHits][]Hit // the records of those among Aggs
	Unknown  []string                // fields in the search that no topic has, because they are not searchable or are misspelled
	Warnings []string                // about topics that may lack records or schemas, although the search has covered them
	// Hints are warnings about what a search leaves out by design. They are shown to users, but fail no alert.
	Hints []string

	// Next is the search_after of the following page: the sort values and the position of this page's last hit, even if
	// its record is gone. It is nil without a sort order, and after the last hit.
	Next []any
	// Removed counts the hits that the page lacks, because retention or compaction has removed their records.
	Removed int

	// Versioned means that a topic has documents which can be replaced, so that a search with history may find more.
	Versioned bool

	Shards   []Shard               // one for each partition that was asked for, by topic and partition
	TopicIDs map[string]string     // by name; offsets belong to an id, because a topic can be deleted and created again
	Snapshot []dsl.PartitionOffset // sent back as max_offset, it lets later pages see the same records
	// RuleIDs identify how topics read their records, by name, unless that is as JSON. With other rules, the same records have other
	// fields and times, so a later page would skip or repeat hits.
	RuleIDs map[string]string

	gone []dsl.ID // hits of the page whose records were no longer in the log
}

// Partial reports whether the result is incomplete.
func (a *Answer) Partial() bool {
	return a.TimedOut || slices.ContainsFunc(a.Shards, func(s Shard) bool { return s.Failure != "" })
}

// Hit is a record that was found.
type Hit struct {
	Topic     string
	Partition int32
	Offset    int64
	Score     float64 // NaN: none
	Sort      []any   // nil where the search does not sort
	Timestamp int64   // ms since 1970, or mapping.NoTimestamp
	Key       []byte
	// Identified means that it was written with an _id, which is Key.
	Identified bool
	Headers    []mapping.Header
	Source     []byte           // a JSON object, filtered as asked; nil if it was not asked for
	Fields     map[string][]any // of fields and docvalue_fields
	Highlight  map[string][]string
	Ignored    []string // fields with values that were not indexed, because they do not fit the field's type
	Undecoded  string   // why the key or value was not decoded with the schema that it names
	// Wrapped is the kind of value that Source has wrapped in an object: text, binary, json or tombstone. It is empty if the
	// value is a JSON object.
	Wrapped string

	// These are set only by a Lookup or a Preview, and Value only with Whole.
	Tombstone bool
	Value     []byte

	idHeader []byte
}

// newHit returns a Hit with what r has besides its value. It keeps no reference to r, which may be a part of a peer's whole message.
func newHit(topic string, partition int32, r *mapping.Record, score float64) *Hit {
	kept := (&mapping.Record{Key: r.Key, Headers: r.Headers}).Clone()
	idHeader, identified := kept.IDHeader()
	return &Hit{
		Topic: topic, Partition: partition, Offset: r.Offset, Score: score, Timestamp: r.Timestamp, Undecoded: r.Undecoded,
		Key: kept.Key, Identified: identified, idHeader: idHeader, Headers: slices.DeleteFunc(kept.Headers, mapping.Header.IsID),
	}
}

// Position returns the partition and the offset.
func (h *Hit) Position() dsl.ID { return dsl.ID{Partition: h.Partition, Offset: h.Offset} }

// ID returns the _id of the hit.
func (h *Hit) ID() string {
	if h.Identified {
		return mapping.KeyText(h.Key)
	}
	return h.Position().String()
}

// Shard describes one partition's contribution to a result.
type Shard struct {
	Topic         string
	Partition     int32
	Node          int32 // the node that responded for it; -1: none
	IndexedTo     int64
	HighWatermark int64
	Lag           time.Duration
	Skipped       bool   // nothing there could match
	Failure       string // why it is missing or incomplete; empty if it is complete
}
