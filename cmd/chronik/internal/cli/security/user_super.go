package security

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/client"
	"github.com/chronik-stream/chronik/cmd/chronik/internal/cmdline"
	"github.com/chronik-stream/chronik/internal/base/config"
)

// checkSuperName rejects a name that would make other principals super users.
func checkSuperName(f *client.Flags, name string) error {
	switch {
	case name == "*" || name == "ANONYMOUS":
		return cmdline.WrongUse("User:%s stands for other clients too, so it cannot be made a super user", name)
	case !f.InTenant() && (name == "" || !slices.Equal(config.Principals("User:"+name), []string{"User:" + name})):
		return cmdline.WrongUse("%q cannot be a super user: super.users cannot list a name with a semicolon or trailing space", name)
	}
	return nil
}

func promote(ctx context.Context, f *client.Flags, adm *kadm.Client, name string) error {
	if f.InTenant() {
		return allowEverything(ctx, adm, "User:"+name)
	}
	_, err := setSuperUser(ctx, adm, "User:"+name, true)
	return err
}

// startupSuperUsers returns the super users that no command can demote. It is for warnings, so a missing permission or
// a slow broker only makes the list shorter.
func startupSuperUsers(ctx context.Context, f *client.Flags, adm *kadm.Client) []string {
	if f.InTenant() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, f.Timeout/10)
	defer cancel()
	static, _ := startupConfigs(ctx, adm)
	return config.Principals(static[config.SuperUsers])
}

// dynamicSuperUsers is like startupSuperUsers for those that were promoted.
func dynamicSuperUsers(ctx context.Context, f *client.Flags, adm *kadm.Client) []string {
	if f.InTenant() {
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
	client.Flags
	Name string `arg:"" complete:"user" help:"Name of the user, or of a principal from a certificate or token."`
}

func (f *superFlags) name() string { return strings.TrimPrefix(f.Name, "User:") }

func (f *superFlags) print(a *client.App, super bool, format string) error {
	if a.JSON {
		return a.PrintJSON(map[string]any{"user": f.name(), "super": super})
	}
	_, err := fmt.Fprintf(a.Stdout, format, f.name())
	return err
}

type userPromoteCmd struct{ superFlags }

func (c *userPromoteCmd) Run(a *client.App) error {
	if err := checkSuperName(&c.Flags, c.name()); err != nil {
		return err
	}
	return c.Admin(a, func(ctx context.Context, adm *kadm.Client) error {
		exists, err := hasUser(ctx, adm, c.name())
		if err != nil {
			return err
		}
		if err := promote(ctx, &c.Flags, adm, c.name()); err != nil {
			return err
		}
		if !exists {
			a.Note("warning", "no user with a password has this name; it applies to certificates and tokens")
		}
		return c.print(a, true, "%s is a super user.\n")
	})
}

type userDemoteCmd struct{ superFlags }

func (c *userDemoteCmd) Run(a *client.App) error {
	return c.Admin(a, func(ctx context.Context, adm *kadm.Client) error {
		principal := "User:" + c.name()
		static := slices.Contains(startupSuperUsers(ctx, &c.Flags, adm), principal)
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
	if !c.InTenant() {
		return setSuperUser(ctx, adm, principal, false)
	}
	filter := kadm.NewACLs().ResourcePatternType(kadm.ACLPatternAny).Clusters().Operations(kadm.OpAll)
	results, err := adm.DeleteACLs(ctx, filter.Allow(principal).AllowHosts())
	for _, r := range results {
		if r.Err != nil {
			return false, client.Detailed(r.Err, r.ErrMessage)
		}
		changed = changed || len(r.Deleted) > 0
	}
	return changed, err
}
