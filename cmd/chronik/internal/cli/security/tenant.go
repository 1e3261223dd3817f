package security

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/client"
	"github.com/chronik-stream/chronik/cmd/chronik/internal/cmdline"
	"github.com/chronik-stream/chronik/internal/base/units"
)

type TenantCmd struct {
	Create  tenantCreateCmd  `cmd:"" aliases:"add" help:"Create a tenant: a separate namespace of topics, groups, users and ACLs."`
	List    tenantListCmd    `cmd:"" aliases:"ls,get" help:"List the tenants with their usage and limits."`
	Limit   tenantLimitCmd   `cmd:"" help:"Set or remove the limits of a tenant."`
	Suspend tenantSuspendCmd `cmd:"" help:"Suspend tenants: block access, keep their data."`
	Resume  tenantResumeCmd  `cmd:"" help:"Resume suspended tenants."`
	Delete  tenantDeleteCmd  `cmd:"" aliases:"rm" help:"Delete tenants and all their data."`
}

// tenantFlags are the flags of the tenant commands, which use the HTTP port or the local socket.
type tenantFlags struct {
	client.Flags
	client.HTTPOnly
}

type tenantLine struct {
	Name   string           `json:"name"`
	State  string           `json:"state"`
	Limits map[string]int64 `json:"limits"`
	Usage  map[string]int64 `json:"usage"`
}

// ask sends a request about tenants, with a body if there is one.
func (f *tenantFlags) ask(a *client.App, method, path string, body, into any) error {
	return f.Send(a.Ctx, f.Timeout, method, path, body, into)
}

// each changes tenants one by one.
func (f *tenantFlags) each(a *client.App, names []string, method string, body any, done string) error {
	changed := []tenantLine{}
	var failed []error
	for _, name := range names {
		var t tenantLine
		if err := f.ask(a, method, "/v1/tenants/"+url.PathEscape(name), body, &t); err != nil {
			failed = append(failed, err)
			continue
		}
		changed = append(changed, t)
		if !a.JSON {
			fmt.Fprintf(a.Stdout, done+"\n", t.Name)
		}
	}
	if a.JSON {
		failed = append(failed, a.PrintJSON(changed))
	}
	return errors.Join(failed...)
}

// limitsOf parses NAME=NUMBER. An empty number removes a limit.
func limitsOf(given []string) (map[string]*int64, error) {
	limits := map[string]*int64{}
	for _, one := range given {
		name, text, ok := strings.Cut(one, "=")
		if !ok {
			return nil, cmdline.WrongUse("invalid limit %q: write NAME=NUMBER, such as partitions=100 or storage_bytes=10GiB; NAME= removes a limit", one)
		}
		if text == "" {
			limits[name] = nil
			continue
		}
		// 1m means a minute for a limit in milliseconds, and a MiB for a limit in bytes.
		number := units.ConfigNumber(strings.ReplaceAll(name, "_", "."), text)
		limit, err := strconv.ParseInt(number, 10, 64)
		if err != nil {
			return nil, cmdline.WrongUse("%q: write a whole number, or a size such as 10GiB for bytes, or a duration such as 500ms", one)
		}
		limits[name] = &limit
	}
	return limits, nil
}

type tenantCreateCmd struct {
	tenantFlags
	Name   string   `arg:"" help:"Name of the tenant: a-z, 0-9 and -."`
	Limits []string `arg:"" optional:"" help:"Limits, as for the limit command." placeholder:"LIMIT=NUMBER"`
}

func (c *tenantCreateCmd) Run(a *client.App) error {
	limits, err := limitsOf(c.Limits)
	if err != nil {
		return err
	}
	var t tenantLine
	if err := c.ask(a, http.MethodPost, "/v1/tenants", map[string]any{"name": c.Name, "limits": limits}, &t); err != nil {
		return err
	}
	if a.JSON {
		return a.PrintJSON(t)
	}
	fmt.Fprintf(a.Stdout, "Created tenant %s.\n", t.Name)
	a.Note("next", "`chronik user create root --super --tenant "+t.Name+"` creates its administrator, who authenticates as "+t.Name+"/root")
	return nil
}

type tenantLimitCmd struct {
	tenantFlags
	Name   string   `arg:"" help:"Name of the tenant."`
	Limits []string `arg:"" help:"produce_bytes, fetch_bytes, request_ms, search_ms and index_ms per second; storage_bytes, schema_bytes, partitions, connections. An empty value removes the limit." placeholder:"LIMIT=NUMBER"`
}

func (c *tenantLimitCmd) Run(a *client.App) error {
	limits, err := limitsOf(c.Limits)
	if err != nil {
		return err
	}
	return c.each(a, []string{c.Name}, http.MethodPatch, map[string]any{"limits": limits}, "Limited tenant %s.")
}

type tenantSuspendCmd struct {
	tenantFlags
	Names []string `arg:"" name:"name" help:"Names of the tenants."`
}

func (c *tenantSuspendCmd) Run(a *client.App) error {
	return c.each(a, c.Names, http.MethodPatch, map[string]any{"state": "suspended"}, "Suspended tenant %s.")
}

type tenantResumeCmd struct {
	tenantFlags
	Names []string `arg:"" name:"name" help:"Names of the tenants."`
}

func (c *tenantResumeCmd) Run(a *client.App) error {
	return c.each(a, c.Names, http.MethodPatch, map[string]any{"state": "active"}, "Resumed tenant %s.")
}

type tenantDeleteCmd struct {
	tenantFlags
	client.ConfirmFlags
	Names []string `arg:"" name:"name" help:"Names of the tenants."`
}

func (c *tenantDeleteCmd) Question() string {
	return "Delete " + client.Named("tenant", c.Names) + " with all topics, groups and users"
}

func (c *tenantDeleteCmd) Run(a *client.App) error {
	return c.each(a, c.Names, http.MethodDelete, nil, "Deleting tenant %s. Its name is free when `chronik tenant list` does not show it any more.")
}

type tenantListCmd struct{ tenantFlags }

func (c *tenantListCmd) Run(a *client.App) error {
	var answer struct {
		Tenants []tenantLine `json:"tenants"`
	}
	if err := c.ask(a, http.MethodGet, "/v1/tenants", nil, &answer); err != nil {
		return err
	}
	if a.JSON {
		return a.PrintJSON(answer.Tenants)
	}
	t := client.NewTable("TENANT", "STATE", "USES", "MAY USE")
	for _, one := range answer.Tenants {
		t.Add(one.Name, one.State, numbersText(one.Usage), numbersText(one.Limits))
	}
	return a.PrintTable(t)
}

func numbersText(numbers map[string]int64) string {
	var parts []string
	for _, name := range slices.Sorted(maps.Keys(numbers)) {
		parts = append(parts, fmt.Sprintf("%s=%d", name, numbers[name]))
	}
	return strings.Join(parts, " ")
}
