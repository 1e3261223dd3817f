package kafka

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/internal/service/admin"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire"
)

// AlterConfigs (33), v0-v2. KIP-133. It replaces all overrides of a resource, so omitted ones are removed.
func (a *API) alterConfigs(r *wire.Request) {
	req := r.Body.(*kmsg.AlterConfigsRequest)
	edits := make([]configEdit, len(req.Resources))
	for i, asked := range req.Resources {
		edits[i].target = configTarget{asked.ResourceType, asked.ResourceName}
		edits[i].change, edits[i].err = replacingChange(asked.Configs)
	}
	a.alterConfigsOf(r, edits, req.ValidateOnly)
	resp := kmsg.NewAlterConfigsResponse()
	for _, e := range edits {
		resp.Resources = append(resp.Resources, kmsg.AlterConfigsResponseResource{
			ErrorCode: a.codeOf(e.err), ErrorMessage: messageOf(e.err), ResourceType: e.target.kind, ResourceName: e.target.name,
		})
	}
	r.Reply(&resp)
}

func replacingChange(configs []kmsg.AlterConfigsRequestResourceConfig) (raftmeta.ConfigChange, error) {
	change := raftmeta.ConfigChange{Replace: true}
	if _, repeated := distinct(configs, func(c *kmsg.AlterConfigsRequestResourceConfig) string { return c.Name }); len(repeated) > 0 {
		return change, refuse(kerr.InvalidRequest, "the request gives one config two values")
	}
	for _, c := range configs {
		if c.Value == nil {
			return change, refuse(kerr.InvalidRequest, fmt.Sprintf("config %s is null", c.Name))
		}
		change.Ops = append(change.Ops, raftmeta.ConfigOp{Kind: raftmeta.ConfigSet, Key: c.Name, Value: *c.Value})
	}
	return change, nil
}

// configEdit is the requested change to one resource, and the error if it was rejected.
type configEdit struct {
	target configTarget
	change raftmeta.ConfigChange
	lasts  time.Duration // how long a change of log levels lasts; see levelsFor
	err    error
}

// configTarget names a resource of a request.
type configTarget struct {
	kind kmsg.ConfigResourceType
	name string
}

// alterConfigsOf applies the edits of a request one by one and records the error of each. A resource that is named
// twice is left unchanged, because the request is ambiguous.
func (a *API) alterConfigsOf(r *wire.Request, edits []configEdit, validateOnly bool) {
	named := map[configTarget]int{}
	for i := range edits {
		named[edits[i].target]++
	}
	who := a.caller(r)
	ctx, cancel := a.bounded(r, 0)
	defer cancel()
	for i := range edits {
		switch e := &edits[i]; {
		case e.err != nil:
		case named[e.target] > 1:
			e.err = refuse(kerr.InvalidRequest, "the request names the resource more than once")
		case e.target.kind == kmsg.ConfigResourceTypeBrokerLogger:
			e.err = a.alterLoggers(who, e, validateOnly)
		default:
			e.err = a.alterConfig(ctx, who, e, validateOnly)
		}
	}
}

// alterConfig authorizes an edit and carries it out.
func (a *API) alterConfig(ctx context.Context, who caller, e *configEdit, validateOnly bool) error {
	if err := who.onConfigs(acl.AlterConfigs, e.target); err != nil {
		return err
	}
	edit := admin.ConfigEdit{Tenant: who.tenant, Name: e.target.name, Change: e.change, DryRun: validateOnly}
	switch e.target.kind {
	case kmsg.ConfigResourceTypeTopic:
		if edit.Name == "" {
			return refuse(kerr.InvalidRequest, "a topic has a name: there are no defaults for all topics but those of the brokers")
		}
		if err := admin.CheckTopicName(edit.Name); err != nil {
			return err
		}
		if err := who.onTopic(acl.AlterConfigs, edit.Name); err != nil {
			return err
		}
		return a.admin.AlterTopicConfig(ctx, edit)
	case kmsg.ConfigResourceTypeBroker:
		return a.admin.AlterBrokerConfig(ctx, edit, who.MayAsSuper)
	case kmsg.ConfigResourceTypeGroupConfig:
		return a.admin.AlterGroupConfig(ctx, edit)
	}
	return refuse(kerr.InvalidRequest, fmt.Sprintf("configs of resource type %d cannot be altered", e.target.kind))
}

// groupConfigs returns the key of a group's configs.
func groupConfigs(tenant, group string) raftmeta.ConfigKey {
	return raftmeta.ConfigKey{Type: raftmeta.GroupResource, Name: group, Tenant: tenant}
}
