package ingest

import (
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/chronik-stream/chronik/internal/base/jsonlex"
)

// fields is a set of the members that the result of an item can have. filter_path is turned into one for each request,
// so that filtering costs nothing for each item.
type fields uint16

const (
	indexField fields = 1 << iota
	idField
	versionField
	resultField
	totalField
	successfulField
	failedField
	seqNoField
	termField
	statusField
	typeField
	reasonField
)

// fieldPaths is in the order of the constants.
var fieldPaths = [][]string{
	{"_index"}, {"_id"}, {"_version"}, {"result"}, {"_shards", "total"}, {"_shards", "successful"},
	{"_shards", "failed"}, {"_seq_no"}, {"_primary_term"}, {"status"}, {"error", "type"}, {"error", "reason"},
}

// fields returns the members that the filter keeps of a result at a path.
func (f filter) fields(at ...string) (kept fields) {
	if len(f.includes)+len(f.excludes) == 0 {
		return ^kept
	}
	for i, path := range fieldPaths {
		if f.keeps(slices.Concat(at, path)...) {
			kept |= 1 << i
		}
	}
	return kept
}

// resultBytes is the most that a result takes, apart from its topic and the reason of its error.
const resultBytes = 224

// responseBytes returns the most that the response takes, as far as the failures are known.
func (d *delivery) responseBytes() int {
	size := resultBytes
	for i := range d.items {
		it := &d.items[i]
		size += resultBytes + len(it.destination.quoted) + jsonlex.QuotedSize(it.key)
		if it.failure != nil {
			size += jsonlex.QuotedSize([]byte(it.failure.Reason))
		}
	}
	return size
}

// reserveResponse is first called before anything is written, so that a request which is too large has no effect.
func (d *delivery) reserveResponse() error {
	size := d.responseBytes()
	more := size - d.reserved
	d.reserved = size
	return d.memory.Add(int64(more))
}

// chunkResponse is for a shipper that can only send a whole request again. It lists no items, and reports a failure only
// if nothing was stored. The node's log and the Warning header name the rejected lines.
func (d *delivery) chunkResponse(took time.Duration) (reply, error) {
	rejected, first := d.rejected()
	if rejected == len(d.items) {
		return reply{}, first
	}
	if rejected > 0 {
		d.warning = fmt.Sprintf("%d of %d lines were rejected: %s", rejected, len(d.items), first.Reason)
	}
	return reply{status: http.StatusOK, body: fmt.Appendf(nil, `{"took":%d,"errors":false,"items":[]}`, took.Milliseconds())}, nil
}

// bulkResponse lists the result of each item.
func (d *delivery) bulkResponse(took time.Duration) (reply, error) {
	if err := d.reserveResponse(); err != nil { // for the errors that producing has added
		return reply{}, unavailable("some items failed, and there is no memory to report them: %v", err)
	}
	out := append(make([]byte, 0, d.reserved), '{')
	if d.filter.keeps("took") {
		out = strconv.AppendInt(appendKey(out, "took"), took.Milliseconds(), 10)
	}
	if d.filter.keeps("errors") {
		failed := slices.ContainsFunc(d.items, func(it item) bool { return it.failure != nil })
		out = strconv.AppendBool(appendKey(out, "errors"), failed)
	}
	var kept [actionDelete + 1]fields
	for a, name := range actionNames {
		kept[a] = d.filter.fields("items", name)
	}
	before := len(out)
	out = append(appendKey(out, "items"), '[')
	for i := range d.items {
		it, start := &d.items[i], len(out)
		out = append(appendKey(append(appendComma(out), '{'), actionNames[it.action]), '{')
		out = appendResult(out, it, kept[it.action])
		if out[len(out)-1] == '{' {
			out = out[:start] // as in Elasticsearch, an item with no remaining members is omitted
		} else {
			out = append(out, '}', '}')
		}
	}
	if out[len(out)-1] == '[' {
		out = out[:before]
	} else {
		out = append(out, ']')
	}
	return reply{status: http.StatusOK, body: append(out, '}')}, nil
}

// appendResult appends the members of an item's result to an open object.
func appendResult(out []byte, it *item, kept fields) []byte {
	if kept&indexField != 0 {
		out = append(appendKey(out, "_index"), it.destination.quoted...)
	}
	if kept&idField != 0 && it.key != nil {
		out = jsonlex.AppendQuoted(appendKey(out, "_id"), it.key)
	}
	if it.failure == nil {
		out = appendWritten(out, it, kept)
	}
	if kept&statusField != 0 {
		out = strconv.AppendInt(appendKey(out, "status"), int64(it.status()), 10)
	}
	if it.failure != nil && kept&(typeField|reasonField) != 0 {
		out = append(appendKey(out, "error"), '{')
		if kept&typeField != 0 {
			out = jsonlex.AppendQuoted(appendKey(out, "type"), []byte(it.failure.Type))
		}
		if kept&reasonField != 0 {
			out = jsonlex.AppendQuoted(appendKey(out, "reason"), []byte(it.failure.Reason))
		}
		out = append(out, '}')
	}
	return out
}

func (it *item) status() int {
	switch {
	case it.failure != nil && it.failure.Retriable():
		return http.StatusTooManyRequests // the only status for which all shippers send an item again
	case it.failure != nil:
		return it.failure.Status
	case it.missing:
		return http.StatusNotFound
	case it.existed || it.action == actionDelete:
		return http.StatusOK
	}
	return http.StatusCreated
}

// result returns the member of that name.
func (it *item) result() string {
	switch {
	case it.missing:
		return `"result":"not_found"`
	case it.action == actionDelete:
		return `"result":"deleted"`
	case it.existed:
		return `"result":"updated"`
	}
	return `"result":"created"`
}

func appendWritten(out []byte, it *item, kept fields) []byte {
	constant := func(field fields, member string) {
		if kept&field != 0 {
			out = append(appendComma(out), member...)
		}
	}
	if kept&idField != 0 && it.key == nil {
		out = strconv.AppendInt(append(appendKey(out, "_id"), '"'), int64(it.partition), 10)
		out = append(strconv.AppendInt(append(out, '-'), it.offset, 10), '"')
	}
	constant(versionField, `"_version":1`)
	constant(resultField, it.result())
	if kept&(totalField|successfulField|failedField) != 0 {
		out = append(appendKey(out, "_shards"), '{')
		constant(totalField, `"total":1`)
		constant(successfulField, `"successful":1`)
		constant(failedField, `"failed":0`)
		out = append(out, '}')
	}
	if kept&seqNoField != 0 {
		out = strconv.AppendInt(appendKey(out, "_seq_no"), it.offset, 10)
	}
	constant(termField, `"_primary_term":1`)
	return out
}

// appendComma separates a member or an element from the one before it, if there is one.
func appendComma(out []byte) []byte {
	if last := out[len(out)-1]; last == '{' || last == '[' {
		return out
	}
	return append(out, ',')
}

// appendKey takes a name that needs no escapes.
func appendKey(out []byte, name string) []byte {
	return append(append(append(appendComma(out), '"'), name...), '"', ':')
}
