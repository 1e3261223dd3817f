package security

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/client"
	"github.com/chronik-stream/chronik/cmd/chronik/internal/cmdline"
	"github.com/chronik-stream/chronik/internal/base/principal"
	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/internal/security/aclpattern"
)

type ACLCmd struct {
	Create aclCreateCmd `cmd:"" aliases:"add" help:"Create ACLs that allow or deny operations for a user."`
	List   aclListCmd   `cmd:"" aliases:"ls,get" help:"List the ACLs."`
	Delete aclDeleteCmd `cmd:"" aliases:"rm" help:"Delete the ACLs that the same arguments of create have made, or all of a user on a resource."`
	Why    aclWhyCmd    `cmd:"" help:"Explain whether a user is authorized for an operation, and which ACL decides."`
}

// aclResources are the flags that select the resources of an ACL.
type aclResources struct {
	Topic           []string `complete:"topic" help:"Topic name. A trailing * makes it a prefix; * alone matches all." placeholder:"NAME" env:"-"`
	Group           []string `complete:"group" help:"Consumer group name, prefix* or *." placeholder:"NAME" env:"-"`
	TransactionalID []string `name:"transactional-id" help:"Transactional id, prefix* or *." placeholder:"NAME" env:"-"`
	UserResource    []string `help:"User whose delegation tokens the operation is about, such as User:bob." placeholder:"NAME" env:"-"`
	DelegationToken []string `help:"Id of a delegation token, or *." placeholder:"ID" env:"-"`
	Cluster         bool     `help:"The cluster resource." env:"-"`
}

// aclResource is one resource, as the user typed it.
type aclResource struct {
	kind kmsg.ACLResourceType
	text string
}

func (r *aclResources) all() (list []aclResource) {
	add := func(kind kmsg.ACLResourceType, texts ...string) {
		for _, text := range texts {
			list = append(list, aclResource{kind, text})
		}
	}
	add(kmsg.ACLResourceTypeTopic, r.Topic...)
	add(kmsg.ACLResourceTypeGroup, r.Group...)
	add(kmsg.ACLResourceTypeTransactionalId, r.TransactionalID...)
	add(kmsg.ACLResourceTypeUser, r.UserResource...)
	add(kmsg.ACLResourceTypeDelegationToken, r.DelegationToken...)
	if r.Cluster {
		add(kmsg.ACLResourceTypeCluster, acl.TheCluster)
	}
	return list
}

func patternType(p aclpattern.Pattern) kmsg.ACLResourcePatternType {
	if p.Prefixed {
		return kmsg.ACLResourcePatternTypePrefixed
	}
	return kmsg.ACLResourcePatternTypeLiteral
}

// principalOf adds "User:" to a bare user name.
func principalOf(name string) string {
	if strings.HasPrefix(name, "User:") {
		return name
	}
	return "User:" + name
}

func parseOperations(texts []string) (operations []kmsg.ACLOperation, _ error) {
	for _, text := range texts {
		operation, err := kmsg.ParseACLOperation(text)
		if err != nil || operation == kmsg.ACLOperationAny {
			return nil, cmdline.WrongUse("unknown operation %q: see `chronik acl create --help`", text)
		}
		operations = append(operations, operation)
	}
	return operations, nil
}

type aclCreateCmd struct {
	client.Flags
	aclResources
	Principal  string   `arg:"" name:"user" complete:"user" help:"User name; * matches all users."`
	Operations []string `arg:"" name:"operation" help:"Operations: read, write, create, delete, alter, describe, describe_configs, alter_configs, idempotent_write, all."`
	Deny       bool     `help:"Deny instead of allow. A denial overrides any other ACL." env:"-"`
	Host       string   `default:"*" help:"Apply only to clients with this IP address, or in this network: 10.0.0.0/8." placeholder:"ADDRESS" env:"-"`
}

