package cli

import (
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chronik-stream/chronik/broker"
	"github.com/chronik-stream/chronik/integration/fleet"
)

// addresses holds a node's addresses in the form that the CLI accepts.
type addresses struct{ kafka, http, socket string }

func addressedNode(t *testing.T) addresses {
	t.Helper()
	dir, flags := node(t)
	return addresses{flags[1], os.Getenv("CHRONIK_HTTP"), filepath.Join(dir, broker.LocalSocket)}
}

func fails(t *testing.T, code int, message string, args ...string) {
	t.Helper()
	if r := command(t, "", args...); r.code != code || !strings.Contains(r.stderr, message) {
		t.Errorf("chronik %s: %+v, want exit code %d and %q", strings.Join(args, " "), r, code, message)
	}
}

func TestOneAddressSelectsTheCluster(t *testing.T) {
	remote, local := addressedNode(t), addressedNode(t) // the environment points to the second
	t.Setenv("CHRONIK_BOOTSTRAP_SERVER", local.kafka)
	ok(t, "", "topic", "create", "at-local")
	ok(t, "", "topic", "create", "at-remote", "--partitions", "7", "-b", remote.kafka)
	ok(t, "", "tenant", "create", "shop")
	for _, target := range [][]string{{"-b", remote.kafka}, {"--http", remote.http}, {"-b", remote.socket}} {
		with := func(args ...string) []string { return append(args, target...) }
		if got := ok(t, "", with("topic", "list")...); !strings.Contains(got, "at-remote") {
			t.Errorf("%v: a Kafka command went elsewhere: %s", target, got)
		}
		if got := ok(t, "", with("status")...); !strings.Contains(got, "Partitions:  7,") {
			t.Errorf("%v: an HTTP command went elsewhere: %s", target, got)
		}
		ok(t, "", with("tenant", "create", "shop")...)
		ok(t, "", with("tenant", "delete", "shop")...)
		if got := ok(t, "", "tenant", "list"); !strings.Contains(got, "shop") {
			t.Fatalf("%v: the tenant of the other cluster was deleted: %s", target, got)
		}
		eventually(t, "[]\n", with("tenant", "list", "--json")...)
	}
	fails(t, 2, "different clusters", "topic", "delete", "at-remote", "-b", remote.kafka, "--http", local.http)
}

func TestBothAddressesAskForThePasswordOnce(t *testing.T) {
	at := addressedNode(t)
	ok(t, "a long password\n", "user", "create", "root", "--new-password-file", "-", "-b", at.kafka)
	ok(t, "a long password\n", "topic", "list", "-b", at.kafka, "--http", at.http, "--user", "root", "--password-file", "-")
}

func TestProfiles(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	prod, test := addressedNode(t), addressedNode(t)
	must(t, os.Unsetenv("CHRONIK_HTTP")) // node restores it
	ok(t, "", "profile", "create", "prod", "-b", prod.kafka)
	ok(t, "", "profile", "create", "test", "--http", test.http, "--use")
	fails(t, 1, "already exists", "profile", "create", "test", "-b", prod.kafka)
	fails(t, 2, "does not exist", "topic", "list", "--profile", "staging")
	ok(t, "", "topic", "create", "in-test")
	ok(t, "", "topic", "create", "in-prod", "--profile", "prod")
	lists := func(want string, args ...string) {
		t.Helper()
		if got := ok(t, "", append([]string{"topic", "list"}, args...)...); !strings.Contains(got, want) || strings.Count(got, "in-") != 1 {
			t.Errorf("%v: %s, want only %s", args, got, want)
		}
	}
	lists("in-test")
	lists("in-prod", "-b", prod.kafka)
	ok(t, "", "profile", "use", "prod")
	lists("in-prod")
	if got := ok(t, "", "profile", "list"); !strings.Contains(got, "prod*") {
		t.Errorf("list: %s", got)
	}
	t.Setenv("CHRONIK_BOOTSTRAP_SERVER", test.kafka)
	lists("in-test")
	lists("in-prod", "--profile", "prod")
}

func TestAnAddressIgnoresTheCredentialsOfTheCurrentProfile(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	other := addressedNode(t)
	password := filepath.Join(t.TempDir(), "password")
	if err := os.WriteFile(password, []byte("secret"), 0o600); err != nil {
		t.Fatal(err)
	}
	ok(t, "", "profile", "create", "prod", "-b", "127.0.0.1:1", "--user", "admin", "--password-file", password, "--use")
	ok(t, "", "topic", "list", "-b", other.kafka) // which has no such user
}

// TestTheSocketReachesEveryBroker: the Kafka ports require authentication, and most partitions are on other nodes.
func TestTheSocketReachesEveryBroker(t *testing.T) {
	var gossip, sockets []string
	for range 3 {
		address, err := fleet.FreeAddress("127.0.0.1")
		if err != nil {
			t.Fatal(err)
		}
		gossip = append(gossip, address)
	}
	for _, address := range gossip {
		dir := t.TempDir()
		start(t, nil, "serve", "--data-dir", dir, "--kafka-listen", "127.0.0.1:0", "--peer-listen", "127.0.0.1:0", "--http-listen", "127.0.0.1:0",
			"--gossip-listen", address, "--join", strings.Join(gossip, ","), "--bootstrap-expect", "3", "--kafka-auth", "required")
		sockets = append(sockets, filepath.Join(dir, broker.LocalSocket))
	}
	for _, socket := range sockets {
		eventually(t, "[]\n", "topic", "list", "--json", "-b", socket)
	}
	eventually(t, "Created topic t with 3 partitions.\n", "topic", "create", "t", "--partitions", "3", "--replication-factor", "3", "-b", sockets[0])
	for _, partition := range []string{"0", "1", "2"} {
		ok(t, partition+"\n", "produce", "t", "--partition", partition, "-b", sockets[0])
		if got := ok(t, "", "consume", "t", "--partition", partition, "-b", sockets[1]); got != partition+"\n" {
			t.Errorf("partition %s: %q", partition, got)
		}
	}
	ok(t, "", "topic", "alter", "t", "--replication-factor", "2", "-b", sockets[2])
	ok(t, "", "cluster", "reassign", "--list", "--wait", "-b", sockets[2])
}

func TestTLSFlagsNeverSendPlaintext(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	firstBytes := make(chan byte, 1000)
	go func() {
		defer close(firstBytes)
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			var first [1]byte
			if n, _ := conn.Read(first[:]); n == 1 {
				firstBytes <- first[0]
			}
			conn.Close()
		}
	}()
	t.Setenv("CHRONIK_PASSWORD", "secret")
	at := listener.Addr().String()
	for _, args := range [][]string{{"status", "--http", at}, {"status", "--http", "http://" + at}, {"key", "list", "-b", at}} {
		if r := command(t, "", append(args, "--tls-ca", "system", "--user", "admin", "--timeout", "300ms")...); r.code == 0 {
			t.Errorf("%v: %+v", args, r)
		}
	}
	listener.Close()
	seen := 0
	for first := range firstBytes {
		seen++
		if first != 0x16 {
			t.Errorf("a connection began with %q, which is no TLS handshake", first)
		}
	}
	if seen == 0 {
		t.Error("no command connected")
	}
}
