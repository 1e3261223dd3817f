package ingest

import (
	"encoding/base64"
	"encoding/hex"
	"math"
	"slices"
	"strconv"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/chronik-stream/chronik/internal/api/eshttp"
	"github.com/chronik-stream/chronik/internal/base/jsonlex"
)

// The numbers of the fields of opentelemetry.proto.logs.v1 and common.v1 that are read.
const (
	requestResourceLogs = 1
	logsOwner           = 1 // the Resource of ResourceLogs, the InstrumentationScope of ScopeLogs
	logsChildren        = 2 // their ScopeLogs and LogRecords
	resourceAttributes  = 1

	scopeName, scopeVersion, scopeAttributes = 1, 2, 3

	logTime, logSeverityNumber, logSeverityText, logBody, logAttributes = 1, 2, 3, 5, 6
	logFlags, logTraceID, logSpanID, logObservedTime, logEventName      = 8, 9, 10, 11, 12

	pairKey, pairValue = 1, 2
	listValues         = 1 // of ArrayValue and KeyValueList

	anyString, anyBool, anyInt, anyDouble, anyArray, anyPairs, anyBytes = 1, 2, 3, 4, 5, 6, 7
)

const (
	// maxValueDepth bounds the nesting of arrays and maps in a value.
	maxValueDepth = 50
	// partBytes is the size of records at which they are delivered. Each has a copy of its resource, so the records of a
	// small request can exceed the node's memory.
	partBytes = 16 << 20
	// maxCopiedBytes bounds those copies. It allows a resource of 256 KiB in the Collector's batch of 8,192 lines.
	maxCopiedBytes = 2 << 30
)

// severityNames has the name of each range of four severity numbers, from 1 on.
var severityNames = []string{"TRACE", "DEBUG", "INFO", "WARN", "ERROR", "FATAL"}

// ownKeys are the keys that a record has apart from its attributes. An attribute with such a name gets a prefix.
var ownKeys = []string{
	"@timestamp", "observed_timestamp", "severity_text", "severity_number", "body", "event_name", "trace_id", "span_id",
	"trace_flags", "scope.name", "scope.version",
}

// flattener turns an ExportLogsServiceRequest into one JSON object for each log record. The attributes of the resource,
// the scope and the record all become members of it; of several with one name, the most specific stays.
type flattener struct {
	*delivery // the current part of the request
	deliver   func(*delivery) error
	held      int64 // the memory of the request without that part

	topic []byte
	err   error // of the whole request
	// rejected is why the current line cannot be stored unchanged, and rejectedScope the same for all lines of the scope.
	rejected, rejectedScope *eshttp.Error

	// out is the current block of records. A full one is left as it is, because items point into it.
	out   []byte
	start int // of the object that is being written

	shared   []sharedMember // of the current resource and scope
	sharedBy map[string]int // index in shared, by key
	lines    int            // log records so far
}

// sharedMember is written once, and copied into many records.
type sharedMember struct {
	text       []byte
	replacedIn int // the last log record that had an attribute of the same name
}

// field is one of a protobuf message. It has bytes or a number, as its wire type says.
type field struct {
	number protowire.Number
	bytes  []byte
	value  uint64
}

// fields iterates over a message. A malformed one sets err, which ends all iterations.
func (f *flattener) fields(message []byte) func(func(field) bool) {
	return func(yield func(field) bool) {
		for len(message) > 0 && f.err == nil {
			one, n := consumeField(message)
			if n < 0 {
				f.err = invalid("the body is not an ExportLogsServiceRequest: %v", protowire.ParseError(n))
				return
			}
			message = message[n:]
			if one.number == malformedField && !f.isProtobuf() {
				f.reject("a value is malformed or out of range: %s", one.bytes)
			}
			if !yield(one) {
				return
			}
		}
	}
}

