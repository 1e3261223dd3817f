// Package console tests the web console in Chromium, against real nodes. This file starts the nodes; the tests
// themselves are the JavaScript files beside it, which integration/setup.sh installs the tools for.
package console

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/chronik-stream/chronik/integration/fleet"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
	"github.com/chronik-stream/chronik/internal/testkit/webhook"
)

const password = "correct horse" // as in helpers.js

type cluster struct {
	*fleet.Fleet
	t      *testing.T
	binary string
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// start returns three nodes with the super user root. They do not enforce ACLs yet.
func start(t *testing.T, flags ...string) *cluster { return startNodes(t, 3, flags...) }

func startNodes(t *testing.T, nodes int, flags ...string) *cluster {
	binary, err := fleet.Build(t.Context(), "../..", t.TempDir())
	must(t, err)
	f, err := fleet.New(fleet.Options{
		Binary: binary, Dir: t.TempDir(), Nodes: nodes, Direct: true, Flags: flags,
		Settings: []string{"super.users=User:root", "group.initial.rebalance.delay.ms=0", "leader.imbalance.check.interval.seconds=2"},
	})
	must(t, err)
	t.Cleanup(func() { must(t, f.Close()) })
	c := &cluster{f, t, binary}
	must(t, f.Start(c.patience()))
	must(t, fleet.Eventually(c.patience(), func() error { return f.Node(1).Check(t.Context()) }))
	c.post("users", `{"user":"root","password":"`+password+`"}`)
	return c
}

func (c *cluster) patience() context.Context {
	ctx, cancel := context.WithTimeout(c.t.Context(), 2*time.Minute)
	c.t.Cleanup(cancel)
	return ctx
}

func (c *cluster) post(path, body string) {
	url := "http://" + c.Node(1).HTTP + "/console/api/" + path
	r, err := http.NewRequestWithContext(c.patience(), http.MethodPost, url, strings.NewReader(body))
	must(c.t, err)
	r.Header.Set("Content-Type", "application/json")
	resp, err := http.DefaultClient.Do(r)
	must(c.t, err)
	defer resp.Body.Close()
	if text, _ := io.ReadAll(resp.Body); resp.StatusCode != http.StatusOK {
		c.t.Fatalf("%s: %s %s", path, resp.Status, text)
	}
}

// enforce returns when all nodes enforce ACLs.
func (c *cluster) enforce() {
	c.post("kafka/IncrementalAlterConfigs",
		`{"Resources":[{"ResourceType":"BROKER","Configs":[{"Name":"chronik.security","Value":"enforcing"}]}]}`)
	for _, n := range c.Nodes() {
		must(c.t, fleet.Eventually(c.patience(), func() error {
			var session struct {
				LoginRequired bool `json:"login_required"`
			}
			if err := n.Get(c.t.Context(), "/console/api/session", &session); err != nil || session.LoginRequired {
				return err
			}
			return errors.New("ACLs are not enforced yet")
		}))
	}
}

// run runs the tests of a JavaScript file.
func (c *cluster) run(script string) {
	chromium, err := exec.LookPath(cmp.Or(os.Getenv("CHRONIK_CHROMIUM"), "chromium"))
	if err != nil {
		c.t.Fatalf("%v: run integration/setup.sh, or name a browser in CHRONIK_CHROMIUM", err)
	}
	modules, err := filepath.Abs("../../.cache/integration/console/node_modules")
	must(c.t, err)
	var nodes []map[string]any
	for _, n := range c.Nodes() {
		socket := filepath.Join(n.DataDir, "admin.sock")
		nodes = append(nodes, map[string]any{"http": n.HTTP, "socket": socket, "pid": n.Process().PID()})
	}
	described, err := json.Marshal(nodes)
	must(c.t, err)
	ctx, cancel := context.WithTimeout(c.t.Context(), 10*time.Minute)
	defer cancel()
	node := exec.CommandContext(ctx, "node", "--test-reporter=spec", script)
	node.Cancel, node.WaitDelay = func() error { return node.Process.Signal(syscall.SIGINT) }, 10*time.Second // it ends Chromium
	node.Env = append(os.Environ(), "NODE_PATH="+modules, "CHRONIK_NODES="+string(described),
		"CHRONIK_BIN="+c.binary, "CHRONIK_CHROMIUM="+chromium, "TZ=UTC")
	node.Stdout, node.Stderr = c.t.Output(), c.t.Output()
	must(c.t, node.Run())
}

func TestInBrowser(t *testing.T) {
	c := start(t)
	c.enforce()
	c.run("console.test.js")
}

func TestSnapshotsInBrowser(t *testing.T) {
	c := startNodes(t, 1)
	c.enforce()
	c.run("snapshot.test.js")
}

func TestTextLogsInBrowser(t *testing.T) {
	c := start(t)
	c.enforce()
	c.run("text.test.js")
}

func TestFailoverInBrowser(t *testing.T) {
	c := start(t)
	c.enforce()
	c.run("failover.test.js")
}

func TestActionsInBrowser(t *testing.T) {
	c := start(t)
	c.enforce()
	c.run("actions.test.js")
}

func TestMirrorInBrowser(t *testing.T) {
	sources := t.TempDir()
	c := start(t, "--mirror-sources", sources)
	c.enforce()
	other, err := fleet.New(fleet.Options{Binary: c.binary, Dir: t.TempDir(), Nodes: 1, Direct: true})
	must(t, err)
	t.Cleanup(func() { must(t, other.Close()) })
	must(t, other.Start(c.patience()))
	source := other.Node(1)
	must(t, os.WriteFile(filepath.Join(sources, "old.yaml"), []byte("bootstrap-server: "+source.Kafka), 0o600))
	client, err := kgo.NewClient(kgo.SeedBrokers(source.Kafka), kgo.DefaultProduceTopic("events"))
	must(t, err)
	defer client.Close()
	c.create(client, 1, nil, "events")
	must(t, client.ProduceSync(c.patience(), kgo.StringRecord("one"), kgo.StringRecord("two")).FirstErr())
	t.Setenv("CHRONIK_SOURCE", fmt.Sprintf(`{"kafka": %q, "pid": %d}`, source.Kafka, source.Process().PID()))
	c.run("mirror.test.js")
}

func TestAlertsInBrowser(t *testing.T) {
	receiver, targets := new(webhook.Receiver), t.TempDir()
	receiver.Fail("broken", http.StatusInternalServerError)
	mux := http.NewServeMux()
	mux.Handle("POST /", receiver)
	mux.HandleFunc("GET /", func(w http.ResponseWriter, _ *http.Request) {
		_ = json.NewEncoder(w).Encode(receiver.Accepted("oncall"))
	})
	server := httptest.NewServer(mux)
	defer server.Close()
	for _, name := range []string{"oncall", "broken"} {
		must(t, os.WriteFile(filepath.Join(targets, name+".yaml"), []byte("url: "+server.URL+"/"+name), 0o600))
	}
	c := start(t, "--notify-targets", targets)
	c.enforce()
	t.Setenv("CHRONIK_RECEIVER", server.URL)
	c.run("alerts.test.js")
}

func TestShareGroupsInBrowser(t *testing.T) {
	c := start(t)
	c.enforce()
	root := []kgo.Opt{kgo.SeedBrokers(c.Bootstrap()...), kgo.SASL(scram.Auth{User: "root", Pass: password}.AsSha256Mechanism())}
	client, err := kgo.NewClient(append(root, kgo.DefaultProduceTopic("jobs"))...)
	must(t, err)
	defer client.Close()
	c.create(client, 1, nil, "jobs")
	must(t, client.ProduceSync(c.patience(), kgo.StringRecord("a"), kgo.StringRecord("b"), kgo.StringRecord("c")).FirstErr())
	worker, err := kgo.NewClient(append(root, kgo.ShareGroup("workers"), kgo.ConsumeTopics("jobs"))...)
	must(t, err)
	defer worker.Close()
	failThreeJobs(c, client, root)
	c.run("share.test.js")
}

// failThreeJobs has the share group "resizers" reject three jobs, whose dead letters go to dlq.shared without a copy.
func failThreeJobs(c *cluster, client *kgo.Client, root []kgo.Opt) {
	c.create(client, 1, nil, "images")
	c.create(client, 1, map[string]*string{"errors.deadletterqueue.group.enable": new("true"), "search.enable": new("true")}, "dlq.shared")
	socket := filepath.Join(c.Node(1).DataDir, "admin.sock")
	must(c.t, exec.CommandContext(c.patience(), c.binary, "group", "alter", "resizers", "-b", socket,
		"--set", "errors.deadletterqueue.topic.name=dlq.shared", "--set", "share.auto.offset.reset=earliest").Run())
	for range 3 {
		must(c.t, client.ProduceSync(c.patience(), &kgo.Record{Topic: "images", Value: []byte("broken.png")}).FirstErr())
	}
	worker, err := kgo.NewClient(append(root, kgo.ShareGroup("resizers"), kgo.ConsumeTopics("images"))...)
	must(c.t, err)
	defer worker.Close()
	for ctx, rejected := c.patience(), 0; rejected < 3; must(c.t, ctx.Err()) {
		worker.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			r.Ack(kgo.AckReject)
			rejected++
		})
	}
	must(c.t, worker.FlushAcks(c.patience()))
}

