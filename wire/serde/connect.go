package serde

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/internal/base/jsonlex"
)

// By default, Kafka Connect's JsonConverter writes an envelope, which has the schema in every record:
//
//	{"schema":{"type":"struct","fields":[{"field":"total","type":"bytes","name":"…Decimal",…}]},"payload":{"total":"fQ=="}}
//
// Only that schema says that a string is a decimal, or a number a date. Unwrap gives them the form that they have in Avro.

// The names of Connect's and Debezium's logical types, in an envelope and in Avro's connect.name.
const (
	connectDecimal  = "org.apache.kafka.connect.data.Decimal"
	variableDecimal = "io.debezium.data.VariableScaleDecimal"
)

var connectTimes = map[string]time.Duration{
	"org.apache.kafka.connect.data.Date":      day,
	"org.apache.kafka.connect.data.Timestamp": time.Millisecond,
	"io.debezium.time.Date":                   day,
	"io.debezium.time.Timestamp":              time.Millisecond,
	"io.debezium.time.MicroTimestamp":         time.Microsecond,
	"io.debezium.time.NanoTimestamp":          time.Nanosecond,
}

// debeziumTime returns the unit of a field of Debezium's own structs, whose times have no logical type, or else 0.
func debeziumTime(structName, field string) time.Duration {
	if !strings.HasSuffix(structName, ".Envelope") && !strings.HasPrefix(structName, "io.debezium.connector.") {
		return 0
	}
	return debeziumTimes[field]
}

var debeziumTimes = map[string]time.Duration{"ts_ms": time.Millisecond, "ts_us": time.Microsecond, "ts_ns": time.Nanosecond}

// Envelope is the JSON of the two parts of a record of JsonConverter.
type Envelope struct{ schema, payload []byte }

// OpenEnvelope reports whether a value is an envelope. For other data, it rarely reads more than the first key.
func OpenEnvelope(value []byte) (e Envelope, ok bool) {
	lex := jsonlex.New(value)
	if lex.Peek() != '{' {
		return e, false
	}
	for more := lex.Open('{', '}'); more; more = lex.Next('}') {
		switch key := string(lex.Key()); {
		case key == "schema" && e.schema == nil && lex.Peek() == '{':
			e.schema = lex.Value(1)
		case key == "payload" && e.payload == nil:
			e.payload = lex.Value(1)
		default:
			return e, false
		}
	}
	problem, _ := lex.Finish()
	return e, problem == "" && e.schema != nil && e.payload != nil
}

// Unwrap returns {"payload":…} with the logical types applied, which is valid until the next call of the Decoder. It returns nil
// if the schema is not one of Connect's, and also a problem if the payload does not match it. An error is that of the memory
// budget.
func (d *Decoder) Unwrap(e Envelope) (text []byte, problem string, err error) {
	d.rewind()
	return d.unwrap(&d.value, "value", e)
}

// UnwrapKey is Unwrap for a key. Neither call overwrites the result of the other.
func (d *Decoder) UnwrapKey(e Envelope) (text []byte, problem string, err error) {
	d.rewind()
	return d.unwrap(&d.key, "key", e)
}

func (d *Decoder) unwrap(w *walker, part string, e Envelope) (text []byte, problem string, err error) {
	known, err := d.connectSchemaOf(e.schema)
	if err != nil || known.foreign {
		return nil, "", err
	}
	mismatch := known.err
	if mismatch == nil {
		mismatch = d.grow(w, len(e.payload), func() error {
			lex := jsonlex.New(e.payload)
			w.out = append(w.out, `{"payload":`...)
			err := w.connect(known.root, &lex)
			w.out = append(w.out, '}')
			return err
		})
	}
	if mismatch != nil {
		return nil, fmt.Sprintf("%s: it does not match the schema in its envelope: %.300s", part, mismatch), d.memory.Err()
	}
	return w.out, "", nil
}

// connectSchema is what a Decoder remembers of the schema in an envelope.
type connectSchema struct {
	root    *connectType
	foreign bool // it is something else under that key, such as a JSON Schema
	err     error
}

const (
	// keptSchemaBytes bounds the texts of the schemas that a Decoder remembers. That of a wide table has 100 KB.
	keptSchemaBytes = 512 << 10
	// parsedByteCost is the memory of a byte of JSON while it is a tree of values.
	parsedByteCost = 48
)

func (d *Decoder) connectSchemaOf(text []byte) (connectSchema, error) {
	if known, is := d.envelopes[string(text)]; is {
		return known, nil
	}
	defer d.memory.Sub(parsedByteCost * int64(len(text)))
	if err := d.memory.Add(parsedByteCost * int64(len(text))); err != nil {
		return connectSchema{}, err
	}
	var known connectSchema
	tree, err := parseJSON(string(text))
	known.foreign = err != nil || !isConnectType(tree)
	if !known.foreign {
		known.root, known.err = connectTypeOf(tree)
	}
	d.envelopeBytes += len(text)
	if d.envelopes == nil || d.envelopeBytes > keptSchemaBytes {
		d.envelopes, d.envelopeBytes = map[string]connectSchema{}, len(text)
	}
	d.envelopes[string(text)] = known
	return known, nil
}

func isConnectType(v *value) bool {
	switch v.get("type").string() {
	case "struct":
		return v.get("fields").is(arrayValue)
	case "int8", "int16", "int32", "int64", "float", "double", "bytes", "map":
		return true
	case "string", "boolean", "array": // as JSON Schema has too
		return v.get("optional").is(boolValue)
	}
	return false
}

// connectType says where a payload has logical types. It is nil for a part without any, which is copied.
type connectType struct {
	unit     time.Duration // of a time
	decimal  bool
	scale    int64
	variable bool // Debezium's struct of a scale and an unscaled value

	fields  map[string]*connectType
	items   *connectType // of an array, or the values of a map
	keys    *connectType // of a map, which is an array of pairs unless they are strings
	isMap   bool
	isArray bool
}