func consumeField(message []byte) (one field, length int) {
	number, kind, tag := protowire.ConsumeTag(message)
	if tag < 0 {
		return one, tag
	}
	one.number, message = number, message[tag:]
	switch kind {
	case protowire.BytesType:
		one.bytes, length = protowire.ConsumeBytes(message)
	case protowire.VarintType:
		one.value, length = protowire.ConsumeVarint(message)
	case protowire.Fixed64Type:
		one.value, length = protowire.ConsumeFixed64(message)
	case protowire.Fixed32Type:
		var value uint32
		value, length = protowire.ConsumeFixed32(message)
		one.value = uint64(value)
	default: // OTLP has no groups
		return one, -1
	}
	if length < 0 {
		return one, length
	}
	return one, tag + length
}

// last returns a field that is not repeated.
func (f *flattener) last(message []byte, number protowire.Number) (found []byte) {
	for one := range f.fields(message) {
		if one.number == number {
			found = one.bytes
		}
	}
	return found
}

// request delivers the records of a request.
func (f *flattener) request(q *request, message []byte) error {
	f.delivery = newDelivery(q)
	f.held = q.memory.Used()
	f.sharedBy = map[string]int{}
	if copied := f.copiedBytes(message); copied > maxCopiedBytes {
		return tooLarge("each line gets a copy of its resource and scope, and those of one request may have %d bytes, not %d",
			maxCopiedBytes, copied)
	}
	f.eachScope(message, f.scope)
	if f.err != nil {
		return f.err
	}
	return f.deliver(f.delivery)
}

func (f *flattener) eachScope(message []byte, visit func(resource, scopeLogs []byte)) {
	for resourceLogs := range f.fields(message) {
		if resourceLogs.number != requestResourceLogs {
			continue
		}
		resource := f.last(resourceLogs.bytes, logsOwner)
		for scopeLogs := range f.fields(resourceLogs.bytes) {
			if scopeLogs.number == logsChildren {
				visit(resource, scopeLogs.bytes)
			}
		}
	}
}

func (f *flattener) copiedBytes(message []byte) (total int64) {
	f.eachScope(message, func(resource, scopeLogs []byte) {
		each := len(resource) + len(f.last(scopeLogs, logsOwner))
		for line := range f.fields(scopeLogs) {
			if line.number == logsChildren {
				total += int64(each)
			}
		}
	})
	return total
}

func (f *flattener) scope(resource, scopeLogs []byte) {
	shared := false
	for line := range f.fields(scopeLogs) {
		if line.number != logsChildren {
			continue
		}
		if f.memory.Used()-f.held > partBytes {
			f.nextPart()
			shared = false
		}
		if !shared {
			f.rejected = nil
			f.share(resource, f.last(scopeLogs, logsOwner))
			shared = true
			f.rejectedScope = f.rejected
		}
		f.record(line.bytes)
	}
}

// nextPart delivers the records so far, and frees their memory.
func (f *flattener) nextPart() {
	f.fail(f.deliver(f.delivery))
	f.delivery = newDelivery(f.delivery.request)
	f.out = nil
	f.shared = nil
	f.memory.Rewind(f.held)
}

// share writes the members that all records of a scope have.
func (f *flattener) share(resource, scope []byte) {
	f.shared = f.shared[:0]
	if len(f.sharedBy) > 256 { // clearing takes as long as the map has ever been large
		f.sharedBy = map[string]int{}
	}
	clear(f.sharedBy)
	f.shareAttributes(resource, resourceAttributes)
	f.shareAttributes(scope, scopeAttributes)
	f.begin()
	f.text("scope.name", f.last(scope, scopeName))
	f.text("scope.version", f.last(scope, scopeVersion))
	if f.err == nil && len(f.out) > f.start+1 {
		f.shared = append(f.shared, sharedMember{text: f.out[f.start+1:]})
	}
}

