package elastic

import (
	"strings"

	"github.com/chronik-stream/chronik/index"
	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/mapping"
)

const (
	// requestCost is the memory of a request without its body and its answer: headers, a goroutine, a small document.
	requestCost = 16 << 10
	// answerByteCost allows for the old and the new array while a buffer grows.
	answerByteCost = 3
	// gzipCost is the state of a compressor.
	gzipCost = 1200 << 10
	// statusCost is the memory of a field or a replica in a mapping or a status, until it is written.
	statusCost = 1024
	// maxReason is the length at which the reason of an error is cut: it may quote the request.
	maxReason = 8 << 10
)

// parsedLater is the cost of an endpoint whose request the Searcher parses. The Searcher reserves that memory itself.
func parsedLater(q *request) int64 { return requestCost + 32*int64(len(q.topics)) }

// parsedHere is the cost of an endpoint that parses its request itself, which may have any number of JSON values.
func parsedHere(q *request) int64 {
	return parsedLater(q) + dsl.Raw{Form: dsl.MultiForm, Values: q.values, Body: q.body}.Cost()
}

// cost returns the memory that it takes to send r in this form.
func (f form) cost(r reply, gzipped bool) int64 {
	size := int64(len(r.body))
	cost := int64(cap(r.body))
	if len(f.includes)+len(f.excludes) > 0 {
		cost += 2 * size
	}
	if f.pretty && !r.text {
		size = indentedSize(r.body)
		cost += answerByteCost * size
	}
	if gzipped && size >= worthCompressing {
		cost += gzipCost + size
	}
	return cost
}

// indentedSize returns at least the length of JSON once it is indented: deep in a record, "1," takes over 100 bytes.
func indentedSize(json []byte) int64 {
	size, depth, quoted := int64(len(json)), int64(0), false
	for i := 0; i < len(json); i++ {
		switch c := json[i]; {
		case c == '"':
			quoted = !quoted
		case quoted && c == '\\':
			i++
		case quoted:
		case c == '{' || c == '[':
			depth++
			size += 1 + 2*depth
		case c == '}' || c == ']':
			size += 1 + 2*depth
			depth--
		case c == ',':
			size += 1 + 2*depth
		case c == ':':
			size++
		}
	}
	return size + 1
}

// statusBytes returns the memory for a response about the replicas of topics.
func statusBytes(topics []index.TopicStatus) (bytes int64) {
	for _, t := range topics {
		bytes += statusCost * int64(len(t.Shards)+len(t.Topic.Partitions))
	}
	return bytes
}

// mappingBytes returns the memory for a response about the fields of m.
func mappingBytes(m *mapping.Mapping) (bytes int64) {
	for _, f := range m.Fields() {
		bytes += statusCost * int64(2+strings.Count(f.Path, ".")+len(f.Path)/64) // with FIELD.keyword
	}
	return bytes
}
