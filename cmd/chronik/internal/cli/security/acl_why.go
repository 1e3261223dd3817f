package security

import (
	"context"
	"fmt"
	"iter"
	"net/netip"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/client"
	"github.com/chronik-stream/chronik/cmd/chronik/internal/cmdline"
	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/internal/security/aclpattern"
)

type aclWhyCmd struct {
	client.Flags
	Principal string `arg:"" name:"user" complete:"user" help:"Who."`
	Operation string `arg:"" name:"operation" help:"What: see create."`
	Topic     string `complete:"topic" help:"Topic to check." placeholder:"NAME" env:"-" xor:"resource"`
	Group     string `complete:"group" help:"Consumer group to check." placeholder:"NAME" env:"-" xor:"resource"`
	Txn       string `name:"transactional-id" help:"Transactional id to check." placeholder:"NAME" env:"-" xor:"resource"`
	Cluster   bool   `help:"Check the cluster resource." env:"-" xor:"resource"`
	Host      string `help:"IP address of the client. Default: one that no ACL names." placeholder:"ADDRESS" env:"-"`
}

// question describes an operation that a principal wants to perform, and from which host.
type question struct {
	principal string
	operation acl.Operation
	kind      acl.Kind
	name      string
	host      netip.Addr // the zero value matches no ACL's host
}

func (q *question) String() string {
	return fmt.Sprintf("%s %s %s", strings.ToLower(q.operation.String()), strings.ToLower(q.kind.String()), q.name)
}

func (c *aclWhyCmd) Question() (*question, error) {
	operation, err := kmsg.ParseACLOperation(c.Operation)
	if err != nil || operation <= kmsg.ACLOperationAll {
		return nil, cmdline.WrongUse("%q is not a single operation: see chronik acl create --help", c.Operation)
	}
	q := &question{principal: principalOf(c.Principal), operation: acl.Operation(operation), kind: acl.Cluster, name: acl.TheCluster}
	switch {
	case c.Topic != "":
		q.kind, q.name = acl.Topic, c.Topic
	case c.Group != "":
		q.kind, q.name = acl.Group, c.Group
	case c.Txn != "":
		q.kind, q.name = acl.TransactionalID, c.Txn
	case !c.Cluster:
		return nil, cmdline.WrongUse("name a resource: --topic, --group, --transactional-id or --cluster")
	}
	if c.Host != "" {
		q.host, err = netip.ParseAddr(c.Host)
		if err != nil {
			return nil, cmdline.WrongUse("%q is not an IP address; host names are not resolved", c.Host)
		}
	}
	return q, nil
}

// decision explains why an operation is allowed or denied.
type decision struct {
	Allowed bool      `json:"allowed"`
	Because string    `json:"because"` // super_user, acl, no_acl
	ACLs    []aclLine `json:"acls"`    // the ACLs that determine the result
	Mode    string    `json:"security"`
}

// decide evaluates the ACLs as a broker that enforces them does. free is allow.everyone.if.no.acl.found.
func (q *question) decide(acls []aclLine, free bool) decision {
	concerning := slices.DeleteFunc(slices.Clone(acls), func(l aclLine) bool {
		return l.Principal != q.principal && l.Principal != "User:*" || !acl.IsFrom(l.Host, q.host)
	})
	var ruled *acl.Access
	if free {
		ruled = acl.Compile(rulesOf(acls), nil)
	}
	d := decision{Allowed: acl.Compile(rulesOf(concerning), ruled).May(q.operation, q.kind, q.name), Because: "no_acl", ACLs: []aclLine{}}
	for _, l := range concerning {
		if l.rule.Deny != d.Allowed && l.rule.About(q.operation, q.kind, q.name) {
			d.Because, d.ACLs = "acl", append(d.ACLs, l)
		}
	}
	return d
}

// decideInTenant is like decide outside the default tenant, where a principal with all operations on the cluster is a
// super user.
func (q *question) decideInTenant(acls []aclLine) decision {
	everything := question{principal: q.principal, operation: acl.All, kind: acl.Cluster, name: acl.TheCluster, host: q.host}
	if everything.decide(acls, false).Allowed {
		return decision{Allowed: true, Because: "super_user", ACLs: []aclLine{}}
	}
	return q.decide(acls, false)
}

