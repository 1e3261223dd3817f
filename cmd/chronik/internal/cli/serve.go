package cli

import (
	"time"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/client"
	"github.com/chronik-stream/chronik/cmd/chronik/internal/serve"
)

type serveCmd struct{ serve.Command }

func (c *serveCmd) Run(a *client.App) error {
	return c.Serve(a.Ctx, serve.Process{
		Stdin: a.Stdin, Stdout: a.Stdout, Stderr: a.Stderr, Version: version, Warnings: environmentWarnings(a, true),
	})
}

type watchCmd struct {
	Limit time.Duration `required:""`
}

func (c *watchCmd) Run(a *client.App) error { return serve.Watch(a.Stdin, a.Stderr, c.Limit) }
