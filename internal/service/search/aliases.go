package search

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/chronik-stream/chronik/index"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/internal/service/alias"
)

func (c others) Aliases(tenant, pattern string) (found []index.AliasOf) {
	set, names := alias.Of(c.n.o.Meta.Image(), tenant), []string{pattern}
	if strings.Contains(pattern, "*") {
		names = slices.DeleteFunc(set.Names(), func(name string) bool { return !mapping.Matches(pattern, name) })
	}
	for _, name := range names {
		members := set.Members(name)
		if members == nil {
			continue
		}
		for _, t := range c.Topics(tenant) {
			if m, ok := alias.Find(members, t.Name, t.Index); ok {
				found = append(found, index.AliasOf{Alias: name, Topic: t, Write: m.Write})
			}
		}
	}
	return found
}

// Aliases lists the aliases that match a pattern, with the topics that who may describe. Shippers look for theirs, and may not read.
func (s Searcher) Aliases(ctx context.Context, who index.Principal, pattern string) []index.AliasOf {
	s.n.fresh.Try(ctx) // another node may just have changed them
	may := others{s.n}.rightsOf(who)
	return slices.DeleteFunc(others{s.n}.Aliases(who.Tenant, pattern), func(a index.AliasOf) bool {
		return !who.Scope.Reads(a.Topic.Name) || !may.Sees(acl.Topic, a.Topic.Name)
	})
}

// catchUpRequest asks another node to apply the metadata log. No request of a search begins like it.
const catchUpRequest = "catch up"

// spreadWait bounds the wait for a node that is slow, or down and not fenced yet.
const spreadWait = 3 * time.Second

// Spread returns when the other nodes have applied what this one has, or have failed to in time. A change of aliases is acknowledged only
// then, so that the client's next request means the new topic on any node.
func (n *Node) Spread(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, spreadWait)
	defer cancel()
	var calls sync.WaitGroup
	defer calls.Wait()
	for _, node := range n.Brokers() {
		if node != n.o.NodeID {
			calls.Go(func() { _, _ = others{n}.Call(ctx, node, []byte(catchUpRequest)) })
		}
	}
}