func (f *flattener) shareAttributes(message []byte, number protowire.Number) {
	const memberCost = 160
	for one := range f.fields(message) {
		if one.number != number {
			continue
		}
		key := f.last(one.bytes, pairKey)
		f.begin()
		f.attribute(key, one.bytes)
		f.fail(f.memory.Add(memberCost + int64(len(key))))
		if f.err != nil {
			return
		}
		member := sharedMember{text: f.out[f.start+1:]}
		if at, known := f.sharedBy[string(key)]; known {
			f.shared[at] = member
		} else {
			f.sharedBy[string(key)], f.shared = len(f.shared), append(f.shared, member)
		}
	}
}

func (f *flattener) record(message []byte) {
	f.rejected = f.rejectedScope
	var own [logEventName + 1]field
	for one := range f.fields(message) {
		if int(one.number) < len(own) {
			own[one.number] = one
		}
	}
	f.lines++
	f.begin()
	observed := own[logObservedTime].value
	if at := own[logTime].value; at != 0 {
		f.time("@timestamp", at)
	} else {
		f.time("@timestamp", observed)
	}
	f.time("observed_timestamp", observed)
	f.text("severity_text", severityText(own[logSeverityText].bytes, own[logSeverityNumber].value))
	f.integer("severity_number", own[logSeverityNumber].value)
	if body := own[logBody].bytes; len(body) > 0 {
		f.key("body", 0)
		f.value(body, 0)
	}
	f.text("event_name", own[logEventName].bytes)
	f.id("trace_id", own[logTraceID].bytes)
	f.id("span_id", own[logSpanID].bytes)
	f.integer("trace_flags", own[logFlags].value)
	for one := range f.fields(message) {
		if one.number == logAttributes {
			key := f.last(one.bytes, pairKey)
			if at, known := f.sharedBy[string(key)]; known {
				f.shared[at].replacedIn = f.lines
			}
			f.attribute(key, one.bytes)
		}
	}
	for _, member := range f.shared {
		if member.replacedIn != f.lines && f.room(len(member.text)) {
			f.out = append(appendComma(f.out), member.text...)
		}
	}
	if f.room(0) {
		f.out = append(f.out, '}')
		f.fail(f.add(item{value: f.out[f.start:], failure: f.rejected}, f.topic, nil))
	}
}

// severityText gives a line that has only a number the name of its level.
func severityText(text []byte, number uint64) []byte {
	if level := (number - 1) / 4; len(text) == 0 && level < uint64(len(severityNames)) {
		return []byte(severityNames[level])
	}
	return text
}

func (f *flattener) fail(err error) {
	if f.err == nil {
		f.err = err
	}
}

func (f *flattener) reject(format string, args ...any) {
	if f.rejected == nil {
		f.rejected = invalid(format, args...)
	}
}

// quoted writes a string, for which there is room. Bytes that are not UTF-8 become U+FFFD: JSON cannot hold them, and
// the senders of OTLP do not send a line again.
func (f *flattener) quoted(text []byte) { f.out = jsonlex.AppendQuoted(f.out, text) }

// begin opens an object.
func (f *flattener) begin() {
	f.start = len(f.out)
	if f.room(0) {
		f.out = append(f.out, '{')
	}
}

// room makes room for n bytes and for the punctuation or number around them, and reports whether there is any.
func (f *flattener) room(n int) bool {
	const slack, block = 64, 64 << 10
	n += slack
	if cap(f.out)-len(f.out) < n && f.err == nil {
		open := f.out[f.start:]
		size := max(2*len(open)+n, min(block, 4*len(f.body)))
		f.fail(f.memory.Add(int64(size)))
		if f.err == nil {
			f.out, f.start = append(make([]byte, 0, size), open...), 0
		}
	}
	return f.err == nil
}

// key begins a member whose value has up to n bytes, and reports whether there is room for it.
func (f *flattener) key(name string, n int) bool {
	if f.room(len(name) + n) {
		f.out = appendKey(f.out, name)
	}
	return f.err == nil
}

