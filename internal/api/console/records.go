package console

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"net/http"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/internal/security/audit"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire/murmur"
	"github.com/chronik-stream/chronik/wire/record"
)

// rawRecord has bytes, in base64, so that the app can show and replay any record exactly.
type rawRecord struct {
	Partition int32    `json:"partition"`
	Offset    int64    `json:"offset"`
	Timestamp int64    `json:"timestamp"`
	Key       []byte   `json:"key"`
	Value     []byte   `json:"value"`
	Headers   []header `json:"headers"`
	Cut       bool     `json:"cut"` // a scan has left out a part of the record

	Decoded *decodedRecord `json:"decoded,omitempty"`

	memory int64 // that a scan has reserved for it
}

type header struct {
	Name  []byte `json:"name"`
	Value []byte `json:"value"`
}

// copyOf copies at most limit bytes of the key, of the value and of the headers.
func copyOf(r *record.Record, partition int32, limit int) (out rawRecord, size int) {
	out = rawRecord{
		Partition: partition, Offset: r.Offset, Timestamp: r.Timestamp, Headers: []header{},
		Key: bytes.Clone(r.Key[:min(len(r.Key), limit)]), Value: bytes.Clone(r.Value[:min(len(r.Value), limit)]),
		Cut: len(r.Key) > limit || len(r.Value) > limit,
	}
	for _, h := range r.Headers {
		next := size + headerBytes + len(h.Key) + len(h.Value)
		if next > limit {
			out.Cut = true
			break
		}
		out.Headers, size = append(out.Headers, header{bytes.Clone(h.Key), bytes.Clone(h.Value)}), next
	}
	return out, size + lineBytes + len(out.Key) + len(out.Value)
}

const (
	headerBytes = 80
	// recordCopies exist of a record that is sent: the copy, and its base64 form in a buffer that grows.
	recordCopies = 5
)

// readRecord returns the whole record with the id partition-offset.
func (c *Console) readRecord(ctx context.Context, q *request) (any, error) {
	t, err := c.topic(ctx, q, acl.Read, q.PathValue("topic"))
	if err != nil {
		return nil, err
	}
	var partition int32
	var offset int64
	if _, err := fmt.Sscanf(q.PathValue("id"), "%d-%d", &partition, &offset); err != nil {
		return nil, invalid("the id of a record is its partition and offset, such as 0-42")
	}
	missing := refuse(http.StatusNotFound, "partition %d has no record at offset %d; retention or compaction may have "+
		"removed it", partition, offset)
	if !t.Has(partition) || offset < 0 || offset == math.MaxInt64 {
		return nil, missing
	}
	var found *rawRecord
	r := reader{c: c, q: q, topic: t, partition: partition}
	for next := offset; next == offset && err == nil; {
		next, err = r.fetch(ctx, offset, offset+1, func(rec *record.Record) error {
			text, err := r.decode(ctx, rec)
			if err != nil { // the bytes can still be shown
				text.KeyDecoded, text.ValueDecoded, text.Problem = false, false, err.Error()
			}
			size := len(rec.Key) + len(rec.Value)
			if text.KeyDecoded || text.ValueDecoded {
				size += len(text.Key) + len(text.Value)
			}
			for _, h := range rec.Headers {
				size += headerBytes + len(h.Key) + len(h.Value)
			}
			if err := q.memory.Add(recordCopies * int64(size)); err != nil {
				return err
			}
			whole, _ := copyOf(rec, partition, math.MaxInt)
			if whole.addDecoded(&text, math.MaxInt) > 0 {
				r.addSchemas(ctx, whole.Decoded, rec)
			}
			found = &whole
			return nil
		})
	}
	if err == nil && found == nil || errors.Is(err, kerr.OffsetOutOfRange) {
		return nil, missing
	}
	return found, err
}

// maxProduced bounds the records of one request.
const maxProduced = 1000

type produceRequest struct {
	Partition *int32      `json:"partition"` // null: by the key of the first record, as Kafka's clients choose
	Records   []newRecord `json:"records"`
}

