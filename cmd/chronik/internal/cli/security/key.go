package security

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/client"
	"github.com/chronik-stream/chronik/cmd/chronik/internal/cmdline"
	"github.com/chronik-stream/chronik/internal/base/keyscope"
	"github.com/chronik-stream/chronik/internal/base/principal"
)

type KeyCmd struct {
	Create keyCreateCmd `cmd:"" aliases:"add" help:"Create an API key, which is shown once. It lets programs use the HTTP port as you."`
	List   keyListCmd   `cmd:"" aliases:"ls,get" help:"List the API keys."`
	Delete keyDeleteCmd `cmd:"" aliases:"rm" help:"Delete API keys. They stop working at once."`
}

// keyFlags are the flags of the API key commands, which use the HTTP port.
type keyFlags struct {
	client.Flags
	client.HTTPOnly
}

// keysPath is the route that Elasticsearch's clients use too.
const keysPath = "/_security/api_key"

func (f *keyFlags) ask(a *client.App, method, path string, body, into any) error {
	if f.User == "" {
		return cmdline.WrongUse("API keys belong to a user: authenticate with --user")
	}
	return f.Send(a.Ctx, f.Timeout, method, path, body, into)
}

type keyCreateCmd struct {
	keyFlags
	Name     string   `arg:"" help:"What the key is for. Several keys can have the same name."`
	Expires  string   `help:"Lifetime, such as 12h or 30d. Default: until the key or its owner is deleted." env:"-" placeholder:"DURATION"`
	ReadOnly bool     `help:"Allow no changes. On its own, the key can search all your topics and read metrics and status." env:"-"`
	Topic    []string `complete:"topic" help:"Limit the key to searching these topics; * is a wildcard. Implies --read-only. Repeatable." env:"-" placeholder:"PATTERN"`
	Monitor  bool     `help:"Limit the key to metrics and status, plus any --topic. Implies --read-only." env:"-"`
}

// keyRole is a role descriptor of Elasticsearch, as far as a scope uses it.
type keyRole struct {
	Cluster []string    `json:"cluster,omitempty"`
	Indices []keyTopics `json:"indices,omitempty"`
}

type keyTopics struct {
	Names      []string `json:"names"`
	Privileges []string `json:"privileges"`
}

// role returns the scope that the flags ask for, or nil.
func (c *keyCreateCmd) role(a *client.App) (*keyRole, error) {
	topics, monitor := c.Topic, c.Monitor
	if len(topics) == 0 && a.Given["topic"] {
		return nil, cmdline.WrongUse("--topic is empty")
	}
	if len(topics) == 0 && !monitor {
		if !c.ReadOnly {
			return nil, nil
		}
		topics, monitor = []string{"*"}, true
	}
	if _, err := keyscope.New(topics, monitor); err != nil {
		return nil, cmdline.WrongUse("--topic: %w", err)
	}
	role := &keyRole{}
	if monitor {
		role.Cluster = []string{"monitor"}
	}
	if len(topics) > 0 {
		role.Indices = []keyTopics{{topics, []string{"read"}}}
	}
	return role, nil
}

func (c *keyCreateCmd) Run(a *client.App) error {
	wanted := map[string]any{"name": c.Name}
	if role, err := c.role(a); err != nil {
		return err
	} else if role != nil {
		wanted["role_descriptors"] = map[string]*keyRole{"scope": role}
	}
	if c.Expires != "" {
		wanted["expiration"] = c.Expires
	} else if a.Given["expires"] {
		return cmdline.WrongUse("--expires is empty")
	}
	if c.Tenant != "" {
		return cmdline.WrongUse("an API key belongs to a user of the tenant: authenticate with --user %s/NAME instead of --tenant", c.Tenant)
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
	if a.JSON {
		return a.PrintJSON(key)
	}
	fmt.Fprintf(a.Stdout, "Created key %s.\nAuthorization: ApiKey %s\n", key.ID, key.Encoded)
	a.Note("key", "save it now; it cannot be shown again")
	return nil
}

// shownKey is a key in a list.
type shownKey struct {
	ID         string             `json:"id"`
	Name       string             `json:"name"`
	User       string             `json:"username"`
	Creation   int64              `json:"creation"`
	Expiration int64              `json:"expiration,omitempty"`
	Roles      map[string]keyRole `json:"role_descriptors,omitempty"`
}

func (k *shownKey) scope() string {
	var parts []string
	for _, role := range k.Roles {
		for _, topics := range role.Indices {
			parts = append(parts, "read:"+strings.Join(topics.Names, ","))
		}
		parts = append(parts, role.Cluster...)
	}
	if len(parts) == 0 {
		return "full"
	}
	return strings.Join(parts, " ")
}

type keyListCmd struct{ keyFlags }

func (c *keyListCmd) Run(a *client.App) error {
	found := struct {
		Keys []shownKey `json:"api_keys"`
	}{}
	if err := c.ask(a, http.MethodGet, keysPath, nil, &found); err != nil {
		return err
	}
	if a.JSON {
		return a.PrintJSON(found.Keys)
	}
	t := client.NewTable("ID", "NAME", "USER", "CREATED", "EXPIRES", "SCOPE")
	for _, k := range found.Keys {
		expires := "never"
		if k.Expiration != 0 {
			expires = time.UnixMilli(k.Expiration).UTC().Format(time.DateTime)
		}
		t.Add(k.ID, k.Name, principal.Show(k.User), time.UnixMilli(k.Creation).UTC().Format(time.DateTime), expires, k.scope())
	}
	return a.PrintTable(t)
}

type keyDeleteCmd struct {
	keyFlags
	client.ConfirmFlags
	IDs []string `arg:"" name:"id" help:"Ids of the keys, as key list shows them."`
}

func (c *keyDeleteCmd) Question() string { return "Revoke " + client.Named("API key", c.IDs) }

func (c *keyDeleteCmd) Run(a *client.App) error {
	var done struct {
		Ended []string `json:"invalidated_api_keys"`
	}
	if err := c.ask(a, http.MethodDelete, keysPath, map[string]any{"ids": c.IDs}, &done); err != nil {
		return err
	}
	if a.JSON {
		if err := a.PrintJSON(map[string]any{"deleted": done.Ended}); err != nil {
			return err
		}
	} else if len(done.Ended) > 0 {
		fmt.Fprintf(a.Stdout, "Deleted %s.\n", strings.Join(done.Ended, ", "))
	}
	var failed []error
	for _, id := range c.IDs {
		if !slices.Contains(done.Ended, id) {
			failed = append(failed, fmt.Errorf("there is no key %s that you can see", id))
		}
	}
	return errors.Join(failed...)
}
