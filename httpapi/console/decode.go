package console

import (
	"bytes"
	"context"

	"github.com/chronik-stream/chronik/internal/schemas/schemaid"
	"github.com/chronik-stream/chronik/internal/schemas/serde"
	"github.com/chronik-stream/chronik/wire/record"
)

// decodedRecord is what a record's schemas make of it. Each text is null if that part has none.
type decodedRecord struct {
	Key     []byte `json:"key"`
	Value   []byte `json:"value"`
	Problem string `json:"problem"`
}

// decode returns the text of a record, valid until the next call. Reading the topic is all the permission that it needs.
func (r *reader) decode(ctx context.Context, rec *record.Record) (serde.Record, error) {
	var named schemaid.Headers
	for _, h := range rec.Headers {
		named.Add(h.Key, h.Value)
	}
	if r.c.o.Schemas == nil || !named.Names(rec.Key, rec.Value) {
		return serde.Record{Key: rec.Key, Value: rec.Value}, nil
	}
	if r.q.decoder == nil {
		r.q.decoder = serde.NewDecoder(r.c.o.Schemas(r.q.login.Tenant).Find, r.q.memory.Fork())
	}
	return r.q.decoder.Decode(ctx, rec.Key, rec.Value, named)
}

// addDecoded copies at most limit bytes of each text, and returns their size.
func (out *rawRecord) addDecoded(text *serde.Record, limit int) (size int) {
	if !text.KeyDecoded && !text.ValueDecoded && text.Problem == "" {
		return 0
	}
	part := func(b []byte, decoded bool) []byte {
		if !decoded {
			return nil
		}
		out.Cut = out.Cut || len(b) > limit
		return bytes.Clone(b[:min(len(b), limit)])
	}
	out.Decoded = &decodedRecord{part(text.Key, text.KeyDecoded), part(text.Value, text.ValueDecoded), text.Problem}
	return len(out.Decoded.Key) + len(out.Decoded.Value) + len(text.Problem)
}
