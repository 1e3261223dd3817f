package admin

import (
	"errors"
	"testing"

	"github.com/chronik-stream/chronik/internal/config"
	"github.com/chronik-stream/chronik/raftmeta"
)

func op(kind raftmeta.ConfigOpKind, key, value string) raftmeta.ConfigChange {
	return raftmeta.ConfigChange{Ops: []raftmeta.ConfigOp{{Kind: kind, Key: key, Value: value}}}
}

func set(key, value string) raftmeta.ConfigChange { return op(raftmeta.ConfigSet, key, value) }

func yes() bool { return true }

func TestAlterConfig(t *testing.T) {
	topic := func(w *world, e ConfigEdit) error { return w.AlterTopicConfig(t.Context(), e) }
	group := func(w *world, e ConfigEdit) error { return w.AlterGroupConfig(t.Context(), e) }
	super := func(w *world, e ConfigEdit) error { return w.AlterBrokerConfig(t.Context(), e, yes) }
	user := func(w *world, e ConfigEdit) error {
		return w.AlterBrokerConfig(t.Context(), e, func() bool { return false })
	}
	for name, c := range map[string]struct {
		alter            func(*world, ConfigEdit) error
		tenant, resource string
		change           raftmeta.ConfigChange
		want             error
	}{
		"topic":                  {topic, "", "a.b", set("retention.ms", "1000"), nil},
		"another tenant's topic": {topic, "acme", "a.b", set("retention.ms", "1000"), raftmeta.ErrUnknownTopic},
		"bad value":              {topic, "", "a.b", set("retention.ms", "soon"), ErrInvalidConfig},
		"unknown key":            {topic, "", "a.b", set("no.such", "1"), ErrInvalidConfig},
		"delete an unknown key":  {topic, "", "a.b", op(raftmeta.ConfigDelete, "no.such", ""), nil},
		"append to a list":       {topic, "", "a.b", op(raftmeta.ConfigAppend, "cleanup.policy", "compact"), nil},
		"append to a number":     {topic, "", "a.b", op(raftmeta.ConfigAppend, "retention.ms", "1"), ErrInvalidConfig},
		"group":                  {group, "acme", "g", set("consumer.session.timeout.ms", "50000"), nil},
		"group out of bounds":    {group, "", "g", set("consumer.session.timeout.ms", "1"), ErrInvalidConfig},
		"nameless group":         {group, "", "", set("consumer.session.timeout.ms", "50000"), ErrInvalidRequest},
		"this broker":            {user, "", "01", set("log.retention.ms", "1000"), nil},
		"another broker":         {user, "", "2", set("log.retention.ms", "1000"), ErrInvalidRequest},
		"brokers from a tenant":  {super, "acme", "", set("log.retention.ms", "1000"), ErrSuperUsersOnly},
		"read-only":              {user, "", "", set("node.id", "7"), ErrInvalidRequest},
		"drain another broker":   {user, "", "2", set(config.Draining, "true"), nil},
		"drain an unknown one":   {user, "", "9", set(config.Draining, "true"), ErrInvalidRequest},
		"observe":                {super, "", "", set(config.Security, "observing"), nil},
		"observe as a user":      {user, "", "", set(config.Security, "observing"), ErrSuperUsersOnly},
		"observe on one broker":  {super, "", "1", set(config.Security, "observing"), ErrInvalidRequest},
		"enforce, locked out":    {super, "", "", set(config.Security, "enforcing"), ErrInvalidConfig},
	} {
		for _, dryRun := range []bool{false, true} {
			w := newWorld(t, raftmeta.ComparisonLevel)
			err := c.alter(w, ConfigEdit{c.tenant, c.resource, c.change, dryRun})
			if !errors.Is(err, c.want) || (w.proposals > 0) != (err == nil && !dryRun) {
				t.Errorf("%s, dry run %t: %v after %d proposals, want %v", name, dryRun, err, w.proposals, c.want)
			}
		}
	}
}
