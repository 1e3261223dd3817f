package elastic

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"
	"slices"

	"github.com/chronik-stream/chronik/index"
	"github.com/chronik-stream/chronik/index/dsl"
)

// openPIT opens a point in time as Elasticsearch does.
func (h *handler) openPIT(ctx context.Context, q *request) (reply, error) {
	return h.newPIT(ctx, q, "id")
}

// openPointInTime opens one as OpenSearch does.
func (h *handler) openPointInTime(ctx context.Context, q *request) (reply, error) {
	return h.newPIT(ctx, q, "pit_id")
}

func (h *handler) newPIT(ctx context.Context, q *request, idName string) (reply, error) {
	_, err := q.options("keep_alive", "allow_partial_search_results", "max_concurrent_shard_requests", "wait_timeout")
	if err != nil {
		return reply{}, err
	}
	if err := checkKeepAlive("keep_alive", q.values.Get("keep_alive")); err != nil {
		return reply{}, err
	}
	if q.values.Has("routing") {
		return reply{}, dsl.Errorf(dsl.IllegalArgument, "[routing] is not supported here: add it to each search")
	}
	if len(bytes.TrimSpace(q.body)) > 0 {
		if err := q.decode("open_point_in_time", &struct{}{}); err != nil {
			return reply{}, err
		}
	}
	c, shards, err := h.openCursor(ctx, q)
	if err != nil {
		return reply{}, err
	}
	id, err := c.encode()
	if err != nil {
		return reply{}, err
	}
	w := &writer{memory: q.memory}
	w.open('{')
	w.key(idName).string(id)
	w.shards(shards)
	w.key("creation_time").int(q.now.UnixMilli())
	w.close('}')
	return reply{status: http.StatusOK, body: w.buf}, q.memory.Err()
}

// closePointInTime is closeCursor in OpenSearch's form.
func (h *handler) closePointInTime(_ context.Context, q *request) (reply, error) {
	if _, err := q.options(); err != nil {
		return reply{}, err
	}
	var body struct {
		IDs stringOrList `json:"pit_id"`
	}
	if err := q.decode("delete_pit", &body); err != nil {
		return reply{}, err
	}
	pits := []map[string]any{}
	for _, id := range body.IDs {
		pits = append(pits, map[string]any{"pit_id": id, "successful": true})
	}
	return reply{status: http.StatusOK, body: marshal(map[string]any{"pits": pits})}, nil
}

// pitMembers returns the members of a search body that has a point in time, and nil for any other.
func (q *request) pitMembers(search []byte) (members, error) {
	if !bytes.Contains(search, []byte(`"pit"`)) {
		return nil, nil
	}
	if err := q.memory.Add(dsl.Raw{Form: dsl.MultiForm, Body: search}.Cost()); err != nil {
		return nil, err
	}
	var body members
	if json.Unmarshal(search, &body) != nil || body["pit"] == nil {
		return nil, nil // package dsl reports the error
	}
	return body, nil
}

// searchPIT searches in a point in time. A nonzero status is included in the body.
func (h *handler) searchPIT(ctx context.Context, q *request, body members, room *quota, status int) (reply, error) {
	if len(q.topics) > 0 || q.values.Has("scroll") {
		return reply{}, dsl.Errorf("action_request_validation_exception",
			"Validation Failed: 1: [indices] and [scroll] cannot be used with point in time;")
	}
	id, err := pitID(body["pit"])
	if err != nil {
		return reply{}, err
	}
	c, err := q.decodeCursor(id, false)
	if err != nil {
		return reply{}, err
	}
	delete(body, "pit")
	s, err := dsl.ParseRequest(q.values, marshal(body), q.settings.Request, q.now)
	if err != nil {
		return reply{}, err
	}
	if s.SearchAfter != nil {
		if err := checkStableOrder(s); err != nil {
			return reply{}, err
		}
	}
	if slices.Equal(s.Sort, []dsl.Sort{{Field: "_shard_doc"}}) {
		found, err := h.pageOfAnyOrder(ctx, q, c, s, body)
		if err != nil {
			return reply{}, err
		}
		return q.cursorPage("pit_id", id, found, room, status)
	}
	found, err := h.page(ctx, q, c, q.values, body, q.now)
	if err != nil {
		return reply{}, err
	}
	for i := range found.Hits {
		if hit := &found.Hits[i]; len(s.Sort) > 0 && len(hit.Sort) == len(s.Sort) { // as in Elasticsearch, always
			place := dsl.Place{Topic: hit.Topic, ID: hit.Position()}
			hit.Sort = append(hit.Sort, place.String())
		}
	}
	return q.cursorPage("pit_id", id, found, room, status)
}

// pageOfAnyOrder serves a search s that is sorted by _shard_doc, which clients use to mean any unique order. A hit's sort value is
// its position.
func (h *handler) pageOfAnyOrder(ctx context.Context, q *request, c *cursor, s *dsl.Search, body members) (found *index.Answer, err error) {
	delete(q.values, "sort")
	body["sort"] = byPlace
	var after *dsl.Place
	if s.SearchAfter != nil {
		var ok bool
		after, ok = dsl.ParsePlace(s.SearchAfter[0])
		if !ok { // such as the offset from a node of the previous release, which has another order
			return nil, dsl.Errorf(dsl.IllegalArgument, "[search_after] is not the [sort] of a hit in this order: start at the first page again")
		}
		body["search_after"] = sortValues([]any{after.Topic, int64(after.Partition), after.Offset})
	}
	if after != nil && len(s.Aggs) == 0 && s.TrackTotalHits != nil && *s.TrackTotalHits == 0 {
		found, err = h.pageByPlace(ctx, q, c.from(after.Topic), q.values, body, q.now, s.Size)
	} else {
		found, err = h.page(ctx, q, c, q.values, body, q.now)
	}
	if err != nil {
		return nil, err
	}
	for i := range found.Hits {
		hit := &found.Hits[i]
		hit.Sort = []any{dsl.Place{Topic: hit.Topic, ID: hit.Position()}.String()}
	}
	if found.Next != nil {
		found.Next = found.Next[len(found.Next)-1:]
	}
	return found, nil
}

func pitID(pit json.RawMessage) (id string, err error) {
	keepAlive := "1m"
	if err := decodeMembers(pit, map[string]any{"id": &id, "keep_alive": &keepAlive}); err != nil {
		return "", dsl.Errorf(dsl.ParsingException, "[pit] %s", err)
	}
	return id, checkKeepAlive("keep_alive", keepAlive)
}
