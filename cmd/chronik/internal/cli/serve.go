package cli

import (
	"time"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/serve"
)

type serveCmd struct{ serve.Command }

func (c *serveCmd) Run(a *app) error {
	return c.Serve(a.ctx, serve.Process{
		Stdin: a.stdin, Stdout: a.stdout, Stderr: a.stderr, Version: version, Warnings: a.environmentWarnings(true),
	})
}

type watchCmd struct {
	Limit time.Duration `required:""`
}

func (c *watchCmd) Run(a *app) error { return serve.Watch(a.stdin, a.stderr, c.Limit) }
