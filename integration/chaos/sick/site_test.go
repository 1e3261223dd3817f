package sick

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/integration/fleet"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// insideVariable is set in the process that runs one scenario.
const insideVariable = "CHRONIK_OWN_NAMESPACES"

var binary string

func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "chronik-bin-")
	if err == nil {
		binary, err = fleet.Build(context.Background(), filepath.Join("..", "..", ".."), dir)
	}
	if err != nil {
		fmt.Println(err)
		os.Exit(1)
	}
	code := m.Run()
	_ = os.RemoveAll(dir) // the leftovers are in a temporary directory
	os.Exit(code)
}

// inNamespaces runs a scenario in a new process of the test binary. It prints the lines of the scenario that begin with a bar,
// which are the rows of a table.
func inNamespaces(t *testing.T, scenario func(t *testing.T)) {
	if os.Getenv(insideVariable) != "" {
		scenario(t)
		return
	}
	t.Parallel()
	var only []string
	for part := range strings.SplitSeq(t.Name(), "/") {
		only = append(only, "^"+regexp.QuoteMeta(part)+"$")
	}
	child := exec.Command(os.Args[0], "-test.run", strings.Join(only, "/"), "-test.timeout=0")
	child.Env = append(os.Environ(), insideVariable+"=1", "CHRONIK_BIN="+binary)
	child.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWNS}
	out, err := child.CombinedOutput()
	rows := regexp.MustCompile(`(?m)^\|.*\n`).FindAll(out, -1)
	fmt.Printf("%s", slices.Concat(rows...))
	if err != nil || len(rows) == 0 {
		t.Fatalf("%v\n%s", err, out)
	}
}

// site is a cluster in which each node leads one topic and coordinates one group.
type site struct {
	*fleet.Fleet
	t        *testing.T
	dir      string
	victim   *fleet.Node
	isolates bool             // see fault
	images   []string         // the mount points
	devices  map[int32]string // for each node with an image, the file system that holds it
}

// layout describes a site.
type layout struct {
	nodes      int
	controller int32
	images     []int32 // the nodes whose data directories can be frozen
	proxy      bool    // the nodes talk through fleet.Links
}

const victimID = 2

func topicOf(id int32) string { return fmt.Sprint("led-by-", id) }

func newSite(t *testing.T, l layout) *site {
	dir, err := os.MkdirTemp("", "chronik-sick-")
	testutil.Must(t, err)
	s := &site{t: t, dir: dir, devices: map[int32]string{}}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("the logs of the nodes are in %s", dir)
		} else {
			testutil.Must(t, os.RemoveAll(dir))
		}
	})
	s.run("ip", "link", "set", "lo", "up", "mtu", "1500")
	s.Fleet, err = fleet.New(fleet.Options{Binary: binary, Dir: dir, Nodes: l.nodes, Direct: !l.proxy})
	testutil.Must(t, err)
	for _, n := range s.Nodes() {
		testutil.Must(t, n.Readdress(fmt.Sprint("127.0.1.", n.ID))) // clients connect from 127.0.0.1
		if slices.Contains(l.images, n.ID) {
			s.devices[n.ID] = s.mountImage(filepath.Join(s.mountMemory(filepath.Join(dir, fmt.Sprint("memory-", n.ID))), "device"), "5G")
			n.DataDir = s.mountImage(filepath.Join(s.devices[n.ID], "disk"), "4G") + "/data"
		}
	}
	t.Cleanup(func() { testutil.Must(t, s.Close()) })
	s.victim = s.Node(victimID)
	testutil.Must(t, s.Start(t.Context()))
	s.awaitHealthy()
	s.createTopics()
	s.await("the controller", func() error {
		id, _, err := s.Controller(t.Context())
		if err != nil || id == l.controller {
			return err
		}
		_, err = s.cli(s.Node(id), "cluster", "transfer-leadership", "--to", fmt.Sprint(l.controller))
		return fmt.Errorf("node %d was the controller: %w", id, err)
	})
	s.awaitHealthy()
	return s
}

// createTopics gives each topic replicas on its leader and the next two nodes.
func (s *site) createTopics() {
	req := kmsg.NewPtrCreateTopicsRequest()
	size := int32(len(s.Nodes()))
	for _, n := range s.Nodes() {
		req.Topics = append(req.Topics, kmsg.CreateTopicsRequestTopic{
			Topic: topicOf(n.ID), NumPartitions: -1, ReplicationFactor: -1,
			ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{n.ID, n.ID%size + 1, (n.ID+1)%size + 1}}},
			Configs:           []kmsg.CreateTopicsRequestTopicConfig{{Name: "search.enable", Value: new("true")}},
		})
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(s.Bootstrap()...))
	testutil.Must(s.t, err)
	defer client.Close()
	resp, err := req.RequestWith(s.t.Context(), client)
	testutil.Must(s.t, err)
	for _, topic := range resp.Topics {
		testutil.Must(s.t, kerr.ErrorForCode(topic.ErrorCode))
	}
}

