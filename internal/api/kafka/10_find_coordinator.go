package kafka

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire"
)

// Kinds of coordinator.
const (
	groupCoordinator       = 0
	transactionCoordinator = 1
)

// FindCoordinator (10), v0-v6. KIP-98, 699, 932.
//
// A group's coordinator is the owner of its shard in this node's metadata. If that metadata is stale, the named broker
// rejects the client, which asks again. If the named broker is the one that lags, it catches up before it responds
// (AwaitOwner). Transactional IDs use the same shards.
//
// Like Metadata, it waits while a broker may be dead, because clients back off for up to several seconds after a wrong
// response.
func (a *API) findCoordinator(r *wire.Request) {
	req := r.Body.(*kmsg.FindCoordinatorRequest)
	if !a.awaitLeaders(r) {
		return
	}
	resp, who := kmsg.NewFindCoordinatorResponse(), a.caller(r)
	if req.Version >= 4 {
		for _, key := range req.CoordinatorKeys {
			resp.Coordinators = append(resp.Coordinators, a.coordinatorOf(r, who, key, req.CoordinatorType))
		}
		r.Reply(&resp)
		return
	}
	c := a.coordinatorOf(r, who, req.CoordinatorKey, req.CoordinatorType)
	resp.NodeID, resp.Host, resp.Port = c.NodeID, c.Host, c.Port
	resp.ErrorCode, resp.ErrorMessage = c.ErrorCode, c.ErrorMessage
	r.Reply(&resp)
}

func (a *API) coordinatorOf(r *wire.Request, who caller, key string, kind int8) kmsg.FindCoordinatorResponseCoordinator {
	c := kmsg.NewFindCoordinatorResponseCoordinator()
	c.Key, c.NodeID, c.Port = key, -1, -1
	img := a.meta.Image()
	if err := mayFind(who, key, kind); err != nil {
		c.ErrorCode, c.ErrorMessage = a.codeOf(err), messageOf(err)
		return c
	}
	owner, registered := img.Broker(img.Shard(raftmeta.ShardOf(who.tenant, key)).Owner)
	if registered {
		owner, registered = seenFrom(r.Session, owner)
	}
	if !registered || owner.State != raftmeta.Active {
		c.ErrorCode, c.ErrorMessage = kerr.CoordinatorNotAvailable.Code, nullable("no active broker coordinates this at the moment")
		return c
	}
	c.NodeID, c.Host, c.Port = owner.ID, owner.KafkaHost, owner.KafkaPort
	return c
}

func mayFind(who caller, key string, kind int8) error {
	switch {
	case kind == groupCoordinator:
		return who.onGroup(acl.Describe, key)
	case kind != transactionCoordinator:
		return refuse(kerr.InvalidRequest, fmt.Sprintf("coordinator type %d is not known", kind))
	}
	return who.onTxn(acl.Describe, key)
}
