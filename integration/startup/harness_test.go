package startup

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/integration/fleet"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

var (
	must   = testutil.Must
	binary string
)

const patience = time.Minute

func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "startup")
	if err == nil {
		binary, err = fleet.Build(context.Background(), "../..", dir)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	code := m.Run()
	_ = os.RemoveAll(dir)
	os.Exit(code)
}

// machine is a set of addresses.
type machine struct{ kafka, peer, gossip, http string }

func newMachine(t *testing.T) (m machine) {
	for _, address := range []*string{&m.kafka, &m.peer, &m.gossip, &m.http} {
		var err error
		*address, err = fleet.FreeAddress("127.0.0.1")
		must(t, err)
	}
	return m
}

type node struct {
	*fleet.Process
	machine
	t     *testing.T
	dir   string
	flags []string // of every start
}

func newNode(t *testing.T, id int, flags ...string) *node {
	return &node{t: t, machine: newMachine(t), dir: t.TempDir(), flags: append([]string{fmt.Sprint("--node-id=", id)}, flags...)}
}

// newCluster starts three nodes that all have --join.
func newCluster(t *testing.T, flags ...string) []*node {
	nodes := []*node{newNode(t, 1), newNode(t, 2), newNode(t, 3)}
	for _, n := range nodes {
		n.flags = append(n.flags, "--bootstrap-expect=3", "--join="+nodes[0].gossip+","+nodes[1].gossip+","+nodes[2].gossip)
	}
	startAll(nodes, flags...)
	return nodes
}

func startAll(nodes []*node, flags ...string) {
	for _, n := range nodes {
		n.launch(flags...)
	}
	for _, n := range nodes {
		n.awaitReady()
	}
}

func (n *node) launch(flags ...string) *node {
	n.t.Helper()
	args := []string{"serve", "--data-dir", n.dir, "--kafka-listen", n.kafka, "--peer-listen", n.peer, "--gossip-listen", n.gossip, "--http-listen", n.http}
	p, err := fleet.Launch(exec.Command(binary, slices.Concat(args, n.flags, flags)...), filepath.Join(n.t.TempDir(), "log"))
	must(n.t, err)
	n.Process = p
	n.t.Cleanup(func() {
		must(n.t, p.Kill())
		if n.t.Failed() {
			n.t.Logf("%q:\n%s", n.flags, p.LogTail(15))
		}
	})
	return n
}

func (n *node) start(flags ...string) *node {
	n.t.Helper()
	n.launch(flags...).awaitReady()
	return n
}

func (n *node) awaitReady() {
	n.t.Helper()
	ctx, cancel := context.WithTimeout(n.t.Context(), patience)
	defer cancel()
	_, err := n.AwaitReady(ctx)
	must(n.t, err)
}

func (n *node) stop() *node {
	n.t.Helper()
	ctx, cancel := context.WithTimeout(n.t.Context(), patience)
	defer cancel()
	must(n.t, n.Terminate(ctx))
	return n
}

// loseDisk kills the node and gives it an empty directory.
func (n *node) loseDisk() *node {
	must(n.t, n.Kill())
	n.dir = n.t.TempDir()
	return n
}

func (n *node) awaitLog(text string) {
	n.t.Helper()
	testutil.Eventually(n.t, patience, "the node logs "+text, func() bool { return strings.Contains(n.LogTail(10_000), text) })
}

// awaitFailure waits until the node exits with an error that has these texts.
func (n *node) awaitFailure(texts ...string) {
	n.t.Helper()
	testutil.Eventually(n.t, patience, "the node exits with an error", func() bool { return n.Err() != nil })
	for _, text := range texts {
		if !strings.Contains(n.LogTail(3), text) {
			n.t.Fatalf("the error lacks %q", text)
		}
	}
}

// try runs a command as a client without credentials.
func (n *node) try(stdin string, args ...string) (string, error) {
	cmd := exec.CommandContext(n.t.Context(), binary, append([]string{"-b", n.kafka, "--timeout", "10s"}, args...)...)
	cmd.Stdin = strings.NewReader(stdin)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// admin runs a command over the local socket, which needs no credentials.
func (n *node) admin(stdin string, args ...string) string {
	n.t.Helper()
	out, err := n.try(stdin, append(args, "-b", filepath.Join(n.dir, "admin.sock"))...)
	if err != nil {
		n.t.Fatalf("%q: %v\n%s", args, err, out)
	}
	return out
}

// await repeats a command over the local socket until it succeeds and prints the text.
func (n *node) await(text string, args ...string) {
	n.t.Helper()
	var out string
	defer func() {
		if n.t.Failed() {
			n.t.Log(out)
		}
	}()
	testutil.Eventually(n.t, patience, fmt.Sprintf("%q prints %q", args, text), func() bool {
		var err error
		time.Sleep(200 * time.Millisecond) // each attempt is a process
		out, err = n.try("", append(args, "-b", filepath.Join(n.dir, "admin.sock"))...)
		return err == nil && strings.Contains(out, text)
	})
}

// isOpen reports whether clients without credentials are served. The Kafka port and the HTTP port must agree.
func (n *node) isOpen() bool {
	n.t.Helper()
	resp, err := http.Get("http://" + n.http + "/v1/topics")
	must(n.t, err)
	must(n.t, resp.Body.Close())
	out, err := n.try("", "topic", "list", "--timeout", "2s")
	if open := resp.StatusCode == http.StatusOK; open != (err == nil) {
		n.t.Fatalf("HTTP has status %d, and Kafka says %s", resp.StatusCode, out)
	}
	return err == nil
}
