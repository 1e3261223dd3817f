package kafka

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/wire"
)

// DescribeAcls (29), v0-v3. KIP-140, 290.
func (a *API) describeACLs(r *wire.Request) {
	req := r.Body.(*kmsg.DescribeACLsRequest)
	resp := kmsg.NewDescribeACLsResponse()
	filter := aclFilter{
		req.ResourceType, req.ResourcePatternType, req.ResourceName, req.Principal, req.Host, req.Operation, req.PermissionType,
	}
	if err := filter.check(); err != nil {
		resp.ErrorCode, resp.ErrorMessage = a.codeOf(err), messageOf(err)
		r.Reply(&resp)
		return
	}
	type resource struct {
		kind, pattern byte
		name          string
	}
	// Growing a large response step by step would allocate several times its size.
	found := slices.Collect(filter.find(a.meta.Image(), r.Session.Tenant))
	resp.Resources = slices.Grow(resp.Resources, len(found))
	at := make(map[resource]int, len(found)) // index in resp.Resources
	for _, acl := range found {
		of := resource{acl.Resource, acl.Pattern, acl.Name}
		i, seen := at[of]
		if !seen {
			i = len(resp.Resources)
			at[of] = i
			resp.Resources = append(resp.Resources, kmsg.DescribeACLsResponseResource{
				ResourceType: kmsg.ACLResourceType(of.kind), ResourceName: of.name, ResourcePatternType: kmsg.ACLResourcePatternType(of.pattern),
			})
		}
		resp.Resources[i].ACLs = append(resp.Resources[i].ACLs, kmsg.DescribeACLsResponseResourceACL{
			Principal: acl.Principal, Host: acl.Host, Operation: kmsg.ACLOperation(acl.Operation), PermissionType: kmsg.ACLPermissionType(acl.Permission),
		})
	}
	r.Reply(&resp)
}
