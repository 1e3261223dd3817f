package schemaregistry

import (
	"context"
	"crypto/subtle"
	"fmt"

	"github.com/chronik-stream/chronik/internal/service/schemaregistry/confluent"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire/serde"
	"github.com/chronik-stream/chronik/wire/serde/schemaid"
)

// Of returns the registry that holds the schemas of a tenant's records.
func (r *Registry) Of(tenant string) serde.Registry {
	if r.external != nil && tenant == "" {
		return r.external
	}
	return builtIn{r, tenant}
}

// builtIn implements serde.Registry with this node's metadata.
type builtIn struct {
	r      *Registry
	tenant string
}

func (b builtIn) State() schemaid.State {
	counters := b.r.o.Meta.Image().SchemaRegistry(b.tenant)
	return schemaid.State{Active: true, Subjects: true, Generation: counters.Generation, LastID: counters.LastID}
}

func (b builtIn) Peek(ref schemaid.Ref) (schemaid.Sum, bool) {
	if s := b.r.view(b.tenant).Find(ref); s != nil {
		return confluent.SumOfSchema(s.Exact, s.Type, s.Text), true
	}
	return schemaid.Missing, true
}

func (b builtIn) Find(ctx context.Context, ref schemaid.Ref) (serde.Entry, error) {
	v := b.r.view(b.tenant)
	s := v.Find(ref)
	if s == nil {
		return serde.Entry{}, nil
	}
	e, err := b.entry(ctx, v, s)
	e.Reused = s.Reused
	return e, err
}

// entry is Registry.entry without resolving and hashing the texts each time. Exact names the references but does not
// cover their content, which depends on the tenant and can change with a permanent delete.
func (b builtIn) entry(ctx context.Context, v View, s *raftmeta.Schema) (serde.Entry, error) {
	key := s.Exact
	if s.Type == serde.Protobuf { // equal schemas number their nested messages differently as text and as a descriptor
		subtle.XORBytes(key[:], key[:], s.GUID[:])
	}
	if len(s.References) > 0 {
		t, _ := v.Image.Tenant(b.tenant) // its revision distinguishes it from an earlier tenant of the same name
		key = digest(string(key[:]), fmt.Sprint(t, v.SchemaRegistry(b.tenant).Generation))
	}
	if hit := b.r.parsed.get(key); hit != nil {
		return hit.Entry, nil
	}
	e, err := b.r.entry(ctx, v, s)
	if err == nil {
		b.r.parsed.put(key, e)
	}
	return e, err
}

func (b builtIn) Refresh(ctx context.Context) error {
	_, err := b.r.Fresh(ctx, b.tenant)
	return err
}
