package search

import (
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/client"
)

type savedSilenceCmd struct {
	savedFlags
	Name string `arg:"" help:"Name of the search."`
	For  string `default:"1h" help:"How long, up to 30d. Default: ${default}." env:"-" placeholder:"DURATION"`
}

func (c *savedSilenceCmd) Run(a *client.App) error {
	return c.silence(a, http.MethodPut, c.Name, map[string]string{"for": c.For})
}

type savedUnsilenceCmd savedDescribeCmd

func (c *savedUnsilenceCmd) Run(a *client.App) error {
	return c.silence(a, http.MethodDelete, c.Name, nil)
}

func (f *savedFlags) silence(a *client.App, method, name string, body any) error {
	var s savedSearch
	if done, err := f.askRoute(a, method, "/v1/alerts/silences/"+url.PathEscape(name), body, &s); done {
		return err
	}
	state := "is not silenced"
	if !s.SilencedUntil.IsZero() {
		state = "is silenced until " + s.SilencedUntil.Format(time.RFC3339)
	}
	_, err := fmt.Fprintf(a.Stdout, "Saved search %s %s.\n", name, state)
	return err
}

type savedTargetsCmd struct{ savedFlags }

func (c *savedTargetsCmd) Run(a *client.App) error {
	var list struct{ Targets []string }
	if done, err := c.askRoute(a, http.MethodGet, "/v1/alerts/targets", nil, &list); done {
		return err
	}
	if len(list.Targets) == 0 {
		a.Note("hint", "the operator defines targets with `chronik serve --notify-targets DIR`; `chronik status` lists the files that are invalid")
	}
	t := client.NewTable("TARGET")
	for _, name := range list.Targets {
		t.Add(name)
	}
	return a.PrintTable(t)
}

type savedTestCmd struct {
	savedFlags
	Target string `arg:"" help:"Name of the target."`
}

// targetWait is how long a node waits for a target.
const targetWait = 30 * time.Second

func (c *savedTestCmd) Run(a *client.App) error {
	c.Timeout += targetWait
	if done, err := c.askRoute(a, http.MethodPost, "/v1/alerts/targets/"+url.PathEscape(c.Target)+"/test", nil, new(struct{})); done {
		return err
	}
	_, err := fmt.Fprintf(a.Stdout, "Target %s has accepted a test message.\n", c.Target)
	return err
}
