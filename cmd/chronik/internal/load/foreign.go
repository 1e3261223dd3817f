package load

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/internal/base/jsonlex"
)

// foreignRecord is a record as `kcat -J` or `rpk topic consume` prints it. Unlike Chronik, both give the time in milliseconds.
type foreignRecord struct {
	Topic               string
	Partition           int32
	Offset              *int64
	TS, Timestamp       *int64
	Key, Payload, Value *string
	Headers             json.RawMessage

	// These stand in for a value that the tool has not printed.
	ValueSize    *int64  `json:"value_size"`
	PayloadError *string `json:"payload_error"`
	KeyError     *string `json:"key_error"`
}

// hasNumericTime is a quick test that spares Chronik's own lines a second parse.
func hasNumericTime(line []byte) bool {
	l := jsonlex.New(line)
	for more := l.Open('{', '}'); more; more = l.Next('}') {
		if key := l.Key(); string(key) == "ts" || string(key) == "timestamp" {
			first := l.Peek()
			return first == '-' || '0' <= first && first <= '9'
		}
		l.Value(0)
	}
	return false
}

// parseForeign reads a line, if it is a foreignRecord.
func parseForeign(line []byte) (_ *kgo.Record, is bool, _ error) {
	var f foreignRecord
	if !hasNumericTime(line) || json.Unmarshal(line, &f) != nil || f.Topic == "" || f.Offset == nil || f.TS == nil && f.Timestamp == nil {
		return nil, false, nil
	}
	if !utf8.Valid(line) {
		return nil, true, errors.New("the record is binary, which kcat -J cannot print exactly: copy it with `consume --json`")
	}
	if f.ValueSize != nil || f.PayloadError != nil || f.KeyError != nil {
		return nil, true, errors.New("the line lacks the record's key or value: export it without --meta-only, and without decoding")
	}
	r := &kgo.Record{Partition: f.Partition, Key: bytesOf(f.Key), Value: bytesOf(cmp.Or(f.Payload, f.Value))}
	if ms := *cmp.Or(f.TS, f.Timestamp); ms >= 0 {
		r.Timestamp = time.UnixMilli(ms)
	}
	if !r.Timestamp.IsZero() && !time.Unix(0, r.Timestamp.UnixNano()).Equal(r.Timestamp) { // the client holds it in nanoseconds
		return nil, true, errors.New("this command cannot write a timestamp after 2262")
	}
	var err error
	r.Headers, err = foreignHeaders(f.Headers)
	return r, true, err
}

func bytesOf(text *string) []byte {
	if text == nil {
		return nil
	}
	return []byte(*text)
}

// foreignHeaders reads rpk's list of objects, or kcat's list in which names and values alternate.
func foreignHeaders(text json.RawMessage) (headers []kgo.RecordHeader, err error) {
	if len(text) == 0 || bytes.Equal(text, []byte("null")) {
		return nil, nil
	}
	var pairs []struct {
		Key   string
		Value *string
	}
	if json.Unmarshal(text, &pairs) == nil {
		for _, p := range pairs {
			headers = append(headers, kgo.RecordHeader{Key: p.Key, Value: bytesOf(p.Value)})
		}
		return headers, nil
	}
	var flat []*string
	if json.Unmarshal(text, &flat) != nil || len(flat)%2 != 0 {
		return nil, fmt.Errorf("the headers are not as kcat or rpk prints them: %.100s", text)
	}
	for i := 0; i < len(flat); i += 2 {
		headers = append(headers, kgo.RecordHeader{Key: string(bytesOf(flat[i])), Value: bytesOf(flat[i+1])})
	}
	return headers, nil
}
