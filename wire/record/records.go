package record

import (
	"fmt"
	"math"
	"sync"
	"unsafe"
)

// Header is one header of a record.
type Header struct {
	Key   []byte // UTF-8, never nil
	Value []byte // nil is null
}

// Record is one record of a batch or message set.
type Record struct {
	Offset    int64 // absolute
	Timestamp int64 // ms since the epoch, or NoTimestamp
	Key       []byte
	Value     []byte // nil means null, here and in Key
	Headers   []Header
	// Attributes are the record's own attributes in a batch, where Kafka defines none. In a message set they are the
	// entry's attributes, or the wrapper's for records inside a compressed entry.
	Attributes int8
}

// cursor reads record fields from the front of b. Errors are sticky, so a caller checks once after each record.
type cursor struct {
	b          []byte
	bad        bool
	maxHeaders int // limit for one record; crowded is set if a record exceeds it
	crowded    bool
}

// newCursor returns a cursor that limits a record's headers to the memory of its batch. They need their own limit,
// because a header of 2 bytes takes 48 in memory.
func newCursor(p []byte, lim Limits) cursor {
	return cursor{b: p, maxHeaders: lim.maxBytes() / int(unsafe.Sizeof(Header{}))}
}

func (c *cursor) long() int64 {
	v, size := varint(c.b)
	if size == 0 {
		c.bad = true
	}
	c.b = c.b[size:]
	return v
}

func (c *cursor) int() int {
	v, size := varint(c.b)
	if size == 0 || size > maxInt32Size || v < math.MinInt32 || v > math.MaxInt32 {
		c.bad = true
		return 0
	}
	c.b = c.b[size:]
	return int(v)
}

// take cuts n bytes off; n < 0 is null.
func (c *cursor) take(n int) []byte {
	if n < 0 || c.bad {
		return nil
	}
	if n > len(c.b) {
		c.bad = true
		return nil
	}
	v := c.b[:n:n]
	c.b = c.b[n:]
	return v
}

// nullable reads a length, which must be at least lowest, and that many bytes.
func (c *cursor) nullable(lowest int) []byte {
	n := c.int()
	if n < lowest {
		c.bad = true
	}
	return c.take(n)
}

// body cuts one length-prefixed record off the cursor.
func (c *cursor) body() cursor {
	n := c.int()
	if n < 0 {
		c.bad = true
	}
	b := c.take(n)
	return cursor{b: b, bad: c.bad}
}

func (c *cursor) attributes() int8 {
	if len(c.b) == 0 {
		c.bad = true
		return 0
	}
	a := int8(c.b[0])
	c.b = c.b[1:]
	return a
}

// timeline turns the deltas of a batch's records into offsets and times.
type timeline struct {
	baseOffset, baseTime int64
	lastDelta            int32
	appendTime           int64 // the timestamp of every record, with LogAppendTime
	fixed                bool
}

func (b Batch) timeline() timeline {
	return timeline{b.BaseOffset(), b.BaseTimestamp(), b.LastOffsetDelta(), b.MaxTimestamp(), b.IsLogAppendTime()}
}

func (t timeline) at(delta int64) int64 {
	if t.fixed {
		return t.appendTime
	}
	return t.baseTime + delta
}

// record reads the next record into r, whose Headers array is used again.
func (c *cursor) record(r *Record, t timeline) {
	body := c.body()
	r.Attributes = body.attributes()
	r.Timestamp = t.at(body.long())
	r.Offset = t.baseOffset + int64(body.int())
	r.Key = body.nullable(-1)
	r.Value = body.nullable(-1)
	r.Headers = r.Headers[:0]
	n := body.int()
	if n < 0 || n > len(body.b)/2 { // a header takes two bytes
		body.bad = true
	}
	c.crowded = n > c.maxHeaders
	for range n {
		if body.bad || c.crowded {
			break
		}
		r.Headers = append(r.Headers, Header{Key: body.nullable(0), Value: body.nullable(-1)})
	}
	c.bad = c.bad || body.bad || len(body.b) != 0 && !c.crowded
}

