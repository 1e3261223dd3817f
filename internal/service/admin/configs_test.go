package admin

import (
	"errors"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/chronik-stream/chronik/internal/base/config"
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
			w := newWorld(t)
			err := c.alter(w, ConfigEdit{c.tenant, c.resource, c.change, dryRun})
			if !errors.Is(err, c.want) || (w.proposals > 0) != (err == nil && !dryRun) {
				t.Errorf("%s, dry run %t: %v after %d proposals, want %v", name, dryRun, err, w.proposals, c.want)
			}
		}
	}
}

// A node of release 0.6 rejects every change to a resource that has a config which it does not know.
func TestNewConfigsNeedTheFeatureLevel(t *testing.T) {
	text, err := os.ReadFile("testdata/configs-0.6.txt")
	if err != nil {
		t.Fatal(err)
	}
	released := strings.Split(string(text), "\n")
	for kind, schema := range map[string]*config.Schema{"topic": config.Topic, "group": config.Group, "broker": config.Broker} {
		for _, key := range schema.Keys() {
			value := key.Default
			isNew := !slices.Contains(released, kind+" "+key.Name)
			if !isNew && key.Level != 0 {
				t.Errorf("%s config %s is in release 0.6, but needs level %d", kind, key.Name, key.Level)
			}
			if !isNew || key.ReadOnly {
				continue
			}
			w := newWorld(t)
			edit := ConfigEdit{Name: "a.b", Change: set(key.Name, value)}
			attempts := func() []error {
				switch kind {
				case "topic":
					topic := NewTopic{Name: "new", Partitions: 1, ReplicationFactor: 1, Config: map[string]*string{key.Name: &value}}
					_, err := w.NewBatch("", true, nil).PlanTopic(t.Context(), topic)
					return []error{err, w.AlterTopicConfig(t.Context(), edit)}
				case "group":
					return []error{w.AlterGroupConfig(t.Context(), edit)}
				}
				return []error{w.AlterBrokerConfig(t.Context(), ConfigEdit{Change: edit.Change}, yes)}
			}
			for _, err := range attempts() {
				if !errors.Is(err, ErrInvalidConfig) || !strings.Contains(err.Error(), "chronik cluster upgrade") {
					t.Errorf("%s config %s is new, so it needs the option since: %v", kind, key.Name, err)
				}
			}
			w.elsewhere(&raftmeta.RaiseFeatureLevel{Level: key.Level})
			if err := errors.Join(attempts()...); errors.Is(err, errNewConfig) {
				t.Errorf("after the upgrade: %v", err)
			}
		}
	}
}
