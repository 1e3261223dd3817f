package main

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/chronik-stream/chronik/internal/config"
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
	securityObserveCmd struct{ clientFlags }
	securityEnforceCmd struct{ clientFlags }
)

func (*securityOpenCmd) question() string { return "Stop enforcing ACLs" }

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
	return c.admin(a, func(ctx context.Context, adm *kadm.Client) error {
		found, err := forAll(ctx, adm)
		if err != nil {
			return err
		}
		mode := found[config.Security]
		if mode == "" {
			mode = config.SecurityOpen
		}
		super := config.Principals(found[config.SuperUsers])
		if a.json {
			return a.printJSON(map[string]any{"security": mode, "super_users": super})
		}
		t := newTable("SECURITY", "SUPER USERS")
		t.add(mode, strings.Join(super, ", "))
		return a.printTable(t)
	})
}

func addSuperUser(ctx context.Context, adm *kadm.Client, principal string) error {
	found, err := forAll(ctx, adm)
	if err != nil {
		return err
	}
	super := config.Principals(found[config.SuperUsers])
	if slices.Contains(super, principal) {
		return nil
	}
	return setForAll(ctx, adm, config.SuperUsers, strings.Join(append(super, principal), ";"))
}

// allowEverything makes a super user of a tenant: whoever has all rights on the cluster is one there.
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

// forAll are the configs that were altered for all brokers.
func forAll(ctx context.Context, adm *kadm.Client) (map[string]string, error) {
	configs, err := brokerConfigs(ctx, adm)
	found := map[string]string{}
	for _, c := range configs {
		found[c.Key] = c.MaybeValue()
	}
	return found, err
}

// brokerConfigs are the configs of some brokers, one after the other; without ids those that were altered for all.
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
