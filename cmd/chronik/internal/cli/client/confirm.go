package client

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cmdline"
)

// ConfirmFlags are those of destructive commands.
type ConfirmFlags struct {
	Yes bool `short:"y" help:"Do not ask for confirmation. Without a terminal, the command never asks." env:"-"`
}

// Confirmed implements a part of Destructive.
func (f *ConfirmFlags) Confirmed() bool { return f.Yes }

// Destructive is a command that deletes something or cannot be undone.
type Destructive interface {
	Confirmed() bool
	// Question says what the command is about to do, such as "Delete topic orders". It is empty if the flags make the
	// command harmless.
	Question() string
}

// previewed is a destructive command whose effects depend on the state of the cluster.
type previewed interface {
	// Warn prints what package preview says, as far as the user may describe it.
	Warn(a *App) error
}

var errNotConfirmed = errors.New("not confirmed; nothing was changed")

// Confirm warns of a command's effects. It then names the cluster and asks the user, if there is one at a terminal.
func (f *Flags) Confirm(a *App, cmd Destructive) error {
	if p, ok := cmd.(previewed); ok {
		if err := p.Warn(a); err != nil {
			return err
		}
	}
	if cmd.Confirmed() || cmd.Question() == "" || !a.Attended || !cmdline.HasTerminal(a.Stdin) {
		return nil
	}
	_, usesHTTP := cmd.(httpCommand)
	cluster, err := f.clusterName(a, usesHTTP)
	if err != nil {
		return err
	}
	fmt.Fprintf(a.Stderr, "%s on %s? [y/N] ", Escape(cmd.Question(), ""), cluster)
	answer, _ := a.readLine() // no answer is a no
	if word := strings.ToLower(strings.TrimSpace(answer)); word != "y" && word != "yes" {
		return errNotConfirmed
	}
	return nil
}

func (f *Flags) clusterName(a *App, overHTTP bool) (name string, err error) {
	name = "the cluster at " + strings.Join(f.BootstrapServer, ",")
	if _, local := f.LocalSocket(); overHTTP && !local {
		name = "the cluster at " + f.HTTP
	} else {
		err = f.InTime(a, func(ctx context.Context, client *kgo.Client) error {
			meta, err := Metadata(ctx, client, false)
			if err == nil {
				name = fmt.Sprintf("cluster %s at %s", StringOf(meta.ClusterID), strings.Join(f.BootstrapServer, ","))
			}
			return err
		})
	}
	if f.Profile != "" {
		name += " (profile " + f.Profile + ")"
	}
	if f.Tenant != "" {
		name += ", in tenant " + f.Tenant
	}
	return name, err
}

// Named lists things of one kind: "topic a", "topics a, b".
func Named(kind string, names []string) string {
	if len(names) != 1 {
		kind += "s"
	}
	return kind + " " + strings.Join(names, ", ")
}

// Counted formats a number with its noun: "1 record", "2 records".
func Counted(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprint(n, " ", noun)
}
