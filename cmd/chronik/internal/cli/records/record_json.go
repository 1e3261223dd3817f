package records

import (
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/internal/base/recordjson"
)

// timestampOf returns the timestamp of a fetched record in milliseconds. The client multiplies it by 10^6 = 2^6 * 15625,
// which overflows after the year 2262, as when a producer has sent microseconds. That can be undone modulo 2^58.
func timestampOf(r *kgo.Record) int64 {
	const inverseOf15625 = 76480200929599801
	return (r.Timestamp.UnixNano() * inverseOf15625) >> 6
}

// printable returns a record as consume --json writes it and produce --input json reads it, without loss.
func printable(r *kgo.Record) recordjson.Record {
	p := recordjson.New(r.Topic, r.Partition, r.Offset, r.Timestamp.UnixMilli(), r.Key, r.Value)
	for _, h := range r.Headers {
		p.AddHeader([]byte(h.Key), h.Value)
	}
	return p
}
