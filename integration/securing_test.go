package integration

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/chronik-stream/chronik/integration/fleet"
	"github.com/chronik-stream/chronik/internal/testkit/testca"
)

// TestSecuringARunningCluster takes three nodes under load from open to TLS on every port, authentication and enforced
// ACLs, and then rotates both CAs, one node at a time. No client may see an error or miss a record.
func TestSecuringARunningCluster(t *testing.T) {
	if isReference() {
		t.Skip("the reference is one broker")
	}
	s := &securing{t: t, dir: t.TempDir(), f: startCluster(t, "default.replication.factor=3", "min.insync.replicas=2")}
	s.admin("topic create steady --partitions 3")
	load := startSteadyLoad(t, s.f)

	oldCA, oldPeerCA := testca.Authority(t, "old"), testca.Authority(t, "old peers")
	newCA, newPeerCA := testca.Authority(t, "new"), testca.Authority(t, "new peers")
	roots := x509.NewCertPool()
	roots.AddCert(oldCA.Certificate)
	roots.AddCert(newCA.Certificate)
	for _, n := range s.f.Nodes() {
		s.issue(n, oldCA, oldPeerCA)
		s.trust(n, oldPeerCA)
		s.restart(n, "--tls-cert", s.file(n, "node.pem"), "--tls-key", s.file(n, "node.key"),
			"--peer-tls-cert", s.file(n, "peer.pem"), "--peer-tls-key", s.file(n, "peer.key"),
			"--peer-tls-ca", s.file(n, "ca.pem"))
		load.awaitProgress()
	}
	for _, n := range s.f.Nodes() {
		s.awaitLog(n, "the peer port now requires it", 1)
	}

	addUser(t, s.f.Bootstrap()[0], &login{User: "alice", Password: "a long one"})
	s.admin("user create root --super", "acl create alice all --topic steady")
	load.finish()
	load = startSteadyLoad(t, s.f, kgo.DialTLSConfig(&tls.Config{RootCAs: roots}),
		kgo.SASL(scram.Auth{User: "alice", Pass: "a long one"}.AsSha256Mechanism()))
	s.admin("security enforce")

	for _, n := range s.f.Nodes() {
		s.trust(n, oldPeerCA, newPeerCA)
		s.reload(n, 1)
	}
	for _, n := range s.f.Nodes() {
		s.issue(n, newCA, newPeerCA)
		s.reload(n, 2)
		load.awaitProgress()
	}
	for _, n := range s.f.Nodes() {
		s.trust(n, newPeerCA)
		s.reload(n, 3)
	}
	// A node that restarts knows only the new CA, so it can rejoin only if the others have really reloaded.
	for _, n := range s.f.Nodes() {
		s.restart(n, "--kafka-tls", "required", "--kafka-auth", "required", "--http-tls", "required")
		load.awaitProgress()
		if log := n.LogTail(10_000); strings.Contains(log, "accepts plaintext") {
			t.Errorf("node %d accepts plaintext again:\n%s", n.ID, log)
		}
	}
	load.finish()

	web := &http.Client{Transport: &http.Transport{
		TLSClientConfig: &tls.Config{RootCAs: newCA.Pool()}, DisableKeepAlives: true,
	}}
	for target, want := range map[string]int{
		"http://%s/healthz": 200, "http://%s/readyz": 200, "http://%s/metrics": 403, "http://%s/_search": 403,
		"https://%s/healthz": 200, "https://%s/metrics": 401,
	} {
		if got := statusOf(t, web, fmt.Sprintf(target, s.f.Node(1).HTTP), ""); got != want {
			t.Errorf("%s: status %d, want %d", target, got, want)
		}
	}
}

func statusOf(t *testing.T, client *http.Client, url, authorization string) int {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	if authorization != "" {
		req.Header.Set("Authorization", authorization)
	}
	resp, err := client.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	_, _ = io.Copy(io.Discard, resp.Body)
	return resp.StatusCode
}

// securing is an operator who changes a cluster one node at a time.
type securing struct {
	t   *testing.T
	f   *fleet.Fleet
	dir string
}

func (s *securing) file(n *fleet.Node, name string) string {
	return filepath.Join(s.dir, fmt.Sprint(n.ID, "-", name))
}

func (s *securing) admin(commands ...string) {
	s.t.Helper()
	for _, command := range commands {
		chronikCLI(s.t, "", append(strings.Fields(command), "-b", filepath.Join(s.f.Node(1).DataDir, "admin.sock"))...)
	}
}

func (s *securing) issue(n *fleet.Node, ca, peerCA *testca.Certificate) {
	ca.Node(s.t).Write(s.t, s.file(n, "node.pem"), s.file(n, "node.key"))
	peerCA.Node(s.t).Write(s.t, s.file(n, "peer.pem"), s.file(n, "peer.key"))
}

