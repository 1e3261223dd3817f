package load

import (
	"bytes"
	"cmp"
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/internal/base/recordjson"
	"github.com/chronik-stream/chronik/wire/serde"
)

// exportReader reads the lines of consume --json, search --json or the console's export. The last two are search hits,
// which have a source in place of the value, and usually come newest first.
type exportReader struct {
	warn func(string)
	keys map[string]bool // of the hits so far; nil unless the topic is compacted
}

// checkHit keeps an older hit from replacing the newest value of its key.
func (e *exportReader) checkHit(r *kgo.Record) error {
	e.warn("The lines are search hits, which are not exact copies: they usually come newest first, their values are decoded, " +
		"and binary keys and headers are text. `consume --json` makes an exact copy.")
	if e.keys[string(r.Key)] {
		return fmt.Errorf("the key %.100q is repeated, and an older search hit would replace the newer one in this compacted topic; "+
			"copy with `consume --json` instead", r.Key)
	}
	if e.keys != nil {
		e.keys[string(r.Key)] = true
	}
	return nil
}

// exportOptions leave invalid Unicode to parse, which tolerates it in a source.
var exportOptions = jsonv2.JoinOptions(
	jsonv2.RejectUnknownMembers(true), jsonv2.MatchCaseInsensitiveNames(true), jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true),
)

// parse reads one line. The partition is -1 if the line has none.
func (e *exportReader) parse(line []byte) (*kgo.Record, error) {
	if r, is, err := parseForeign(line); is {
		e.warn("The lines are from kcat or rpk, which print binary keys and values as text. `consume --json` makes an exact copy.")
		if err == nil && r.Value == nil && !bytes.Contains(line, []byte(`"value"`)) && !bytes.Contains(line, []byte(`"payload"`)) {
			e.warn("Lines without a value became tombstones, which delete their keys in a compacted topic. Some versions of rpk also " +
				"omit an empty value.")
		}
		return r, err
	}
	var p struct {
		recordjson.Record
		Source             json.RawMessage
		Wrapped, Undecoded string
		Time               json.RawMessage
	}
	err := jsonv2.Unmarshal(line, &p, exportOptions)
	switch {
	case err == nil && !utf8.Valid(line):
		err = errors.New("invalid UTF-8")
	case err == nil && p.Source == nil && serde.CheckUnicode(line) != nil:
		err = errors.New("half of a surrogate pair")
	case err == nil && p.Source != nil && (p.Value != nil || p.Topic == ""):
		err = errors.New("it has a source, but is not an exported record")
	case err == nil && p.Source == nil && (p.Wrapped+p.Undecoded != "" || p.Time != nil):
		err = errors.New("it has fields of an exported record, but no source")
	case err == nil && p.Source == nil && p.Key == nil && p.Value == nil && !bytes.Contains(line, []byte(`"value"`)):
		err = errors.New("neither key nor value")
	}
	if err != nil {
		return nil, fmt.Errorf("not a record as `consume --json` writes it (%w). To store each line as a value, leave out --input json", err)
	}
	if !p.Timestamp.IsZero() && !time.Unix(0, p.Timestamp.UnixNano()).Equal(p.Timestamp) { // the client holds it in nanoseconds
		return nil, errors.New(`this command cannot write a timestamp before 1678 or after 2262; correct or remove the field "timestamp"`)
	}
	r := &kgo.Record{Partition: -1, Timestamp: p.Timestamp}
	if p.Partition != nil {
		r.Partition = *p.Partition
	}
	r.Key, r.Value, err = recordjson.DecodePair(p.Key, p.Value, p.Base64)
	if err == nil && p.Source != nil {
		r.Value, err = UnwrapSource(p.Source, p.Wrapped)
		err = cmp.Or(err, e.checkHit(r))
	}
	if err != nil {
		return nil, err
	}
	if p.Source == nil && p.Value == nil && !bytes.Contains(line, []byte(`"value"`)) {
		e.warn(`Lines without the field "value" became tombstones, which delete their keys in a compacted topic.`)
	}
	if p.HeaderList == nil {
		for _, key := range slices.Sorted(maps.Keys(p.Headers)) {
			r.Headers = append(r.Headers, kgo.RecordHeader{Key: key, Value: []byte(p.Headers[key])})
		}
	}
	listed := recordjson.Record{Headers: map[string]string{}}
	for _, h := range p.HeaderList {
		key, value, err := recordjson.DecodePair(h.Key, h.Value, h.Base64)
		if err != nil {
			return nil, fmt.Errorf("header: %w", err)
		}
		r.Headers = append(r.Headers, kgo.RecordHeader{Key: string(key), Value: value})
		listed.AddHeader(key, value)
	}
	if exported := p.Headers != nil || p.Topic != ""; exported && p.HeaderList != nil && !maps.Equal(p.Headers, listed.Headers) {
		return nil, errors.New(`the fields "headers" and "header_list" differ; to change headers, edit "headers" and remove "header_list"`)
	}
	return r, nil
}

// UnwrapSource returns the value of a search hit, whose source wraps everything except a JSON object.
func UnwrapSource(source json.RawMessage, wrapped string) ([]byte, error) {
	var wrapper map[string]json.RawMessage // a struct would also take a parsed field that is called Value
	if wrapped == "" {
		return source, nil
	}
	if err := json.Unmarshal(source, &wrapper); err != nil {
		return nil, fmt.Errorf("source: %w", err)
	}
	var text string
	var binary []byte
	switch {
	case wrapped == "tombstone":
		return nil, nil
	case wrapped == "binary" && json.Unmarshal(wrapper["value_base64"], &binary) == nil && binary != nil:
		return binary, nil
	case wrapped == "json" && wrapper["value"] != nil:
		return wrapper["value"], nil
	case wrapped == "text" && json.Unmarshal(wrapper["value"], &text) == nil:
		return []byte(text), nil
	}
	return nil, fmt.Errorf("the source does not wrap a value of the kind %q", wrapped)
}
