package cluster

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/client"
)

// HealthCmd is the container's health check. The image has no shell or HTTP client.
type HealthCmd struct {
	HTTP    string        `name:"http" default:"http://127.0.0.1:6092" type:"node-url" help:"HTTP address of the node." placeholder:"URL"`
	Settled bool          `help:"Also require that each of its replicas has caught up since it started."`
	Timeout time.Duration `default:"2s" help:"How long to wait for a response."`
}

func (c *HealthCmd) Run(a *client.App) error {
	ctx, cancel := context.WithTimeout(a.Ctx, c.Timeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, fmt.Sprint(strings.TrimSuffix(c.HTTP, "/"), "/readyz?settled=", c.Settled), nil)
	if err != nil {
		return err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }()
	if resp.StatusCode != http.StatusOK {
		text, _ := io.ReadAll(io.LimitReader(resp.Body, 4<<10)) // a partial body is enough
		return fmt.Errorf("%s: %s", resp.Status, strings.TrimSpace(string(text)))
	}
	_, err = fmt.Fprintln(a.Stdout, "ok")
	return err
}
