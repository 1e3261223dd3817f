package integration

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

const (
	revocations     = 10
	revokedWithin   = 2 * time.Second
	askedAgainAfter = 2 * time.Millisecond
)

// TestRevocationIsQuick revokes a permission and then deletes the user. It measures how long after each request every
// node still serves the user's existing connection.
func TestRevocationIsQuick(t *testing.T) {
	if isReference() {
		t.Skip("the reference is one broker")
	}
	f := startSecuredCluster(t, "default.replication.factor=3")
	l := loginAt(f.Bootstrap()[0])
	password := filepath.Join(t.TempDir(), "password")
	if err := os.WriteFile(password, []byte(l.Password), 0o600); err != nil {
		t.Fatal(err)
	}
	chronikCLI(t, "", "user", "create", "boss", "--super", "--new-password-file", password, "-b", filepath.Join(f.Node(1).DataDir, "admin.sock"))
	as := func(user string) *kgo.Client {
		client, err := kgo.NewClient(kgo.SeedBrokers(f.Bootstrap()...), kgo.DialTLSConfig(l.tls), kgo.RequestRetries(0),
			kgo.SASL(scram.Auth{User: user, Pass: l.Password}.AsSha256Mechanism()))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(client.Close)
		return client
	}
	boss, bob := kadm.NewClient(as("boss")), as("bob")
	if _, err := boss.CreateTopic(t.Context(), 1, 3, nil, "orders"); err != nil {
		t.Fatal(err)
	}
	right := kadm.NewACLs().Topics("orders").ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpDescribe).Allow("User:bob").AllowHosts()
	let := func() {
		if _, err := boss.AlterUserSCRAMs(t.Context(), nil, []kadm.UpsertSCRAM{{User: "bob", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: l.Password}}); err != nil {
			t.Fatal(err)
		}
		if created, err := boss.CreateACLs(t.Context(), right); err != nil || created[0].Err != nil {
			t.Fatal(err, created)
		}
	}
	served := func(node int32) bool {
		ctx, cancel := context.WithTimeout(t.Context(), stepDeadline)
		defer cancel()
		req := kmsg.NewPtrMetadataRequest()
		req.Topics = []kmsg.MetadataRequestTopic{{Topic: kmsg.StringPtr("orders")}}
		resp, err := bob.Broker(int(node)).Request(ctx, req)
		return err == nil && kerr.ErrorForCode(resp.(*kmsg.MetadataResponse).Topics[0].ErrorCode) == nil
	}
	// until waits for all nodes, and returns how long each took.
	until := func(want bool, began time.Time) (took []time.Duration) {
		t.Helper()
		took = make([]time.Duration, len(f.Nodes()))
		var all sync.WaitGroup
		for i, n := range f.Nodes() {
			all.Go(func() {
				for served(n.ID) != want && time.Since(began) < stepDeadline {
					time.Sleep(askedAgainAfter)
				}
				took[i] = time.Since(began)
			})
		}
		all.Wait()
		if slices.Max(took) >= stepDeadline {
			t.Fatalf("a node does not come to serve bob, or to refuse: want %v, after %v", want, took)
		}
		return took
	}
	takes := map[string]func() error{
		"a right": func() error {
			_, err := boss.DeleteACLs(t.Context(), right)
			return err
		},
		"a user": func() error {
			_, err := boss.AlterUserSCRAMs(t.Context(), []kadm.DeleteSCRAM{{User: "bob", Mechanism: kadm.ScramSha256}}, nil)
			return err
		},
	}
	for what, take := range takes {
		var took []time.Duration
		for range revocations {
			let()
			until(true, time.Now())
			began := time.Now()
			if err := take(); err != nil {
				t.Fatal(err)
			}
			took = append(took, until(false, began)...)
		}
		slices.Sort(took)
		median, p99 := took[len(took)/2], took[len(took)*99/100]
		t.Logf("%s is gone on every node after %v, at p99 %v", what, median, p99)
		if p99 > revokedWithin {
			t.Errorf("%s takes %v to go", what, p99)
		}
	}
}
