package apikey

import (
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/cluster/liveconfig"
	"github.com/chronik-stream/chronik/internal/api/elastic"
	"github.com/chronik-stream/chronik/internal/base/keyscope"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/internal/security/authz"
	"github.com/chronik-stream/chronik/raftmeta"
)

// world is a one-node cluster that enforces ACLs, with the users alice and bob and the super user root.
type world struct {
	t    *testing.T
	meta *raftmeta.Node
	now  time.Time
}

func newWorld(t *testing.T) *world {
	t.Helper()
	meta, err := raftmeta.Open(raftmeta.Options{
		Dir: t.TempDir(), ServerID: "1-test", Bootstrap: []raftmeta.Server{{ID: "1-test"}},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = meta.Close() })
	if err := meta.Ready(t.Context()); err != nil {
		t.Fatal(err)
	}
	commands := []raftmeta.Command{&raftmeta.InitCluster{ClusterID: uuid.ID{1}}, &raftmeta.RaiseFeatureLevel{Level: raftmeta.MinLevel}}
	for _, name := range []string{"alice", "bob", "root"} {
		key := make([]byte, 32)
		commands = append(commands, &raftmeta.AlterUser{Name: name, DecoyKey: raftmeta.DecoyKey{1}, Put: []raftmeta.Credential{
			{Mechanism: raftmeta.ScramSHA256, Iterations: 4096, Salt: key, StoredKey: key, ServerKey: key},
		}})
	}
	for _, command := range commands {
		if _, err := meta.Propose(t.Context(), command); err != nil {
			t.Fatalf("%T: %v", command, err)
		}
	}
	return &world{t, meta, time.Unix(1e9, 0)}
}

func (w *world) as(user string, login Login) *account {
	w.t.Helper()
	login.Principal = "User:" + user
	now := func() time.Time { return w.now }
	config := liveconfig.New(1, map[string]string{"chronik.security": "enforcing", "super.users": "User:root"})
	found, err := New(Options{
		Meta: w.meta, Now: now, Login: func(*http.Request) (Login, error) { return login, nil },
		IsSuper: func(principal string) bool { return principal == "User:root" },
		Rights: authz.New(authz.Options{
			Image: w.meta.Image, Settings: config, Now: now, Logger: slog.New(slog.DiscardHandler),
		}),
	}).Account(nil)
	if err != nil {
		w.t.Fatal(err)
	}
	return found.(*account)
}

func TestCreateKey(t *testing.T) {
	w := newWorld(t)
	for name, c := range map[string]struct {
		by    *account
		scope keyscope.Scope
		err   string
	}{
		"without a scope":                {w.as("alice", Login{}), "", ""},
		"with a scope":                   {w.as("alice", Login{}), "monitor read:logs-*", ""},
		"by a key":                       {w.as("alice", Login{Key: &raftmeta.Token{}}), "monitor", "password"},
		"by a token":                     {w.as("alice", Login{Bearer: true}), "monitor", "password"},
		"by a user who has been deleted": {w.as("gone", Login{}), "", "user"},
	} {
		key, secret, err := c.by.CreateScopedKey(t.Context(), name, nil, 0, c.scope)
		stored := c.by.Keys(elastic.KeyQuery{Name: name})
		if c.err != "" {
			if err == nil || !strings.Contains(err.Error(), c.err) || len(stored) > 0 {
				t.Errorf("%s: %v, stored %v", name, err, stored)
			}
		} else if err != nil || secret == "" || len(stored) != 1 || stored[0].ID != key.ID || stored[0].Scope != c.scope {
			t.Errorf("%s: %v, stored %v", name, err, stored)
		}
	}
}

func TestWhoSeesAndDeletesKeys(t *testing.T) {
	w := newWorld(t)
	create := func(user string, life time.Duration) *raftmeta.Token {
		key, _, err := w.as(user, Login{}).CreateKey(t.Context(), "job", nil, life)
		if err != nil {
			t.Fatal(err)
		}
		token, _ := w.meta.Image().Token("", key.ID)
		return token
	}
	create("alice", 0)
	create("alice", time.Minute)
	ofRoot := create("root", 0)
	w.now = w.now.Add(time.Hour)
	all := elastic.KeyQuery{Name: "*"}
	if got := w.as("root", Login{}).Keys(all); len(got) != 2 {
		t.Errorf("a super user sees %v, want the two keys that have not expired", got)
	}
	for _, step := range []struct {
		name string
		by   *account
		want int
	}{
		{"another user", w.as("bob", Login{}), 0},
		{"a super user's key: only itself", w.as("root", Login{Key: ofRoot}), 1},
		{"the owner", w.as("alice", Login{}), 1},
		{"a super user, when none is left", w.as("root", Login{}), 0},
	} {
		seen := step.by.Keys(all)
		if ids, err := step.by.EndKeys(t.Context(), all); err != nil || len(seen) != step.want || len(ids) != step.want {
			t.Errorf("%s: sees %v, deletes %v, %v", step.name, seen, ids, err)
		}
	}
}
