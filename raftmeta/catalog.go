package raftmeta

import (
	"iter"

	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/raftmeta/internal/radix"
)

// Catalog holds the topics of one tenant in one image, without keeping the rest of the image in memory. Two values that
// are == have the same topics.
type Catalog struct {
	tenant       string
	byName, byID *radix.Tree[*Topic]
}

// Catalog returns the topics of a tenant.
func (im *Image) Catalog(tenant string) Catalog { return Catalog{tenant, im.topics, im.topicIDs} }

// Topic finds a topic by its name.
func (c Catalog) Topic(name string) (*Topic, bool) {
	var buf [keyBuffer]byte
	return c.byName.Root().Get(appendNameKey(buf[:0], c.tenant, name))
}

// Name finds the name of a topic.
func (c Catalog) Name(id uuid.ID) (string, bool) {
	if t, ok := c.byID.Root().Get(id[:]); ok && t.Tenant == c.tenant {
		return t.Name, true
	}
	return "", false
}

// All iterates over the topics by name.
func (c Catalog) All() iter.Seq[*Topic] {
	return values(c.byName.Root(), appendNameKey(nil, c.tenant, ""))
}
