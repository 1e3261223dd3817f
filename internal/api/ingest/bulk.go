package ingest

import (
	"bytes"
	"cmp"
	"context"
	"net/http"
	"slices"

	"github.com/chronik-stream/chronik/internal/api/eshttp"
	"github.com/chronik-stream/chronik/internal/api/ingest/shipper"
	"github.com/chronik-stream/chronik/internal/base/jsonlex"
)

// action is what a line of _bulk asks for.
type action uint8

const (
	actionIndex action = iota
	actionCreate
	actionUpdate
	actionDelete
)

var actionNames = []string{"index", "create", "update", "delete"}

// maxID is Elasticsearch's limit, in bytes.
const maxID = 512

func (h *handler) bulk(ctx context.Context, q *request) (reply, error) {
	if err := q.acceptWrite("_source", "_source_includes", "_source_excludes", "list_executed_pipelines"); err != nil {
		return reply{}, err
	}
	d := newDelivery(q)
	if err := d.readBulk(); err != nil {
		return reply{}, err
	}
	if len(d.items) == 0 {
		return reply{}, fail(http.StatusBadRequest, "action_request_validation_exception",
			"Validation Failed: 1: no requests added;")
	}
	if err := d.reserveResponse(); err != nil {
		return reply{}, err
	}
	d.allAgain = shipper.Retries(q.header, http.StatusServiceUnavailable) != shipper.Item
	if err := h.deliver(ctx, d); err != nil {
		return reply{}, err
	}
	for i := range d.items {
		if f := d.items[i].failure; f != nil && f.Retriable() && shipper.Retries(q.header, f.Status) != shipper.Item {
			return reply{}, f
		}
	}
	if shipper.RepeatsChunks(q.header) {
		return d.chunkResponse(h.Now().Sub(q.started))
	}
	return d.bulkResponse(h.Now().Sub(q.started))
}

func (h *handler) createDocument(ctx context.Context, q *request) (reply, error) {
	return h.writeDocument(ctx, q, actionCreate)
}

// document writes the body as one record, or deletes a document.
func (h *handler) document(ctx context.Context, q *request) (reply, error) {
	if q.method == http.MethodDelete {
		return h.writeDocument(ctx, q, actionDelete)
	}
	return h.writeDocument(ctx, q, actionIndex)
}

func (h *handler) writeDocument(ctx context.Context, q *request, action action) (reply, error) {
	if err := q.acceptWrite("op_type"); err != nil {
		return reply{}, err
	}
	d := newDelivery(q)
	d.single = true
	line := q.defaultAction()
	line.action = action
	line.failure = line.setOpType(q.values.Get("op_type"))
	if q.id != "" {
		line.id = []byte(q.id)
	}
	if err := d.addDocument(&line, bytes.TrimSpace(q.body), 1); err != nil {
		return reply{}, err
	}
	if err := h.deliver(ctx, d); err != nil {
		return reply{}, err
	}
	it := &d.items[0]
	if it.failure != nil {
		return reply{}, it.failure
	}
	kept := q.filter.fields() &^ statusField
	if shipper.ReturnsVersions(q.header) {
		kept &^= termField
	}
	body := appendResult([]byte{'{'}, it, kept)
	return reply{status: it.status(), body: append(body, '}')}, nil
}

// defaultAction returns what the URL says about all items.
func (q *request) defaultAction() actionLine {
	return actionLine{index: []byte(q.index), routing: []byte(q.values.Get("routing")), guards: q.guards()}
}

// acceptWrite checks the parameters of a request that writes documents.
func (q *request) acceptWrite(own ...string) (err error) {
	q.activeShards, err = activeShards(q.values)
	if err != nil {
		return err
	}
	if f := checkPipeline([]byte(q.values.Get("pipeline"))); f != nil {
		return f
	}
	if refresh := q.values.Get("refresh"); !slices.Contains([]string{"", "true", "false", "wait_for"}, refresh) {
		return invalid("[refresh] must be true, false or wait_for, found [%s]", refresh)
	}
	return q.accept(append(own, "pipeline", "refresh", "routing", "wait_for_active_shards", "require_alias",
		"require_data_stream", "include_source_on_error")...)
}

func checkPipeline(name []byte) *eshttp.Error {
	if len(name) == 0 || string(name) == "_none" {
		return nil
	}
	return invalid("pipeline [%.100s] cannot be run: ingest pipelines are not supported", name)
}

// lines splits a body.
type lines struct {
	rest   []byte
	number int // of the line that was returned last
}

// next returns the next line that is not blank, without white space around it, or nil.
func (l *lines) next() []byte {
	for len(l.rest) > 0 {
		line := l.rest
		if end := bytes.IndexByte(line, '\n'); end >= 0 {
			line, l.rest = line[:end], line[end+1:]
		} else {
			l.rest = nil
		}
		l.number++
		if len(bytes.TrimSpace(line)) > 0 {
			return bytes.TrimSpace(line)
		}
	}
	return nil
}

// readBulk turns the lines of the body into items. An error is one of memory.
func (d *delivery) readBulk() error {
	in, defaults := lines{rest: d.body}, d.defaultAction()
	var line actionLine
	var last []byte
	for text := in.next(); text != nil; text = in.next() {
		if !bytes.Equal(text, last) { // shippers repeat one action
			line, last = parseAction(text, defaults), text
		}
		var document []byte
		number := in.number
		if ahead := in; line.action != actionDelete {
			// After a malformed action or a blank document, only its form shows whether the next line is an action.
			document = ahead.next()
			unsure := line.malformed || ahead.number > number+1
			if unsure && !parseAction(document, defaults).malformed || startsItem(document, ahead) {
				document = nil
			} else {
				in = ahead
			}
		}
		if err := d.addDocument(&line, document, number); err != nil {
			return err
		}
	}
	return nil
}

