package main

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"
)

type keyCmd struct {
	Create keyCreateCmd `cmd:"" aliases:"add" help:"Create an API key, which is shown once. It lets programs use the HTTP port as you."`
	List   keyListCmd   `cmd:"" aliases:"ls,get" help:"List the API keys."`
	Delete keyDeleteCmd `cmd:"" aliases:"rm" help:"Delete API keys. They end at once."`
}

// keyFlags are those of commands about API keys, which the HTTP port has.
type keyFlags struct {
	clientFlags
	httpOnly
}

// keysPath is where Elasticsearch's clients make keys, too.
const keysPath = "/_security/api_key"

func (f *keyFlags) ask(a *app, method, path string, body, into any) error {
	if f.User == "" {
		return wrongUse("an API key belongs to a user: --user says who you are")
	}
	return f.send(a.ctx, f.Timeout, method, path, body, into)
}

type keyCreateCmd struct {
	keyFlags
	Name    string `arg:"" help:"What it is for. Several keys can have the same name."`
	Expires string `help:"How long it lives, such as 12h or 30d. Default: until somebody deletes it, or you." env:"-" placeholder:"DURATION"`
}

func (c *keyCreateCmd) Run(a *app) error {
	wanted := map[string]string{"name": c.Name}
	if c.Expires != "" {
		wanted["expiration"] = c.Expires
	}
	var key struct {
		ID         string `json:"id"`
		Name       string `json:"name"`
		Expiration int64  `json:"expiration,omitempty"`
		Encoded    string `json:"encoded"`
	}
	if err := c.ask(a, http.MethodPost, keysPath, wanted, &key); err != nil {
		return err
	}
	if a.json {
		return a.printJSON(key)
	}
	fmt.Fprintf(a.stdout, "Created key %s.\nAuthorization: ApiKey %s\n", key.ID, key.Encoded)
	a.note("key", "nobody can look it up later")
	return nil
}

// shownKey is a key in a list.
type shownKey struct {
	ID         string `json:"id"`
	Name       string `json:"name"`
	User       string `json:"username"`
	Creation   int64  `json:"creation"`
	Expiration int64  `json:"expiration,omitempty"`
}

type keyListCmd struct{ keyFlags }

func (c *keyListCmd) Run(a *app) error {
	found := struct {
		Keys []shownKey `json:"api_keys"`
	}{}
	if err := c.ask(a, http.MethodGet, keysPath, nil, &found); err != nil {
		return err
	}
	if a.json {
		return a.printJSON(found.Keys)
	}
	t := newTable("ID", "NAME", "USER", "CREATED", "EXPIRES")
	for _, k := range found.Keys {
		expires := "never"
		if k.Expiration != 0 {
			expires = time.UnixMilli(k.Expiration).UTC().Format(time.DateTime)
		}
		t.add(k.ID, k.Name, k.User, time.UnixMilli(k.Creation).UTC().Format(time.DateTime), expires)
	}
	return a.printTable(t)
}

type keyDeleteCmd struct {
	keyFlags
	confirmFlags
	IDs []string `arg:"" name:"id" help:"Ids of the keys, as key list shows them."`
}

func (c *keyDeleteCmd) question() string { return "Revoke " + named("API key", c.IDs) }

func (c *keyDeleteCmd) Run(a *app) error {
	var done struct {
		Ended []string `json:"invalidated_api_keys"`
	}
	if err := c.ask(a, http.MethodDelete, keysPath, map[string]any{"ids": c.IDs}, &done); err != nil {
		return err
	}
	if a.json {
		if err := a.printJSON(map[string]any{"deleted": done.Ended}); err != nil {
			return err
		}
	} else if len(done.Ended) > 0 {
		fmt.Fprintf(a.stdout, "Deleted %s.\n", strings.Join(done.Ended, ", "))
	}
	var failed []error
	for _, id := range c.IDs {
		if !slices.Contains(done.Ended, id) {
			failed = append(failed, fmt.Errorf("there is no key %s that you can see", id))
		}
	}
	return errors.Join(failed...)
}
