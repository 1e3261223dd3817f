package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/base/principal"
	"github.com/chronik-stream/chronik/internal/security/acl"
)

type securityCmd struct {
	Show    securityShowCmd    `cmd:"" help:"Show the ACL mode and the super users."`
	Open    securityOpenCmd    `cmd:"" help:"Turn authorization off: allow every operation."`
	Observe securityObserveCmd `cmd:"" help:"Allow every operation, but log those that ACLs would deny."`
	Enforce securityEnforceCmd `cmd:"" help:"Enforce ACLs for all users except super users."`
}

type (
	securityOpenCmd struct {
		clientFlags
		confirmFlags
	}
	securityObserveCmd struct {
		clientFlags
		confirmFlags
	}
	securityEnforceCmd struct{ clientFlags }
)

func (*securityOpenCmd) question() string    { return "Stop enforcing ACLs" }
func (*securityObserveCmd) question() string { return "Allow every operation" }

func (c *securityOpenCmd) Run(a *app) error    { return c.secure(a, config.SecurityOpen) }
func (c *securityObserveCmd) Run(a *app) error { return c.secure(a, config.SecurityObserving) }
func (c *securityEnforceCmd) Run(a *app) error { return c.secure(a, config.SecurityEnforcing) }

// secure changes chronik.security.
func (f *clientFlags) secure(a *app, mode string) error {
	return f.admin(a, func(ctx context.Context, adm *kadm.Client) error {
		if err := setForAll(ctx, adm, config.Security, mode); err != nil {
			return err
		}
		if a.json {
			return a.printJSON(map[string]string{"security": mode})
		}
		_, err := fmt.Fprintf(a.stdout, "The cluster is %s.\n", mode)
		return err
	})
}

type securityShowCmd struct{ clientFlags }

func (c *securityShowCmd) Run(a *app) error {
	return c.inTime(a, func(ctx context.Context, client *kgo.Client) error {
		show := clusterSecurity
		if c.inTenant() {
			show = tenantSecurity
		}
		mode, super, err := show(ctx, client)
		if err != nil {
			return err
		}
		if a.json {
			return a.printJSON(map[string]any{"security": mode, "super_users": super})
		}
		for i, name := range super {
			super[i] = principal.Show(name)
		}
		t := newTable("SECURITY", "SUPER USERS")
		t.add(mode, strings.Join(super, ", "))
		return a.printTable(t)
	})
}

// clusterSecurity returns the ACL mode and the super users of the default tenant.
func clusterSecurity(ctx context.Context, client *kgo.Client) (mode string, super []string, err error) {
	adm := kadm.NewClient(client)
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
func tenantSecurity(ctx context.Context, client *kgo.Client) (mode string, super []string, err error) {
	acls, err := listACLs(ctx, client, "")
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
	configs, err := brokerConfigs(ctx, adm, brokers.NodeIDs()...)
	static := map[string]string{}
	for _, c := range configs {
		for _, s := range append(c.Synonyms, kadm.ConfigSynonym{Value: c.Value, Source: c.Source}) {
			switch {
			case s.Source != kmsg.ConfigSourceStaticBrokerConfig:
			case c.Key == config.SuperUsers:
				static[c.Key] += ";" + said(s.Value)
			default:
				static[c.Key] = said(s.Value)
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
	return true, detailed(altered[0].Err, altered[0].ErrMessage)
}

// allowEverything makes a principal a super user of a tenant, by granting it all operations on the cluster resource.
func allowEverything(ctx context.Context, adm *kadm.Client, principal string) error {
	created, err := adm.CreateACLs(ctx, kadm.NewACLs().ResourcePatternType(kadm.ACLPatternLiteral).Allow(principal).Clusters().Operations(kadm.OpAll))
	if err != nil {
		return err
	}
	for _, r := range created {
		if r.Err != nil {
			return detailed(r.Err, r.ErrMessage)
		}
	}
	return nil
}

// forAll returns the cluster-wide dynamic configs.
func forAll(ctx context.Context, adm *kadm.Client) (map[string]string, error) {
	configs, err := brokerConfigs(ctx, adm)
	found := map[string]string{}
	for _, c := range configs {
		found[c.Key] = c.MaybeValue()
	}
	return found, err
}

// brokerConfigs returns the configs of the given brokers, or the cluster-wide dynamic configs if there are no ids.
func brokerConfigs(ctx context.Context, adm *kadm.Client, ids ...int32) (configs []kadm.Config, err error) {
	resources, err := adm.DescribeBrokerConfigs(ctx, ids...)
	if err != nil {
		return nil, err
	}
	for _, r := range resources {
		if r.Err != nil {
			return nil, detailed(r.Err, r.ErrMessage)
		}
		configs = append(configs, r.Configs...)
	}
	return configs, nil
}

func setForAll(ctx context.Context, adm *kadm.Client, key, value string) error {
	return alterBrokerConfigs(ctx, adm, []kadm.AlterConfig{{Op: kadm.SetConfig, Name: key, Value: &value}})
}
