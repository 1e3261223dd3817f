package integration

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/integration/fleet"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// securedRows are the clients that this file tests: only franz-go by default, and all clients with `make
// security-matrix`, which takes minutes.
func securedRows(t *testing.T) []clientRow {
	if isReference() {
		t.Skip("the reference neither observes nor has tenants")
	}
	if !testutil.Full() {
		return rows(t)[:1]
	}
	return rows(t)
}

// TestMatrixWhileObserving checks that observe mode changes nothing for clients without credentials or permissions.
func TestMatrixWhileObserving(t *testing.T) {
	clients, b := securedRows(t), startBroker(t, cleansAtOnce)
	chronikCLI(t, "", "security", "observe", "-b", filepath.Join(b.dataDir(), "admin.sock"))
	runRows(t, clients, []string{b.kafka}, 1, "observed", 10*time.Minute)
	b.alive(t)
}

// TestMatrixInTwoTenants runs each client that can authenticate in two tenants at once, with the same user, topic and
// group names. Each tenant has its own listener. Their records have different timestamps, so a client that saw the other
// tenant's record would fail.
func TestMatrixInTwoTenants(t *testing.T) {
	clients := slices.DeleteFunc(securedRows(t), func(c clientRow) bool {
		return c.name == "kcat pinned to 0.9.0" || c.name == "raw requests of the 0.8 era" // older than logins
	})
	tenants := []string{"acme", "beta"}
	b, addrs := startTenants(t, tenants...)
	t.Run("both", func(t *testing.T) {
		for i, tenant := range tenants {
			t.Run(tenant, func(t *testing.T) {
				t.Parallel()
				runRows(t, clients, addrs[i:i+1], 1, "same", time.Duration(i+1)*10*time.Minute)
			})
		}
	})
	b.alive(t)
}

// startTenants starts a broker with a listener for each tenant, on which this package's clients can authenticate.
func startTenants(t *testing.T, tenants ...string) (b *broker, addrs []string) {
	l, flags := newLogin(t)
	b = startBroker(t, cleansAtOnce)
	socket, password := filepath.Join(b.dataDir(), "admin.sock"), filepath.Join(b.dir, "password")
	if err := os.WriteFile(password, []byte(l.Password), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, tenant := range tenants {
		chronikCLI(t, "", "tenant", "create", tenant, "-b", socket)
		chronikCLI(t, "", "user", "create", l.User, "--super", "--tenant", tenant, "--new-password-file", password, "-b", socket)
		addr, err := fleet.FreeAddress("127.0.0.1")
		if err != nil {
			t.Fatal(err)
		}
		logins.Store(addr, l)
		t.Cleanup(func() { logins.Delete(addr) })
		addrs, flags = append(addrs, addr), append(flags, "--listener", strings.ToUpper(tenant)+"="+addr+" tls=required tenant="+tenant)
	}
	b.stop(t)
	b.args = append(b.args, flags...)
	b.start(t)
	for _, addr := range addrs {
		addUser(t, addr, l) // again, with the password that is cheap to derive
	}
	return b, addrs
}
