package search

import (
	"bytes"
	"context"
	"encoding/json"
	"slices"
	"strings"

	"github.com/chronik-stream/chronik/index"
	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/internal/base/jsonlex"
)

// LookupTyped is Lookup for a key as a person types it. If no record has exactly that key, and the topic's keys are JSON objects, it tries the
// objects that the text may stand for: 1001 finds {"id":1001}, and both find {"payload":{"id":1001}}.
func (s Searcher) LookupTyped(ctx context.Context, l index.Lookup, typed []byte) index.Found {
	found := s.Lookup(ctx, l, typed)[0]
	if len(found.Latest) > 0 || found.Err != nil {
		return found
	}
	topics, err := s.Topics(ctx, l.Who, []string{`"` + l.Topic + `"`}, dsl.Options{})
	if err != nil {
		return index.Found{Err: err}
	}
	for _, key := range spellings(typed, topics[0].Mapping().Expand(mapping.KeyField+".*")) {
		found = s.Lookup(ctx, l, key)[0]
		if len(found.Latest) > 0 || found.Err != nil {
			break
		}
	}
	return found
}

// spellings returns the other keys that typed may stand for, in a topic whose keys have these fields.
func spellings(typed []byte, fields []string) (keys [][]byte) {
	if len(fields) == 0 {
		return nil
	}
	var values [][]byte
	if compact := new(bytes.Buffer); json.Compact(compact, typed) == nil {
		values = append(values, compact.Bytes())
	}
	if len(values) > 0 && values[0][0] == '{' {
		keys = [][]byte{values[0], inside([]string{"payload"}, values[0])}
		return slices.DeleteFunc(keys, func(key []byte) bool { return bytes.Equal(key, typed) })
	}
	if len(fields) > 1 { // a value does not say which field it is for
		return nil
	}
	values = append(values, jsonlex.AppendQuoted(nil, typed))
	for _, value := range values {
		keys = append(keys, inside(strings.Split(fields[0], ".")[1:], value))
	}
	return keys
}

// inside returns the object that has a value at a path.
func inside(path []string, value []byte) []byte {
	for _, name := range slices.Backward(path) {
		value = slices.Concat([]byte("{"), jsonlex.AppendQuoted(nil, []byte(name)), []byte(":"), value, []byte("}"))
	}
	return value
}
