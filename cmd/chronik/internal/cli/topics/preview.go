package topics

import (
	"context"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/client"
	"github.com/chronik-stream/chronik/internal/service/preview"
)

func warnOf(a *client.App, f *client.Flags, effects func(context.Context, preview.Cluster) []string) error {
	return f.OnCluster(a, func(ctx context.Context, cl *kgo.Client) error {
		ctx, cancel := context.WithTimeout(ctx, f.Timeout/4) // the command itself reports a cluster that does not respond
		defer cancel()
		a.WarnAll(effects(ctx, previewClient{cl}))
		return nil
	})
}

// previewClient implements preview.Cluster.
type previewClient struct{ *kgo.Client }

func (c previewClient) Queues(ctx context.Context, topic string) preview.Queues {
	ctx, cancel := context.WithTimeout(ctx, lagWait)
	defer cancel()
	groups, err := kadm.NewClient(c.Client).ListGroupsByType(ctx, []string{shareType})
	queues := preview.Queues{Incomplete: err != nil}
	if len(groups) == 0 {
		return queues
	}
	found, err := sharePositions(ctx, c.Client, groups.Groups()...)
	queues.Incomplete = queues.Incomplete || err != nil
	for group, positions := range found {
		for _, p := range positions {
			if p.Topic == topic {
				queues.Add(group, p.Lag, p.Owed)
			}
		}
	}
	return queues
}
