// Package security has the commands for access control: user, key, acl, quota, tenant and security.
package security

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/client"
	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/base/principal"
	"github.com/chronik-stream/chronik/internal/security/acl"
)

type Cmd struct {
	Show    securityShowCmd    `cmd:"" help:"Show the ACL mode and the super users."`
	Open    securityOpenCmd    `cmd:"" help:"Turn authorization off: allow every operation."`
	Observe securityObserveCmd `cmd:"" help:"Allow every operation, but log those that ACLs would deny."`
	Enforce securityEnforceCmd `cmd:"" help:"Enforce ACLs for all users except super users."`
}

type (
	securityOpenCmd struct {
		client.Flags
		client.ConfirmFlags
	}
	securityObserveCmd struct {
		client.Flags
		client.ConfirmFlags
	}
	securityEnforceCmd struct{ client.Flags }
)

func (*securityOpenCmd) Question() string    { return "Stop enforcing ACLs" }
func (*securityObserveCmd) Question() string { return "Allow every operation" }

func (c *securityOpenCmd) Run(a *client.App) error { return secure(a, &c.Flags, config.SecurityOpen) }
func (c *securityObserveCmd) Run(a *client.App) error {
	return secure(a, &c.Flags, config.SecurityObserving)
}
func (c *securityEnforceCmd) Run(a *client.App) error {
	return secure(a, &c.Flags, config.SecurityEnforcing)
}

// secure changes chronik.security.
func secure(a *client.App, f *client.Flags, mode string) error {
	return f.Admin(a, func(ctx context.Context, adm *kadm.Client) error {
		if err := setForAll(ctx, adm, config.Security, mode); err != nil {
			return err
		}
		if a.JSON {
			return a.PrintJSON(map[string]string{"security": mode})
		}
		_, err := fmt.Fprintf(a.Stdout, "The cluster is %s.\n", mode)
		return err
	})
}

type securityShowCmd struct{ client.Flags }

func (c *securityShowCmd) Run(a *client.App) error {
	return c.InTime(a, func(ctx context.Context, cl *kgo.Client) error {
		show := clusterSecurity
		if c.InTenant() {
			show = tenantSecurity
		}
		mode, super, err := show(ctx, cl)
		if err != nil {
			return err
		}
		if a.JSON {
			return a.PrintJSON(map[string]any{"security": mode, "super_users": super})
		}
		for i, name := range super {
			super[i] = principal.Show(name)
		}
		t := client.NewTable("SECURITY", "SUPER USERS")
		t.Add(mode, strings.Join(super, ", "))
		return a.PrintTable(t)
	})
}

// clusterSecurity returns the ACL mode and the super users of the default tenant.
func clusterSecurity(ctx context.Context, cl *kgo.Client) (mode string, super []string, err error) {
	adm := kadm.NewClient(cl)
	dynamic, err := forAll(ctx, adm)
	if err != nil {
		return "", nil, err
	}
	static, err := startupConfigs(ctx, adm)
	if err != nil {
		return "", nil, err
	}
	super = config.Principals(dynamic[config.SuperUsers])
	for _, principal := range config.Principals(static[config.SuperUsers]) {
		if !slices.Contains(super, principal) {
			super = append(super, principal)
		}
	}
	return cmp.Or(dynamic[config.Security], static[config.Security], config.SecurityOpen), super, nil
}

// tenantSecurity is clusterSecurity for another tenant, where ACLs are always enforced.
func tenantSecurity(ctx context.Context, cl *kgo.Client) (mode string, super []string, err error) {
	acls, err := listACLs(ctx, cl, "")
	super = []string{}
	for _, l := range acls {
		if l.makesSuper() {
			super = append(super, l.Principal)
		}
	}
	return config.SecurityEnforcing, slices.Compact(super), err
}

// makesSuper reports whether an ACL makes its principal a super user, if it is in a tenant.
func (l *aclLine) makesSuper() bool {
	return !l.rule.Deny && l.rule.About(acl.All, acl.Cluster, acl.TheCluster)
}

// startupConfigs returns the configs that the brokers were started with. The super users are the union over all brokers.
func startupConfigs(ctx context.Context, adm *kadm.Client) (map[string]string, error) {
	brokers, err := adm.ListBrokers(ctx)
	if err != nil {
		return nil, err
	}
	configs, err := client.BrokerConfigs(ctx, adm, brokers.NodeIDs()...)
	static := map[string]string{}
	for _, c := range configs {
		for _, s := range append(c.Synonyms, kadm.ConfigSynonym{Value: c.Value, Source: c.Source}) {
			switch {
			case s.Source != kmsg.ConfigSourceStaticBrokerConfig:
			case c.Key == config.SuperUsers:
				static[c.Key] += ";" + client.StringOf(s.Value)
			default:
				static[c.Key] = client.StringOf(s.Value)
			}
		}
	}
	return static, err
}

// setSuperUser adds a principal to super.users or removes it, and reports whether that changed the list.
func setSuperUser(ctx context.Context, adm *kadm.Client, principal string, super bool) (changed bool, err error) {
	found, err := forAll(ctx, adm)
	list := config.Principals(found[config.SuperUsers])
	if err != nil || slices.Contains(list, principal) == super {
		return false, err
	}
	edit := kadm.AlterConfig{Op: kadm.SubtractConfig, Name: config.SuperUsers, Value: &principal}
	if super {
		edit.Op = kadm.AppendConfig
	}
	altered, err := adm.AlterBrokerConfigs(ctx, []kadm.AlterConfig{edit}) // the broker keeps concurrent changes
	if err != nil || len(altered) == 0 {
		return true, err
	}
	return true, client.Detailed(altered[0].Err, altered[0].ErrMessage)
}

// allowEverything makes a principal a super user of a tenant, by granting it all operations on the cluster resource.
func allowEverything(ctx context.Context, adm *kadm.Client, principal string) error {
	created, err := adm.CreateACLs(ctx, kadm.NewACLs().ResourcePatternType(kadm.ACLPatternLiteral).Allow(principal).Clusters().Operations(kadm.OpAll))
	if err != nil {
		return err
	}
	for _, r := range created {
		if r.Err != nil {
			return client.Detailed(r.Err, r.ErrMessage)
		}
	}
	return nil
}

// forAll returns the cluster-wide dynamic configs.
func forAll(ctx context.Context, adm *kadm.Client) (map[string]string, error) {
	configs, err := client.BrokerConfigs(ctx, adm)
	found := map[string]string{}
	for _, c := range configs {
		found[c.Key] = c.MaybeValue()
	}
	return found, err
}

func setForAll(ctx context.Context, adm *kadm.Client, key, value string) error {
	return client.AlterBrokerConfigs(ctx, adm, []kadm.AlterConfig{{Op: kadm.SetConfig, Name: key, Value: &value}})
}