func (f *flattener) text(name string, text []byte) {
	if len(text) > 0 && f.key(name, jsonlex.QuotedSize(text)) {
		f.quoted(text)
	}
}

func (f *flattener) integer(name string, n uint64) {
	if n != 0 && f.key(name, 0) {
		f.out = strconv.AppendInt(f.out, int64(n), 10)
	}
}

func (f *flattener) time(name string, nanos uint64) {
	if nanos != 0 && f.key(name, 0) {
		at := time.Unix(int64(nanos/1e9), int64(nanos%1e9)).UTC()
		f.out = append(at.AppendFormat(append(f.out, '"'), time.RFC3339Nano), '"')
	}
}

// id writes a trace or span id. One of zeros means none.
func (f *flattener) id(name string, id []byte) {
	if slices.ContainsFunc(id, func(b byte) bool { return b != 0 }) && f.key(name, 2*len(id)) {
		f.out = append(hex.AppendEncode(append(f.out, '"'), id), '"')
	}
}

// attribute writes a KeyValue as a member of the record.
func (f *flattener) attribute(key, pair []byte) {
	if slices.Contains(ownKeys, string(key)) {
		key = append([]byte("attributes."), key...)
	}
	f.pair(key, pair, 0)
}

func (f *flattener) pair(key, pair []byte, depth int) {
	if f.room(jsonlex.QuotedSize(key)) {
		f.out = appendComma(f.out)
		f.quoted(key)
		f.out = append(f.out, ':')
		f.value(f.last(pair, pairValue), depth)
	}
}

// value writes an AnyValue.
func (f *flattener) value(message []byte, depth int) {
	var v field
	for one := range f.fields(message) {
		if one.number <= anyBytes {
			v = one
		}
	}
	if depth == maxValueDepth {
		f.reject("a value is nested more than %d deep", maxValueDepth)
		return
	}
	size := 0
	switch v.number {
	case anyString:
		size = jsonlex.QuotedSize(v.bytes)
	case anyBytes:
		size = 2 * len(v.bytes)
	}
	if !f.room(size) {
		return
	}
	switch v.number {
	case anyString:
		f.quoted(v.bytes)
	case anyBool:
		f.out = strconv.AppendBool(f.out, v.value != 0)
	case anyInt:
		f.out = strconv.AppendInt(f.out, int64(v.value), 10)
	case anyDouble:
		f.out = appendDouble(f.out, math.Float64frombits(v.value))
	case anyBytes:
		f.out = append(base64.StdEncoding.AppendEncode(append(f.out, '"'), v.bytes), '"')
	case anyArray, anyPairs:
		f.list(v, depth+1)
	default:
		f.out = append(f.out, "null"...)
	}
}

func (f *flattener) list(v field, depth int) {
	brackets := "[]"
	if v.number == anyPairs {
		brackets = "{}"
	}
	f.out = append(f.out, brackets[0])
	for one := range f.fields(v.bytes) {
		switch {
		case one.number != listValues:
		case v.number == anyPairs:
			f.pair(f.last(one.bytes, pairKey), one.bytes, depth)
		case f.room(0):
			f.out = appendComma(f.out)
			f.value(one.bytes, depth)
		}
	}
	if f.room(0) {
		f.out = append(f.out, brackets[1])
	}
}

// appendDouble quotes what JSON has no number for.
func appendDouble(dst []byte, v float64) []byte {
	if math.IsNaN(v) || math.IsInf(v, 0) {
		return append(strconv.AppendFloat(append(dst, '"'), v, 'g', -1, 64), '"')
	}
	if size := math.Abs(v); size != 0 && (size < 1e-6 || size >= 1e21) {
		return strconv.AppendFloat(dst, v, 'e', -1, 64)
	}
	return strconv.AppendFloat(dst, v, 'f', -1, 64)
}
