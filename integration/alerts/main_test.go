// Package alerts tests notifications on real nodes: through crashes and a restore, and beside a real Alertmanager.
package alerts

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/integration/fleet"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
	"github.com/chronik-stream/chronik/internal/testkit/webhook"
)

// binary is the broker under test.
var binary string

func TestMain(m *testing.M) { os.Exit(run(m)) }

func run(m *testing.M) int {
	dir, err := os.MkdirTemp("", "chronik-bin-")
	if err == nil {
		defer os.RemoveAll(dir)
		binary, err = fleet.Build(context.Background(), filepath.Join("..", ".."), dir)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return m.Run()
}

// site is a cluster, and a receiver on loopback with a target for each of its paths.
type site struct {
	*fleet.Fleet
	*webhook.Receiver
	t            *testing.T
	targets, url string
}

func newSite(t *testing.T, targets ...string) *site {
	s := &site{Receiver: new(webhook.Receiver), t: t, targets: t.TempDir()}
	server := httptest.NewServer(s.Receiver)
	t.Cleanup(server.Close)
	s.url = server.URL
	for _, name := range targets {
		testutil.Must(t, os.WriteFile(filepath.Join(s.targets, name+".yaml"), []byte("url: "+s.url+"/"+name), 0o600))
	}
	return s
}

// start forms a new cluster.
func (s *site) start(nodes int, flags ...string) {
	f, err := fleet.New(fleet.Options{Binary: binary, Dir: s.t.TempDir(), Nodes: nodes, Direct: true, Flags: append(flags, "--notify-targets", s.targets)})
	testutil.Must(s.t, err)
	s.t.Cleanup(func() {
		for _, n := range f.Nodes() {
			if s.t.Failed() {
				s.t.Logf("node %d:\n%s", n.ID, n.LogTail(15))
			}
		}
		testutil.Must(s.t, f.Close())
	})
	s.Fleet = f
	testutil.Must(s.t, f.Start(s.bounded()))
}

func (s *site) bounded() context.Context {
	ctx, cancel := context.WithTimeout(s.t.Context(), 150*time.Second)
	s.t.Cleanup(cancel)
	return ctx
}

func (s *site) up() *fleet.Node {
	for _, n := range s.Nodes() {
		if n.Running() {
			return n
		}
	}
	s.t.Fatal("no node is up")
	return nil
}

func (s *site) try(line string) (string, error) {
	cmd := exec.CommandContext(s.bounded(), binary, strings.Fields(line)...)
	cmd.Env = append(os.Environ(), "CHRONIK_BOOTSTRAP_SERVER="+s.up().Kafka, "CHRONIK_HTTP=http://"+s.up().HTTP)
	out, err := cmd.CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("chronik %s: %w: %s", line, err, out)
	}
	return string(out), nil
}

// chronik runs a command, and checks that it prints some texts.
func (s *site) chronik(line string, parts ...string) {
	s.t.Helper()
	out, err := s.try(line)
	testutil.Must(s.t, err)
	for _, part := range parts {
		if !strings.Contains(out, part) {
			s.t.Errorf("chronik %s does not print %q:\n%s", line, part, out)
		}
	}
}

func (s *site) eventually(cond func() error) {
	s.t.Helper()
	testutil.Must(s.t, fleet.Eventually(s.bounded(), cond))
}

func (s *site) send(method, url, body string) {
	s.t.Helper()
	request, err := http.NewRequestWithContext(s.t.Context(), method, url, strings.NewReader(body))
	testutil.Must(s.t, err)
	request.Header.Set("Content-Type", "application/json")
	response, err := http.DefaultClient.Do(request)
	testutil.Must(s.t, err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode/100 != 2 {
		s.t.Fatalf("%s: %s, %v: %.500s", url, response.Status, err, text)
	}
}

// log writes an error of some age to the topic logs.
func (s *site) log(service string, age time.Duration) {
	s.t.Helper()
	s.send(http.MethodPost, "http://"+s.up().HTTP+"/logs/_doc", fmt.Sprintf(`{"@timestamp":%d,"level":"error","service":%q,"message":"timeout"}`, time.Now().Add(-age).UnixMilli(), service))
}

// gets waits until a target has accepted n messages with some labels.
func (s *site) gets(n int, target string, labels ...string) []webhook.Message {
	s.t.Helper()
	s.eventually(func() error {
		if got := s.Accepted(target, labels...); len(got) < n {
			return fmt.Errorf("%s has %d messages with %v, want %d", target, len(got), labels, n)
		}
		return nil
	})
	return s.Accepted(target, labels...)
}