// isIsolated reports whether a node's clients count as served if it tells them to try another, or that a result is incomplete.
func (s *site) isIsolated(n *fleet.Node) bool { return s.isolates && n == s.victim }

func (s *site) run(command ...string) {
	s.t.Helper()
	if out, err := exec.Command(command[0], command[1:]...).CombinedOutput(); err != nil {
		s.t.Errorf("%v: %v\n%s", command, err, out)
	}
}

// sync writes a small file durably on the file system of a node's data directory.
func (s *site) sync(n *fleet.Node) {
	f, err := os.OpenFile(n.DataDir+".probe", os.O_CREATE|os.O_WRONLY|os.O_APPEND|os.O_SYNC, 0o600)
	if err == nil {
		_, err = f.WriteString(".")
		err = errors.Join(err, f.Close())
	}
	if err != nil {
		s.t.Error(err)
	}
}

// mountMemory mounts a tmpfs at path, and returns that. On a busy disk, a sync would need several of the pauses between two freezes,
// and so take longer than the fault says.
func (s *site) mountMemory(path string) string {
	testutil.Must(s.t, os.Mkdir(path, 0o755))
	s.run("mount", "-t", "tmpfs", "tmpfs", path)
	s.t.Cleanup(func() { testutil.Must(s.t, fleet.Unmount(path)) })
	return path
}

// mountImage mounts a new file system at path, and returns that.
func (s *site) mountImage(path, size string) string {
	s.run("truncate", "-s", size, path+".img")
	s.run("mkfs.ext4", "-q", "-E", "lazy_itable_init=1,lazy_journal_init=1", path+".img")
	testutil.Must(s.t, os.Mkdir(path, 0o755))
	s.run("mount", "-o", "loop,noinit_itable", path+".img", path)
	if s.t.Failed() {
		s.t.FailNow()
	}
	s.images = append(s.images, path)
	s.t.Cleanup(func() { testutil.Must(s.t, fleet.Unmount(path)) })
	return path
}

func (s *site) await(what string, cond func() error) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), 2*time.Minute)
	defer cancel()
	if err := fleet.Eventually(ctx, cond); err != nil {
		s.t.Fatalf("waiting for %s: %v", what, err)
	}
}

func (s *site) awaitHealthy() {
	s.t.Helper()
	s.await("a healthy cluster", func() error {
		err := s.Node(1).Check(s.t.Context())
		if err != nil {
			time.Sleep(250 * time.Millisecond) // each check starts a process
		}
		return err
	})
}

func (s *site) cli(n *fleet.Node, args ...string) ([]byte, error) {
	command := exec.Command(binary, append(args, "--bootstrap-server", n.Kafka, "--http", "http://"+n.HTTP, "--timeout", "10s")...)
	var said strings.Builder
	command.Stderr = &said
	out, err := command.Output()
	if err != nil {
		err = fmt.Errorf("%v: %w: %s", args, err, said.String())
	}
	return out, err
}

// problem is an entry of `chronik status --json`.
type problem struct {
	Kind, Severity, Summary string
	Nodes                   []int32
}

// errorsAt returns the problems that fail `chronik status --check` at a node.
func (s *site) errorsAt(n *fleet.Node) ([]problem, error) {
	out, failure := s.cli(n, "status", "--json")
	var status struct{ Problems []problem }
	if json.Unmarshal(out, &status) != nil {
		return nil, failure
	}
	return slices.DeleteFunc(status.Problems, func(p problem) bool { return p.Severity != "error" }), nil
}

// moves counts what the cluster has changed so far.
type moves struct {
	leaders  int32         // new leaders of the topics
	shrinks  int           // of an ISR by its leader
	fencings map[int32]int // by node
}

func (s *site) moves() moves {
	m := moves{fencings: map[int32]int{}}
	fenced := regexp.MustCompile(`controller changed a broker" broker=(\d+) change=(FenceBroker|BeginShutdown)`)
	shrunk := regexp.MustCompile(`in-sync replicas changed".* isr="?\[\d+( \d+)?\]`)
	for _, n := range s.Nodes() {
		partitions, err := s.Topic(s.t.Context(), topicOf(n.ID))
		testutil.Must(s.t, err)
		m.leaders += partitions[0].LeaderEpoch
		log, err := os.ReadFile(n.Process().Log())
		testutil.Must(s.t, err)
		m.shrinks += len(shrunk.FindAll(log, -1))
		for _, match := range fenced.FindAllSubmatch(log, -1) {
			m.fencings[int32(match[1][0]-'0')]++
		}
	}
	return m
}
