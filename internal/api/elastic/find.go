package elastic

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/chronik-stream/chronik/index"
	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/internal/api/eshttp"
)

func (h *handler) search(ctx context.Context, q *request) (reply, error) {
	switch pit, err := q.pitMembers(q.body); {
	case err != nil:
		return reply{}, err
	case pit != nil:
		return h.searchPIT(ctx, q, pit, newQuota(q.settings.ResponseBytes), 0)
	case q.values.Has("scroll"):
		return h.openScroll(ctx, q)
	}
	room := newQuota(q.settings.ResponseBytes)
	w := &writer{memory: q.memory}
	if err := h.answer(ctx, q, dsl.Raw{Form: dsl.SearchForm, Values: q.values, Body: q.body}, w, room, 0); err != nil {
		return reply{}, err
	}
	return reply{status: http.StatusOK, body: w.buf}, nil
}

// answer writes the result of a search. A nonzero status is included in the body.
func (h *handler) answer(ctx context.Context, q *request, raw dsl.Raw, w *writer, room *quota, status int) error {
	memory := w.memory.Fork()
	defer memory.Release()
	found, err := h.Searcher.Search(ctx, index.Request{Who: q.who, Topics: q.topics, Raw: raw, Memory: memory, Now: q.now})
	if err == nil && isGrafana(q.agent, raw.Form, found.Search.Options) {
		err = checkForGrafana(found)
		keysAsText(found.Aggs)
	}
	if err != nil {
		return err
	}
	if !w.answer(found, room, status) && w.memory.Err() == nil {
		return errResponseTooLarge
	}
	return w.memory.Err()
}

var errResponseTooLarge = &eshttp.Error{
	Status: http.StatusTooManyRequests, Type: circuitBreaking,
	Reason: "the response is too large: ask for fewer hits, or for less of their _source [search.max.response.bytes]",
}

func (h *handler) count(ctx context.Context, q *request) (reply, error) {
	raw := dsl.Raw{Form: dsl.CountForm, Values: q.values, Body: q.body}
	found, err := h.Searcher.Search(ctx, index.Request{Who: q.who, Topics: q.topics, Raw: raw, Memory: q.memory})
	if err != nil {
		return reply{}, err
	}
	w := &writer{memory: q.memory}
	w.open('{')
	w.key("count").int(found.Total)
	if found.TimedOut {
		w.key("timed_out").bool(true)
	}
	w.shards(found.Shards)
	w.chronik(found)
	w.close('}')
	return reply{status: http.StatusOK, body: w.buf}, q.memory.Err()
}

// document returns one document. It sees every committed record.
func (h *handler) document(ctx context.Context, q *request) (reply, error) {
	options, err := q.options("_source", "_source_includes", "_source_excludes", "refresh", "realtime")
	if err != nil {
		return reply{}, err
	}
	doc, err := h.findDocument(ctx, q, options.Source)
	if err != nil {
		return reply{}, err
	}
	w, status := &writer{memory: q.memory}, http.StatusOK
	w.document(q.topics[0], q.id, doc.hit, append(h.warnings(ctx, q, q.topics[0]), doc.warnings...))
	if doc.hit == nil {
		status = http.StatusNotFound
	}
	return reply{status: status, body: w.buf}, q.memory.Err()
}

// source returns only the _source of a document.
func (h *handler) source(ctx context.Context, q *request) (reply, error) {
	options, err := q.options("_source", "_source_includes", "_source_excludes", "refresh", "realtime")
	if err != nil {
		return reply{}, err
	}
	options.Source.Disabled = false
	doc, err := h.findDocument(ctx, q, options.Source)
	if err != nil {
		return reply{}, err
	}
	if doc.hit == nil {
		reason := fmt.Sprintf("Document not found [%s]/[%.512s]", q.topics[0], q.id)
		return reply{}, &eshttp.Error{Status: http.StatusNotFound, Type: "resource_not_found_exception", Reason: reason}
	}
	return reply{status: http.StatusOK, body: doc.hit.Source}, nil
}

func (w *writer) document(topic, id string, hit *index.Hit, warnings []string) {
	if hit != nil {
		topic = hit.Topic // the request may name an alias
	}
	w.open('{')
	w.key("_index").string(topic)
	w.key("_id").string(id)
	if hit == nil {
		w.key("found").bool(false)
	} else {
		w.key("_version").int(1)
		w.key("found").bool(true)
		w.record(hit)
	}
	if len(warnings) > 0 {
		w.key("_chronik").open('{')
		w.key("warnings").marshal(warnings)
		w.close('}')
	}
	w.close('}')
}

// info returns the server's version. Clients adapt to it, and some reject versions below 8.
func (h *handler) info(_ context.Context, q *request) (reply, error) {
	if _, err := q.options(); err != nil {
		return reply{}, err
	}
	id := h.Identity(q.who.Tenant)
	w := &writer{}
	w.marshal(map[string]any{
		"name": nodeName(id.Node), "cluster_name": clusterName, "cluster_uuid": id.ClusterID,
		"version": map[string]any{
			"number": emulatedVersion, "distribution": "elasticsearch", "build_flavor": "default", "build_type": "chronik", "build_hash": id.Version,
			"build_date": time.Time{}, "build_snapshot": false, "lucene_version": "9.12.2",
			"minimum_wire_compatibility_version": "7.17.0", "minimum_index_compatibility_version": "7.0.0",
		},
		"tagline": "Chronik " + id.Version,
	})
	return reply{status: http.StatusOK, body: w.buf}, nil
}
