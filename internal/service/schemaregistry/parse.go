package schemaregistry

import (
	"context"
	"crypto/md5"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/internal/service/schemaregistry/confluent"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire/serde"
	"github.com/chronik-stream/chronik/wire/serde/schemaid"
)

// parsingCopies is how many bytes the parsers hold for each byte of text.
const parsingCopies = 100

// parse returns a parsed schema from the cache, or parses it when a turn is free. An invalid schema gives an Entry with
// the error and no Sum. Memory is reserved only for the text of a request q, because a stored schema must be usable on
// every node.
func (r *Registry) parse(
	ctx context.Context, v View, s *confluent.Schema, strict bool, q *Request,
) (serde.Entry, error) {
	src, size, err := confluent.Resolve(ctx, s, v.referenced)
	if err != nil {
		return serde.Entry{Err: err}, nil
	}
	src.Strict = strict
	parts := []string{v.Tenant, src.Type, fmt.Sprint(strict), src.Text}
	for _, reference := range src.References {
		parts = append(parts, reference.Name, reference.Text)
	}
	key := digest(parts...)
	if hit := r.parsed.get(key); hit != nil {
		return hit.Entry, nil
	}
	var e serde.Entry
	err = r.inTurn(ctx, v.Tenant, func() error {
		held, err := r.reserve(q, size)
		if err != nil {
			return err
		}
		defer held.Release()
		e.Schema, e.Err = serde.Parse(src)
		r.parsed.put(key, e)
		return nil
	})
	return e, err
}

// reserve returns the memory to parse the text of a request, which may be nil.
func (r *Registry) reserve(q *Request, textBytes int) (held budget.Reservation, err error) {
	if q == nil {
		return held, nil
	}
	memory, n := r.o.Budget.Memory, parsingCopies*int64(textBytes)
	if memory != nil && n+q.HeldBytes > memory.Largest() {
		return held, confluent.Errorf(confluent.TooLarge,
			"Schema is too large for the memory of this node: it needs %d bytes, and a request may take %d",
			n+q.HeldBytes, memory.Largest())
	}
	held, err = memory.Reserve(q.Tenant, n)
	if err != nil {
		return held, confluent.Errorf(confluent.Busy, "%s", err)
	}
	return held, nil
}

func digest(parts ...string) [sha256.Size]byte {
	h := sha256.New()
	for _, part := range parts {
		fmt.Fprintf(h, "%d:%s", len(part), part)
	}
	return [sha256.Size]byte(h.Sum(nil))
}

// entry returns a stored schema, parsed.
func (r *Registry) entry(ctx context.Context, v View, s *raftmeta.Schema) (serde.Entry, error) {
	e, err := r.parse(ctx, v, Message(s), false, nil)
	e.Sum = confluent.SumOfSchema(s.Exact, s.Type, s.Text)
	return e, err
}

// Format returns the text of a schema as clients expect it. Protobuf is a .proto file, or with the format "serialized"
// a descriptor. With "resolved", Avro includes its references.
func (r *Registry) Format(ctx context.Context, v View, s *raftmeta.Schema, format string) (string, error) {
	serialized, resolved := format == "serialized", format == "resolved" && s.Type == serde.Avro && len(s.References) > 0
	if !resolved && !serde.NeedsFormatting(s.Type, s.Text, serialized) {
		return s.Text, nil
	}
	e, err := r.entry(ctx, v, s)
	err = errors.Join(err, e.Err)
	if err != nil {
		return "", err
	} else if resolved {
		return e.Schema.Resolved(false), nil
	}
	return e.Schema.Format(serialized)
}

// candidate is the schema of a request.
type candidate struct {
	raftmeta.Schema
	parsed    *serde.Schema
	normalize bool
	anyOrder  bool // it also matches a schema whose properties are in another order
	imported  bool

	annotations
	identities map[bool]schemaid.Sum // by whether the order is ignored
}

// A stage says how far a request's schema is trusted.
type stage int

const (
	looking     stage = iota // it may equal an imported schema, so it is not parsed strictly
	registering              // it is new
)

const maxAnnotationBytes = 64 << 10

