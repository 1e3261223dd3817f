package kafka

import (
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/internal/security/authz"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire"
)

// caller is the sender of a request, with its permissions.
type caller struct {
	tenant string
	authz.Rights
}

// knownRights is a connection's cache of earlier authorizations.
type knownRights struct {
	memo      authz.Memo
	lastWrite writePermit // only inside a handler
}

// writePermit records that a session may write to a topic. It is valid until the metadata or the configs change.
type writePermit struct {
	session  *wire.Session
	topic    uuid.ID
	metadata uint64
	configs  *config.Resolved
}

func (a *API) caller(r *wire.Request) caller {
	s := r.Session
	var memo *authz.Memo
	if known, ok := s.Rights.(*knownRights); ok {
		memo = &known.memo
	}
	return caller{s.Tenant, a.rights.Recall(authz.Caller{Tenant: s.Tenant, Principal: s.Principal, Address: addressOf(s.RemoteAddr)}, memo)}
}

// Authorization errors. Permissions are checked before existence, so a caller that may not describe a topic gets the
// same error whether or not it exists.
var (
	errTopicForbidden   = refuse(kerr.TopicAuthorizationFailed, "not authorized for this operation on the topic")
	errGroupForbidden   = refuse(kerr.GroupAuthorizationFailed, "not authorized for this operation on the group")
	errClusterForbidden = refuse(kerr.ClusterAuthorizationFailed, "not authorized for this operation on the cluster")
)

// denial is one of these errors with the permission that is missing. It does not name the resource, which the caller
// may know only by its id.
type denial struct {
	err     error
	missing Right
}

func (d *denial) Unwrap() error { return d.err }

func (d *denial) Error() string {
	resource := strings.ToLower(strings.ReplaceAll(d.missing.Kind.String(), "_", " "))
	return fmt.Sprintf("not authorized: this needs the %s permission on the %s", d.missing.Operation, resource)
}

// resolve looks up a topic of a request, and checks that the caller may perform o on it.
func (a *API) resolve(img *raftmeta.Image, who caller, o acl.Operation, ref topicRef) (*raftmeta.Topic, error) {
	if ref.byID || !ref.id.IsZero() {
		topic, err := a.find(img, who.tenant, ref)
		if err == nil && !who.May(o, acl.Topic, topic.Name) {
			return nil, &denial{errTopicForbidden, Right{o, acl.Topic}}
		}
		return topic, err
	}
	if err := who.onTopic(o, ref.name); err != nil {
		return nil, err
	}
	return a.find(img, who.tenant, ref)
}

// resolveToWrite is resolve for Produce. It skips the ACLs for the topic that the connection last wrote to, because
// evaluating them is over 1 % of a small request.
func (a *API) resolveToWrite(r *wire.Request, img *raftmeta.Image, ref topicRef) (*raftmeta.Topic, error) {
	last := &r.Session.Rights.(*knownRights).lastWrite // see guard
	now := writePermit{session: r.Session, metadata: img.Index(), configs: a.settings.Resolved()}
	if topic, err := a.find(img, r.Session.Tenant, ref); err == nil {
		now.topic = topic.ID
		if now == *last {
			return topic, nil
		}
	}
	who := a.caller(r)
	topic, err := a.resolve(img, who, acl.Write, ref)
	if err == nil && who.Has(acl.Write, acl.Topic, topic.Name) { // observing mode must count each denial
		*last = now
	}
	return topic, err
}

func (c caller) onTopic(o acl.Operation, name string) error {
	if !c.May(o, acl.Topic, name) {
		return &denial{errTopicForbidden, Right{o, acl.Topic}}
	}
	return nil
}

func (c caller) onGroup(o acl.Operation, name string) error {
	if !c.May(o, acl.Group, name) {
		return &denial{errGroupForbidden, Right{o, acl.Group}}
	}
	return nil
}

func (c caller) onCluster(o acl.Operation) error {
	if !c.May(o, acl.Cluster, acl.TheCluster) {
		return &denial{errClusterForbidden, Right{o, acl.Cluster}}
	}
	return nil
}

// mayCreate checks whether the caller may create a topic of this name. The permission to create any topic is granted on
// the cluster resource.
func (c caller) mayCreate(topic string) error {
	if c.Has(acl.Create, acl.Cluster, acl.TheCluster) || c.May(acl.Create, acl.Topic, topic) {
		return nil
	}
	return &denial{errTopicForbidden, Right{acl.Create, acl.Topic}}
}

