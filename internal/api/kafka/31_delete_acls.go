package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire"
)

// DeleteAcls (31), v0-v3. KIP-140, 290. All ACLs that a request's filters match are deleted atomically.
func (a *API) deleteACLs(r *wire.Request) {
	req := r.Body.(*kmsg.DeleteACLsRequest)
	resp := kmsg.NewDeleteACLsResponse()
	img := a.meta.Image()
	var change raftmeta.AlterACLs
	for _, f := range req.Filters {
		filter := aclFilter{f.ResourceType, f.ResourcePatternType, f.ResourceName, f.Principal, f.Host, f.Operation, f.PermissionType}
		result := kmsg.NewDeleteACLsResponseResult()
		if err := filter.check(); err != nil {
			result.ErrorCode, result.ErrorMessage = a.codeOf(err), messageOf(err)
			resp.Results = append(resp.Results, result)
			continue
		}
		for acl := range filter.find(img, r.Session.Tenant) {
			change.Remove = append(change.Remove, *acl)
			result.MatchingACLs = append(result.MatchingACLs, kmsg.DeleteACLsResponseResultMatchingACL{
				ResourceType: kmsg.ACLResourceType(acl.Resource), ResourceName: acl.Name, ResourcePatternType: kmsg.ACLResourcePatternType(acl.Pattern),
				Principal: acl.Principal, Host: acl.Host, Operation: kmsg.ACLOperation(acl.Operation), PermissionType: kmsg.ACLPermissionType(acl.Permission),
			})
		}
		resp.Results = append(resp.Results, result)
	}
	if err := a.alterACLs(r, &change); err != nil {
		for i := range resp.Results {
			if result := &resp.Results[i]; result.ErrorCode == 0 && len(result.MatchingACLs) > 0 {
				result.ErrorCode, result.ErrorMessage, result.MatchingACLs = a.codeOf(err), messageOf(err), nil
			}
		}
	}
	r.Reply(&resp)
}