func (c *aclCreateCmd) Run(a *client.App) error {
	resources := c.all()
	if len(resources) == 0 {
		return cmdline.WrongUse("name a resource: --topic, --group, --transactional-id or --cluster")
	}
	if err := principal.CheckNew(principalOf(c.Principal)); err != nil && principal.CheckNewUser(c.Principal) != nil { // or the cluster may have that user
		return cmdline.WrongUse("%w", err)
	}
	operations, err := parseOperations(c.Operations)
	if err != nil {
		return err
	}
	req := kmsg.NewPtrCreateACLsRequest()
	for _, r := range resources {
		pattern, err := aclpattern.ParseNew(r.text, r.kind == kmsg.ACLResourceTypeTopic)
		if err != nil {
			return cmdline.WrongUse("%w", err)
		}
		for _, operation := range operations {
			acl := kmsg.NewCreateACLsRequestCreation()
			acl.ResourceType, acl.ResourcePatternType, acl.ResourceName = r.kind, patternType(pattern), pattern.Name
			acl.Principal, acl.Host, acl.Operation, acl.PermissionType = principalOf(c.Principal), c.Host, operation, kmsg.ACLPermissionTypeAllow
			if c.Deny {
				acl.PermissionType = kmsg.ACLPermissionTypeDeny
			}
			req.Creations = append(req.Creations, acl)
		}
	}
	return c.OnCluster(a, func(ctx context.Context, cl *kgo.Client) error {
		resp, err := req.RequestWith(ctx, cl)
		if err != nil {
			return err
		}
		for _, result := range resp.Results {
			if err := kerr.ErrorForCode(result.ErrorCode); err != nil {
				return client.Detailed(err, client.StringOf(result.ErrorMessage))
			}
		}
		if a.JSON {
			return a.PrintJSON(map[string]int{"created": len(req.Creations)})
		}
		_, err = fmt.Fprintf(a.Stdout, "Created %d.\n", len(req.Creations))
		return err
	})
}

// aclLine is an ACL as the CLI prints it.
type aclLine struct {
	Principal  string `json:"principal"`
	Permission string `json:"permission"`
	Operation  string `json:"operation"`
	Resource   string `json:"resource"`
	Name       string `json:"name"`
	Prefixed   bool   `json:"prefixed"`
	Host       string `json:"host"`

	rule acl.Rule
}

func (l *aclLine) pattern() aclpattern.Pattern {
	return aclpattern.Pattern{Name: l.Name, Prefixed: l.Prefixed}
}

func (l *aclLine) about() string { return strings.ToLower(l.Resource) + " " + l.pattern().String() }

type aclListCmd struct {
	client.Flags
	Principal string `arg:"" optional:"" name:"user" complete:"user" help:"List only the ACLs of this user."`
}

func (c *aclListCmd) Run(a *client.App) error {
	return c.OnCluster(a, func(ctx context.Context, cl *kgo.Client) error {
		lines, err := listACLs(ctx, cl, c.Principal)
		if err != nil {
			return err
		}
		if i := slices.IndexFunc(lines, func(l aclLine) bool { return l.rule.Kind == acl.Topic && !l.pattern().CanMatchTopic() }); i >= 0 {
			a.Note("warning", fmt.Sprintf("ACLs such as that on %s have no effect on topics, because no topic can have that name; "+
				"unless it is a schema subject, delete them, and create them again with `chronik acl create`", lines[i].about()))
		}
		if a.JSON {
			return a.PrintJSON(lines)
		}
		return a.PrintTable(tableOfACLs(lines))
	})
}

// listACLs returns the ACLs of a user, or all if that is "". A Kafka client can store principals of other types, such as
// Group:staff: if there are ACLs for exactly that text, they are meant.
func listACLs(ctx context.Context, cl *kgo.Client, user string) ([]aclLine, error) {
	if user == "" {
		return describeACLs(ctx, cl, nil)
	}
	if user != principalOf(user) && strings.Contains(user, ":") {
		lines, err := describeACLs(ctx, cl, &user)
		if err != nil || len(lines) > 0 {
			return lines, err
		}
	}
	return describeACLs(ctx, cl, new(principalOf(user)))
}

func describeACLs(ctx context.Context, cl *kgo.Client, principal *string) ([]aclLine, error) {
	req := kmsg.NewPtrDescribeACLsRequest()
	req.ResourceType, req.ResourcePatternType = kmsg.ACLResourceTypeAny, kmsg.ACLResourcePatternTypeAny
	req.Operation, req.PermissionType = kmsg.ACLOperationAny, kmsg.ACLPermissionTypeAny
	req.Principal = principal
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return nil, err
	}
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return nil, client.Detailed(err, client.StringOf(resp.ErrorMessage))
	}
	lines := []aclLine{}
	for _, r := range resp.Resources {
		prefixed := r.ResourcePatternType == kmsg.ACLResourcePatternTypePrefixed
		for _, entry := range r.ACLs {
			lines = append(lines, aclLine{
				entry.Principal, entry.PermissionType.String(), entry.Operation.String(), r.ResourceType.String(), r.ResourceName, prefixed, entry.Host,
				acl.Rule{Kind: acl.Kind(r.ResourceType), Name: r.ResourceName, Prefixed: prefixed, Operation: acl.Operation(entry.Operation), Deny: entry.PermissionType == kmsg.ACLPermissionTypeDeny},
			})
		}
	}
	slices.SortStableFunc(lines, func(x, y aclLine) int { return strings.Compare(x.Principal, y.Principal) })
	return lines, nil
}