// onConfigs authorizes describing or altering a resource's configs. A topic is authorized when it is resolved.
func (c caller) onConfigs(o acl.Operation, of configTarget) error {
	switch of.kind {
	case kmsg.ConfigResourceTypeTopic:
		return nil
	case kmsg.ConfigResourceTypeGroupConfig:
		return c.onGroup(o, of.name)
	}
	return c.onCluster(o)
}

// operationsOnCluster returns the caller's authorized operations on the cluster, or 0 if it may not describe the
// cluster.
func (c caller) operationsOnCluster() int32 {
	if !c.Sees(acl.Cluster, acl.TheCluster) {
		return 0
	}
	return c.Operations(acl.Cluster, acl.TheCluster, clusterOperations)
}

// Right is an operation on a kind of resource.
type Right struct {
	Operation acl.Operation
	Kind      acl.Kind
}

// need is the set of permissions that an API requires.
type need struct {
	first *Right  // checked before the handler runs
	each  []Right // checked by the handler, for each resource in the request
	whole bool    // it affects the whole cluster, so it is denied within a tenant
}

// noPermission marks an API that any client may call, even before authenticating.
var noPermission = need{}

func onEach(o acl.Operation, kind acl.Kind) need { return need{each: []Right{{o, kind}}} }

func onCluster(o acl.Operation) need { return need{first: &Right{o, acl.Cluster}} }

func (n need) ofAllTenants() need {
	n.whole = true
	return n
}

// onGroup is for APIs that name one group.
func onGroup(o acl.Operation) need { return need{first: &Right{o, acl.Group}} }

func (n need) andEach(o acl.Operation, kind acl.Kind) need {
	n.each = append(n.each[:len(n.each):len(n.each)], Right{o, kind})
	return n
}

// guarded is an API with the permissions that it requires.
type guarded struct {
	wire.API
	need
}

// guard wraps an API so that unauthorized requests are rejected before they reach its handler.
func (a *API) guard(g guarded) wire.API {
	handle := g.Handle
	g.Handle = func(r *wire.Request) {
		if r.Session.Rights == nil {
			r.UpdateSession(func(s *wire.Session) { s.Rights = new(knownRights) })
		}
		if err := a.checkTenant(r.Session); err != nil {
			r.Reset(err)
			return
		}
		if err := a.refuse(r, g.need); err != nil {
			r.Reply(wire.ErrorResponse(r.Body, a.codeOf(err)))
			return
		}
		handle(r)
	}
	return g.API
}

// refuse returns the reason to reject a request, for the checks that do not depend on the request's contents.
func (a *API) refuse(r *wire.Request, n need) error {
	switch {
	case n.whole && r.Session.Tenant != "":
		return errClusterForbidden
	case n.first == nil:
		return nil
	case n.first.Kind == acl.Group:
		return a.caller(r).onGroup(n.first.Operation, groupOf(r.Body))
	}
	return a.caller(r).onCluster(n.first.Operation)
}

// groupOf is the group that a request names.
func groupOf(req kmsg.Request) string {
	switch req := req.(type) {
	case *kmsg.OffsetCommitRequest:
		return req.Group
	case *kmsg.ShareFetchRequest:
		return deref(req.GroupID)
	case *kmsg.ShareAcknowledgeRequest:
		return deref(req.GroupID)
	case *kmsg.JoinGroupRequest:
		return req.Group
	case *kmsg.HeartbeatRequest:
		return req.Group
	case *kmsg.ConsumerGroupHeartbeatRequest:
		return req.Group
	case *kmsg.ShareGroupHeartbeatRequest:
		return req.GroupID
	case *kmsg.LeaveGroupRequest:
		return req.Group
	case *kmsg.SyncGroupRequest:
		return req.Group
	case *kmsg.OffsetDeleteRequest:
		return req.Group
	case *kmsg.AlterShareGroupOffsetsRequest:
		return req.GroupID
	case *kmsg.DeleteShareGroupOffsetsRequest:
		return req.GroupID
	}
	panic("kafka: " + kmsg.NameForKey(req.Key()) + " names no group")
}
