package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire"
)

// CreateAcls (30), v0-v3. KIP-140, 290, 1276. The valid ACLs of a request are created atomically.
func (a *API) createACLs(r *wire.Request) {
	req := r.Body.(*kmsg.CreateACLsRequest)
	resp := kmsg.NewCreateACLsResponse()
	errs := make([]error, len(req.Creations))
	var add []raftmeta.ACL
	for i, c := range req.Creations {
		acl := raftmeta.ACL{
			Tenant: r.Session.Tenant, Principal: c.Principal, Host: c.Host, Resource: byte(c.ResourceType), Pattern: byte(c.ResourcePatternType),
			Name: c.ResourceName, Operation: byte(c.Operation), Permission: byte(c.PermissionType),
		}
		errs[i] = checkACL(a.meta.Image(), &acl)
		if errs[i] == nil {
			add = append(add, acl)
		}
	}
	err := a.alterACLs(r, &raftmeta.AlterACLs{Add: add})
	for i := range errs {
		if errs[i] == nil {
			errs[i] = err
		}
		resp.Results = append(resp.Results, kmsg.CreateACLsResponseResult{ErrorCode: a.codeOf(errs[i]), ErrorMessage: messageOf(errs[i])})
	}
	r.Reply(&resp)
}

// alterACLs commits a change and logs it.
func (a *API) alterACLs(r *wire.Request, change *raftmeta.AlterACLs) error {
	if len(change.Add) == 0 && len(change.Remove) == 0 {
		return nil
	}
	ctx, cancel := a.bounded(r, 0)
	defer cancel()
	_, err := a.meta.Propose(ctx, change)
	if err == nil {
		a.loggerOf(r.Session.Tenant).Info("ACLs have changed", "added", len(change.Add), "removed", len(change.Remove), "by", r.Session.Principal, "remote", r.Session.RemoteAddr)
	}
	return err
}
