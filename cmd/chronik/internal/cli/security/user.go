package security

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/client"
	"github.com/chronik-stream/chronik/cmd/chronik/internal/cmdline"
	"github.com/chronik-stream/chronik/internal/base/principal"
	"github.com/chronik-stream/chronik/internal/security/sasl"
)

type UserCmd struct {
	Create   userCreateCmd   `cmd:"" aliases:"add" help:"Create a user, with a password that is shown once."`
	List     userListCmd     `cmd:"" aliases:"ls,get" help:"List the users."`
	Delete   userDeleteCmd   `cmd:"" aliases:"rm" help:"Delete users with their tokens and API keys, and close their connections."`
	Import   userImportCmd   `cmd:"" help:"Import the users of an Apache Kafka cluster, with their passwords."`
	Password userPasswordCmd `cmd:"" help:"Change a user's password."`
	Promote  userPromoteCmd  `cmd:"" help:"Make a user a super user."`
	Demote   userDemoteCmd   `cmd:"" help:"Make a super user an ordinary user."`
}

// newPassword holds the flags that supply a user's new password.
type newPassword struct {
	NewPasswordFile string `help:"File with the new password; - prompts for it. Default: generate one and show it once." placeholder:"FILE" env:"-"`
}

// choose returns the password and its SCRAM iteration count. A random password cannot be guessed, so it needs only the
// minimum.
func (p *newPassword) choose(a *client.App, user string) (password sasl.Secret, iterations int32, err error) {
	if p.NewPasswordFile == "" {
		return sasl.Secret(rand.Text()), sasl.LeastIterations, nil
	}
	password, err = a.ReadPassword(p.NewPasswordFile, "New password of "+user+": ")
	return password, sasl.MostIterations, err
}

// give sets a user's password for all SCRAM mechanisms. intentTag is sasl.CreateUserTag or sasl.ChangeUserTag.
func (p *newPassword) give(ctx context.Context, a *client.App, cl *kgo.Client, user string, intentTag uint32) error {
	password, iterations, err := p.choose(a, user)
	if err != nil {
		return err
	}
	upsertions, err := sasl.Upsertions(user, password, iterations, intentTag)
	if err != nil {
		return err
	}
	if _, err := putCredentials(ctx, cl, upsertions); err != nil {
		return err
	}
	return p.show(a, user, password)
}

// show prints a generated password.
func (p *newPassword) show(a *client.App, user string, password sasl.Secret) error {
	drawn := p.NewPasswordFile == ""
	if a.JSON {
		answer := map[string]string{"user": user}
		if drawn {
			answer["password"] = string(password)
		}
		return a.PrintJSON(answer)
	}
	fmt.Fprintf(a.Stdout, "User %s can log in.\n", user)
	if drawn {
		fmt.Fprintf(a.Stdout, "Password: %s\n", string(password))
		a.Note("password", "it is not stored and cannot be shown again")
	}
	return nil
}

type userCreateCmd struct {
	client.Flags
	newPassword
	Name  string `arg:"" help:"Name of the user."`
	Super bool   `help:"Make the user a super user, to whom ACLs do not apply." env:"-"`
}

func (c *userCreateCmd) Run(a *client.App) error {
	if err := checkSuperName(&c.Flags, c.Name); c.Super && err != nil {
		return err
	}
	if err := principal.CheckNewUser(c.Name); err != nil {
		return cmdline.WrongUse("%w", err)
	}
	return c.InTime(a, func(ctx context.Context, cl *kgo.Client) error {
		adm := kadm.NewClient(cl)
		if exists, err := hasUser(ctx, adm, c.Name); err != nil {
			return err
		} else if exists {
			return fmt.Errorf("user %s exists: `chronik user password %s` gives a new password", c.Name, c.Name)
		}
		if err := c.give(ctx, a, cl, c.Name, sasl.CreateUserTag); err != nil {
			return err
		}
		if c.Super {
			return promote(ctx, &c.Flags, adm, c.Name)
		}
		if slices.Contains(startupSuperUsers(ctx, &c.Flags, adm), "User:"+c.Name) {
			a.Note("warning", startsAsSuper(c.Name))
		}
		return nil
	})
}

func hasUser(ctx context.Context, adm *kadm.Client, name string) (bool, error) {
	users, err := adm.DescribeUserSCRAMs(ctx, name)
	if err != nil {
		return false, err
	}
	if err := users[name].Err; err != nil && !errors.Is(err, kerr.ResourceNotFound) {
		return false, err
	} else if err != nil {
		return false, nil
	}
	return true, nil
}

type userListCmd struct{ client.Flags }

