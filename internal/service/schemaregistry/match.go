package schemaregistry

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/chronik-stream/chronik/internal/service/schemaregistry/confluent"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire/serde"
)

// This file decides whether a request means a stored schema. Equal fingerprints settle that quickly. Different ones do
// not, because clients reprint schemas, and because older releases computed those of Protobuf in another way.

// find returns the version that matches a request, or nil. It tries the request unchanged first, and then with the
// settings that it would inherit.
func (r *Registry) find(
	ctx context.Context, v View, q *Request, versions []*raftmeta.SubjectVersion,
) (*raftmeta.SubjectVersion, error) {
	one, err := r.findSchema(ctx, v, q, q.Schema, versions)
	if one != nil || err != nil {
		return one, err
	}
	s, inherits := v.inherit(q.Subject, q.Schema)
	if !inherits {
		return nil, nil
	}
	if a, _ := readAnnotations(s.Metadata, nil); absent(q.Schema.Metadata) && a.metadata.version() != "" {
		s.Metadata = []byte(a.metadata.withVersion("")) // an older version has its own number
	}
	return r.findSchema(ctx, v, q, s, versions)
}

func (r *Registry) findSchema(
	ctx context.Context, v View, q *Request, s confluent.Schema, versions []*raftmeta.SubjectVersion,
) (*raftmeta.SubjectVersion, error) {
	c, err := r.candidate(ctx, v, q, s, looking)
	if err != nil {
		return nil, err
	}
	return r.among(ctx, v, c, versions)
}

// among returns the newest of some versions that is the candidate, or nil. It prefers an exact match.
func (r *Registry) among(
	ctx context.Context, v View, c *candidate, versions []*raftmeta.SubjectVersion,
) (*raftmeta.SubjectVersion, error) {
	for _, one := range slices.Backward(versions) {
		s := v.Schema(v.Tenant, one.ID)
		if s.Exact == c.Exact || c.normalize && s.Normal == c.Normal && c.Type != serde.Protobuf {
			return one, nil
		}
	}
	for _, one := range slices.Backward(versions) {
		s := v.Schema(v.Tenant, one.ID)
		if s.Metadata != c.Metadata && (c.imported || !c.metadata.matches(storedMetadata(s), one.Version)) {
			continue
		}
		if same, err := r.equivalent(ctx, v, c, s); err != nil {
			return nil, err
		} else if same {
			return one, nil
		}
	}
	return nil, nil
}

// equivalent reports whether a stored schema is the candidate, apart from its metadata and from how it is printed. An
// Avro candidate may have the definitions where the stored schema has references.
func (r *Registry) equivalent(ctx context.Context, v View, c *candidate, s *raftmeta.Schema) (bool, error) {
	inlined := c.Type == serde.Avro && len(c.References) == 0 && len(s.References) > 0 && !c.imported
	if s.Type != c.Type || s.RuleSet != c.RuleSet ||
		!inlined && !slices.Equal(sortedReferences(c.References), sortedReferences(s.References)) {
		return false, nil
	}
	anyOrder := c.anyOrder || inlined
	t, _ := v.Image.Tenant(v.Tenant) // see builtIn.entry
	key := digest("identity", string(s.Exact[:]), string(s.GUID[:]),
		fmt.Sprint(anyOrder, t, v.SchemaRegistry(v.Tenant).Generation))
	if hit := r.parsed.get(key); hit != nil { // so that a new version does not parse all earlier ones again
		return hit.Sum == c.identities[anyOrder], nil
	}
	e, err := r.entry(ctx, v, s)
	if err != nil || e.Err != nil {
		return false, err
	}
	var identity serde.Entry
	err = r.inTurn(ctx, v.Tenant, func() error {
		identity.Sum = confluent.SumOf(sha256.Sum256(e.Schema.Identity(anyOrder)))
		r.parsed.put(key, identity)
		return nil
	})
	return identity.Sum == c.identities[anyOrder], err
}

func sortedReferences(references []raftmeta.SchemaReference) []raftmeta.SchemaReference {
	return slices.SortedFunc(slices.Values(references), func(a, b raftmeta.SchemaReference) int {
		return cmp.Compare(a.Name, b.Name)
	})
}

// adopt gives the candidate the fingerprint of the stored schema that has its id or its GUID, if that is the same
// schema. The metadata log would otherwise see a conflict.
func (r *Registry) adopt(ctx context.Context, v View, c *candidate) error {
	s := cmp.Or(v.Schema(v.Tenant, c.ID), v.SchemaByGUID(v.Tenant, c.GUID))
	if s == nil || s.Exact == c.Exact || s.Metadata != c.Metadata {
		return nil
	}
	same, err := r.equivalent(ctx, v, c, s)
	if same {
		c.Exact = s.Exact
	}
	return err
}