func (s *securing) trust(n *fleet.Node, cas ...*testca.Certificate) {
	var bundle []byte
	for _, ca := range cas {
		bundle = append(bundle, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: ca.Raw})...)
	}
	if err := os.WriteFile(s.file(n, "ca.pem"), bundle, 0o600); err != nil {
		s.t.Fatal(err)
	}
}

// reload returns when the node has reloaded its peer files for the nth time.
func (s *securing) reload(n *fleet.Node, nth int) {
	s.t.Helper()
	if err := n.Process().Signal(syscall.SIGHUP); err != nil {
		s.t.Fatal(err)
	}
	s.awaitLog(n, `"certificate reloaded" listener=PEER`, nth)
}

func (s *securing) awaitLog(n *fleet.Node, text string, times int) {
	s.t.Helper()
	if !eventually(s.t.Context(), readyDeadline, func() bool { return strings.Count(n.LogTail(10_000), text) >= times }) {
		s.t.Fatalf("node %d has not logged %s %d times", n.ID, text, times)
	}
}

// restart adds flags to a node and returns when its replicas are in sync again.
func (s *securing) restart(n *fleet.Node, flags ...string) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), stopDeadline+readyDeadline)
	defer cancel()
	n.AddFlags(flags...)
	if err := n.Stop(ctx); err != nil {
		s.t.Fatal(err)
	}
	if err := n.Start(ctx); err != nil {
		s.t.Fatal(err)
	}
	settled := func() error { return n.Get(ctx, "/readyz?settled", new(map[string]string)) }
	if err := fleet.Eventually(ctx, settled); err != nil {
		s.t.Fatal(err)
	}
}

// steadyLoad writes numbered records to the topic steady and reads them back. Any error fails the test.
type steadyLoad struct {
	t           *testing.T
	acked, read atomic.Int64
	stop, close func() // the producer; the client
}

func startSteadyLoad(t *testing.T, f *fleet.Fleet, opts ...kgo.Opt) *steadyLoad {
	t.Helper()
	client, err := kgo.NewClient(slices.Concat(opts, []kgo.Opt{
		kgo.SeedBrokers(f.Bootstrap()...), kgo.DefaultProduceTopic("steady"), kgo.ConsumeTopics("steady"),
		kgo.RecordPartitioner(kgo.RoundRobinPartitioner()), kgo.MetadataMinAge(100 * time.Millisecond),
		kgo.FetchMaxWait(100 * time.Millisecond),
	})...)
	if err != nil {
		t.Fatal(err)
	}
	l, own := &steadyLoad{t: t}, fmt.Sprint(time.Now().UnixNano())
	ctx, cancel := context.WithCancel(t.Context())
	var writing, reading sync.WaitGroup
	var stopping atomic.Bool
	writing.Go(func() {
		for !stopping.Load() {
			err := client.ProduceSync(ctx, kgo.KeyStringRecord(own, fmt.Sprint(l.acked.Load()))).FirstErr()
			if err != nil {
				t.Errorf("produce: %v", err)
				return
			}
			l.acked.Add(1)
			time.Sleep(5 * time.Millisecond)
		}
	})
	reading.Go(func() {
		seen := map[string]bool{}
		for ctx.Err() == nil {
			fetches := client.PollFetches(ctx)
			if err := fetches.Err(); err != nil && !errors.Is(err, context.Canceled) {
				t.Errorf("fetch: %v", err)
			}
			for r := range fetches.RecordsAll() {
				if string(r.Key) != own {
					continue
				}
				if seen[string(r.Value)] {
					t.Errorf("record %s was read twice", r.Value)
				}
				seen[string(r.Value)] = true
				l.read.Add(1)
			}
		}
	})
	l.stop = func() { stopping.Store(true); writing.Wait() }
	l.close = sync.OnceFunc(func() { cancel(); reading.Wait(); client.Close() })
	t.Cleanup(func() { l.close(); l.stop() })
	l.awaitProgress()
	return l
}

// awaitProgress returns when a new record has passed through each partition.
func (l *steadyLoad) awaitProgress() {
	l.t.Helper()
	want := l.acked.Load() + 6
	if !eventually(l.t.Context(), readyDeadline, func() bool { return l.read.Load() >= want }) {
		l.t.Fatalf("the load has stalled: %d records acknowledged, %d read", l.acked.Load(), l.read.Load())
	}
}

// finish stops the load and checks that every acknowledged record was read.
func (l *steadyLoad) finish() {
	l.t.Helper()
	l.awaitProgress()
	l.stop()
	if !eventually(l.t.Context(), readyDeadline, func() bool { return l.read.Load() == l.acked.Load() }) {
		l.t.Errorf("%d records acknowledged, %d read", l.acked.Load(), l.read.Load())
	}
	l.close()
}