// candidate parses and identifies the schema of a request for a subject.
func (r *Registry) candidate(
	ctx context.Context, v View, q *Request, s confluent.Schema, at stage,
) (_ *candidate, err error) {
	switch {
	case len(s.Text) > serde.MaxTextBytes:
		return nil, invalid(fmt.Errorf("%w: it has %d bytes, and the limit is %d",
			serde.ErrTooLarge, len(s.Text), serde.MaxTextBytes))
	case len(s.Metadata)+len(s.RuleSet) > maxAnnotationBytes || len(s.References) > confluent.MaxReferences:
		return nil, invalid(fmt.Errorf("%w: the limits are %d references, and %d bytes of metadata and rules",
			serde.ErrTooLarge, confluent.MaxReferences, maxAnnotationBytes))
	case s.Text == "":
		return nil, invalid(errors.New(`the request has no "schema"`))
	}
	c := &candidate{normalize: q.Normalize || v.Effective(q.Subject).Normalize == "true"}
	c.anyOrder, c.imported = c.normalize || q.lookup && s.Language() != serde.Protobuf, s.ID > 0 && !q.lookup
	c.Tenant, c.Type = v.Tenant, s.Language()
	s.References = slices.Clone(s.References)
	for i := range s.References {
		reference := &s.References[i]
		target, err := v.Version(reference.Subject, reference.Version, at == looking && reference.Version != Latest)
		if err != nil || len(reference.Name) > maxSubjectBytes {
			return nil, invalid(fmt.Errorf("no schema reference found for subject %.200q and version %s",
				reference.Subject, versionName(reference.Version)))
		}
		reference.Version = target.Version
		c.References = append(c.References, raftmeta.SchemaReference(*reference))
	}
	c.annotations, err = readAnnotations(s.Metadata, s.RuleSet)
	if err != nil {
		return nil, invalid(err)
	}
	c.Metadata, c.RuleSet = annotationText(c.metadata), annotationText(c.rules)
	e, err := r.parse(ctx, v, &s, at == registering, q)
	if err == nil && e.Err == nil && q.Normalize {
		e, err = r.withoutEntries(ctx, v, q, s, e)
	}
	if err != nil {
		return nil, err
	} else if e.Err != nil {
		return nil, invalid(e.Err)
	}
	c.parsed = e.Schema
	return c, r.inTurn(ctx, v.Tenant, c.identify)
}

// withoutEntries applies serde.Schema.WithoutEntries to the parsed form e of s. A subject's config normalize must not
// lead here, because the serializer does not know of it and goes on counting the entries.
func (r *Registry) withoutEntries(
	ctx context.Context, v View, q *Request, s confluent.Schema, e serde.Entry,
) (serde.Entry, error) {
	err := r.inTurn(ctx, v.Tenant, func() error {
		s.Text, e.Err = e.Schema.WithoutEntries()
		return nil
	})
	if err != nil || e.Err != nil || s.Text == "" {
		return e, err
	}
	return r.parse(ctx, v, &s, false, q)
}

func versionName(number int32) string {
	if number == Latest {
		return "latest"
	}
	return fmt.Sprint(number)
}

func invalid(err error) error {
	if _, ok := errors.AsType[*confluent.Error](err); ok {
		return err
	} else if errors.Is(err, serde.ErrTooLarge) {
		reason := strings.Replace(err.Error(), serde.ErrTooLarge.Error()+": ", "", 1)
		return confluent.Errorf(confluent.TooLarge, "Schema is too large: %.1000s", reason)
	}
	return confluent.Errorf(confluent.InvalidSchema, "Invalid schema: %.1000s", err)
}

// identify sets the text to store, the fingerprints and the GUID.
func (c *candidate) identify() error {
	var canonical []byte
	c.Text, canonical = c.parsed.Forms(c.normalize && c.Type != serde.Protobuf) // whose text stays as it is
	_, normalized := c.parsed.Forms(true)
	ordered, unordered := c.parsed.Identity(false), c.parsed.Identity(true)
	c.identities = map[bool]schemaid.Sum{
		false: confluent.SumOf(sha256.Sum256(ordered)), true: confluent.SumOf(sha256.Sum256(unordered)),
	}
	if c.Type == serde.Protobuf {
		canonical, normalized = ordered, unordered
	}
	fingerprint := func(canonical []byte, references []raftmeta.SchemaReference) [sha256.Size]byte {
		parts := []string{c.Type, string(canonical), c.Metadata, c.RuleSet}
		for _, r := range references {
			parts = append(parts, r.Name, r.Subject, fmt.Sprint(r.Version))
		}
		return digest(parts...)
	}
	c.Exact, c.Normal = fingerprint(canonical, c.References), fingerprint(normalized, sortedReferences(c.References))
	if err := c.setGUID(); err != nil {
		return invalid(err)
	}
	return nil
}

// setGUID follows Confluent: the MD5 of the text that clients get, the references, the metadata and the rules.
// Confluent reformats a Protobuf schema before that, so there it has another GUID unless it is imported.
func (c *candidate) setGUID() (err error) {
	text := c.Text
	if serde.NeedsFormatting(c.Type, text, false) {
		text, err = c.parsed.Format(false)
	}
	content := []byte(text)
	for _, r := range c.References {
		content = binary.BigEndian.AppendUint32(append(content, r.Name+r.Subject...), uint32(r.Version))
	}
	c.GUID = uuid.ID(md5.Sum(c.appendHashed(content)))
	return err
}
