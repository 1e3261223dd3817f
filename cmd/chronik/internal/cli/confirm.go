package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cmdline"
	"github.com/chronik-stream/chronik/internal/service/preview"
)

// confirmFlags are those of destructive commands.
type confirmFlags struct {
	Yes bool `short:"y" help:"Do not ask for confirmation. Without a terminal, the command never asks." env:"-"`
}

func (f *confirmFlags) confirmed() bool { return f.Yes }

// destructive is a command that deletes something or cannot be undone.
type destructive interface {
	confirmed() bool
	// question says what the command is about to do, such as "Delete topic orders". It is empty if the flags make the
	// command harmless.
	question() string
}

// previewed is a destructive command whose effects depend on the state of the cluster.
type previewed interface {
	// warn prints what package preview says, as far as the user may describe it.
	warn(a *app) error
}

func (f *clientFlags) warnOf(a *app, effects func(context.Context, preview.Cluster) []string) error {
	return f.onCluster(a, func(ctx context.Context, client *kgo.Client) error {
		ctx, cancel := context.WithTimeout(ctx, f.Timeout/4) // the command itself reports a cluster that does not respond
		defer cancel()
		a.warnAll(effects(ctx, previewClient{client}))
		return nil
	})
}

// previewClient implements preview.Cluster.
type previewClient struct{ *kgo.Client }

func (c previewClient) Queues(ctx context.Context, topic string) preview.Queues {
	ctx, cancel := context.WithTimeout(ctx, lagWait)
	defer cancel()
	queues := preview.Queues{}
	groups, _ := kadm.NewClient(c.Client).ListGroupsByType(ctx, []string{shareType})
	if len(groups) == 0 {
		return queues
	}
	found, _ := sharePositions(ctx, c.Client, groups.Groups()...)
	for group, positions := range found {
		for _, p := range positions {
			if p.Topic == topic {
				queues.Add(group, p.Lag, p.Owed)
			}
		}
	}
	return queues
}

var errNotConfirmed = errors.New("not confirmed; nothing was changed")

// confirm warns of a command's effects. It then names the cluster and asks the user, if there is one at a terminal.
func (f *clientFlags) confirm(a *app, cmd destructive) error {
	if p, ok := cmd.(previewed); ok {
		if err := p.warn(a); err != nil {
			return err
		}
	}
	if cmd.confirmed() || cmd.question() == "" || !a.attended || !cmdline.HasTerminal(a.stdin) {
		return nil
	}
	_, usesHTTP := cmd.(httpCommand)
	cluster, err := f.clusterName(a, usesHTTP)
	if err != nil {
		return err
	}
	fmt.Fprintf(a.stderr, "%s on %s? [y/N] ", escape(cmd.question(), ""), cluster)
	answer, _ := a.readLine() // no answer is a no
	if word := strings.ToLower(strings.TrimSpace(answer)); word != "y" && word != "yes" {
		return errNotConfirmed
	}
	return nil
}

func (f *clientFlags) clusterName(a *app, overHTTP bool) (name string, err error) {
	name = "the cluster at " + strings.Join(f.BootstrapServer, ",")
	if _, local := f.localSocket(); overHTTP && !local {
		name = "the cluster at " + f.HTTP
	} else {
		err = f.inTime(a, func(ctx context.Context, client *kgo.Client) error {
			meta, err := metadata(ctx, client, false)
			if err == nil {
				name = fmt.Sprintf("cluster %s at %s", said(meta.ClusterID), strings.Join(f.BootstrapServer, ","))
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

// named lists things of one kind: "topic a", "topics a, b".
func named(kind string, names []string) string {
	if len(names) != 1 {
		kind += "s"
	}
	return kind + " " + strings.Join(names, ", ")
}

// counted formats a number with its noun: "1 record", "2 records".
func counted(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprint(n, " ", noun)
}