func (c *userListCmd) Run(a *client.App) error {
	return c.Admin(a, func(ctx context.Context, adm *kadm.Client) error {
		users, err := adm.DescribeUserSCRAMs(ctx)
		if err != nil {
			return err
		}
		type line struct {
			User       string   `json:"user"`
			Mechanisms []string `json:"mechanisms"`
		}
		lines := []line{}
		for _, u := range users.Sorted() {
			l := line{User: u.User}
			for _, c := range u.CredInfos {
				l.Mechanisms = append(l.Mechanisms, c.Mechanism.String())
			}
			lines = append(lines, l)
		}
		if a.JSON {
			return a.PrintJSON(lines)
		}
		t := client.NewTable("USER", "LOGS IN BY")
		for _, l := range lines {
			t.Add(principal.Show(l.User), strings.Join(l.Mechanisms, ", "))
		}
		return a.PrintTable(t)
	})
}

type userDeleteCmd struct {
	client.Flags
	client.ConfirmFlags
	Names []string `arg:"" name:"name" complete:"user" help:"Names of the users."`
}

func (c *userDeleteCmd) Question() string { return "Delete " + client.Named("user", c.Names) }

// lastSuperUser is the second question of a deletion that leaves no super user.
type lastSuperUser struct{ *client.ConfirmFlags }

func (lastSuperUser) Question() string { return "Delete the last super user" }

// deletesLastSuperUser reports whether no super user with a password or a certificate would be left.
func (c *userDeleteCmd) deletesLastSuperUser(ctx context.Context, adm *kadm.Client) bool {
	super := slices.Concat(startupSuperUsers(ctx, &c.Flags, adm), dynamicSuperUsers(ctx, &c.Flags, adm))
	deletes := false
	for _, one := range super {
		name := strings.TrimPrefix(one, "User:")
		if slices.Contains(c.Names, name) {
			deletes = true
		} else if exists, _ := hasUser(ctx, adm, name); exists || strings.Contains(name, "=") { // in doubt, warn
			return false
		}
	}
	return deletes
}

func (c *userDeleteCmd) Run(a *client.App) error {
	last := false
	err := c.Admin(a, func(ctx context.Context, adm *kadm.Client) error {
		last = c.deletesLastSuperUser(ctx, adm)
		return nil
	})
	if err == nil && last {
		a.Note("warning", "no super user is left after this; only `chronik user create NAME --super` through a node's admin.sock makes a new one")
		err = c.Confirm(a, lastSuperUser{&c.ConfirmFlags})
	}
	if err != nil {
		return err
	}
	return c.InTime(a, func(ctx context.Context, cl *kgo.Client) error {
		adm := kadm.NewClient(cl)
		users, err := adm.DescribeUserSCRAMs(ctx, c.Names...)
		if err != nil {
			return err
		}
		var keys []kadm.DeleteSCRAM
		var failed []error
		for _, u := range users.Sorted() {
			if u.Err != nil {
				failed = append(failed, fmt.Errorf("user %s: %w", u.User, client.Detailed(u.Err, u.ErrMessage)))
			}
			for _, key := range u.CredInfos {
				keys = append(keys, kadm.DeleteSCRAM{User: u.User, Mechanism: key.Mechanism})
			}
		}
		acls, err := listACLs(ctx, cl, "") // before the deletion, which may close this connection
		if err != nil {
			return err
		}
		static, done := startupSuperUsers(ctx, &c.Flags, adm), []string{}
		if len(keys) > 0 {
			altered, err := adm.AlterUserSCRAMs(ctx, keys, nil)
			if err != nil {
				return err
			}
			for _, u := range altered.Sorted() {
				if u.Err != nil {
					failed = append(failed, fmt.Errorf("user %s: %w", u.User, client.Detailed(u.Err, u.ErrMessage)))
					continue
				}
				done = append(done, u.User)
			}
		}
		return errors.Join(append(failed, c.report(a, done, acls, static))...)
	})
}

// report lists the deleted users, and the permissions that a new user with one of their names would inherit.
func (c *userDeleteCmd) report(a *client.App, deleted []string, acls []aclLine, static []string) error {
	acls = slices.DeleteFunc(acls, func(l aclLine) bool {
		name, isUser := strings.CutPrefix(l.Principal, "User:")
		return !isUser || !slices.Contains(deleted, name) || c.InTenant() && l.makesSuper()
	})
	for _, name := range deleted {
		if slices.Contains(static, "User:"+name) {
			a.Note("warning", startsAsSuper(name))
		}
	}
	if a.JSON {
		return a.PrintJSON(map[string]any{"deleted": deleted, "remaining_acls": acls})
	}
	for _, name := range deleted {
		fmt.Fprintf(a.Stdout, "Deleted user %s.\n", name)
	}
	if len(acls) == 0 {
		return nil
	}
	fmt.Fprintln(a.Stdout, "These ACLs remain for a new user of the same name. `chronik acl delete` removes them.")
	return a.PrintTable(tableOfACLs(acls))
}
