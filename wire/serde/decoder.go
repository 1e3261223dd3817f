package serde

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"

	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/wire/serde/schemaid"
)

// Entry is the result of looking up a Ref. The zero value means not found.
type Entry struct {
	Sum    schemaid.Sum
	Schema *Schema
	Err    error // why there is no Schema although the registry has one
	Reused bool  // its id may have named a schema that was deleted
}

// Find looks up a schema. An error means that the registry is temporarily unavailable.
type Find func(context.Context, schemaid.Ref) (Entry, error)

// Registry has the schemas of one tenant.
type Registry interface {
	schemaid.Registry
	// Find may miss a schema that another node has just registered.
	Find(context.Context, schemaid.Ref) (Entry, error)
	// Refresh returns when Find sees all that was registered before the call.
	Refresh(context.Context) error
}

// Decoder converts records to text. It is for one goroutine and one piece of work, because it remembers lookups.
type Decoder struct {
	// Exact is for text that may be encoded again. Wherever EncodeText would otherwise choose another type, the text
	// names the branch of a union, names the Protobuf message in "@type", or has quotes around a string.
	Exact bool
	// RawKey leaves all keys as they are.
	RawKey bool
	// Topic is the topic of the records. Without it, the Decoder checks no subjects, and a Record has no Faults.
	Topic string
	// These say that an id may name a different schema than it did for the producer: the records come from another
	// cluster, or find asks another registry than the built-in one, which may have several contexts.
	Copied, External bool

	find   Find
	memory *budget.Meter

	known      map[schemaid.Ref]Entry
	doubts     map[usage]string
	frame      schemaid.Frame
	faults     schemaid.Faults // of the current record
	foreign    bool            // the ids of the current record are from another cluster
	key, value walker

	envelopes     map[string]connectSchema // by their text
	envelopeBytes int                      // of those
}

const (
	// maxKnown bounds the schemas that a Decoder keeps alive.
	maxKnown = 64
	// firstLimit is what the JSON of a record may take without a reservation.
	firstLimit = 128 << 10
)

// NewDecoder returns a Decoder that counts large records in memory, which it takes over. memory may be nil.
func NewDecoder(find Find, memory *budget.Meter) *Decoder {
	return &Decoder{find: find, memory: memory, known: map[schemaid.Ref]Entry{}, doubts: map[usage]string{}}
}

// Close releases the memory.
func (d *Decoder) Close() { d.memory.Release() }

// Record is a decoded record, valid until the next call of its Decoder. A decoded string is its text without quotes,
// and anything else is JSON. A key or value that was not decoded is as it came.
type Record struct {
	Key, Value               []byte
	KeyDecoded, ValueDecoded bool
	// Problem says why a key or value that names a schema was not decoded, or why its type is uncertain.
	Problem string
	// Lost says what the text of an Exact decoder does not show.
	Lost string
	// Schema is the schema of a decoded value.
	Schema schemaid.Ref
	schemaid.Faults
}

// Uncertain follows "key: " or "value: " in the Problem of a record if that part may be decoded wrongly.
const Uncertain = "its type is uncertain"

// KeyBytes introduces the hex digits of an uncertain key, with which an index ends the Problem of its record.
const KeyBytes = "; the key's bytes are "

// Decode decodes the key and the value if they name a schema that they match to their last byte. An error is that of
// the registry or of the memory budget, and never caused by the bytes of the record.
func (d *Decoder) Decode(ctx context.Context, key, value []byte, h schemaid.Headers) (r Record, err error) {
	d.rewind()
	var ofKey string
	d.key.lost, d.value.lost, d.faults = "", "", schemaid.Faults{}
	d.foreign = d.Copied || h.Copied
	r.Key, r.KeyDecoded, ofKey, err = d.part(ctx, schemaid.Keys, &d.key, key, h.Key)
	if err != nil {
		return r, err
	}
	binaryKey := d.frame.MayBeBinary(schemaid.Keys)
	r.Value, r.ValueDecoded, r.Problem, err = d.part(ctx, schemaid.Values, &d.value, value, h.Value)
	r.Faults = d.faults
	if r.ValueDecoded {
		r.Schema = d.frame.Ref
	}
	if d.Exact {
		r.Lost = cmp.Or(d.value.lost, d.key.lost)
	}
	// Many binary numbers look like a schema id prefix, so the problem of such a key is reported only if the value has a schema.
	switch {
	case r.Problem != "" && ofKey != "" && r.KeyDecoded:
		r.Problem = "value: " + r.Problem + "; key: " + ofKey
	case r.Problem != "":
		r.Problem = "value: " + r.Problem
	case ofKey != "" && (r.KeyDecoded || r.ValueDecoded || !binaryKey):
		r.Problem = "key: " + ofKey
	}
	return r, err
}