func connectTypeOf(v *value) (t *connectType, err error) {
	switch name, kind := v.get("name").string(), v.get("type").string(); {
	case name == connectDecimal && kind == "bytes":
		t = &connectType{decimal: true}
		t.scale, err = strconv.ParseInt(v.get("parameters").get("scale").string(), 10, 32)
		if err != nil {
			return nil, errors.New("a decimal has no scale")
		}
		return t, nil
	case name == variableDecimal && kind == "struct":
		return &connectType{variable: true}, nil
	case connectTimes[name] == day && kind == "int32", connectTimes[name] != 0 && connectTimes[name] != day && kind == "int64":
		return &connectType{unit: connectTimes[name]}, nil
	case kind == "struct" && v.get("fields").is(arrayValue):
		return connectStructOf(name, v.get("fields").members)
	case kind == "array":
		t = &connectType{isArray: true}
		t.items, err = connectTypeOf(v.get("items"))
	case kind == "map":
		var keysErr error
		t = &connectType{isMap: true}
		t.keys, keysErr = connectTypeOf(v.get("keys"))
		t.items, err = connectTypeOf(v.get("values"))
		err = errors.Join(err, keysErr)
	}
	if t == nil || t.items == nil && t.keys == nil {
		return nil, err
	}
	return t, err
}

func connectStructOf(name string, fields []*value) (*connectType, error) {
	typed := map[string]*connectType{}
	for _, f := range fields {
		t, err := connectTypeOf(f)
		if err != nil {
			return nil, err
		}
		field := f.get("field").string()
		if unit := debeziumTime(name, field); unit != 0 && f.get("type").string() == "int64" {
			t = &connectType{unit: unit}
		}
		if t != nil {
			typed[field] = t
		}
	}
	if len(typed) == 0 {
		return nil, nil
	}
	return &connectType{fields: typed}, nil
}

// connect writes the next value of a payload, which is valid JSON. Its depth is at most that of t, which parseJSON bounds.
func (w *walker) connect(t *connectType, lex *jsonlex.Lexer) error {
	switch first := lex.Peek(); {
	case t == nil || first == 'n' || t.decimal && isNumberStart(first): // the last with decimal.format=NUMERIC
		text := lex.Value(0)
		if err := w.room(len(text)); err != nil {
			return err
		}
		w.out = append(w.out, text...)
		return nil
	case t.decimal:
		return w.connectDecimal(lex.Value(0), t.scale)
	case t.unit != 0:
		n, err := strconv.ParseInt(string(lex.Value(0)), 10, 64)
		if err != nil || t.unit == day && int64(int32(n)) != n {
			return errors.New("a date or a timestamp is not an integer of its size")
		}
		w.out = appendTime(w.out, n, t.unit)
		return w.room(0)
	case t.variable && first == '{':
		return w.connectVariable(lex)
	case first == '{' && !t.isArray:
		return w.connectObject(t, lex)
	case first == '[' && t.isArray:
		return w.connectArray(lex, func(int) error { return w.connect(t.items, lex) })
	case first == '[' && t.isMap:
		return w.connectPairs(t, lex)
	}
	return errors.New("a struct, an array or a map is of another type")
}

func isNumberStart(c byte) bool { return c == '-' || c >= '0' && c <= '9' }

func (w *walker) connectDecimal(text []byte, scale int64) error {
	unscaled, err := base64.StdEncoding.AppendDecode(nil, jsonlex.Scalar(text))
	if err != nil || len(unscaled) == 0 || !bytes.HasPrefix(text, []byte(`"`)) {
		return errors.New("a decimal is not in base64")
	}
	return errors.Join(w.decimal(unscaled, scale), w.room(0))
}

func (w *walker) connectVariable(lex *jsonlex.Lexer) error {
	var scale, unscaled []byte
	for more := lex.Open('{', '}'); more; more = lex.Next('}') {
		switch key, text := string(lex.Key()), lex.Value(0); key {
		case "scale":
			scale = text
		case "value":
			unscaled = text
		}
	}
	n, err := strconv.ParseInt(string(scale), 10, 32)
	if err != nil || unscaled == nil {
		return errors.New("a decimal has no scale or no value")
	}
	return w.connectDecimal(unscaled, n)
}

func (w *walker) connectObject(t *connectType, lex *jsonlex.Lexer) error {
	w.out = append(w.out, '{')
	for more := lex.Open('{', '}'); more; more = lex.Next('}') {
		key, member := lex.Key(), t.items
		if !t.isMap {
			member = t.fields[string(jsonlex.Unescaped(key))]
		}
		w.out = append(append(append(w.out, '"'), key...), '"', ':')
		if err := w.connect(member, lex); err != nil {
			return err
		}
		w.out = append(w.out, ',')
	}
	w.out = closeWith(w.out, '}')
	return nil
}

func (w *walker) connectArray(lex *jsonlex.Lexer, element func(i int) error) error {
	if lex.Peek() != '[' {
		return errors.New("an entry of a map is not an array")
	}
	w.out = append(w.out, '[')
	for i, more := 0, lex.Open('[', ']'); more; i, more = i+1, lex.Next(']') {
		if err := element(i); err != nil {
			return err
		}
		w.out = append(w.out, ',')
	}
	w.out = closeWith(w.out, ']')
	return nil
}

func (w *walker) connectPairs(t *connectType, lex *jsonlex.Lexer) error {
	pair := [2]*connectType{t.keys, t.items}
	return w.connectArray(lex, func(int) error {
		return w.connectArray(lex, func(i int) error { return w.connect(pair[min(i, 1)], lex) })
	})
}
