// Package brute is a slow reference implementation that searches the records directly, for tests to compare with. It
// also generates random records and searches. It shares the query tree and part of the analyzer with the code that
// it checks.
package brute

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/netip"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/index/mapping"
)

// Now is the moment of all searches in tests.
var Now = time.Date(2026, 1, 15, 12, 0, 0, 0, time.UTC)

// Fields has one field of each kind.
const Fields = "level:keyword,msg:text,said:text(positions=true),n:long,d:double,ok:boolean,at:date,ip:ip,_value:text"

// Kinds are the fields of a topic by path, in addition to those that every record has.
type Kinds map[string]mapping.Kind

// keywordSuffix names the whole values of a string field, if Kinds has that name.
const keywordSuffix = ".keyword"

// ownKinds are those of Fields.
var ownKinds = Kinds{
	"level": mapping.Keyword, "msg": mapping.Text, "said": mapping.Text, "n": mapping.Long, "d": mapping.Double, "ok": mapping.Boolean,
	"at": mapping.Date, "ip": mapping.IP,
}

// Of is the kind of a field, 0 if there is none of that name.
func (k Kinds) Of(field string) mapping.Kind {
	switch {
	case field == "_value":
		return mapping.Text
	case field == "_key":
		return mapping.Keyword
	case field == "_timestamp":
		return mapping.Timestamp
	case k == nil:
		return ownKinds[field]
	}
	return k[field]
}

// Record is a record and what the model knows of it.
type Record struct {
	Partition int32
	Offset    int64
	Timestamp int64
	Key       string // empty: none
	Doc       any    // the value, for json.Marshal; an object
	Kinds     Kinds  // nil: those of Fields

	fields []values // of Doc, once read; a search of a few names is faster than a map
}

// Doc is the value of a generated record.
type Doc struct {
	Level []string  `json:"level,omitempty"`
	Msg   []string  `json:"msg,omitempty"`
	Said  []string  `json:"said,omitempty"`
	N     []int64   `json:"n,omitempty"`
	D     []float64 `json:"d,omitempty"`
	OK    []bool    `json:"ok,omitempty"`
	At    []int64   `json:"at,omitempty"`
	IP    []string  `json:"ip,omitempty"`
}

// Schema returns r in the form that is indexed.
func (r *Record) Schema() mapping.Record {
	s := mapping.Record{Offset: r.Offset, Timestamp: r.Timestamp, Value: r.value()}
	if line, is := r.Doc.(Line); is {
		s.Value = []byte(line)
	}
	if r.Key != "" {
		s.Key = []byte(r.Key)
	}
	return s
}

func (r *Record) value() []byte {
	value, err := json.Marshal(r.Doc)
	if err != nil {
		panic(err)
	}
	return value
}

// ID is how a client would name r.
func (r *Record) ID() string { return fmt.Sprintf("%d-%d", r.Partition, r.Offset) }

// values are what a record has in one field.
type values struct {
	name    string
	texts   [][]string // for a text field: the words of each value
	terms   []string   // the words of all, or the values themselves
	numbers []float64  // 0 or 1 for a boolean, and Unix milliseconds for a date
	ids     int        // of _value: how many of the terms are ids in a field
}

func (v *values) addText(text string) {
	words := Words(text)
	v.texts = append(v.texts, words)
	v.terms = append(append(v.terms, words...), compounds(text)...)
}

var none values

// field returns r's values for a field.
func (r *Record) field(name string) *values {
	if r.fields == nil {
		r.read()
	}
	for i := range r.fields {
		if r.fields[i].name == name {
			return &r.fields[i]
		}
	}
	return &none
}

func (r *Record) read() {
	r.fields = []values{}
	if r.Key != "" {
		r.at("_key").terms = []string{r.Key}
	}
	if r.Timestamp >= 0 {
		r.at("_timestamp").numbers = []float64{float64(r.Timestamp)}
	}
	var doc any
	in := json.NewDecoder(bytes.NewReader(r.value()))
	in.UseNumber()
	if err := in.Decode(&doc); err != nil {
		panic(err)
	}
	r.readLeaves("", doc)
	if r.Kinds.Of("@timestamp") == mapping.Date && !r.has("@timestamp") {
		r.at("@timestamp").numbers = []float64{float64(r.Timestamp)}
	}
}

// at is like field, but adds the field. The result is valid until the next call.
func (r *Record) at(name string) *values {
	if r.field(name) == &none {
		r.fields = append(r.fields, values{name: name})
	}
	return r.field(name)
}

func (r *Record) readLeaves(path string, value any) {
	switch value := value.(type) {
	case map[string]any:
		for name, inner := range value {
			if path != "" {
				name = path + "." + name
			}
			r.readLeaves(name, inner)
		}
	case []any:
		for _, inner := range value {
			r.readLeaves(path, inner)
		}
	case string:
		if path == "@timestamp" { // which the generators write in ISO 8601
			r.at("_value").addText(value[:min(len(value), len(time.DateOnly))])
		} else {
			r.at("_value").addText(value)
		}
		for _, word := range Words(value) {
			if path != "" && mapping.IsID([]byte(word)) {
				r.at("_value").ids++
			}
		}
		r.readString(path, value)
		r.readString(path+keywordSuffix, value)
	case json.Number:
		r.at("_value").addText(value.String())
		if path != "" && mapping.IsNumberID([]byte(value)) {
			r.at("_value").ids++
		}
		if text := value.String(); strings.Contains(text, ".") && strings.HasSuffix(text, "0") { // 1.5 finds 1.50
			r.at("_value").addText(strings.TrimSuffix(strings.TrimRight(text, "0"), "."))
		}
		if number, err := value.Float64(); err == nil && isNumber(r.Kinds.Of(path)) {
			v := r.at(path)
			v.numbers = append(v.numbers, number)
		}
	case bool:
		r.at("_value").addText(fmt.Sprint(value))
		if r.Kinds.Of(path) == mapping.Boolean {
			v := r.at(path)
			v.terms = append(v.terms, fmt.Sprint(value))
			v.numbers = append(v.numbers, oneIf(value))
		}
	}
}

func (r *Record) readString(path, value string) {
	switch r.Kinds.Of(path) {
	case mapping.Text:
		r.at(path).addText(value)
	case mapping.Keyword:
		v := r.at(path)
		v.terms = append(v.terms, value)
	case mapping.IP:
		v := r.at(path)
		v.terms = append(v.terms, netip.MustParseAddr(value).String())
	case mapping.Date:
		v := r.at(path)
		v.numbers = append(v.numbers, millis(value))
	}
}

// millis reads a date as RFC 3339 has it.
func millis(text string) float64 {
	at, err := time.Parse(time.RFC3339, text)
	if err != nil {
		panic(err)
	}
	return float64(at.UnixMilli())
}

func isNumber(kind mapping.Kind) bool {
	switch kind {
	case mapping.Long, mapping.Double, mapping.Date, mapping.Timestamp:
		return true
	}
	return false
}

func isDate(kind mapping.Kind) bool { return kind == mapping.Date || kind == mapping.Timestamp }

func (r *Record) has(field string) bool {
	v := r.field(field)
	return len(v.terms)+len(v.numbers)+len(v.texts) > 0
}
