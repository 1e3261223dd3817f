package search

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"github.com/chronik-stream/chronik/index"
	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/internal/security/authz"
	"github.com/chronik-stream/chronik/internal/service/savedsearch"
	"github.com/chronik-stream/chronik/raftmeta"
)

// others implements index.Cluster.
type others struct{ n *Node }

func (c others) NodeID() int32 { return c.n.o.NodeID }

func (c others) Topics(tenant string) []*index.Topic { return c.n.topics.of(tenant) }

func (c others) ReportsOneTopic() bool {
	return c.n.o.Meta.Image().FeatureLevel() >= raftmeta.ResilienceLevel
}

func (c others) Exists(tenant, topic string) bool {
	_, ok := c.n.o.Meta.Image().Topic(tenant, topic)
	return ok
}

func (c others) CatchUp(ctx context.Context) { c.n.fresh.Try(ctx) }

func (c others) MayRead(who index.Principal, topic string) bool {
	return who.Scope.Reads(topic) && c.rightsOf(who).May(acl.Read, acl.Topic, topic)
}

// MayInclude is like MayRead, for a topic that a pattern matches. It does not audit a denial, because the user did not
// name the topic.
func (c others) MayInclude(who index.Principal, topic string) bool {
	may := c.rightsOf(who)
	return (may.Super() || may.Has(acl.Read, acl.Topic, topic)) && c.MayRead(who, topic)
}

func (c others) rightsOf(who index.Principal) authz.Rights {
	return c.n.o.Rights.Of(authz.Caller{Tenant: who.Tenant, Principal: who.Name, Address: who.Address})
}

func (c others) Call(ctx context.Context, node int32, body []byte) ([]byte, error) {
	broker, ok := c.n.o.Meta.Image().Broker(node)
	if !ok || broker.PeerAddress == "" {
		return nil, fmt.Errorf("broker %d is not registered", node)
	}
	return c.n.o.Call(ctx, broker.PeerAddress, body)
}

// Await returns when searches find the records of a tenant before some offsets.
func (n *Node) Await(ctx context.Context, tenant string, ends []dsl.PartitionOffset) error {
	return n.searcher.Await(ctx, tenant, ends)
}

// Existing is index.Searcher.Existing for a writer. If that may not read the topic, it fails without a note in the audit log.
func (n *Node) Existing(ctx context.Context, c authz.Caller, topic string, ids []string) (map[string]index.Existing, error) {
	ctx, leave := n.Enter(ctx)
	defer leave()
	who := index.Principal{Tenant: c.Tenant, Name: c.Principal, Address: c.Address, Scope: c.Scope}
	if !(others{n}).MayInclude(who, topic) {
		return nil, errors.New("the caller may not read the topic")
	}
	return n.searcher.Existing(ctx, who, topic, ids)
}

// Serve runs this node's part of a search that another node coordinates. Package message defines the request and the
// response.
func (n *Node) Serve(ctx context.Context, body []byte) ([]byte, error) {
	ctx, leave := n.Enter(ctx)
	defer leave()
	if bytes.HasPrefix(body, []byte(savedsearch.PeerPrefix)) {
		return n.saved.ServePeer(body)
	}
	if string(body) == catchUpRequest {
		return nil, n.fresh.CatchUp(ctx)
	}
	return n.server.Serve(ctx, body)
}
