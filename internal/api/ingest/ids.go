package ingest

import (
	"bytes"
	"context"
	"net/http"
	"sync"
	"unsafe"

	"github.com/chronik-stream/chronik/index"
	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/internal/api/eshttp"
	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/wire/murmur"
	"github.com/chronik-stream/chronik/wire/record"
)

// A document's _id is the key of its record, and a header says so. Searches show only the last such record for each key of a
// partition, so all versions of a document must go to the same one. A deletion is a tombstone.

var (
	idHeaders       = []record.Header{{Key: []byte(mapping.IDHeader), Value: []byte{}}}
	positionHeaders = []record.Header{{Key: []byte(mapping.IDHeader), Value: []byte(mapping.IsPosition)}}
)

const (
	maxOrigin = 20 // digits
	// idHeaderBytes is the most that the header adds to a record.
	idHeaderBytes = len(mapping.IDHeader) + maxOrigin + 2
)

// idRules are the rules of a topic for documents with an _id.
type idRules struct {
	partitions int                  // over which the ids are spread
	positions  bool                 // PARTITION-OFFSET names a record that can be replaced
	latest     bool                 // search.latest
	noDelete   func() *eshttp.Error // why the caller cannot delete documents, or nil
}

// resolveIDs sets the idRules of a destination, or its failure.
func (h *handler) resolveIDs(ctx context.Context, q *request, to *destination) {
	topic, cfg := to.topic, h.Settings.Topic(to.topic)
	ids := &idRules{partitions: config.IDPartitions(topic.Config), latest: cfg.Searchable && cfg.Latest}
	ids.positions = cfg.Searchable && !cfg.Latest && !cfg.CleanupCompact
	to.ids = ids
	if ids.positions && ids.partitions == 0 && !config.IsMirror(topic.Config) {
		var err error
		ids.partitions, err = q.producer.FixIDPartitions(ctx, topic)
		if err != nil {
			to.failure = unavailable("the topic's first document with an [_id] cannot be written now: %v", err)
		}
	}
	if ids.partitions == 0 || ids.partitions > len(topic.Partitions) {
		ids.partitions = len(topic.Partitions)
	}
	ids.noDelete = sync.OnceValue(func() *eshttp.Error {
		if !cfg.CleanupCompact && !q.may.May(acl.Delete, acl.Topic, topic.Name) {
			return forbidden("not authorized: to delete a document needs the DELETE permission on topic [%s]", topic.Name)
		}
		return nil
	})
}

// place chooses the partition and the headers of an item with an _id, or sets its failure.
func (it *item) place() {
	ids, partitions := it.destination.ids, len(it.destination.topic.Partitions)
	it.partition = murmur.Partition(it.hash, ids.partitions)
	at, isPosition := it.position()
	it.replaces = isPosition && ids.positions && int(at.Partition) < partitions
	switch {
	case it.action == actionDelete && ids.noDelete() != nil:
		it.failure = ids.noDelete()
	case !it.replaces || it.routed:
	case int(at.Partition) < ids.partitions:
		it.partition = at.Partition
	default: // the id may be older than that partition
		it.unplaced = true
	}
}

// position returns the id of an item if it has the form PARTITION-OFFSET.
func (it *item) position() (dsl.ID, bool) {
	if string(bytes.Trim(it.key, "0123456789")) != "-" { // without an allocation for most ids
		return dsl.ID{}, false
	}
	return dsl.ParseID(string(it.key))
}

func (it *item) headers() []record.Header {
	switch {
	case it.key == nil:
		return nil
	case it.origin != nil:
		return []record.Header{{Key: idHeaders[0].Key, Value: it.origin}}
	case it.replaces:
		return positionHeaders
	}
	return idHeaders
}

// idCost is the memory of an id in a map, and in the search for it.
const idCost = 128

// settleIDs decides the results that depend on whether a document exists. Finding that out takes a search that waits for the index, so
// it is done only for a client that waits anyway, or that asks for nothing else. Without it, a second create replaces the first.
func (h *handler) settleIDs(ctx context.Context, d *delivery) error {
	wanted := map[*destination][]string{}
	for i := range d.items {
		it := &d.items[i]
		if it.key == nil || it.failure != nil {
			continue
		}
		_, isPosition := it.position()
		if d.refreshes || d.single && it.action != actionIndex || it.unplaced || it.origin != nil || isPosition && it.destination.ids.latest {
			wanted[it.destination] = append(wanted[it.destination], string(it.key))
			_ = d.memory.Add(idCost + 4*int64(len(it.key)))
		}
	}
	if err := d.memory.Err(); err != nil {
		return err
	}
	for to, ids := range wanted {
		found, err := h.Existing(ctx, d.who, to.topic.Name, ids)
		if err != nil { // the caller may not read the topic, or its index is behind
			continue
		}
		to.known = make(map[string]index.Existing, len(ids))
		for _, id := range ids {
			to.known[id] = found[id]
		}
	}
	for i := range d.items {
		if it := &d.items[i]; it.key != nil && it.failure == nil && (d.creates || it.unplaced || it.origin != nil || it.destination.known != nil) {
			it.settle()
			_ = d.memory.Add(idCost)
		}
	}
	return d.memory.Err()
}

// settle decides the result of an item from what is known of its id, and notes what the item makes of it.
func (it *item) settle() {
	to := it.destination
	if to.known == nil {
		to.known = map[string]index.Existing{}
	}
	id := unsafe.String(&it.key[0], len(it.key)) // the body does not change
	existing, isKnown := to.known[id]
	naming := existing.Naming
	switch {
	case it.unplaced && !isKnown:
		it.failure = invalid("id [%s] may name a record of a partition that was added later [%s]. To find that out needs the READ "+
			"permission, and an index that is up to date", it.key, config.SearchIDPartitions)
		return
	case it.origin != nil && naming == index.ByID && !bytes.Equal(it.origin, existing.IDHeader):
		it.failure = invalid("the copy would replace another document with the id [%s], because every topic gives its records such ids: "+
			"copy the documents without their [_id]. To replace it after all, leave out [_timestamp]", it.key)
		return
	case it.unplaced && naming != 0:
		it.partition = existing.Partition
	case naming == index.ByPosition && to.ids.latest:
		it.failure = invalid("[%s] is the position of a record, and this topic's documents are replaced and deleted by their keys", it.key)
		return
	case naming == index.ByPosition && (!it.replaces || it.origin != nil):
		naming = 0
	}
	switch it.action {
	case actionDelete:
		it.missing = isKnown && naming == 0
		to.known[id] = index.Existing{}
		return
	case actionCreate:
		if naming != 0 && naming != index.ByKey {
			it.failure = fail(http.StatusConflict, "version_conflict_engine_exception", "[%s]: version conflict, document already exists", it.key)
			return
		}
	default:
		it.existed = naming != 0
	}
	to.known[id] = index.Existing{Naming: index.ByID, Partition: it.partition, IDHeader: it.origin}
}
