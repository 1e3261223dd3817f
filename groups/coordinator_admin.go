package groups

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/raftmeta"
)

// Describe handles one group of a DescribeGroups. An unknown group is Dead, from version 6 on with
// GROUP_ID_NOT_FOUND (KIP-1043).
func (c *Coordinator) Describe(req DescribeRequest) Description {
	key := groupKey{req.Tenant, req.Group}
	if err := c.Owns(req.Tenant, req.Group); err != nil {
		return Description{Err: err, State: Dead}
	}
	if e := c.inMemory(key); e != nil {
		e.mu.Lock()
		defer e.mu.Unlock()
		if e.g.state != Dead {
			c.refreshLocked(e)
			return e.g.describe(!req.SkipEncoded)
		}
	}
	if saved, ok := c.opts.Store.Group(key.tenant, key.id); ok {
		return describeSaved(c.opts.Store.Image(), saved, !req.SkipEncoded) // not cached, because describing does not use the group
	}
	d := Description{State: Dead}
	if req.Version >= 6 {
		d.Err = errGroupIDNotFound
		d.Message = fmt.Sprintf("Group %s not found.", req.Group)
	}
	return d
}

// DescribeSaved describes a group's last completed generation from the Store, which any broker can do. The group's
// coordinator has newer information.
func DescribeSaved(img *raftmeta.Image, saved *raftmeta.Group) Description {
	return describeSaved(img, saved, true)
}

func describeSaved(img *raftmeta.Image, saved *raftmeta.Group, encoded bool) Description {
	g := restoreGroup(saved, time.Time{})
	if g.consumers != nil {
		g.consumers.topics = img.Catalog(saved.Tenant)
	}
	return g.describe(encoded)
}

// ListSaved is like DescribeSaved, but returns a Listing.
func ListSaved(saved *raftmeta.Group) Listing { return restoreGroup(saved, time.Time{}).listing() }

func (c *Coordinator) inMemory(key groupKey) *entry {
	s := c.shard(key)
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.groups[key]
}

// List returns the groups of a tenant that are coordinated here and pass the filter, ordered by id: a
// client asks every broker and merges. It is nil after Run ended.
func (c *Coordinator) List(tenant string, filter ListFilter) []Listing {
	if c.closed.Load() {
		return nil
	}
	var list []Listing
	seen := map[string]struct{}{}
	add := func(l Listing) {
		if l.State != Dead && selects(filter.States, l.State.String()) && selects(filter.Types, l.Type) {
			list = append(list, l)
		}
	}
	// The state in memory is newer than the saved state.
	for _, e := range c.loaded() {
		if e.key.tenant == tenant {
			e.mu.Lock()
			add(e.g.listing())
			e.mu.Unlock()
			seen[e.key.id] = struct{}{}
		}
	}
	for saved := range c.opts.Store.Groups(tenant) {
		if _, ok := seen[saved.ID]; !ok && c.Owns(tenant, saved.ID) == nil {
			add(ListSaved(saved))
		}
	}
	slices.SortFunc(list, func(a, b Listing) int { return cmp.Compare(a.Group, b.Group) })
	return list
}

// selects reports whether names includes name. An empty list includes everything.
func selects(names []string, name string) bool {
	return len(names) == 0 || slices.ContainsFunc(names, func(n string) bool {
		return strings.EqualFold(strings.TrimSpace(n), name)
	})
}

// Delete handles one group of a DeleteGroups: it removes a group without members, and its offsets. If
// ctx ends early the group may still go.
func (c *Coordinator) Delete(ctx context.Context, tenant, group string) error {
	return c.await(ctx, groupKey{tenant, group}, func(reply func(error)) event { return &deleteEvent{reply: reply} })
}

// await submits an event whose result is an error or nil, and waits for the result.
func (c *Coordinator) await(ctx context.Context, key groupKey, ev func(reply func(error)) event) error {
	done := make(chan error, 1)
	if !c.submit(key, false, ev(func(err error) { done <- err })) {
		return errGroupIDNotFound
	}
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return errCoordinatorNotAvailable
	}
}