// rewind frees what a large record has left.
func (d *Decoder) rewind() {
	if d.memory.Used() > 0 || d.memory.Err() != nil {
		d.key, d.value = walker{}, walker{}
		d.memory.Rewind(0)
	}
}

func (d *Decoder) part(
	ctx context.Context, which schemaid.Parts, w *walker, data, header []byte,
) (text []byte, decoded bool, problem string, err error) {
	var named bool
	d.frame, named = schemaid.Open(data, header)
	if !named || which == schemaid.Keys && d.RawKey {
		return data, false, "", nil
	}
	ref := d.frame.Ref
	e, err := d.lookup(ctx, ref)
	if e.Schema == nil && d.Topic != "" && (d.foreign || !d.frame.MayBeBinary(which)) {
		d.faults.Lacks |= which
	}
	switch {
	case err != nil:
		return nil, false, "", err
	case e.Err != nil:
		return data, false, fmt.Sprintf("schema %s cannot be used: %.300s", ref, e.Err), nil
	case e.Schema == nil:
		return data, false, "schema " + ref.String() + " is not in the registry", nil
	}
	if mismatch := d.walk(w, e.Schema, &d.frame); mismatch != nil {
		w.lost, err = "", d.memory.Err()
		if (d.foreign || d.External || e.Reused) && err == nil {
			_, err = d.doubt(ctx, which, e) // the record may be intact, and this the wrong schema
		}
		return data, false, fmt.Sprintf("it does not match schema %s: %.300s", ref, mismatch), err
	}
	if w.out[0] == '"' {
		var s string
		_ = json.Unmarshal(w.out, &s) // a walker writes valid JSON
		if !d.Exact || !e.Schema.needsQuotes(s, w.out) {
			w.out = append(w.out[:0], s...)
		}
	}
	doubt, err := d.doubt(ctx, which, e)
	if doubt != "" && w.doubt != "" {
		doubt += "; "
	}
	return w.out, true, doubt + w.doubt, err
}

func (d *Decoder) lookup(ctx context.Context, ref schemaid.Ref) (Entry, error) {
	e, ok := d.known[ref]
	if ok {
		return e, nil
	}
	e, err := d.find(ctx, ref)
	if err == nil {
		if len(d.known) == maxKnown {
			clear(d.known)
		}
		d.known[ref] = e
	}
	return e, err
}

func (d *Decoder) walk(w *walker, s *Schema, f *schemaid.Frame) error {
	return d.grow(w, len(f.Payload), func() error { return s.decode(w, f) })
}

// grow decodes an input with growing limits and reserves each one first, because the size of the JSON is unknown until it is
// written.
func (d *Decoder) grow(w *walker, inputBytes int, decode func() error) error {
	const growth, copies = 4, 3 // a slice that grows, and Protobuf's entries
	most := outputLimit(inputBytes)
	for w.limit = min(firstLimit, most); ; {
		w.out, w.exact, w.doubt = w.out[:0], d.Exact, ""
		err := decode()
		if err == nil {
			err = w.room(0)
		}
		if err != errOutput || w.limit == most {
			return err
		}
		next := min(growth*w.limit, most)
		if err := d.memory.Add(copies * int64(next-w.limit)); err != nil {
			return err
		}
		w.limit = next
	}
}

// Check returns why a key or value does not match its schema. Unlike Decode, it also applies the rules of a JSON
// Schema. An error of the memory budget is an *budget.ExceededError.
func (d *Decoder) Check(s *Schema, f *schemaid.Frame) error {
	defer d.memory.Rewind(0)
	if j, ok := s.language.(*jsonSchema); ok {
		return j.check(f.Payload, d.memory)
	}
	return d.walk(&d.value, s, f)
}
