package integration

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// pythonProduces sends lines of standard input: the arguments are an address, a user, a password and a topic.
const pythonProduces = `
import sys, kafka
addr, user, password, topic = sys.argv[1:]
producer = kafka.KafkaProducer(bootstrap_servers=addr, security_protocol="SASL_PLAINTEXT", sasl_mechanism="SCRAM-SHA-512",
    sasl_plain_username=user, sasl_plain_password=password, acks="all")
for line in sys.stdin:
    producer.send(topic, line.rstrip().encode()).get(20)
producer.close()
`

// TestTwoTenantsAtOnce runs stock clients of two tenants concurrently, with the same user, topic and group names.
// Neither tenant sees the other's data. Then one tenant is deleted, and the other is unaffected.
func TestTwoTenantsAtOnce(t *testing.T) {
	if isReference() {
		t.Skip("tenants are chronik's")
	}
	b, j := startBroker(t), startJVM(t)
	socket := filepath.Join(b.dataDir(), "admin.sock")
	run := func(t *testing.T, stdin, name string, args ...string) string {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		cmd := exec.CommandContext(ctx, name, args...)
		var stderr bytes.Buffer
		cmd.Stdin, cmd.Stderr = strings.NewReader(stdin), &stderr
		out, err := cmd.Output()
		if err != nil {
			t.Fatalf("%s %v: %v: %s%s", filepath.Base(name), args, err, out, stderr.String())
		}
		return string(out)
	}
	chronik := brokerBinary(t)
	password := filepath.Join(b.dir, "password")
	if err := os.WriteFile(password, []byte("a long enough secret"), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Run("both", func(t *testing.T) {
		for _, tenant := range []string{"acme", "beta"} {
			t.Run(tenant, func(t *testing.T) {
				t.Parallel()
				run(t, "", chronik, "tenant", "create", tenant, "partitions=10", "-b", socket)
				run(t, "", chronik, "user", "create", "app", "--super", "--tenant", tenant, "--new-password-file", password, "-b", socket)
				user, secret := tenant+"/app", "a long enough secret"
				config := filepath.Join(t.TempDir(), "client.properties")
				text := fmt.Sprintf("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-512\nsasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username=%q password=%q;\n", user, secret)
				if err := os.WriteFile(config, []byte(text), 0o600); err != nil {
					t.Fatal(err)
				}
				java := func(class string, args ...string) string {
					t.Helper()
					ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
					defer cancel()
					a, err := j.run(ctx, class, "", append([]string{"--bootstrap-server", b.kafka, "--command-config", config}, args...)...)
					if err != nil {
						t.Fatal(err)
					}
					return a.Out
				}
				kcat := func(stdin string, args ...string) string {
					t.Helper()
					return run(t, stdin, "kcat", append([]string{
						"-b", b.kafka, "-X", "security.protocol=SASL_PLAINTEXT", "-X", "sasl.mechanisms=SCRAM-SHA-512",
						"-X", "sasl.username=" + user, "-X", "sasl.password=" + secret, "-X", "auto.offset.reset=earliest",
					}, args...)...)
				}
				java(kafkaTopics, "--create", "--topic", "orders", "--partitions", "4")
				var lines strings.Builder
				for i := range 200 {
					fmt.Fprintf(&lines, "%s %d\n", tenant, i)
				}
				kcat(lines.String(), "-P", "-t", "orders")
				run(t, lines.String(), filepath.Join(cacheDir, "venv", "bin", "python"), "-c", pythonProduces, b.kafka, user, secret, "orders")
				got := strings.Fields(strings.TrimSpace(strings.ReplaceAll(kcat("", "-e", "-q", "-G", "readers", "orders"), tenant+" ", "")))
				if len(got) != 400 {
					t.Errorf("%d records of 400, or others' among them: %.200v", len(got), got)
				}
				if out := java(kafkaConsumerGroups, "--list"); strings.TrimSpace(out) != "readers" {
					t.Errorf("groups: %q", out)
				}
				if out := java(kafkaTopics, "--list"); strings.TrimSpace(out) != "orders" {
					t.Errorf("topics: %q", out)
				}
			})
		}
	})
	if out := run(t, "", chronik, "cluster", "elect", "orders:3", "--tenant", "acme", "-b", socket); !strings.Contains(out, "acme/orders") {
		t.Errorf("an election in a tenant: %q", out)
	}
	if out := run(t, "", chronik, "cluster", "reassign", "orders", "--replicas", "1", "--wait", "--tenant", "acme", "-b", socket); !strings.Contains(out, "started: 4") {
		t.Errorf("moves in a tenant: %q", out)
	}
	logs := func(tenant string) []string { // excludes renamed logs, which are removed a little later
		found, err := filepath.Glob(filepath.Join(b.dataDir(), "log", "@"+tenant, "orders-?"))
		if err != nil {
			t.Fatal(err)
		}
		return found
	}
	if len(logs("acme")) != 4 || len(logs("beta")) != 4 {
		t.Errorf("logs: %v, %v", logs("acme"), logs("beta"))
	}
	run(t, "", chronik, "tenant", "delete", "acme", "-b", socket)
	for deadline := time.Now().Add(time.Minute); strings.Contains(run(t, "", chronik, "tenant", "list", "-b", socket), "acme"); time.Sleep(200 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("the tenant is still listed")
		}
	}
	if len(logs("acme")) != 0 || len(logs("beta")) != 4 {
		t.Errorf("logs after the deletion: %v, %v", logs("acme"), logs("beta"))
	}
	run(t, "", chronik, "tenant", "create", "acme", "-b", socket)
	if out := run(t, "", chronik, "topic", "list", "--tenant", "acme", "-b", socket); strings.Contains(out, "orders") {
		t.Errorf("a new tenant of the old name has %q", out)
	}
}