func tableOfACLs(lines []aclLine) *client.Table {
	t := client.NewTable("WHO", "MAY", "OPERATION", "ON", "FROM")
	for _, l := range lines {
		may := "yes"
		if l.rule.Deny {
			may = "no"
		}
		t.Add(principal.Show(l.Principal), may, strings.ToLower(l.Operation), l.about(), l.Host)
	}
	return t
}

type aclDeleteCmd struct {
	client.Flags
	client.ConfirmFlags
	aclResources
	Principal  string   `arg:"" name:"user" complete:"user" help:"User whose ACLs to delete."`
	Operations []string `arg:"" optional:"" name:"operation" help:"Operations, as for create. Default: any operation, whether allowed or denied, from any host."`
	Deny       bool     `help:"Delete denials. With operations, the default is to delete the ACLs that allow them." env:"-"`
	Host       string   `help:"Delete the ACLs with this address or network. With operations, the default is *, as for create." placeholder:"ADDRESS" env:"-"`
	All        bool     `help:"Delete the ACLs of the user on all resources, if none is named." env:"-"`
}

func (c *aclDeleteCmd) Question() string { return "Delete ACLs of " + principalOf(c.Principal) }

func (c *aclDeleteCmd) Run(a *client.App) error {
	principal, resources := principalOf(c.Principal), c.all()
	if len(resources) == 0 && !c.All {
		return cmdline.WrongUse("select the ACLs with --topic, --group, --cluster or --all")
	}
	if len(resources) == 0 {
		resources = []aclResource{{kind: kmsg.ACLResourceTypeAny}}
	}
	operations, err := parseOperations(c.Operations)
	if err != nil {
		return err
	}
	permission, host := kmsg.ACLPermissionTypeAllow, new(cmp.Or(c.Host, "*"))
	if len(operations) == 0 {
		operations, permission = []kmsg.ACLOperation{kmsg.ACLOperationAny}, kmsg.ACLPermissionTypeAny
		if c.Host == "" {
			host = nil
		}
	}
	if c.Deny {
		permission = kmsg.ACLPermissionTypeDeny
	}
	req := kmsg.NewPtrDeleteACLsRequest()
	for _, r := range resources {
		f := kmsg.NewDeleteACLsRequestFilter()
		f.ResourceType, f.ResourcePatternType, f.Principal = r.kind, kmsg.ACLResourcePatternTypeAny, &principal
		f.PermissionType, f.Host = permission, host
		if r.kind != kmsg.ACLResourceTypeAny && r.kind != kmsg.ACLResourceTypeCluster {
			pattern := aclpattern.Parse(r.text)
			f.ResourcePatternType, f.ResourceName = patternType(pattern), &pattern.Name
		}
		for _, f.Operation = range operations {
			req.Filters = append(req.Filters, f)
		}
	}
	return c.OnCluster(a, func(ctx context.Context, cl *kgo.Client) error {
		if principal != c.Principal && strings.Contains(c.Principal, ":") {
			lines, err := listACLs(ctx, cl, c.Principal)
			if err != nil {
				return err
			}
			if len(lines) > 0 {
				principal = lines[0].Principal // the filters point to it
			}
		}
		resp, err := req.RequestWith(ctx, cl)
		if err != nil {
			return err
		}
		deleted := 0
		for _, result := range resp.Results {
			if err := kerr.ErrorForCode(result.ErrorCode); err != nil {
				return client.Detailed(err, client.StringOf(result.ErrorMessage))
			}
			deleted += len(result.MatchingACLs)
		}
		if deleted == 0 {
			return fmt.Errorf("no ACL matches, so nothing was deleted. `chronik acl list %s` shows the ACLs: "+
				"give the name as it is shown there, with its * or its double quotes, and any --deny or --host", c.Principal)
		}
		if a.JSON {
			return a.PrintJSON(map[string]int{"deleted": deleted})
		}
		_, err = fmt.Fprintf(a.Stdout, "Deleted %d.\n", deleted)
		return err
	})
}
