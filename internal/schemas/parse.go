package schemas

import (
	"bytes"
	"context"
	"crypto/md5"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/chronik-stream/chronik/internal/budget"
	"github.com/chronik-stream/chronik/internal/confluent"
	"github.com/chronik-stream/chronik/internal/serde"
	"github.com/chronik-stream/chronik/internal/uuid"
	"github.com/chronik-stream/chronik/raftmeta"
)

// parsingCopies is how many bytes the parsers hold for each byte of text.
const parsingCopies = 100

// parse returns a parsed schema from the cache, or in its turn. The Entry has the schema's own mistake, and no Sum.
// Only the text of a request is reserved from memory: a schema that was accepted must work on every node.
func (r *Registry) parse(
	ctx context.Context, v View, s *confluent.Schema, strict bool, memory *budget.Pool,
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
		held, err := memory.Reserve(v.Tenant, parsingCopies*int64(size))
		if budget.IsPermanent(err) {
			return confluent.Errorf(confluent.TooLarge, "Schema is too large for the memory of this node: %s", err)
		} else if err != nil {
			return confluent.Errorf(confluent.Busy, "%s", err)
		}
		defer held.Release()
		e.Schema, e.Err = serde.Parse(src)
		r.parsed.put(key, e)
		return nil
	})
	return e, err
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
	e.Sum = confluent.SumOf(s.Exact)
	return e, err
}

// Format returns the text of a schema as clients expect it: Protobuf as a .proto file, or as a serialized descriptor.
func (r *Registry) Format(ctx context.Context, v View, s *raftmeta.Schema, serialized bool) (string, error) {
	if !serde.NeedsFormatting(s.Type, s.Text, serialized) {
		return s.Text, nil
	}
	e, err := r.entry(ctx, v, s)
	if err = errors.Join(err, e.Err); err != nil {
		return "", err
	}
	return e.Schema.Format(serialized)
}

// candidate is the schema of a request.
type candidate struct {
	raftmeta.Schema
	parsed    *serde.Schema
	normalize bool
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
	ctx context.Context, v View, subject string, s confluent.Schema, normalize bool, at stage,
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
	c := &candidate{normalize: normalize || v.Effective(subject).Normalize == "true"}
	c.Tenant, c.Type = v.Tenant, s.Language()
	s.References = slices.Clone(s.References)
	for i := range s.References {
		reference := &s.References[i]
		target, err := v.Version(reference.Subject, reference.Version, at == looking && reference.Version != Latest)
		if err != nil || len(reference.Name) > maxSubjectBytes {
			return nil, invalid(fmt.Errorf("no schema reference found for subject %.200q and version %d",
				reference.Subject, reference.Version))
		}
		reference.Version = target.Version
		c.References = append(c.References, raftmeta.SchemaReference(*reference))
	}
	if c.Metadata, err = annotation(s.Metadata); err == nil {
		c.RuleSet, err = annotation(s.RuleSet)
	}
	if err != nil {
		return nil, invalid(err)
	}
	e, err := r.parse(ctx, v, &s, at == registering, r.o.Budget.Memory)
	if err != nil {
		return nil, err
	} else if e.Err != nil {
		return nil, invalid(e.Err)
	}
	c.parsed = e.Schema
	return c, r.inTurn(ctx, v.Tenant, c.identify)
}

func invalid(err error) error {
	if _, ok := errors.AsType[*confluent.Error](err); ok {
		return err
	} else if errors.Is(err, serde.ErrTooLarge) {
		return confluent.Errorf(confluent.TooLarge, "Schema is too large: %.1000s", err)
	}
	return confluent.Errorf(confluent.InvalidSchema, "Invalid schema: %.1000s", err)
}

// annotation returns metadata or a rule set with sorted keys, and without the members that clients leave null.
func annotation(raw json.RawMessage) (string, error) {
	var members map[string]any
	in := json.NewDecoder(bytes.NewReader(raw))
	if in.UseNumber(); len(raw) > 0 && in.Decode(&members) != nil {
		return "", errors.New("metadata and ruleSet must be objects")
	}
	for name, member := range members {
		if member == nil {
			delete(members, name)
		}
	}
	if len(members) == 0 {
		return "", nil
	}
	text, err := json.Marshal(members)
	return string(text), err
}

// identify sets the text to store, the fingerprints and the GUID.
func (c *candidate) identify() (err error) {
	fingerprint := func(canonical []byte, references []raftmeta.SchemaReference) [sha256.Size]byte {
		parts := []string{c.Type, string(canonical), c.Metadata, c.RuleSet}
		for _, r := range references {
			parts = append(parts, r.Name, r.Subject, fmt.Sprint(r.Version))
		}
		return digest(parts...)
	}
	text, canonical := c.parsed.Forms(c.normalize && c.Type != serde.Protobuf) // whose text stays as it is
	_, normal := c.parsed.Forms(true)
	sorted := slices.SortedFunc(slices.Values(c.References), func(a, b raftmeta.SchemaReference) int {
		return bytes.Compare([]byte(a.Name), []byte(b.Name))
	})
	c.Text, c.Exact, c.Normal = text, fingerprint(canonical, c.References), fingerprint(normal, sorted)
	if err := c.setGUID(); err != nil {
		return invalid(err)
	}
	return nil
}

// setGUID follows Confluent: the MD5 of the text that clients get, the references, the metadata and the rules.
func (c *candidate) setGUID() (err error) {
	text := c.Text
	if serde.NeedsFormatting(c.Type, text, false) {
		text, err = c.parsed.Format(false)
	}
	content := []byte(text)
	for _, r := range c.References {
		content = binary.BigEndian.AppendUint32(append(content, r.Name+r.Subject...), uint32(r.Version))
	}
	c.GUID = uuid.ID(md5.Sum(append(content, c.Metadata+c.RuleSet...)))
	return err
}

// equals reports whether a stored schema is the candidate.
func (c *candidate) equals(s *raftmeta.Schema) bool {
	return s.Exact == c.Exact || c.normalize && s.Normal == c.Normal
}

// among returns the newest of some versions that has the candidate, or nil.
func (c *candidate) among(v View, versions []*raftmeta.SubjectVersion) *raftmeta.SubjectVersion {
	for _, one := range slices.Backward(versions) {
		if c.equals(v.Schema(v.Tenant, one.ID)) {
			return one
		}
	}
	return nil
}