func TestPictures(t *testing.T) {
	if os.Getenv("CHRONIK_PICTURES") == "" {
		t.Skip("set CHRONIK_PICTURES to a directory")
	}
	c := start(t)
	c.enforce()
	c.run("pictures.js")
}

// startTimed returns a cluster for a measurement, and a client of it.
func startTimed(t *testing.T) (*cluster, *kgo.Client) {
	testutil.SkipUnlessFull(t, "test-full")
	c := start(t)
	client, err := kgo.NewClient(kgo.SeedBrokers(c.Bootstrap()...))
	must(t, err)
	t.Cleanup(client.Close)
	return c, client
}

func (c *cluster) create(client *kgo.Client, partitions int32, configs map[string]*string, names ...string) {
	created, err := kadm.NewClient(client).CreateTopics(c.patience(), partitions, 1, configs, names...)
	must(c.t, errors.Join(err, created.Error()))
}

func TestTimingsOfSearch(t *testing.T) {
	c, client := startTimed(t)
	c.create(client, 3, map[string]*string{"search.enable": new("true")}, "logs")
	produceLogs(t, client, 1_000_000)
	c.run("timings-search.js")
}

func TestTimingsOfTopics(t *testing.T) {
	c, client := startTimed(t)
	var names []string
	for n := range 10_000 {
		names = append(names, fmt.Sprintf("team-%d.events-%d", n%97, n))
		if len(names) == 500 {
			c.create(client, 1, nil, names...)
			names = nil
		}
	}
	syscall.Sync() // or the measurement competes with the writeback of 10,000 directories
	c.run("timings-topics.js")
}

func produceLogs(t *testing.T, client *kgo.Client, records int) {
	chance, failed := rand.New(rand.NewPCG(1, 1)), kgo.AbortingFirstErrPromise(client)
	oneOf := func(words ...string) string { return words[chance.IntN(len(words))] }
	first := time.Now().Add(-time.Duration(records) * 10 * time.Millisecond)
	for n := range records {
		value := fmt.Appendf(nil, `{"level":%q,"service":%q,"msg":"%s %s","user":"user%d","ms":%d}`,
			oneOf("info", "info", "info", "info", "warn", "error"), oneOf("billing", "checkout", "mail", "shipping"),
			oneOf("payment", "order", "parcel", "receipt"), oneOf("accepted", "timeout", "rejected", "delayed", "sent"),
			chance.IntN(50_000), chance.IntN(5000))
		client.Produce(t.Context(), &kgo.Record{
			Topic: "logs", Key: fmt.Append(nil, "order-", n/4), Value: value,
			Timestamp: first.Add(time.Duration(n) * 10 * time.Millisecond),
		}, failed.Promise())
	}
	must(t, failed.Err())
}
