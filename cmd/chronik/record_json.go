package main

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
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

// printedRecord is a record as consume --json writes it and produce --input json reads it, without loss.
type printedRecord = recordjson.Record

func decodePair(k, v *string, encoded bool) (key, value []byte, err error) {
	raw := func(s *string) []byte {
		if s == nil {
			return nil
		}
		if !encoded {
			return []byte(*s)
		}
		b, failed := base64.StdEncoding.DecodeString(*s)
		err = errors.Join(err, failed)
		return b
	}
	key, value = raw(k), raw(v)
	return key, value, err
}

// timestampOf returns the timestamp of a fetched record in milliseconds. The client multiplies it by 10^6 = 2^6 * 15625,
// which overflows after the year 2262, as when a producer has sent microseconds. That can be undone modulo 2^58.
func timestampOf(r *kgo.Record) int64 {
	const inverseOf15625 = 76480200929599801
	return (r.Timestamp.UnixNano() * inverseOf15625) >> 6
}

func printable(r *kgo.Record) printedRecord {
	p := recordjson.New(r.Topic, r.Partition, r.Offset, r.Timestamp.UnixMilli(), r.Key, r.Value)
	for _, h := range r.Headers {
		p.AddHeader([]byte(h.Key), h.Value)
	}
	return p
}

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
		printedRecord
		Source             json.RawMessage
		Wrapped, Undecoded string
		Time               json.RawMessage
	}
	in := json.NewDecoder(bytes.NewReader(line))
	in.DisallowUnknownFields()
	err := in.Decode(&p)
	switch {
	case err == nil && in.More():
		err = errors.New("more than one JSON value")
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
	if !p.Timestamp.IsZero() && !time.Unix(0, p.Timestamp.UnixNano()).Equal(p.Timestamp) { // see timestampOf
		return nil, errors.New(`this command cannot write a timestamp before 1678 or after 2262; correct or remove the field "timestamp"`)
	}
	r := &kgo.Record{Partition: -1, Timestamp: p.Timestamp}
	if p.Partition != nil {
		r.Partition = *p.Partition
	}
	r.Key, r.Value, err = decodePair(p.Key, p.Value, p.Base64)
	if err == nil && p.Source != nil {
		r.Value, err = unwrapSource(p.Source, p.Wrapped)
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
	for _, h := range p.HeaderList {
		key, value, err := decodePair(h.Key, h.Value, h.Base64)
		if err != nil {
			return nil, fmt.Errorf("header: %w", err)
		}
		r.Headers = append(r.Headers, kgo.RecordHeader{Key: string(key), Value: value})
	}
	if exported := p.Headers != nil || p.Topic != ""; exported && p.HeaderList != nil && !maps.Equal(p.Headers, printable(r).Headers) {
		return nil, errors.New(`the fields "headers" and "header_list" differ; to change headers, edit "headers" and remove "header_list"`)
	}
	return r, nil
}

// unwrapSource returns the value of a search hit, whose source wraps everything except a JSON object.
func unwrapSource(source json.RawMessage, wrapped string) ([]byte, error) {
	var wrapper struct {
		Value  json.RawMessage `json:"value"`
		Binary []byte          `json:"value_base64"`
	}
	if wrapped == "" {
		return source, nil
	}
	if err := json.Unmarshal(source, &wrapper); err != nil {
		return nil, fmt.Errorf("source: %w", err)
	}
	var text string
	switch {
	case wrapped == "tombstone":
		return nil, nil
	case wrapped == "binary" && wrapper.Binary != nil:
		return wrapper.Binary, nil
	case wrapped == "json" && wrapper.Value != nil:
		return wrapper.Value, nil
	case wrapped == "text" && json.Unmarshal(wrapper.Value, &text) == nil:
		return []byte(text), nil
	}
	return nil, fmt.Errorf("the source does not wrap a value of the kind %q", wrapped)
}

// sourcePartitioner keeps the records of one partition together and in order: a record goes to the partition that it
// came from, modulo the number of partitions. Records without one are partitioned by key.
type sourcePartitioner struct {
	kgo.TopicPartitioner
	warn func(text string)
}

func (p sourcePartitioner) ForTopic(topic string) kgo.TopicPartitioner {
	return sourcePartitioner{kgo.StickyKeyPartitioner(nil).ForTopic(topic), p.warn}
}

func (sourcePartitioner) RequiresConsistency(*kgo.Record) bool { return true }

func (p sourcePartitioner) Partition(r *kgo.Record, partitions int) int {
	if r.Partition < 0 {
		return p.TopicPartitioner.Partition(r, partitions)
	}
	kept := int(r.Partition) % partitions
	if r.Key != nil && kept != p.TopicPartitioner.Partition(r, partitions) {
		p.warn("The records were placed by their partition numbers, but Java's producer would put some of their keys into other partitions. " +
			`If the two topics have different numbers of partitions, remove the field "partition" and copy them again.`)
	}
	return kept
}
