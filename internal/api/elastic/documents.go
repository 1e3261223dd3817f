package elastic

import (
	"context"
	"errors"
	"slices"

	"github.com/chronik-stream/chronik/index"
	"github.com/chronik-stream/chronik/index/dsl"
)

// document is what an id names.
type document struct {
	hit      *index.Hit // nil: nothing
	warnings []string   // of the lookup of its key
}

// findDocument is findDocuments for the id in the path.
func (h *handler) findDocument(ctx context.Context, q *request, source dsl.Source) (document, error) {
	found, err := h.findDocuments(ctx, q, q.topics[0], []string{q.id}, source)
	return found[q.id], err
}

// findDocuments returns the documents with some ids. An id is the _id that a document was written with, or else the partition and
// offset of a record, or else its key.
func (h *handler) findDocuments(ctx context.Context, q *request, topic string, ids []string, source dsl.Source) (_ map[string]document, err error) {
	keys, hasKeys := h.Searcher.(keySearcher)
	if hasKeys {
		topic, err = keys.OneTopic(ctx, q.who, topic)
		if err != nil {
			return nil, err
		}
	}
	found, err := h.atPositions(ctx, q, topic, ids, source)
	if err != nil || !hasKeys {
		return found, err
	}
	hasIDs := keys.MayHaveIDs(q.who.Tenant, topic)
	var wanted [][]byte
	for _, id := range slices.Compact(slices.Sorted(slices.Values(ids))) {
		if hasIDs || found[id].hit == nil {
			wanted = append(wanted, []byte(id))
		}
	}
	if len(wanted) == 0 {
		return found, nil
	}
	l := index.Lookup{Who: q.who, Topic: topic, IsID: true, Source: source, Memory: q.memory}
	for i, ofKey := range keys.Lookup(ctx, l, wanted...) {
		id := string(wanted[i])
		_, isPosition := dsl.ParseID(id)
		_, isPartial := errors.AsType[*index.PartialError](ofKey.Err)
		doc := document{found[id].hit, ofKey.Warnings}
		switch {
		case ofKey.Err != nil && isPosition && !(hasIDs && isPartial): // without ids, reading by position must not depend on the index
		case ofKey.Err != nil:
			return nil, ofKey.Err
		case len(ofKey.Latest) == 0 || doc.hit != nil && !replaces(&ofKey.Latest[0], doc.hit):
		case ofKey.Latest[0].Tombstone:
			doc.hit = nil
		default:
			doc.hit = &ofKey.Latest[0]
		}
		found[id] = doc
	}
	return found, q.memory.Err()
}

// atPositions returns the records that ids name by their partition and offset.
func (h *handler) atPositions(ctx context.Context, q *request, topic string, ids []string, source dsl.Source) (map[string]document, error) {
	var positions []dsl.ID
	for _, id := range ids {
		if position, is := dsl.ParseID(id); is {
			positions = append(positions, position)
		}
	}
	found := map[string]document{}
	if len(positions) == 0 {
		return found, nil
	}
	ctx, cancel := context.WithTimeout(ctx, q.settings.Request.Timeout)
	defer cancel()
	hits, err := h.Searcher.Documents(ctx, q.who, topic, positions, source, q.memory)
	for _, id := range ids {
		if position, is := dsl.ParseID(id); is && hits[position] != nil && !hits[position].Identified {
			found[id] = document{hit: hits[position]}
		}
	}
	return found, err
}

// replaces reports whether a version comes after the record whose position is its id.
func replaces(version, record *index.Hit) bool {
	return version.Identified && (version.Partition != record.Partition || version.Offset > record.Offset)
}
