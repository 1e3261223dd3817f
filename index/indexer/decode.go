package indexer

import (
	"cmp"
	"context"
	"encoding/hex"
	"slices"
	"time"

	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/wire/serde"
	"github.com/chronik-stream/chronik/wire/serde/schemaid"
)

// decoder converts keys and values that name a schema, and the envelopes of Kafka Connect, to text, for one time slice or one Cursor. Both decode in the
// same way, so the index and the records that a search reads agree. The zero value is ready to use, and allocates
// nothing until it sees such a record.
type decoder struct {
	shard    *Shard
	registry serde.Registry
	decoder  *serde.Decoder

	// Indexing also records what the IDs resolved to, and checks that a schema is not missing just because this node is
	// behind.
	indexing  bool
	uses      schemaid.Uses
	refreshed bool
	until     time.Time // the deadline for lookups, because all partitions wait while a time slice does
}

const (
	lookupWait  = time.Second // per time slice, for all its schemas; then it is retried
	refreshWait = 5 * time.Second
	// maxMisses bounds the missing ids per partition that trigger a metadata catch-up, because binary data often looks
	// like an id. An id that is wrongly treated as missing makes its chunk stale, which costs time but not correctness.
	maxMisses = 64
)

// decode decodes r in place. The result is valid until the next call.
func (d *decoder) decode(ctx context.Context, s *Shard, r *mapping.Record, named schemaid.Headers) error {
	envelope, wrapped := serde.OpenEnvelope(r.Value)
	keyEnvelope, keyWrapped := serde.OpenEnvelope(r.Key)
	if s.keeper.opt.Schemas == nil || !wrapped && !keyWrapped && !named.Names(r.Key, r.Value) {
		return nil
	}
	if d.decoder == nil {
		p := s.Partition()
		if !p.Config.Decodes() {
			return nil
		}
		d.shard, d.registry, d.until = s, s.keeper.opt.Schemas(p.Tenant), time.Now().Add(lookupWait)
		d.decoder = serde.NewDecoder(d.find, s.keeper.limits.Memory.Meter(p.Tenant))
		d.decoder.RawKey = p.Config.RawKey
		if state := d.registry.State(); state.Subjects {
			d.decoder.Topic, d.decoder.Copied, d.decoder.External = p.Topic, p.Copied, state.External
		}
	}
	decoded, err := d.decoder.Decode(ctx, r.Key, r.Value, named)
	if err != nil {
		return err
	}
	if decoded.KeyDecoded && decoded.Doubts&schemaid.Keys != 0 && len(r.Key) <= schemaid.MaxBinaryKey {
		decoded.Problem += serde.KeyBytes + hex.EncodeToString(r.Key)
	}
	r.Key, r.Value = decoded.Key, decoded.Value
	d.uses.Include(decoded.Faults)
	if decoded.Problem != "" && d.registry.State().Active {
		r.Undecoded = decoded.Problem
	}
	if keyWrapped && !decoded.KeyDecoded && !d.decoder.RawKey {
		err = d.unwrap(r, &r.Key, d.decoder.UnwrapKey, keyEnvelope)
	}
	if wrapped && !decoded.ValueDecoded && err == nil {
		err = d.unwrap(r, &r.Value, d.decoder.Unwrap, envelope)
	}
	return err
}

// unwrap leaves a malformed envelope as it is, so that it is searched as plain JSON.
func (d *decoder) unwrap(r *mapping.Record, to *[]byte, open func(serde.Envelope) ([]byte, string, error), e serde.Envelope) error {
	text, problem, err := open(e)
	if text != nil {
		*to = text
	}
	if problem != "" && err == nil && d.indexing {
		d.shard.keeper.metrics.malformed.Inc()
	}
	r.Undecoded = cmp.Or(r.Undecoded, problem)
	return err
}

func (d *decoder) close() {
	if d.decoder != nil {
		d.decoder.Close()
	}
	*d = decoder{}
}

func (d *decoder) find(ctx context.Context, ref schemaid.Ref) (serde.Entry, error) {
	if !d.indexing {
		return d.registry.Find(ctx, ref)
	}
	if err := d.refreshFor(ctx, ref); err != nil {
		return serde.Entry{}, err
	}
	ctx, cancel := context.WithDeadline(ctx, d.until)
	defer cancel()
	state := d.registry.State()
	e, err := d.registry.Find(ctx, ref)
	if err != nil {
		return e, err
	}
	if ref == schemaid.OneContext && e.Sum != schemaid.Missing { // a later context does not change these records
		return e, nil
	}
	d.uses.Add(ref, e.Sum, state)
	if e.Sum == schemaid.Missing && d.isNewMiss(ref) {
		d.shard.missed = append(d.shard.missed, ref)
	}
	return e, nil
}

func (d *decoder) isNewMiss(ref schemaid.Ref) bool {
	return len(d.shard.missed) < maxMisses && !slices.Contains(d.shard.missed, ref)
}

// refreshFor catches up if a schema is missing. Once per time slice is enough, because its records were read earlier.
func (d *decoder) refreshFor(ctx context.Context, ref schemaid.Ref) error {
	if sum, _ := d.registry.Peek(ref); sum != schemaid.Missing || d.refreshed || !d.isNewMiss(ref) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, refreshWait)
	defer cancel()
	err := d.registry.Refresh(ctx)
	d.refreshed, d.until = true, time.Now().Add(lookupWait)
	return err
}
