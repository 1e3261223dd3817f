package records

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/client"
	"github.com/chronik-stream/chronik/cmd/chronik/internal/cmdline"
	"github.com/chronik-stream/chronik/cmd/chronik/internal/load"
	"github.com/chronik-stream/chronik/internal/service/schemaregistry/confluent"
	"github.com/chronik-stream/chronik/wire/serde"
	"github.com/chronik-stream/chronik/wire/serde/schemaid"
)

// externalFlags let produce and consume use another schema registry.
type externalFlags struct {
	Registry   string `help:"URL of an external schema registry, which may have USER:PASSWORD@. Default: the cluster's own." placeholder:"URL"`
	RegistryCA string `name:"registry-ca" help:"CA bundle (PEM) that verifies --registry. Default: the system's CAs." placeholder:"FILE"`
}

// registryFor returns the registry of a command that has so far used only the Kafka port.
func (x *externalFlags) registryFor(a *client.App, f *client.Flags) (*confluent.Client, error) {
	if x.Registry != "" {
		return f.OtherRegistry(x.Registry, x.RegistryCA)
	}
	if _, local := f.LocalSocket(); !local {
		if err := f.FindHTTP(a); err != nil {
			return nil, err
		}
	}
	return f.Registry(), nil
}

// recordDecoder decodes what consume prints. It looks for the registry when a record first names a schema.
type recordDecoder struct {
	topic    string
	registry func() (*confluent.Client, error)
	decoder  *serde.Decoder
	required bool // a registry failure ends the command; otherwise it only ends decoding
	failed   bool
	warned   map[string]bool
	schema   schemaid.Ref // of the first decoded value
}

const (
	maxWarnings    = 20
	severalSchemas = "the records have more than one schema, so encoding them all with one can change their meaning; " +
		"`consume --json` without --decode makes an exact copy"
	decodedKeys = "the keys are decoded too; to produce these records again, add --key-schema"
)

func newRecordDecoder(topic string, registry func() (*confluent.Client, error), required bool) *recordDecoder {
	return &recordDecoder{topic: topic, registry: registry, required: required, warned: map[string]bool{}}
}

// text connects to the registry if necessary, and decodes a record.
func (d *recordDecoder) text(ctx context.Context, r *kgo.Record, named schemaid.Headers) (serde.Record, error) {
	if d.decoder == nil {
		var origin confluent.Origin
		cl, err := d.registry()
		if err == nil && cl.BuiltIn {
			origin, err = cl.Origin(ctx, d.topic)
		}
		if err != nil {
			return serde.Record{}, err
		}
		d.decoder = serde.NewDecoder(cl.Find, nil)
		d.decoder.Exact, d.decoder.Topic = true, d.topic
		d.decoder.Copied, d.decoder.External = origin.Copied, !cl.BuiltIn
	}
	return d.decoder.Decode(ctx, r.Key, r.Value, named)
}

// decode returns r or a decoded copy, which is valid until the next call. A nil recordDecoder decodes nothing.
func (d *recordDecoder) decode(a *client.App, r *kgo.Record) (*kgo.Record, error) {
	if d == nil || d.failed {
		return r, nil
	}
	var named schemaid.Headers
	for _, h := range r.Headers {
		named.Add([]byte(h.Key), h.Value)
	}
	if !named.Names(r.Key, r.Value) {
		return r, nil
	}
	decoded, err := d.text(a.Ctx, r, named)
	if err != nil && d.required {
		return nil, fmt.Errorf("failed to get the schema of record %d:%d: %w", r.Partition, r.Offset, err)
	} else if err != nil {
		a.Note("warning", fmt.Sprintf("records are printed undecoded, because the schema registry failed: %s", err))
		d.failed = true
		return r, nil
	}
	if problem := decoded.Problem; problem != "" && !d.warned[problem] && len(d.warned) < maxWarnings {
		d.warned[problem] = true
		verdict := client.DecodingVerdict(problem)
		if decoded.KeyDecoded || decoded.ValueDecoded {
			verdict = strings.Replace(verdict, "not", "not fully", 1)
		}
		a.Note("warning", fmt.Sprintf("record %d:%d is %s: %s", r.Partition, r.Offset, verdict, problem))
	}
	if lost := decoded.Lost; lost != "" && !d.warned[lost] {
		d.warned[lost] = true
		a.Note("warning", fmt.Sprintf("record %d:%d has %s, which are not printed; --raw keeps them", r.Partition, r.Offset, lost))
	}
	d.schema = cmp.Or(d.schema, decoded.Schema)
	if decoded.ValueDecoded && decoded.Schema != d.schema && a.Terminal == nil && !d.warned[severalSchemas] {
		d.warned[severalSchemas] = true
		a.Note("warning", severalSchemas)
	}
	if decoded.KeyDecoded && a.JSON && a.Terminal == nil && !d.warned[decodedKeys] {
		d.warned[decodedKeys] = true
		a.Note("warning", decodedKeys)
	}
	text := *r
	text.Key, text.Value = decoded.Key, decoded.Value
	return &text, nil
}

