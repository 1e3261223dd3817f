package integration

import (
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/IBM/sarama"
	kafka "github.com/segmentio/kafka-go"
	segmentioscram "github.com/segmentio/kafka-go/sasl/scram"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/chronik-stream/chronik/integration/fleet"
	"github.com/chronik-stream/chronik/internal/testkit/testca"
)

// login is what a client needs for a broker that requires authentication: a name, a password, and the CA to trust.
type login struct {
	User, Password string
	CA             string // a PEM file
	properties     string // for Java
	file           string // with the properties
	tls            *tls.Config
	instead        []kgo.Opt // how franz-go logs in, if not with the password
}

// logins holds the credentials for each broker address that needs them. The clients of the matrix look theirs up, so
// that a row works with and without authentication.
var logins sync.Map

// loginAt returns the credentials for an address, or nil.
func loginAt(addr string) *login {
	l, ok := logins.Load(addr)
	if !ok {
		return nil
	}
	return l.(*login)
}

// startSecuredCluster starts three nodes that enforce ACLs, and gives the clients of this package a login over TLS.
// Clients that predate SASL connect anonymously, and have their own ACLs.
func startSecuredCluster(t *testing.T, settings ...string) *fleet.Fleet {
	t.Helper()
	l, flags := newLogin(t)
	f := startClusterWith(t, flags, settings...)
	addUser(t, f.Bootstrap()[0], l)
	owner := []string{"-b", filepath.Join(f.Node(1).DataDir, "admin.sock")}
	for _, command := range []string{
		"user create root --super",
		"acl create alice all --topic *", "acl create alice all --group *", "acl create alice describe describe_configs --cluster",
		"acl create alice write --transactional-id *",
		"acl create ANONYMOUS all --topic *", "acl create ANONYMOUS all --group *", "acl create ANONYMOUS describe --cluster",
		"security enforce",
	} {
		chronikCLI(t, "", append(strings.Fields(command), owner...)...)
	}
	for _, addr := range f.Bootstrap() {
		logins.Store(addr, l)
		t.Cleanup(func() { logins.Delete(addr) })
	}
	return f
}

// newLogin creates the files for a login, and the node flags that go with them.
func newLogin(t *testing.T) (l *login, flags []string) {
	t.Helper()
	dir := t.TempDir()
	file := func(name string) string { return filepath.Join(dir, name) }
	ca := testca.Authority(t, "ca")
	ca.Write(t, file("ca.pem"), "")
	ca.Node(t).Write(t, file("node.pem"), file("node.key"))
	flags = []string{"--tls-cert", file("node.pem"), "--tls-key", file("node.key")}

	l = &login{User: "alice", Password: "a long=one", CA: file("ca.pem"), file: file("client.properties"), tls: &tls.Config{RootCAs: ca.Pool()}}
	l.properties = fmt.Sprintf("security.protocol=SASL_SSL\nssl.truststore.type=PEM\nssl.truststore.location=%s\nsasl.mechanism=SCRAM-SHA-512\n"+
		"sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username=%q password=%q;\n", l.CA, l.User, l.Password)
	if err := os.WriteFile(l.file, []byte(l.properties), 0o600); err != nil {
		t.Fatal(err)
	}
	return l, flags
}

// addUser creates a user with the minimum number of SCRAM iterations, because each process of Kafka's tools derives the
// key again for each broker.
func addUser(t *testing.T, addr string, l *login) {
	t.Helper()
	admin, err := newFranz(addr)
	if err != nil {
		t.Fatal(err)
	}
	defer admin.close()
	var keys []kadm.UpsertSCRAM
	for _, m := range []kadm.ScramMechanism{kadm.ScramSha256, kadm.ScramSha512} {
		keys = append(keys, kadm.UpsertSCRAM{User: l.User, Mechanism: m, Iterations: 4096, Password: l.Password})
	}
	altered, err := admin.adm.AlterUserSCRAMs(t.Context(), nil, keys)
	if err := errors.Join(err, altered.Error()); err != nil {
		t.Fatal(err)
	}
}

// franzSeeds are the options with which franz-go finds a broker.
func franzSeeds(addr string) []kgo.Opt {
	opts := []kgo.Opt{kgo.SeedBrokers(addr)}
	if l := loginAt(addr); l != nil && l.instead != nil {
		opts = append(opts, l.instead...)
	} else if l != nil {
		opts = append(opts, kgo.DialTLSConfig(l.tls), kgo.SASL(scram.Auth{User: l.User, Pass: l.Password}.AsSha512Mechanism()))
	}
	return opts
}

// saramaLogin has sarama send the password itself, which it can without another library.
func saramaLogin(c *sarama.Config, addr string) {
	if l := loginAt(addr); l != nil {
		c.Net.TLS.Enable, c.Net.TLS.Config = true, l.tls
		c.Net.SASL.Enable, c.Net.SASL.Mechanism, c.Net.SASL.User, c.Net.SASL.Password = true, sarama.SASLTypePlaintext, l.User, l.Password
		if !c.Version.IsAtLeast(sarama.V1_0_0_0) {
			c.Net.SASL.Version, c.ApiVersionsRequest = sarama.SASLHandshakeV0, false
		}
	}
}

// segmentioLogin is how kafka-go connects: by a Transport or by a Dialer.
func segmentioLogin(addr string) (*kafka.Transport, *kafka.Dialer, error) {
	l := loginAt(addr)
	if l == nil {
		return &kafka.Transport{}, kafka.DefaultDialer, nil
	}
	mechanism, err := segmentioscram.Mechanism(segmentioscram.SHA256, l.User, l.Password)
	return &kafka.Transport{TLS: l.tls, SASL: mechanism}, &kafka.Dialer{TLS: l.tls, SASLMechanism: mechanism, Timeout: stepDeadline, DualStack: true}, err
}

// librdkafkaLogin are properties of librdkafka.
func librdkafkaLogin(addr string) []string {
	l := loginAt(addr)
	if l == nil {
		return nil
	}
	return []string{"security.protocol=SASL_SSL", "ssl.ca.location=" + l.CA, "sasl.mechanisms=SCRAM-SHA-512", "sasl.username=" + l.User, "sasl.password=" + l.Password}
}

// scriptLogin is the environment for a client that runs as a process.
func scriptLogin(addr string) string {
	text, err := json.Marshal(loginAt(addr))
	if err != nil {
		panic(err) // three strings
	}
	return "CHRONIK_TEST_LOGIN=" + string(text)
}

// toolLogin are the flags with which Kafka's tools log in.
func toolLogin(addr string) []string {
	if l := loginAt(addr); l != nil {
		return []string{"--command-config", l.file}
	}
	return nil
}

// toolProperties are the same as lines of a file that a tool is given anyway.
func toolProperties(addr string) string {
	if l := loginAt(addr); l != nil {
		return l.properties
	}
	return ""
}
