package console

import (
	"bytes"
	"context"

	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/wire/record"
	"github.com/chronik-stream/chronik/wire/serde"
	"github.com/chronik-stream/chronik/wire/serde/schemaid"
)

// decodedRecord is a record decoded with its schemas. A text is null if that part has no schema.
type decodedRecord struct {
	Key     []byte `json:"key"`
	Value   []byte `json:"value"`
	Problem string `json:"problem"`
	// Only a record that is read alone has these.
	KeySchema   *schemaRef `json:"key_schema,omitempty"`
	ValueSchema *schemaRef `json:"value_schema,omitempty"`
}

// schemaRef names the schema of a key or a value.
type schemaRef struct {
	ID   int32  `json:"id"` // 0 if a header names it
	Type string `json:"type"`
	Name string `json:"name"` // of the Avro record or the Protobuf message
}

// addSchemas adds the schemas that a record was decoded with.
func (r *reader) addSchemas(ctx context.Context, out *decodedRecord, rec *record.Record) {
	var named schemaid.Headers
	for _, h := range rec.Headers {
		named.Add(h.Key, h.Value)
	}
	of := func(decoded, data, header []byte) *schemaRef {
		frame, ok := schemaid.Open(data, header)
		if decoded == nil || !ok {
			return nil
		}
		e, err := r.c.o.Schemas(r.q.login.Tenant).Find(ctx, frame.Ref)
		if err != nil || e.Schema == nil {
			return nil
		}
		ref := &schemaRef{Type: e.Schema.Type, Name: e.Schema.RecordName(&frame)}
		if !frame.InHeader {
			ref.ID = frame.Ref.ID
		}
		return ref
	}
	out.KeySchema, out.ValueSchema = of(out.Key, rec.Key, named.Key), of(out.Value, rec.Value, named.Value)
}

// encode serializes JSON as a producer with the schema would. Without a schema it returns text.
func (c *Console) encode(ctx context.Context, q *request, ref *schemaRef, text []byte) ([]byte, error) {
	if ref == nil || text == nil {
		return text, nil
	}
	if c.o.Schemas == nil {
		return nil, invalid("this node has no schema registry")
	}
	const byteCost = 100 // parsed JSON
	if err := q.memory.Add(byteCost * int64(len(text))); err != nil {
		return nil, err
	}
	e, err := c.o.Schemas(q.login.Tenant).Find(ctx, schemaid.Ref{ID: ref.ID})
	if err != nil {
		return nil, err
	} else if e.Schema == nil {
		return nil, invalid("the registry has no usable schema with id %d", ref.ID)
	}
	message := ""
	if ref.Type == "PROTOBUF" {
		message = ref.Name
	}
	data, err := e.Schema.Encode(ref.ID, text, message)
	if err != nil {
		return nil, invalid("the JSON does not fit schema %d: %.500s", ref.ID, err)
	}
	return data, nil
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
	if r.q.decoder == nil { // a request reads one topic
		registry := r.c.o.Schemas(r.q.login.Tenant)
		r.q.decoder = serde.NewDecoder(registry.Find, r.q.memory.Fork())
		r.q.decoder.Topic = r.topic.Name
		r.q.decoder.Copied, r.q.decoder.External = config.IsCopied(r.topic.Config), registry.State().External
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
	out.Decoded = &decodedRecord{Key: part(text.Key, text.KeyDecoded), Value: part(text.Value, text.ValueDecoded), Problem: text.Problem}
	return len(out.Decoded.Key) + len(out.Decoded.Value) + len(text.Problem)
}