// encodeFlags make produce encode its input with a schema.
type encodeFlags struct {
	Schema    string `aliases:"value-schema" help:"Encode each value, given as JSON, with a registered schema, such as orders-value. Default version: the latest." placeholder:"SUBJECT[@VERSION]" env:"-"`
	KeySchema string `help:"The same for keys." placeholder:"SUBJECT[@VERSION]" env:"-"`
	Message   string `help:"Protobuf message of --schema. Default: its first, or the one that the input names or fits." placeholder:"NAME" env:"-"`
	externalFlags
}

// encoding returns a wrapper that encodes the records of a reader.
func (c *ProduceCmd) encoding(a *client.App) (wrap func(load.Next) load.Next, _ error) {
	if c.Schema == "" && c.Message != "" {
		return nil, cmdline.WrongUse("--message needs --schema")
	} else if c.Schema+c.KeySchema == "" {
		return func(next load.Next) load.Next { return next }, nil
	}
	registry, err := c.registryFor(a, &c.Flags)
	if err != nil {
		return nil, err
	}
	ofKey, ofValue := (*serde.Schema).EncodeText, (*serde.Schema).EncodeText
	if c.Input == "csv" {
		ofKey, ofValue = (*serde.Schema).EncodeCell, (*serde.Schema).EncodeRow
	}
	encodeKey, _, err := newEncoder(a.Ctx, registry, c.KeySchema, "", ofKey)
	if err != nil {
		return nil, fmt.Errorf("--key-schema: %w", err)
	}
	encodeValue, schema, err := newEncoder(a.Ctx, registry, c.Schema, c.Message, ofValue)
	if err != nil {
		return nil, fmt.Errorf("--schema: %w", err)
	}
	if c.Schema != "" {
		c.reader.MatchesSchema = func(value []byte) bool {
			_, err := encodeValue(value)
			return err == nil
		}
		c.reader.TakesNumbers = func(column string) bool { return schema.TakesNumbers(column, c.Message) }
	}
	return func(next load.Next) load.Next {
		return func() (r *kgo.Record, line int, err error) {
			r, line, err = next()
			if err != nil {
				return nil, line, err
			}
			r.Key, err = encodeKey(r.Key)
			if err != nil {
				return nil, line, fmt.Errorf("the key does not match %s: %w", c.KeySchema, err)
			}
			r.Headers = slices.DeleteFunc(r.Headers, func(h kgo.RecordHeader) bool { // a consumer would prefer it to the prefix
				return h.Key == schemaid.KeyHeader && c.KeySchema != "" || h.Key == schemaid.ValueHeader && c.Schema != ""
			})
			if c.Tombstones && len(r.Value) == 0 {
				return r, line, nil
			}
			r.Value, err = encodeValue(r.Value)
			if err != nil {
				return nil, line, fmt.Errorf("the value does not match %s: %w", c.Schema, err)
			}
			return r, line, nil
		}
	}, nil
}

// newEncoder returns the encoder for SUBJECT[@VERSION], and its schema. Null stays null.
func newEncoder(
	ctx context.Context, registry *confluent.Client, given, message string,
	encode func(s *serde.Schema, id int32, text []byte, message string) ([]byte, error),
) (func([]byte) ([]byte, error), *serde.Schema, error) {
	if given == "" {
		return func(text []byte) ([]byte, error) { return text, nil }, nil, nil
	}
	subject, version := splitVersion(given)
	s, err := registry.GetSchema(ctx, fmt.Sprint(versionsPath(subject), "/", version))
	if err != nil {
		return nil, nil, err
	}
	src, err := registry.Source(ctx, s, cmp.Or(s.Subject, subject))
	if err != nil {
		return nil, nil, err
	}
	schema, err := serde.Parse(src)
	return func(text []byte) ([]byte, error) {
		if text == nil {
			return nil, nil
		}
		return encode(schema, s.ID, text, message)
	}, schema, err
}
