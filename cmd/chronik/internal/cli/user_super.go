package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cmdline"
	"github.com/chronik-stream/chronik/internal/base/config"
)

// checkSuperName rejects a name that would make other principals super users.
func (f *clientFlags) checkSuperName(name string) error {
	switch {
	case name == "*" || name == "ANONYMOUS":
		return cmdline.WrongUse("User:%s stands for other clients too, so it cannot be made a super user", name)
	case !f.inTenant() && (name == "" || !slices.Equal(config.Principals("User:"+name), []string{"User:" + name})):
		return cmdline.WrongUse("%q cannot be a super user: super.users cannot list a name with a semicolon or trailing space", name)
	}
	return nil
}

func (f *clientFlags) promote(ctx context.Context, adm *kadm.Client, name string) error {
	if f.inTenant() {
		return allowEverything(ctx, adm, "User:"+name)
	}
	_, err := setSuperUser(ctx, adm, "User:"+name, true)
	return err
}

// startupSuperUsers returns the super users that no command can demote. It is for warnings, so a missing permission or
// a slow broker only makes the list shorter.
func (f *clientFlags) startupSuperUsers(ctx context.Context, adm *kadm.Client) []string {
	if f.inTenant() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, f.Timeout/10)
	defer cancel()
	static, _ := startupConfigs(ctx, adm)
	return config.Principals(static[config.SuperUsers])
}

// dynamicSuperUsers is like startupSuperUsers for those that were promoted.
func (f *clientFlags) dynamicSuperUsers(ctx context.Context, adm *kadm.Client) []string {
	if f.inTenant() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, f.Timeout/10)
	defer cancel()
	dynamic, _ := forAll(ctx, adm)
	return config.Principals(dynamic[config.SuperUsers])
}

func startsAsSuper(name string) string {
	return fmt.Sprintf("User:%s is a super user as long as a node is started with it in super.users", name)
}

// superFlags name a user, or the principal of a certificate or token.
type superFlags struct {
	clientFlags
	Name string `arg:"" complete:"user" help:"Name of the user, or of a principal from a certificate or token."`
}

func (f *superFlags) name() string { return strings.TrimPrefix(f.Name, "User:") }

func (f *superFlags) print(a *app, super bool, format string) error {
	if a.json {
		return a.printJSON(map[string]any{"user": f.name(), "super": super})
	}
	_, err := fmt.Fprintf(a.stdout, format, f.name())
	return err
}

type userPromoteCmd struct{ superFlags }

func (c *userPromoteCmd) Run(a *app) error {
	if err := c.checkSuperName(c.name()); err != nil {
		return err
	}
	return c.admin(a, func(ctx context.Context, adm *kadm.Client) error {
		exists, err := hasUser(ctx, adm, c.name())
		if err != nil {
			return err
		}
		if err := c.promote(ctx, adm, c.name()); err != nil {
			return err
		}
		if !exists {
			a.note("warning", "no user with a password has this name; it applies to certificates and tokens")
		}
		return c.print(a, true, "%s is a super user.\n")
	})
}

type userDemoteCmd struct{ superFlags }

func (c *userDemoteCmd) Run(a *app) error {
	return c.admin(a, func(ctx context.Context, adm *kadm.Client) error {
		principal := "User:" + c.name()
		static := slices.Contains(c.startupSuperUsers(ctx, adm), principal)
		changed, err := c.demote(ctx, adm, principal)
		switch {
		case err != nil:
			return err
		case static:
			return fmt.Errorf("%s: remove it there and restart the node", startsAsSuper(c.name()))
		case !changed:
			return fmt.Errorf("%s is not a super user", c.name())
		}
		return c.print(a, false, "%s is no longer a super user.\n")
	})
}

func (c *userDemoteCmd) demote(ctx context.Context, adm *kadm.Client, principal string) (changed bool, err error) {
	if !c.inTenant() {
		return setSuperUser(ctx, adm, principal, false)
	}
	filter := kadm.NewACLs().ResourcePatternType(kadm.ACLPatternAny).Clusters().Operations(kadm.OpAll)
	results, err := adm.DeleteACLs(ctx, filter.Allow(principal).AllowHosts())
	for _, r := range results {
		if r.Err != nil {
			return false, detailed(r.Err, r.ErrMessage)
		}
		changed = changed || len(r.Deleted) > 0
	}
	return changed, err
}
