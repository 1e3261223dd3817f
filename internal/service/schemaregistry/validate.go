package schemaregistry

import (
	"context"
	"errors"
	"fmt"

	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/wire/record"
	"github.com/chronik-stream/chronik/wire/serde"
	"github.com/chronik-stream/chronik/wire/serde/schemaid"
)

// ErrUndecided means that a batch could not be validated for now. The producer should send it again.
var ErrUndecided = errors.New("the schemas of the batch cannot be validated at the moment")

// Topic holds the settings of a topic that validation needs.
type Topic struct {
	Tenant, Name string
	Rules        config.SchemaValidation
}

// Validate checks the records of a batch, which each visits. The error is a *record.ProduceError with the index of the
// first invalid record, ErrUndecided, or that of each.
func (r *Registry) Validate(ctx context.Context, t Topic, each func(func(*record.Record) error) error) error {
	c := &validator{ctx: ctx, r: r, topic: t, view: r.view(t.Tenant)}
	err := c.batch(each)
	if errors.As(err, new(unregistered)) { // this node may be behind
		c.view, err = r.Fresh(ctx, t.Tenant)
		if err != nil {
			return fmt.Errorf("%w: %s", ErrUndecided, err)
		}
		err = c.batch(each)
	}
	if !errors.As(err, new(unregistered)) && !errors.As(err, new(mismatch)) {
		return err
	}
	r.rejected.Inc()
	return &record.ProduceError{
		Err: record.ErrInvalid, Message: fmt.Sprintf("record %d of the batch failed schema validation: %s", c.index, err),
		RecordErrors: []record.RecordError{{Index: c.index, Message: err.Error()}},
	}
}

// unregistered and mismatch are the reasons for which a record is invalid.
type (
	unregistered struct{ error }
	mismatch     struct{ error }
)

type validator struct {
	ctx     context.Context
	r       *Registry
	topic   Topic
	view    View
	index   int32
	decoder *serde.Decoder
	frame   schemaid.Frame
}

// part is the key or the value, and remembers the last schema that was valid for it.
type part struct {
	name, strategy string

	ref        schemaid.Ref
	schema     *serde.Schema // nil unless the rules need it
	recordName string
	valid      bool
}

func (c *validator) batch(each func(func(*record.Record) error) error) error {
	if c.topic.Rules.Payload {
		c.decoder = serde.NewDecoder(nil, c.r.o.Budget.Memory.Meter(c.topic.Tenant))
		defer c.decoder.Close()
	}
	key, value := part{name: "key", strategy: c.topic.Rules.Key}, part{name: "value", strategy: c.topic.Rules.Value}
	c.index = -1
	return each(func(rec *record.Record) error {
		c.index++
		var named schemaid.Headers
		for _, h := range rec.Headers {
			named.Add(h.Key, h.Value)
		}
		if err := c.check(&key, rec.Key, named.Key); err != nil {
			return err
		}
		return c.check(&value, rec.Value, named.Value)
	})
}

func (c *validator) check(p *part, data, header []byte) error {
	if p.strategy == "" || data == nil {
		return nil
	}
	var named bool
	c.frame, named = schemaid.Open(data, header)
	if !named {
		return mismatch{fmt.Errorf("the %s has no schema id; use a serializer for the schema registry", p.name)}
	}
	if !p.valid || p.ref != c.frame.Ref ||
		p.strategy != config.TopicNameStrategy && p.recordName != p.schema.RecordName(&c.frame) {
		if err := c.resolve(p); err != nil {
			return err
		}
	}
	if c.decoder == nil {
		return nil
	}
	err := c.decoder.Check(p.schema, &c.frame)
	if err == nil {
		return nil
	} else if exceeded, ok := errors.AsType[*budget.ExceededError](err); ok && !exceeded.Permanent() {
		return fmt.Errorf("%w: %s", ErrUndecided, err)
	}
	return mismatch{fmt.Errorf("the %s does not match schema %s: %.300s", p.name, p.ref, err)}
}

// resolve checks that the schema of the frame is a version of the subject of a part, and not a deleted one.
func (c *validator) resolve(p *part) error {
	if c.r.external != nil && c.topic.Tenant == "" {
		return mismatch{errors.New("validation needs the built-in registry; unset schema.registry.url, or turn it off")}
	}
	p.ref, p.valid = c.frame.Ref, false
	s := c.view.Find(p.ref)
	if s == nil {
		return unregistered{fmt.Errorf("the %s has schema %s, which is not in the registry", p.name, p.ref)}
	}
	if c.decoder != nil || p.strategy != config.TopicNameStrategy {
		e, err := builtIn{c.r, c.topic.Tenant}.entry(c.ctx, c.view, s)
		if err != nil {
			return fmt.Errorf("%w: %s", ErrUndecided, err)
		} else if e.Err != nil {
			return mismatch{fmt.Errorf("schema %s cannot be used: %w", p.ref, e.Err)}
		}
		p.schema, p.recordName = e.Schema, e.Schema.RecordName(&c.frame)
	}
	subject := c.topic.Name + "-" + p.name
	switch p.strategy {
	case config.RecordNameStrategy:
		subject = p.recordName
	case config.TopicRecordNameStrategy:
		subject = c.topic.Name + "-" + p.recordName
	}
	for one := range c.view.SubjectVersions(c.topic.Tenant, subject) {
		p.valid = !one.Deleted && (one.ID == s.ID || c.view.Schema(one.Tenant, one.ID).Exact == s.Exact)
		if p.valid {
			return nil
		}
	}
	return unregistered{fmt.Errorf("the %s has schema %s, which is not a version of subject %.300q",
		p.name, p.ref, subject)}
}
