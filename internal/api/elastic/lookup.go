package elastic

import (
	"context"
	"encoding/hex"
	"errors"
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
	Lookup(ctx context.Context, l index.Lookup) (_ []index.Latest, warnings []string, _ error)
	// LookupTyped is Lookup for a key as a person types it.
	LookupTyped(ctx context.Context, l index.Lookup) (_ []index.Latest, warnings []string, _ error)
	// Compaction reports whether a topic is compacted, with its max.compaction.lag.ms and delete.retention.ms.
	Compaction(tenant, topic string) (compacts bool, maxLag, deleteRetention time.Duration)
	// Warnings says why topics may lack records that they are meant to have.
	Warnings(ctx context.Context, tenant string, topics ...string) []string
	// IgnoresSchemas reports whether keys may have a schema that the topic's index does not apply.
	IgnoresSchemas(tenant, topic string) bool
	// MayHaveIDs reports whether a topic may have documents that were written with an _id.
	MayHaveIDs(tenant, topic string) bool
	// OneTopic returns the topic that an alias stands for, or else the name itself.
	OneTopic(ctx context.Context, who index.Principal, name string) (string, error)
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
	l, err := q.lookup()
	if err != nil {
		return reply{}, err
	}
	keys, ok := h.Searcher.(keySearcher)
	if !ok {
		return reply{}, refuse(dsl.IllegalArgument, "this node cannot look up keys")
	}
	lookup := keys.Lookup
	if q.values.Has("key") {
		lookup = keys.LookupTyped
	}
	found, warnings, err := lookup(ctx, l)
	if err != nil {
		return reply{}, err
	}
	result, status := lookupResult{Error: "no record has this key", Deleted: new(false)}, http.StatusNotFound
	result.Warnings = append(keys.Warnings(ctx, q.who.Tenant, l.Topic), warnings...)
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
	if err := q.memory.Add(escapedByteCost * int64(len(first.Key)+len(first.Value)+headerBytes(&first.Hit))); err != nil {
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

func (q *request) lookup() (l index.Lookup, err error) {
	if _, err := q.options("key", "key_hex", "partition", "before"); err != nil {
		return l, err
	}
	l = index.Lookup{
		Who: q.who, Topic: q.topics[0], Key: []byte(q.values.Get("key")), Before: q.values.Get("before"),
		Source: dsl.Source{Disabled: true}, Memory: q.memory,
	}
	if q.values.Has("key") == q.values.Has("key_hex") {
		return l, refuse(dsl.IllegalArgument, "give exactly one of the parameters [key] and [key_hex]")
	}
	if q.values.Has("key_hex") {
		l.Key, err = hex.DecodeString(q.values.Get("key_hex"))
		if err != nil {
			return l, refuse(dsl.IllegalArgument, "[key_hex] must have two hexadecimal digits for each byte")
		}
	}
	if q.values.Has("partition") {
		partition, err := strconv.ParseUint(q.values.Get("partition"), 10, 31)
		if err != nil {
			return l, refuse(dsl.IllegalArgument, "[partition] must be the number of a partition")
		}
		l.Partition = new(int32(partition))
	}
	return l, nil
}

func (h *handler) warnings(ctx context.Context, q *request, topic string) []string {
	if keys, ok := h.Searcher.(keySearcher); ok {
		return keys.Warnings(ctx, q.who.Tenant, topic)
	}
	return nil
}

// findDocument returns the document with an id, or nil. An id is the _id that a document was written with, or else the partition and
// offset of a record, or else its key. The warnings are those of the lookup of that key.
func (h *handler) findDocument(ctx context.Context, q *request, topic, id string, source dsl.Source) (*index.Hit, []string, error) {
	keys, hasKeys := h.Searcher.(keySearcher)
	var atPlace *index.Hit
	var err error
	if hasKeys {
		topic, err = keys.OneTopic(ctx, q.who, topic)
		if err != nil {
			return nil, nil, err
		}
	}
	place, isPlace := dsl.ParseID(id)
	if isPlace {
		ctx, cancel := context.WithTimeout(ctx, q.settings.Request.Timeout)
		defer cancel()
		atPlace, err = h.Searcher.Document(ctx, q.who, topic, place.Partition, place.Offset, source)
		if atPlace != nil && atPlace.Identified {
			atPlace = nil
		}
	}
	hasIDs := hasKeys && keys.MayHaveIDs(q.who.Tenant, topic)
	if err != nil || !hasKeys || atPlace != nil && !hasIDs {
		return atPlace, nil, err
	}
	l := index.Lookup{Who: q.who, Topic: topic, Key: []byte(id), IsID: true, Source: source, Memory: q.memory}
	found, warnings, err := keys.Lookup(ctx, l)
	_, isPartial := errors.AsType[*index.PartialError](err)
	switch {
	case err != nil && isPlace && !(hasIDs && isPartial): // without ids, reading by position must not depend on the index
		return atPlace, nil, q.memory.Err()
	case err != nil:
		return nil, nil, err
	case len(found) == 0 || atPlace != nil && !replaces(&found[0].Hit, atPlace):
		return atPlace, warnings, nil
	case found[0].Value == nil:
		return nil, warnings, nil
	}
	return &found[0].Hit, warnings, nil
}

// replaces reports whether a version comes after the record whose position is its id.
func replaces(version, record *index.Hit) bool {
	return version.Identified && (version.Partition != record.Partition || version.Offset > record.Offset)
}