// startsItem reports whether a line in the place of a document is the next action, because the document is missing. A
// document may look like an action too, so it is one only if the line after it is not.
func startsItem(line []byte, after lines) bool {
	s := jsonlex.New(line)
	if !s.Open('{', '}') || !slices.Contains(actionNames, string(s.Key())) || parseAction(line, actionLine{}).malformed {
		return false
	}
	next := after.next()
	return next != nil && parseAction(next, actionLine{}).malformed
}

// addDocument adds an item, whose action is on a line of the body.
func (d *delivery) addDocument(line *actionLine, document []byte, number int) error {
	it := item{action: line.action, key: line.id, value: document, guards: line.guards}
	if _, isPosition := it.position(); isPosition && line.action != actionDelete && len(line.origin) <= maxOrigin {
		it.origin = line.origin
	}
	switch {
	case line.malformed:
		it.failure = invalid("Malformed action/metadata line [%d]: %s", number, line.failure.Reason)
	case line.failure != nil:
		it.failure = line.failure
	case len(line.index) == 0:
		it.failure = errNoIndex
	case len(line.id) > maxID:
		it.failure = invalid("id is too long: it has %d bytes, %d are allowed", len(line.id), maxID)
	case line.action == actionDelete:
		it.value = nil
		if line.id == nil {
			it.failure = errNoID
		}
	default:
		if err := jsonlex.CheckObject(document); err != nil {
			it.failure = fail(http.StatusBadRequest, "document_parsing_exception", "failed to parse: %v", err)
		}
	}
	if len(line.id) > maxID {
		it.key = nil // the response would repeat it
	}
	d.creates = d.creates || it.action == actionCreate && it.key != nil
	routing := line.routing
	it.routed = len(routing) > 0
	if !it.routed {
		routing = line.id
	}
	return d.add(it, line.index, routing)
}

var (
	errNoIndex = fail(http.StatusBadRequest, "action_request_validation_exception",
		"Validation Failed: 1: index is missing;")
	errNoID = fail(http.StatusBadRequest, "action_request_validation_exception",
		"Validation Failed: 1: id is missing;")
	errEmptyID   = invalid("[_id] must not be empty: leave it out to get a generated one")
	errNoUpdates = invalid("[update] is not supported: write the whole document again with [index]")
)

// actionLine is the first line of an item.
type actionLine struct {
	action             action
	index, id, routing []byte
	origin             []byte // see item
	guards             guards
	failure            *eshttp.Error
	malformed          bool // it is not known to be an action at all; failure says why
}

func parseAction(text []byte, a actionLine) actionLine {
	s, actions := jsonlex.New(text), 0
	for more := s.Open('{', '}'); more; more = s.Next('}') {
		known := slices.Index(actionNames, string(s.Key()))
		if known < 0 || s.Peek() != '{' {
			s.Value(1) // such as "attempts" of winston-elasticsearch
			continue
		}
		a.action, actions = action(known), actions+1
		for more := s.Open('{', '}'); more; more = s.Next('}') {
			if key, value := s.Key(), s.Value(2); value != nil && string(value) != "null" {
				a.failure = cmp.Or(a.failure, a.set(key, value))
			}
		}
	}
	switch err := s.End(); {
	case err != nil:
		a.failure, a.malformed = invalid("%v", err), true
	case actions != 1:
		a.failure, a.malformed = invalid("expected one of [create, delete, index, update]"), true
	case a.action == actionUpdate:
		a.failure = errNoUpdates
	}
	return a
}

// set reads one parameter of an action.
func (a *actionLine) set(key, value []byte) *eshttp.Error {
	var to *[]byte
	switch string(key) {
	case "_index":
		to = &a.index
	case "_id":
		if string(value) == `""` {
			return errEmptyID
		}
		to = &a.id
	case "routing", "_routing":
		to = &a.routing
	case "pipeline":
		return checkPipeline(jsonlex.Scalar(value))
	case "op_type":
		return a.setOpType(string(jsonlex.Scalar(value)))
	case "require_alias":
		a.guards.alias = string(jsonlex.Scalar(value)) != "false"
		return nil
	case "require_data_stream":
		a.guards.dataStream = string(jsonlex.Scalar(value)) != "false"
		return nil
	case "_type", "dynamic_templates", "list_executed_pipelines":
		return nil
	case "timestamp", "_timestamp": // elasticdump and helpers.reindex copy it from a hit; a record's is the time of arrival
		a.origin = bytes.Trim(value, "[] ")
		return nil
	default:
		return invalid("action parameter [%.100s] is not supported", key)
	}
	if value[0] == '{' || value[0] == '[' {
		return invalid("action parameter [%s] must be a string", key)
	}
	if text := jsonlex.Scalar(value); replacesSurrogate(value, text) {
		return invalid("action parameter [%s] has half of a surrogate pair", key)
	} else if len(text) > 0 {
		*to = text
	}
	return nil
}

// replacesSurrogate reports whether unescaping a JSON string has turned half of a surrogate pair into U+FFFD.
func replacesSurrogate(escaped, text []byte) bool {
	replacement := []byte("\uFFFD")
	n := bytes.Count(text, replacement)
	return n > 0 && n > bytes.Count(escaped, replacement)+bytes.Count(bytes.ToLower(escaped), []byte(`\ufffd`))
}
