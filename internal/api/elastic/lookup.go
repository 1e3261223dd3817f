package elastic

import (
	"context"
	"encoding/hex"
	"math"
	"net/http"
	"strconv"
	"time"

	"github.com/chronik-stream/chronik/index"
	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/internal/base/recordjson"
)

// keySearcher is a Searcher that can look up keys.
type keySearcher interface {
	Lookup(ctx context.Context, l index.Lookup, keys ...[]byte) []index.Found
	// LookupTyped is Lookup for a key as a person types it.
	LookupTyped(ctx context.Context, l index.Lookup, key []byte) index.Found
	// Compaction reports whether a topic is compacted, with its max.compaction.lag.ms and delete.retention.ms.
	Compaction(tenant, topic string) (compacts bool, maxLag, deleteRetention time.Duration)
	// Warnings says why topics may lack records that they are meant to have.
	Warnings(ctx context.Context, tenant string, topics ...string) []string
	// IgnoresSchemas reports whether keys may have a schema that the topic's index does not apply.
	IgnoresSchemas(tenant, topic string) bool
	// MayHaveIDs reports whether a topic may have documents that were written with an _id.
	MayHaveIDs(tenant, topic string) bool
	// OneTopic returns the topic that an alias or the name of an index stands for, or else the name itself.
	OneTopic(ctx context.Context, who index.Principal, name string) (string, error)
	// Exists reports whether a tenant has a topic with this name.
	Exists(tenant, topic string) bool
}

// resolveTopic lets a route of Chronik's own take an alias or the name of an index, unless a topic has that name.
func (h *handler) resolveTopic(ctx context.Context, q *request) (err error) {
	if keys, ok := h.Searcher.(keySearcher); ok && !keys.Exists(q.who.Tenant, q.topics[0]) {
		q.topics[0], err = keys.OneTopic(ctx, q.who, q.topics[0])
	}
	return err
}

// lookupResult is the response to a lookup by key. It has a record unless no partition has the key.
type lookupResult struct {
	Error   string `json:"error,omitempty"`
	Deleted *bool  `json:"deleted,omitempty"` // with status 404
	*recordjson.Record
	Undecoded string           `json:"undecoded,omitempty"`
	AlsoIn    []otherPartition `json:"also_in,omitempty"`
	Warnings  []string         `json:"warnings,omitempty"`
	// MayBeCompacted is set with the parameter before: the record that was current then may have been removed.
	MayBeCompacted *bool `json:"may_be_compacted,omitempty"`
	// These are set if a tombstone would remove the values within a known time; see docs/operate/deleting.md.
	MaxCompactionLag int64 `json:"max_compaction_lag_ms,omitempty"`
	DeleteRetention  int64 `json:"delete_retention_ms,omitempty"`
}

// otherPartition is the last record with the key in another partition.
type otherPartition struct {
	Partition int32     `json:"partition"`
	Offset    int64     `json:"offset"`
	Timestamp time.Time `json:"timestamp"`
	Deleted   bool      `json:"deleted"`
}

// latestRecord returns the latest record with a key.
func (h *handler) latestRecord(ctx context.Context, q *request) (reply, error) {
	if err := h.resolveTopic(ctx, q); err != nil {
		return reply{}, err
	}
	l, key, err := q.lookup()
	if err != nil {
		return reply{}, err
	}
	keys, ok := h.Searcher.(keySearcher)
	if !ok {
		return reply{}, dsl.Errorf(dsl.IllegalArgument, "this node cannot look up keys")
	}
	var ofKey index.Found
	if q.values.Has("key") {
		ofKey = keys.LookupTyped(ctx, l, key)
	} else {
		ofKey = keys.Lookup(ctx, l, key)[0]
	}
	if ofKey.Err != nil {
		return reply{}, ofKey.Err
	}
	found := ofKey.Latest
	result, status := lookupResult{Error: "no record has this key", Deleted: new(false)}, http.StatusNotFound
	result.Warnings = append(keys.Warnings(ctx, q.who.Tenant, l.Topic), ofKey.Warnings...)
	if keys.IgnoresSchemas(q.who.Tenant, l.Topic) {
		result.Warnings = append(result.Warnings, "with this topic's search.format, only keys with exactly these bytes match; "+
			"if its keys have a schema, set search.format=auto and repeat this")
	}
	compacts, maxLag, deleteRetention := keys.Compaction(q.who.Tenant, l.Topic)
	if compacts && maxLag < math.MaxInt64 {
		result.MaxCompactionLag, result.DeleteRetention = maxLag.Milliseconds(), deleteRetention.Milliseconds()
	}
	if l.Before != "" {
		result.MayBeCompacted = &compacts
	}
	if len(found) == 0 {
		return reply{status: status, body: marshal(result)}, nil
	}
	first := &found[0]
	if err := q.memory.Add(escapedByteCost * int64(len(first.Key)+len(first.Value)+headerBytes(first))); err != nil {
		return reply{}, err
	}
	result.Record = new(recordjson.New(first.Topic, first.Partition, first.Offset, first.Timestamp, first.Key, first.Value))
	result.Undecoded = first.Undecoded
	for _, header := range first.Headers {
		result.AddHeader(header.Name, header.Value)
	}
	for _, other := range found[1:] {
		result.AlsoIn = append(result.AlsoIn, otherPartition{other.Partition, other.Offset, recordjson.Time(other.Timestamp), other.Value == nil})
	}
	if first.Value == nil {
		result.Error, result.Deleted = "the latest record with this key is a tombstone", new(true)
	} else {
		result.Error, result.Deleted, status = "", nil, http.StatusOK
	}
	return reply{status: status, body: marshal(result)}, nil
}

// escapedByteCost is the memory of one byte of a record while it is written: a control character takes six, in a buffer
// that grows.
const escapedByteCost = 6 * answerByteCost

func headerBytes(h *index.Hit) (n int) {
	for _, header := range h.Headers {
		n += 2 * (8 + len(header.Name) + len(header.Value)) // each is listed twice
	}
	return n
}

func (q *request) lookup() (l index.Lookup, key []byte, err error) {
	if _, err := q.options("key", "key_hex", "partition", "before"); err != nil {
		return l, nil, err
	}
	l = index.Lookup{
		Who: q.who, Topic: q.topics[0], Before: q.values.Get("before"), Source: dsl.Source{Disabled: true}, Whole: true, Memory: q.memory,
	}
	if q.values.Has("key") == q.values.Has("key_hex") {
		return l, nil, dsl.Errorf(dsl.IllegalArgument, "give exactly one of the parameters [key] and [key_hex]")
	}
	key = []byte(q.values.Get("key"))
	if q.values.Has("key_hex") {
		key, err = hex.DecodeString(q.values.Get("key_hex"))
		if err != nil {
			return l, nil, dsl.Errorf(dsl.IllegalArgument, "[key_hex] must have two hexadecimal digits for each byte")
		}
	}
	if q.values.Has("partition") {
		partition, err := strconv.ParseUint(q.values.Get("partition"), 10, 31)
		if err != nil {
			return l, nil, dsl.Errorf(dsl.IllegalArgument, "[partition] must be the number of a partition")
		}
		l.Partition = new(int32(partition))
	}
	return l, key, nil
}

func (h *handler) warnings(ctx context.Context, q *request, topic string) []string {
	if keys, ok := h.Searcher.(keySearcher); ok {
		return keys.Warnings(ctx, q.who.Tenant, topic)
	}
	return nil
}
