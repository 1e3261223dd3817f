package kafka

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire"
)

// IncrementalAlterConfigs (44), v0-v1. KIP-339. All changes of one resource apply or none do.
func (a *API) incrementalAlterConfigs(r *wire.Request) {
	req := r.Body.(*kmsg.IncrementalAlterConfigsRequest)
	edits := make([]configEdit, len(req.Resources))
	for i := range req.Resources {
		asked := &req.Resources[i]
		edits[i].target = configTarget{asked.ResourceType, asked.ResourceName}
		edits[i].change, edits[i].err = a.incrementalChange(asked)
		edits[i].lasts = levelsFor(&asked.UnknownTags)
	}
	a.alterConfigsOf(r, edits, req.ValidateOnly)
	resp := kmsg.NewIncrementalAlterConfigsResponse()
	for _, e := range edits {
		resp.Resources = append(resp.Resources, kmsg.IncrementalAlterConfigsResponseResource{
			ErrorCode: a.codeOf(e.err), ErrorMessage: messageOf(e.err), ResourceType: e.target.kind, ResourceName: e.target.name,
		})
	}
	r.Reply(&resp)
}

func (a *API) incrementalChange(asked *kmsg.IncrementalAlterConfigsRequestResource) (raftmeta.ConfigChange, error) {
	var change raftmeta.ConfigChange
	seen := map[string]bool{}
	for _, c := range asked.Configs {
		op := raftmeta.ConfigOp{Kind: raftmeta.ConfigOpKind(c.Op), Key: c.Name, Value: deref(c.Value)}
		switch {
		case seen[c.Name]:
			return change, refuse(kerr.InvalidRequest, fmt.Sprintf("config %s is changed twice", c.Name))
		case c.Op < kmsg.IncrementalAlterConfigOpSet || c.Op > kmsg.IncrementalAlterConfigOpSubtract:
			return change, refuse(kerr.InvalidRequest, fmt.Sprintf("config %s: operation %d is not known", c.Name, c.Op))
		case c.Value == nil && c.Op != kmsg.IncrementalAlterConfigOpDelete:
			return change, refuse(kerr.InvalidRequest, fmt.Sprintf("config %s is null", c.Name))
		}
		seen[c.Name] = true
		if c.Op == kmsg.IncrementalAlterConfigOpAppend || c.Op == kmsg.IncrementalAlterConfigOpSubtract {
			op.Base = a.listBase(asked.ResourceType, c.Name)
		}
		change.Ops = append(change.Ops, op)
	}
	return change, nil
}

// listBase returns the list that an append or subtract starts from if the key has no override.
func (a *API) listBase(kind kmsg.ConfigResourceType, key string) string {
	values := config.ResolveBroker(a.settings.Layers()).Values()
	if kind == kmsg.ConfigResourceTypeTopic {
		values = config.ResolveTopic(nil, a.settings.Layers()).Values()
	}
	for _, v := range values {
		if v.Name == key {
			return v.Value
		}
	}
	return ""
}
