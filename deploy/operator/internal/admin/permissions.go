package admin

import (
	"cmp"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// ACL is an ACL without its principal.
type ACL struct {
	Resource   kmsg.ACLResourceType
	Name       string
	Pattern    kmsg.ACLResourcePatternType
	Operation  kmsg.ACLOperation
	Permission kmsg.ACLPermissionType
	Host       string
}

// ACLs returns all ACLs by principal.
func (c *Conn) ACLs(ctx context.Context) (map[string][]ACL, error) {
	req := kmsg.NewPtrDescribeACLsRequest()
	req.ResourceType, req.ResourcePatternType = kmsg.ACLResourceTypeAny, kmsg.ACLResourcePatternTypeAny
	req.Operation, req.PermissionType = kmsg.ACLOperationAny, kmsg.ACLPermissionTypeAny
	resp, err := request[*kmsg.DescribeACLsResponse](ctx, c, req)
	if err != nil {
		return nil, err
	}
	found := map[string][]ACL{}
	for _, r := range resp.Resources {
		for _, a := range r.ACLs {
			found[a.Principal] = append(found[a.Principal],
				ACL{r.ResourceType, r.ResourceName, r.ResourcePatternType, a.Operation, a.PermissionType, a.Host})
		}
	}
	return found, failure(resp.ErrorCode, resp.ErrorMessage)
}

// SetACLs changes a principal's ACLs from current to wanted. It adds before it deletes, so that a permission that both
// grant in different ways is never missing. It deletes even if adding fails, so that a mistake does not keep a
// permission that was taken away.
func (c *Conn) SetACLs(ctx context.Context, principal string, current, wanted []ACL) error {
	create, remove := kmsg.NewPtrCreateACLsRequest(), kmsg.NewPtrDeleteACLsRequest()
	for _, a := range wanted {
		if !slices.Contains(current, a) {
			create.Creations = append(create.Creations, kmsg.CreateACLsRequestCreation{
				ResourceType: a.Resource, ResourceName: a.Name, ResourcePatternType: a.Pattern,
				Principal: principal, Host: a.Host, Operation: a.Operation, PermissionType: a.Permission,
			})
		}
	}
	for _, a := range current {
		if !slices.Contains(wanted, a) {
			remove.Filters = append(remove.Filters, kmsg.DeleteACLsRequestFilter{
				ResourceType: a.Resource, ResourceName: &a.Name, ResourcePatternType: a.Pattern,
				Principal: &principal, Host: &a.Host, Operation: a.Operation, PermissionType: a.Permission,
			})
		}
	}
	var failed error
	if len(create.Creations) > 0 {
		resp, err := request[*kmsg.CreateACLsResponse](ctx, c, create)
		if err != nil {
			return err
		}
		for _, r := range resp.Results {
			failed = cmp.Or(failed, failure(r.ErrorCode, r.ErrorMessage))
		}
	}
	if len(remove.Filters) > 0 {
		resp, err := request[*kmsg.DeleteACLsResponse](ctx, c, remove)
		if err != nil {
			return err
		}
		for _, r := range resp.Results {
			failed = cmp.Or(failed, failure(r.ErrorCode, r.ErrorMessage))
		}
	}
	return failed
}

// Quota is a user's limits by Kafka's names.
type Quota map[string]float64

// Quotas returns the quotas that apply to a user alone, by user.
func (c *Conn) Quotas(ctx context.Context) (map[string]Quota, error) {
	req := kmsg.NewPtrDescribeClientQuotasRequest()
	req.Components = []kmsg.DescribeClientQuotasRequestComponent{
		{EntityType: "user", MatchType: kmsg.QuotasMatchTypeAny},
	}
	req.Strict = true
	resp, err := request[*kmsg.DescribeClientQuotasResponse](ctx, c, req)
	if err != nil {
		return nil, err
	}
	found := map[string]Quota{}
	for _, e := range resp.Entries {
		if len(e.Entity) != 1 || e.Entity[0].Name == nil {
			continue
		}
		quota := Quota{}
		for _, v := range e.Values {
			quota[v.Key] = v.Value
		}
		found[*e.Entity[0].Name] = quota
	}
	return found, failure(resp.ErrorCode, resp.ErrorMessage)
}

// SetQuota changes a user's quota from current to wanted.
func (c *Conn) SetQuota(ctx context.Context, user string, current, wanted Quota) error {
	entry := kmsg.AlterClientQuotasRequestEntry{
		Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "user", Name: &user}},
	}
	for key, value := range wanted {
		if current[key] != value {
			entry.Ops = append(entry.Ops, kmsg.AlterClientQuotasRequestEntryOp{Key: key, Value: value})
		}
	}
	for key := range current {
		if _, ok := wanted[key]; !ok {
			entry.Ops = append(entry.Ops, kmsg.AlterClientQuotasRequestEntryOp{Key: key, Remove: true})
		}
	}
	if len(entry.Ops) == 0 {
		return nil
	}
	req := kmsg.NewPtrAlterClientQuotasRequest()
	req.Entries = append(req.Entries, entry)
	resp, err := request[*kmsg.AlterClientQuotasResponse](ctx, c, req)
	if err != nil {
		return err
	}
	for _, r := range resp.Entries {
		err = failure(r.ErrorCode, r.ErrorMessage)
	}
	return err
}
