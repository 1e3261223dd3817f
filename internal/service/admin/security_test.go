package admin

import (
	"errors"
	"testing"

	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/raftmeta"
)

// TestConcurrentChangesOfSuperUsers plans each change against an image that lacks another node's change.
func TestConcurrentChangesOfSuperUsers(t *testing.T) {
	const a, b, c = "User:CN=a,O=x", "User:CN=b", "User:CN=c"
	alter := func(change raftmeta.ConfigChange) func(*world) error {
		return func(w *world) error { return w.AlterBrokerConfig(t.Context(), ConfigEdit{Change: change}, yes) }
	}
	promote := func(p string) func(*world) error { return alter(op(raftmeta.ConfigAppend, config.SuperUsers, p)) }
	demote := func(p string) func(*world) error { return alter(op(raftmeta.ConfigSubtract, config.SuperUsers, p)) }
	deleteA := func(w *world) error {
		_, err := w.RemoveSuperUser(t.Context(), a)
		return err
	}
	for name, tc := range map[string]struct {
		before, meanwhile string
		change            func(*world) error
		want              string
		err               error
	}{
		"two promotions":           {a, a + ";" + b, promote(c), a + ";" + b + ";" + c, nil},
		"the same promotion":       {a, a + ";" + b, promote(b), a + ";" + b, nil},
		"promotion after demotion": {a + ";" + b, a, promote(c), a + ";" + c, nil},
		"demotion after promotion": {a + ";" + b, a + ";" + b + ";" + c, demote(a), b + ";" + c, nil},
		"the last two are demoted": {a + ";" + b, a, demote(a), a, ErrInvalidConfig},
		"two deletions":            {a + ";" + b + ";" + c, a + ";" + c, deleteA, c, nil},
	} {
		w := newWorld(t)
		w.elsewhere(&raftmeta.SetConfig{Type: raftmeta.BrokerResource, Change: set(config.Security, "enforcing")})
		w.elsewhere(&raftmeta.SetConfig{Type: raftmeta.BrokerResource, Change: set(config.SuperUsers, tc.before)})
		w.seen = w.committed
		w.elsewhere(&raftmeta.SetConfig{Type: raftmeta.BrokerResource, Change: set(config.SuperUsers, tc.meanwhile)})
		err := tc.change(w)
		if got := w.committed.Config(raftmeta.BrokerResource, "")[config.SuperUsers]; got != tc.want || !errors.Is(err, tc.err) {
			t.Errorf("%s: %q, %v; want %q, %v", name, got, err, tc.want, tc.err)
		}
	}
}