type newRecord struct {
	Timestamp *int64   `json:"timestamp"` // null for now
	Key       []byte   `json:"key"`
	Value     []byte   `json:"value"`
	Headers   []header `json:"headers"`
	// With a schema, the key or the value is JSON, which the node encodes.
	KeySchema   *schemaRef `json:"key_schema,omitempty"`
	ValueSchema *schemaRef `json:"value_schema,omitempty"`
}

type produced struct {
	Partition int32 `json:"partition"`
	Offset    int64 `json:"offset"` // of the first record
}

// acceptsRecords follows the config that keeps clients of the HTTP port from producing.
func (c *Console) acceptsRecords() bool { return c.o.Settings.Resolved().Bool("http.ingest.enable") }

// produce writes one batch with acks=all, so either all of its records are written or none.
func (c *Console) produce(ctx context.Context, q *request) (_ any, err error) {
	if !c.acceptsRecords() {
		return nil, refuse(http.StatusForbidden, "producing over HTTP is turned off [http.ingest.enable]")
	}
	t, err := c.topic(ctx, q, acl.Write, q.PathValue("topic"))
	if err != nil {
		return nil, err
	}
	var asked produceRequest
	if err := q.decode(&asked); err != nil {
		return nil, err
	}
	if len(asked.Records) == 0 || len(asked.Records) > maxProduced {
		return nil, invalid("a request needs from 1 to %d records", maxProduced)
	}
	for i := range asked.Records {
		r := &asked.Records[i]
		r.Key, err = c.encode(ctx, q, r.KeySchema, r.Key)
		if err == nil {
			r.Value, err = c.encode(ctx, q, r.ValueSchema, r.Value)
		}
		if err != nil {
			return nil, err
		}
	}
	partition, err := asked.partition(t)
	if err != nil {
		return nil, err
	}
	if wait := q.client.Throttle(ctx); wait > 0 {
		return nil, overQuota("producer_byte_rate", wait)
	}
	began := time.Now()
	batch, err := asked.batch(c.o.Now())
	if err != nil {
		return nil, invalid("%s", err)
	}
	q.client.Charge(len(batch), time.Since(began))
	bases, errs := q.client.Produce(ctx, t, partition, [][]byte{batch})
	entry := audit.Entry{
		Tenant: q.login.Tenant, Principal: q.login.Principal, Address: q.login.Address, Client: clientID,
		Act: "Produce", Resource: fmt.Sprintf("partition %s-%d", t.Name, partition), Outcome: "ok",
		Change: fmt.Sprintf("records=%d, offset=%d", len(asked.Records), bases[0]),
	}
	if errs[0] != nil {
		entry.Change, entry.Outcome = "", fmt.Sprintf("%.500s", errs[0])
	}
	c.o.Audit.Note(entry)
	return produced{partition, bases[0]}, errs[0]
}

func (p *produceRequest) partition(t *raftmeta.Topic) (int32, error) {
	switch key := p.Records[0].Key; {
	case p.Partition != nil:
		_, err := choosePartitions(t, p.Partition)
		return *p.Partition, err
	case key != nil:
		return murmur.Partition(murmur.Sum(key), len(t.Partitions)), nil
	}
	return rand.Int32N(int32(len(t.Partitions))), nil
}

// batch compresses what a topic with the default max.message.bytes might otherwise reject: a record that is replayed
// may have arrived compressed.
func (p *produceRequest) batch(now time.Time) ([]byte, error) {
	const compressFrom = 64 << 10
	batch, err := p.build(record.None, now)
	if len(batch) >= compressFrom {
		return p.build(record.Gzip, now)
	}
	return batch, err
}

func (p *produceRequest) build(codec record.Codec, now time.Time) ([]byte, error) {
	builder := record.NewBuilder(record.Spec{Codec: codec})
	for i, given := range p.Records {
		r := record.Record{Offset: int64(i), Timestamp: now.UnixMilli(), Key: given.Key, Value: given.Value}
		if given.Timestamp != nil {
			r.Timestamp = *given.Timestamp
		}
		for _, h := range given.Headers {
			r.Headers = append(r.Headers, record.Header{Key: append([]byte{}, h.Name...), Value: h.Value})
		}
		if err := builder.Add(&r); err != nil {
			return nil, err
		}
	}
	return builder.Build(nil)
}
