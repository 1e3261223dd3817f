package search

import (
	"cmp"
	"encoding/json"
	"math"
	"strconv"
	"time"

	"github.com/chronik-stream/chronik/internal/base/jsonlex"
	"github.com/chronik-stream/chronik/internal/base/recordjson"
)

// foundRecord is a hit in a search response.
type foundRecord struct {
	FoundLine
	highlight map[string][]string
	sort      json.RawMessage
}

// FoundLine is a match in JSON.
type FoundLine struct {
	Topic     string            `json:"topic"`
	Partition int32             `json:"partition"`
	Offset    int64             `json:"offset"`
	Timestamp *time.Time        `json:"timestamp"`
	Time      *time.Time        `json:"time,omitempty"` // of the time field, unless that is the timestamp
	Key       *string           `json:"key"`
	Source    json.RawMessage   `json:"source"`            // the value if it is a JSON object, else {"value": …}
	Wrapped   string            `json:"wrapped,omitempty"` // text, binary, json or tombstone, unless the value is a JSON object
	Headers   map[string]string `json:"headers,omitempty"`
	Undecoded string            `json:"undecoded,omitempty"` // why a schema that the record names was not applied
}

func (r *foundRecord) decode(l *jsonlex.Lexer) (err error) {
	for more := l.Open('{', '}'); more; more = l.Next('}') {
		switch string(l.Key()) {
		case "_index":
			r.Topic = string(jsonlex.Scalar(l.Value(0)))
		case "_source":
			r.Source = l.Value(-1) // a wrapper adds a level to the deepest value
		case "sort":
			r.sort = l.Value(0)
		case "highlight":
			err = cmp.Or(err, json.Unmarshal(l.Value(0), &r.highlight))
		case "fields":
			for more := l.Open('{', '}'); more; more = l.Next('}') {
				name := l.Key()
				for more := l.Open('[', ']'); more; more = l.Next(']') {
					err = cmp.Or(err, r.setField(name, l.Value(0)))
				}
			}
		default:
			l.Value(0)
		}
	}
	return err
}

// setField takes one value of a field. The only field that a request adds to the built-in ones is the time, in milliseconds.
func (r *foundRecord) setField(name, value []byte) error {
	text := jsonlex.Scalar(value)
	number := func() int64 {
		n, _ := strconv.ParseInt(string(text), 10, 64) // the node writes these
		return n
	}
	switch string(name) {
	case "_partition":
		r.Partition = int32(number())
	case "_offset":
		r.Offset = number()
	case "_timestamp":
		r.Timestamp = new(recordjson.Time(number()))
	case "_key":
		r.Key = new(string(text))
	case "_wrapped":
		r.Wrapped = string(text)
	case "_undecoded":
		r.Undecoded = string(text)
	case "_headers":
		var header struct{ Name, Value string }
		if r.Headers == nil {
			r.Headers = map[string]string{}
		}
		err := json.Unmarshal(value, &header)
		r.Headers[header.Name] = header.Value
		return err
	default:
		if ms, err := strconv.ParseInt(string(text), 10, 64); err == nil && r.Time == nil {
			r.setTime(ms)
		}
	}
	return nil
}

func (r *foundRecord) setTime(ms int64) {
	if at := time.UnixMilli(ms).UTC(); at.Year() >= 0 && at.Year() <= 9999 {
		r.Time = &at
	}
}

// setTimeFromSort takes the time from the first sort value, which is a date unless the record has none.
func (r *foundRecord) setTimeFromSort() {
	const leastNanos = 1e15 // as milliseconds, it would be after the year 9999
	l := jsonlex.New(r.sort)
	l.Open('[', ']')
	switch n, err := strconv.ParseInt(string(l.Value(0)), 10, 64); {
	case err != nil:
	case n >= leastNanos && n < math.MaxInt64: // of a date_nanos
		r.setTime(n / 1e6)
	default:
		r.setTime(n)
	}
}
