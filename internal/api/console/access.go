package console

import (
	"context"
	"net/netip"
	"reflect"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/internal/security/aclpattern"
	"github.com/chronik-stream/chronik/internal/security/authz"
	"github.com/chronik-stream/chronik/internal/security/sasl"
)

// setPassword creates a user or changes a password. The node derives the SCRAM credentials, because a browser offers
// its cryptography only to pages that came over HTTPS.
func (c *Console) setPassword(ctx context.Context, q *request) (any, error) {
	var user struct {
		credentials
		Change bool `json:"change"` // the user must exist; otherwise it must not
		Revoke bool `json:"revoke"` // as `chronik user password --revoke`
	}
	if err := q.decode(&user); err != nil {
		return nil, err
	}
	if err := q.require(acl.Alter, acl.Cluster, acl.TheCluster); err != nil { // before the expensive part
		return nil, err
	}
	if user.Password == "" {
		return nil, invalid("the password is empty")
	}
	tags := []uint32{sasl.CreateUserTag}
	if user.Change {
		tags[0] = sasl.ChangeUserTag
	}
	if user.Revoke {
		tags = append(tags, sasl.EndLoginsTag)
	}
	began, req := time.Now(), kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
	upsertions, err := sasl.Upsertions(user.User, sasl.Secret(user.Password), sasl.LeastIterations, tags...)
	if err != nil {
		return nil, err
	}
	req.Upsertions = upsertions
	q.charge(began)
	resp, err := ask[kmsg.Response](ctx, c, q, c.o.NodeID, req)
	if err != nil {
		return nil, err
	}
	return struct{}{}, firstError(reflect.ValueOf(resp))
}

// decision is what the authorizer does with an operation once ACLs are enforced.
type decision struct {
	Allowed bool      `json:"allowed"`
	Because string    `json:"because"` // super_user, acl or no_acl
	ACLs    []binding `json:"acls"`    // the ACLs that determine the result
}

type binding struct {
	Principal  string `json:"principal"`
	Host       string `json:"host"`
	Permission string `json:"permission"`
	Operation  string `json:"operation"`
	Kind       string `json:"kind"`
	Pattern    string `json:"pattern"`
	Name       string `json:"name"`
	Text       string `json:"text"` // the name and the pattern, as the CLI shows them
}

func patternText(name string, kind kmsg.ACLResourcePatternType) string {
	return aclpattern.Pattern{Name: name, Prefixed: kind == kmsg.ACLResourcePatternTypePrefixed}.String()
}

// readPatterns takes the resource names of new ACLs as a user has typed them.
func readPatterns(req *kmsg.CreateACLsRequest) error {
	for i := range req.Creations {
		c := &req.Creations[i]
		pattern, err := aclpattern.ParseNew(c.ResourceName, c.ResourceType == kmsg.ACLResourceTypeTopic)
		if err != nil {
			return invalid("%.500s", err)
		}
		c.ResourceName = pattern.Name
		if pattern.Prefixed {
			c.ResourcePatternType = kmsg.ACLResourcePatternTypePrefixed
		}
	}
	return nil
}

// withPatterns adds the text of each resource to a response.
func withPatterns(resp *kmsg.DescribeACLsResponse) any {
	type resource struct {
		kmsg.DescribeACLsResponseResource
		Text string
	}
	var resources []resource
	for _, r := range resp.Resources {
		resources = append(resources, resource{r, patternText(r.ResourceName, r.ResourcePatternType)})
	}
	return struct {
		*kmsg.DescribeACLsResponse
		Resources []resource
	}{resp, resources}
}

// why asks the authorizer for its decision, and finds the ACLs that explain the decision.
func (c *Console) why(ctx context.Context, q *request) (any, error) {
	values := q.URL.Query()
	operation, badOperation := kmsg.ParseACLOperation(values.Get("operation"))
	kind, badKind := kmsg.ParseACLResourceType(values.Get("kind"))
	who := authz.Caller{Tenant: q.login.Tenant, Principal: values.Get("principal")}
	o, k, name := acl.Operation(operation), acl.Kind(kind), values.Get("name")
	const maxName = 1024 // the authorizer caches the principal
	switch {
	case badOperation != nil || badKind != nil || !o.Known() || !k.Known():
		return nil, invalid("operation and kind must be those of an ACL, such as READ and TOPIC")
	case !strings.Contains(who.Principal, ":") || len(who.Principal) > maxName || len(name) > maxName:
		return nil, invalid("principal must be of the form User:alice, and names at most %d bytes long", maxName)
	case authz.Operates(who.Principal): // the decision would tell a tenant who the cluster's super users are
		return nil, invalid("ACLs do not apply to operators")
	}
	if host := values.Get("host"); host != "" {
		var err error
		who.Address, err = netip.ParseAddr(host)
		if err != nil {
			return nil, invalid("host must be an IP address")
		}
	}
	req := kmsg.NewPtrDescribeACLsRequest()
	req.Version, req.ResourceType, req.ResourceName = 3, kind, &name
	req.ResourcePatternType = kmsg.ACLResourcePatternTypeMatch
	req.Operation, req.PermissionType = kmsg.ACLOperationAny, kmsg.ACLPermissionTypeAny
	resp, err := ask[*kmsg.DescribeACLsResponse](ctx, c, q, c.o.NodeID, req)
	if err != nil {
		return nil, err
	}
	if err := kafkaError(resp.ErrorCode, resp.ErrorMessage); err != nil {
		return nil, err
	}
	may := c.o.Rights.Enforced(who)
	if may.Super() {
		return decision{Allowed: true, Because: "super_user", ACLs: []binding{}}, nil
	}
	d := decision{Allowed: may.Has(o, k, name), Because: "no_acl", ACLs: []binding{}}
	for _, r := range resp.Resources {
		for _, a := range r.ACLs {
			rule := acl.Rule{
				Kind: k, Name: r.ResourceName, Prefixed: r.ResourcePatternType == kmsg.ACLResourcePatternTypePrefixed,
				Operation: acl.Operation(a.Operation), Deny: a.PermissionType == kmsg.ACLPermissionTypeDeny,
			}
			applies := (a.Principal == who.Principal || a.Principal == authz.Everybody) && acl.IsFrom(a.Host, who.Address)
			if applies && rule.Deny != d.Allowed && rule.About(o, k, name) {
				d.Because, d.ACLs = "acl", append(d.ACLs, binding{
					a.Principal, a.Host, a.PermissionType.String(), a.Operation.String(),
					r.ResourceType.String(), r.ResourcePatternType.String(), r.ResourceName,
					patternText(r.ResourceName, r.ResourcePatternType),
				})
			}
		}
	}
	return d, nil
}

// listSuperUsers returns the users with a password whom no ACL restricts. That is a config, so it needs the same permission.
func (c *Console) listSuperUsers(_ context.Context, q *request) (any, error) {
	if err := q.require(acl.DescribeConfigs, acl.Cluster, acl.TheCluster); err != nil {
		return nil, err
	}
	names := []string{}
	for user := range q.image.Users(q.login.Tenant) {
		if c.o.Rights.Enforced(authz.Caller{Tenant: q.login.Tenant, Principal: "User:" + user.Name}).Super() {
			names = append(names, user.Name)
		}
	}
	return names, nil
}
