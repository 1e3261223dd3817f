package ingest

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"math"
	"math/big"
	"strconv"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/chronik-stream/chronik/internal/api/eshttp"
	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/base/jsonlex"
)

// encoding is how a field of OTLP's JSON becomes one of protobuf.
type encoding uint8

const (
	asMessage encoding = iota
	asMessages
	asString
	asHex
	asBase64
	asInteger // a number that is not negative, or its digits in a string
	asSigned
	asBool
	asDouble
	asObsolete // it has log records, so it must not be skipped
)

type jsonField struct {
	number   protowire.Number
	encoding encoding
	message  messageType
}

// messageType has the fields that flattener reads, by their names in JSON. The protocol says to skip others.
type messageType map[string]jsonField

var requestType = newRequestType()

func newRequestType() messageType {
	value := messageType{
		"stringValue": {anyString, asString, nil}, "boolValue": {anyBool, asBool, nil},
		"intValue": {anyInt, asSigned, nil}, "doubleValue": {anyDouble, asDouble, nil},
		"bytesValue": {anyBytes, asBase64, nil},
	}
	pair := messageType{"key": {pairKey, asString, nil}, "value": {pairValue, asMessage, value}}
	value["arrayValue"] = jsonField{anyArray, asMessage, messageType{"values": {listValues, asMessages, value}}}
	value["kvlistValue"] = jsonField{anyPairs, asMessage, messageType{"values": {listValues, asMessages, pair}}}
	line := messageType{
		"timeUnixNano": {logTime, asInteger, nil}, "observedTimeUnixNano": {logObservedTime, asInteger, nil},
		"severityNumber": {logSeverityNumber, asInteger, nil}, "severityText": {logSeverityText, asString, nil},
		"body": {logBody, asMessage, value}, "attributes": {logAttributes, asMessages, pair},
		"traceId": {logTraceID, asHex, nil}, "spanId": {logSpanID, asHex, nil},
		"flags": {logFlags, asInteger, nil}, "eventName": {logEventName, asString, nil},
	}
	scope := messageType{
		"name": {scopeName, asString, nil}, "version": {scopeVersion, asString, nil},
		"attributes": {scopeAttributes, asMessages, pair},
	}
	scopeLogs := messageType{"scope": {logsOwner, asMessage, scope}, "logRecords": {logsChildren, asMessages, line}}
	resourceLogs := messageType{
		"resource":  {logsOwner, asMessage, messageType{"attributes": {resourceAttributes, asMessages, pair}}},
		"scopeLogs": {logsChildren, asMessages, scopeLogs}, "instrumentationLibraryLogs": {encoding: asObsolete},
	}
	return messageType{"resourceLogs": {requestResourceLogs, asMessages, resourceLogs}}
}

// transcoder rewrites OTLP's JSON as protobuf, so that one flattener serves both encodings. Integers become varints
// even where the protocol has a fixed size, which flattener does not mind.
type transcoder struct {
	jsonlex.Lexer
	memory *budget.Meter
	out    []byte
}

func transcode(memory *budget.Meter, body []byte) ([]byte, error) {
	t := transcoder{Lexer: jsonlex.New(body), memory: memory}
	t.room(len(body) / 2)
	t.message(requestType, 0)
	if err := t.End(); err != nil && memory.Err() == nil {
		return nil, invalid("the body is not an ExportLogsServiceRequest: %v", err)
	}
	return t.out, memory.Err()
}

// room makes room for a field with n bytes of content.
func (t *transcoder) room(n int) bool {
	const tagAndNumber = 16
	var err error
	if need := n + tagAndNumber; cap(t.out)-len(t.out) < need {
		t.out, err = eshttp.Grow(t.memory, t.out, max(need, len(t.out)))
	}
	if err != nil {
		t.Fail("out of memory")
	}
	return !t.Failed()
}

func (t *transcoder) message(of messageType, depth int) {
	if depth == jsonlex.MaxDepth {
		t.Fail("nested too deeply")
	}
	for more := t.Open('{', '}'); more; more = t.Next('}') {
		switch f, known := of[string(camelCase(t.Key()))]; {
		case !known || t.Peek() == 'n':
			t.Value(depth)
		case f.encoding == asObsolete:
			t.Fail("instrumentationLibraryLogs is obsolete; upgrade the sender, so that it sends scopeLogs")
		case f.encoding == asMessage:
			t.nested(f, depth)
		case f.encoding == asMessages:
			for more := t.Open('[', ']'); more; more = t.Next(']') {
				t.nested(f, depth)
			}
		default:
			t.scalar(f)
		}
	}
}