// maxPooledHeaders is how many headers a pooled Record keeps room for.
const maxPooledHeaders = 64

// opener holds the pooled buffers for decoding a batch or set, so that decoding allocates nothing.
type opener struct {
	scratch
	rec  Record
	lz4  lz4Front
	zstd zstdFront
}

var openers = sync.Pool{New: func() any { return new(opener) }}

func (o *opener) release() {
	if cap(o.buf) > maxPooled {
		o.buf = nil
	}
	headers := o.rec.Headers[:0]
	clear(headers[:cap(headers)]) // they point into the caller's batch
	if cap(headers) > maxPooledHeaders {
		headers = nil
	}
	o.rec = Record{Headers: headers}
	o.lz4 = lz4Front{}
	o.zstd.src.Reset(nil)
	openers.Put(o)
}

// Each calls fn with every record of the batch, in the order of their offsets, which rise and lie
// in [BaseOffset, LastOffset]. If each of these offsets has a record, they are numbered by position, because some
// producers write wrong offset deltas. Control batches are read like others. The record and all it points to
// are valid only until fn returns: they alias the batch, or a buffer of at most lim's size if the
// batch is compressed. An error of fn ends the walk and is returned as it is.
//
// It returns ErrCorrupt if the batch does not contain exactly Count records, possibly after passing some to fn. It
// returns ErrTooLarge if the records, or the headers of one, exceed lim. It trusts the batch header, so call Check first
// on unverified bytes.
func (b Batch) Each(lim Limits, fn func(*Record) error) error {
	return b.each(lim, b.Count()-1 == b.LastOffsetDelta(), fn)
}

// EachStrict is like Each, but returns ErrCorrupt for wrong offset deltas, so it visits the offsets that a consumer sees.
func (b Batch) EachStrict(lim Limits, fn func(*Record) error) error { return b.each(lim, false, fn) }

func (b Batch) each(lim Limits, byPosition bool, fn func(*Record) error) error {
	o := openers.Get().(*opener)
	defer o.release()
	c := newCursor(nil, lim)
	if b.Count() > 0 || len(b.Payload()) > 0 {
		payload, err := o.open(b.Codec(), b.Payload(), lim)
		if err != nil {
			return err
		}
		c.b = payload
	}
	return c.each(b.Count(), b.timeline(), byPosition, &o.rec, fn)
}

func (c *cursor) each(count int32, t timeline, byPosition bool, rec *Record, fn func(*Record) error) error {
	last := int64(-1)
	return c.eachIndexed(count, t, rec, func(i int, rec *Record) error {
		if byPosition {
			rec.Offset = t.baseOffset + int64(i)
		}
		delta := rec.Offset - t.baseOffset
		if delta <= last || delta > int64(t.lastDelta) {
			return fmt.Errorf("%w: record %d has offset delta %d after %d, the batch ends at %d",
				ErrCorrupt, i, delta, last, t.lastDelta)
		}
		last = delta
		return fn(rec)
	})
}

// next reads record i of count into rec.
func (c *cursor) next(i int, count int32, rec *Record, t timeline) error {
	c.record(rec, t)
	if c.bad {
		return fmt.Errorf("%w: record %d of %d is malformed", ErrCorrupt, i, count)
	}
	if c.crowded {
		return fmt.Errorf("%w: record %d of %d has more than %d headers", ErrTooLarge, i, count, c.maxHeaders)
	}
	return nil
}

// eachIndexed is like Each, but passes each record's index, and does not validate offset deltas.
func (c *cursor) eachIndexed(count int32, t timeline, rec *Record, fn func(i int, rec *Record) error) error {
	for i := range int(count) {
		if err := c.next(i, count, rec, t); err != nil {
			return err
		}
		if err := fn(i, rec); err != nil {
			return err
		}
	}
	if len(c.b) != 0 {
		return fmt.Errorf("%w: %d bytes after the last of %d records", ErrCorrupt, len(c.b), count)
	}
	return nil
}