func rulesOf(acls []aclLine) iter.Seq[acl.Rule] {
	return func(yield func(acl.Rule) bool) {
		for _, l := range acls {
			if l.rule.Kind.Known() && !yield(l.rule) {
				return
			}
		}
	}
}

func (c *aclWhyCmd) Run(a *client.App) error {
	q, err := c.Question()
	if err != nil {
		return err
	}
	return c.OnCluster(a, func(ctx context.Context, cl *kgo.Client) error {
		acls, err := listACLs(ctx, cl, "")
		if err != nil {
			return err
		}
		configs, err := inForce(ctx, kadm.NewClient(cl), config.Security, config.SuperUsers, config.EveryoneIfNoACL)
		if err != nil {
			return err
		}
		d := q.decide(acls, slices.Contains(configs[config.EveryoneIfNoACL], "true"))
		if c.InTenant() {
			d = q.decideInTenant(acls)
			configs = map[string][]string{config.Security: {config.SecurityEnforcing}}
		}
		for _, list := range configs[config.SuperUsers] {
			if slices.Contains(config.Principals(list), q.principal) {
				d = decision{Allowed: true, Because: "super_user", ACLs: []aclLine{}}
			}
		}
		d.Mode = config.SecurityOpen
		if len(configs[config.Security]) > 0 {
			d.Mode = configs[config.Security][0]
		}
		if a.JSON {
			return a.PrintJSON(d)
		}
		return c.print(a, q, &d)
	})
}

func (c *aclWhyCmd) print(a *client.App, q *question, d *decision) error {
	may, why := "may not", "no ACL allows it. To allow it:\n\n  chronik acl create "+c.remedy(q)
	if d.Allowed {
		may, why = "may", "the resource has no ACL, and allow.everyone.if.no.acl.found is true."
	}
	switch d.Because {
	case "super_user":
		why = "it is a super user, to whom ACLs do not apply."
	case "acl":
		why = "these ACLs decide."
	}
	fmt.Fprintf(a.Stdout, "%s %s %s: %s\n", q.principal, may, q, why)
	if len(d.ACLs) > 0 {
		if err := a.PrintTable(tableOfACLs(d.ACLs)); err != nil {
			return err
		}
	}
	if !d.Allowed && d.Mode != config.SecurityEnforcing {
		fmt.Fprintf(a.Stdout, "The cluster is %s, so the denial is not enforced yet.\n", d.Mode)
	}
	return nil
}

// remedy returns the arguments that would create the missing ACL.
func (c *aclWhyCmd) remedy(q *question) string {
	to := "--cluster"
	if q.kind != acl.Cluster {
		flag := strings.ReplaceAll(strings.ToLower(q.kind.String()), "_", "-")
		name := aclpattern.Pattern{Name: q.name}.String()
		if q.kind == acl.Topic {
			name = aclpattern.Pattern{Name: q.name}.AsTopic()
		}
		to = fmt.Sprintf("--%s %s", flag, client.ShellQuoted(name))
	}
	return fmt.Sprintf("%s %s %s", client.ShellQuoted(strings.TrimPrefix(q.principal, "User:")), strings.ToLower(q.operation.String()), to)
}

// inForce returns the distinct values that configs have across the brokers.
func inForce(ctx context.Context, adm *kadm.Client, keys ...string) (map[string][]string, error) {
	brokers, err := adm.ListBrokers(ctx)
	if err != nil {
		return nil, err
	}
	configs, err := client.BrokerConfigs(ctx, adm, brokers.NodeIDs()...)
	values := map[string][]string{}
	for _, one := range configs {
		if !slices.Contains(keys, one.Key) {
			continue
		}
		found := []string{one.MaybeValue()}
		for _, s := range one.Synonyms {
			if s.Value != nil {
				found = append(found, *s.Value)
			}
		}
		for _, v := range found {
			if !slices.Contains(values[one.Key], v) {
				values[one.Key] = append(values[one.Key], v)
			}
		}
	}
	return values, err
}