// camelCase also accepts the names of the .proto files, such as resource_logs. Skipping those as unknown would drop
// every line, and report success.
func camelCase(name []byte) []byte {
	if bytes.IndexByte(name, '_') < 0 || len(name) > maxName {
		return name
	}
	words := bytes.Split(name, []byte("_"))
	camel := bytes.Clone(words[0])
	for _, word := range words[1:] {
		if len(word) > 0 {
			camel = append(append(camel, word[0]&^0x20), word[1:]...)
		}
	}
	return camel
}

// lengthBytes is the size of a length that is filled in later. A varint may be longer than it has to be.
const lengthBytes = 5

// begin writes the tag of a field with a length, and returns where its content starts.
func (t *transcoder) begin(f jsonField) int {
	t.out = append(protowire.AppendTag(t.out, f.number, protowire.BytesType), make([]byte, lengthBytes)...)
	return len(t.out)
}

func (t *transcoder) finish(start int) {
	length := len(t.out) - start
	for i := start - lengthBytes; i < start; i++ {
		t.out[i], length = byte(length)|0x80, length>>7
	}
	t.out[start-1] &^= 0x80
}

func (t *transcoder) nested(f jsonField, depth int) {
	if t.room(0) {
		start := t.begin(f)
		t.message(f.message, depth+1)
		t.finish(start)
	}
}

// malformedField takes the place of a value that cannot be stored unchanged. flattener rejects the lines that have it.
const malformedField = protowire.MaxValidNumber

func (t *transcoder) scalar(f jsonField) {
	var text []byte
	quoted := t.Peek() == '"'
	if quoted {
		text = t.Text()
	} else {
		text = t.Value(0)
	}
	if !t.room(len(text)) {
		return
	}
	var err error
	before := len(t.out)
	switch {
	case f.encoding > asBase64:
		var n uint64
		n, err = numberOf(f.encoding, text)
		t.out = protowire.AppendVarint(protowire.AppendTag(t.out, f.number, protowire.VarintType), n)
	case quoted:
		start := t.begin(f)
		t.out, err = appendDecoded(t.out, f.encoding, text)
		t.finish(start)
	default:
		err = strconv.ErrSyntax
	}
	if err != nil {
		t.out = appendField(t.out[:before], malformedField, text[:min(len(text), 40)])
	}
}

func appendDecoded(dst []byte, e encoding, text []byte) ([]byte, error) {
	switch e {
	case asHex:
		return hex.AppendDecode(dst, text)
	case asBase64:
		text = bytes.TrimRight(jsonlex.Unescaped(text), "=")
		if bytes.ContainsAny(text, "-_") {
			return base64.RawURLEncoding.AppendDecode(dst, text)
		}
		return base64.RawStdEncoding.AppendDecode(dst, text)
	}
	return jsonlex.AppendUnescaped(dst, text), nil
}

// numberOf returns the bits that protobuf has for a number or a boolean.
func numberOf(e encoding, text []byte) (uint64, error) {
	switch {
	case e == asBool:
		b, err := strconv.ParseBool(string(text))
		return protowire.EncodeBool(b), err
	case e == asDouble:
		v, err := strconv.ParseFloat(string(text), 64)
		return math.Float64bits(v), err
	case bytes.ContainsAny(text, ".eE"): // protobuf's JSON allows 1.0 and 1e3 for an integer
		v, _, err := big.ParseFloat(string(text[:min(len(text), 64)]), 10, 256, big.ToZero) // a float64 would round it
		if err != nil || len(text) > 64 || !v.IsInt() || v.MantExp(nil) > 64 {
			return 0, strconv.ErrSyntax
		}
		return numberOf(e, v.Append(nil, 'f', 0))
	case e == asSigned:
		n, err := strconv.ParseInt(string(text), 10, 64)
		return uint64(n), err
	}
	return strconv.ParseUint(string(text), 10, 64)
}
