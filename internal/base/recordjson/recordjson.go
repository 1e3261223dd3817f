// Package recordjson is a lossless JSON form of a Kafka record. The command line and the HTTP API write it, and chronik
// produce reads it.
package recordjson

import (
	"encoding/base64"
	"errors"
	"time"
	"unicode/utf8"
)

// Record is one record.
type Record struct {
	Topic     string    `json:"topic"`
	Partition *int32    `json:"partition"`
	Offset    int64     `json:"offset"`
	Timestamp time.Time `json:"timestamp"`
	Key       *string   `json:"key"`
	Value     *string   `json:"value"`
	Base64    bool      `json:"base64,omitempty"` // key and value are in base64, because one of them is not UTF-8
	// Headers has the last text value of each header. HeaderList has all of them, in order.
	Headers    map[string]string `json:"headers,omitempty"`
	HeaderList []Header          `json:"header_list,omitempty"`
}

// Header is one header of a record.
type Header struct {
	Key    *string `json:"key"`
	Value  *string `json:"value"`
	Base64 bool    `json:"base64,omitempty"`
}

// New returns a record without headers.
func New(topic string, partition int32, offset, timestamp int64, key, value []byte) Record {
	r := Record{Topic: topic, Partition: &partition, Offset: offset, Timestamp: Time(timestamp), Headers: map[string]string{}}
	r.Key, r.Value, r.Base64 = encodePair(key, value)
	return r
}

// Time converts a record's timestamp, and limits it to the years that JSON can have.
func Time(timestamp int64) time.Time {
	const startOfYear0, endOf9999 = -62167219200000, 253402300799999
	return time.UnixMilli(min(max(timestamp, startOfYear0), endOf9999)).UTC()
}

// AddHeader appends a header.
func (r *Record) AddHeader(key, value []byte) {
	var h Header
	h.Key, h.Value, h.Base64 = encodePair(key, value)
	if !h.Base64 {
		r.Headers[string(key)] = string(value)
	}
	r.HeaderList = append(r.HeaderList, h)
}

// encodePair returns a key and a value as JSON strings, in base64 unless both are UTF-8.
func encodePair(key, value []byte) (k, v *string, encoded bool) {
	encoded = !utf8.Valid(key) || !utf8.Valid(value)
	text := func(b []byte) *string {
		switch {
		case b == nil:
			return nil
		case encoded:
			return new(base64.StdEncoding.EncodeToString(b))
		}
		return new(string(b))
	}
	return text(key), text(value), encoded
}

// DecodePair returns the bytes of the key and the value of a Record or a Header.
func DecodePair(k, v *string, encoded bool) (key, value []byte, err error) {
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
