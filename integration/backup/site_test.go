package backup

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/integration/fleet"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

var binary string

func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "chronik-bin-")
	if err == nil {
		binary, err = fleet.Build(context.Background(), root, dir)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	defer os.RemoveAll(dir)
	m.Run()
}

// site is a cluster and the shell of its operator.
type site struct {
	*fleet.Fleet
	t     *testing.T
	store string
}

// newSite starts nothing.
func newSite(t *testing.T, store string, nodes int, flags ...string) *site {
	return newSiteIn(t, store, nodes, nil, flags...)
}

func newSiteIn(t *testing.T, store string, nodes int, dataDir func(int32) string, flags ...string) *site {
	f, err := fleet.New(fleet.Options{
		Binary: binary, Dir: t.TempDir(), Nodes: nodes, Direct: true, Flags: flags, DataDir: dataDir,
		Settings: []string{"group.initial.rebalance.delay.ms=0", "log.cleaner.backoff.ms=100"},
	})
	testutil.Must(t, err)
	t.Cleanup(func() {
		for _, n := range f.Nodes() {
			if t.Failed() && n.Lives() > 0 {
				t.Log(n.LogTail(15))
			}
		}
		testutil.Must(t, f.Close())
	})
	return &site{f, t, store}
}

func (s *site) bounded() context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	s.t.Cleanup(cancel)
	return ctx
}

func (s *site) try(line string) (string, error) {
	cmd := exec.CommandContext(s.bounded(), "bash", "-euo", "pipefail", "-c", line)
	cmd.Env = append(os.Environ(), "STORE="+s.store, "PATH="+filepath.Dir(binary)+":"+os.Getenv("PATH"),
		"CHRONIK_BOOTSTRAP_SERVER="+s.Node(1).Kafka, "CHRONIK_HTTP=http://"+s.Node(1).HTTP)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// run starts all nodes for a line with `chronik serve`, and waits for `chronik status --check` to pass.
func (s *site) run(lines ...string) (printed string) {
	s.t.Helper()
	for _, line := range lines {
		var out string
		var err error
		switch flags, serves := strings.CutPrefix(line, "chronik serve "); {
		case serves:
			flags, _, _ = strings.Cut(strings.ReplaceAll(flags, `"$STORE"`, s.store), " # ")
			for _, n := range s.Nodes() {
				n.AddFlags(strings.Fields(flags)...)
			}
			err = s.Start(s.bounded())
		case line == "chronik status --check":
			err = fleet.Eventually(s.bounded(), func() (err error) { out, err = s.try(line); return err })
		default:
			out, err = s.try(line)
		}
		printed += out
		if err != nil {
			s.t.Fatalf("%s: %v\n%s", line, err, out)
		}
	}
	return printed
}

func (s *site) client(opts ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(opts, kgo.SeedBrokers(s.Bootstrap()...), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerLinger(0), kgo.MetadataMinAge(100*time.Millisecond), kgo.FetchMaxWait(100*time.Millisecond))...)
	testutil.Must(s.t, err)
	s.t.Cleanup(client.Close)
	return client
}

// manual returns the commands in a section of docs/operate/backup.md.
func manual(t *testing.T, heading string) []string {
	return commandsOf(t, "operate/backup.md", heading)
}

func commandsOf(t *testing.T, page, heading string) (lines []string) {
	text, err := os.ReadFile(filepath.Join(root, "docs", page))
	testutil.Must(t, err)
	_, section, _ := strings.Cut(string(text), "\n## "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	for _, block := range regexp.MustCompile("(?s)```sh\n(.*?)\n```").FindAllStringSubmatch(section, -1) {
		lines = append(lines, strings.Split(block[1], "\n")...)
	}
	if len(lines) == 0 {
		t.Fatalf("the section %q has no commands", heading)
	}
	return lines
}
