package integration

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/integration/fleet"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// TestExactlyOnceStreams has Kafka Streams count the words of the license. Every count of every word must be there once:
// 1, 2, 3, …
func TestExactlyOnceStreams(t *testing.T) {
	p, state := startPipeline(t), t.TempDir()
	p.create(3, "lines", "counts")
	var want []string
	counts := map[string]int{}
	for _, word := range strings.Fields(strings.Join(p.lines, " ")) {
		counts[word]++
		want = append(want, fmt.Sprint(word, " ", counts[word]))
	}
	writer, left := franzClient(t, p.addr, kgo.DefaultProduceTopic("lines"), kgo.RecordPartitioner(kgo.RoundRobinPartitioner())), p.lines
	write := func(n int) {
		for _, line := range left[:n] {
			must(t, writer.ProduceSync(p.ctx, kgo.StringRecord(line)).FirstErr())
		}
		left = left[n:]
	}
	for life := range 2 {
		app := p.launch("WordCount", p.bootstrap, state)
		write(40)
		p.await("counts", len(strings.Fields(strings.Join(p.lines[:len(p.lines)-len(left)], " "))))
		p.killInTransaction(app, "counts", func() { write(min(10, len(left))) })
		if life == 0 {
			p.restartCoordinator()
		}
	}
	p.launch("WordCount", p.bootstrap, state)
	write(len(left))
	slices.Sort(want)
	sameValues(t, "counts", slices.Sorted(slices.Values(p.outcome("counts", len(want)))), want)
}

// TestExactlyOnceConnect has a worker of Kafka Connect read the license into a topic.
func TestExactlyOnceConnect(t *testing.T) {
	p := startPipeline(t)
	p.create(1, "lines")
	rest, err := fleet.FreeAddress("127.0.0.1")
	must(t, err)
	config := filepath.Join(t.TempDir(), "worker.properties")
	must(t, os.WriteFile(config, fmt.Appendf(nil, connectWorker, p.bootstrap, rest), 0o666))
	const main = "org.apache.kafka.connect.cli.ConnectDistributed"
	worker := p.launch(main, config)
	must(t, fleet.Eventually(p.ctx, func() error {
		return putJSON(p.ctx, "http://"+rest+"/connectors/licence/config", fmt.Sprintf(`{"connector.class": "LineSource", "file": %q,
			"exactly.once.support": "required", "transaction.boundary": "interval", "transaction.boundary.interval.ms": "1000"}`, p.file))
	}))
	for life, lines := range []int{20, 100} {
		p.await("lines", lines)
		p.killInTransaction(worker, "lines", func() {})
		if life == 0 {
			p.restartCoordinator()
		}
		worker = p.launch(main, config)
	}
	sameValues(t, "lines", p.outcome("lines", len(p.lines)), p.lines)
}

const connectWorker = `bootstrap.servers=%s
listeners=http://%s
group.id=connect
exactly.once.source.support=enabled
config.storage.topic=connect-configs
offset.storage.topic=connect-offsets
status.storage.topic=connect-status
key.converter=org.apache.kafka.connect.storage.StringConverter
value.converter=org.apache.kafka.connect.storage.StringConverter
session.timeout.ms=6000
heartbeat.interval.ms=1000
scheduled.rebalance.max.delay.ms=0
`

func putJSON(ctx context.Context, url, body string) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodPut, url, strings.NewReader(body))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	said, err := io.ReadAll(io.LimitReader(resp.Body, 1<<16))
	if resp.StatusCode >= http.StatusMultipleChoices {
		return fmt.Errorf("%s: %s", resp.Status, said)
	}
	return err
}

// pipeline is three nodes and a text for a Java program that is killed while it works.
type pipeline struct {
	*witness
	nodes     *fleet.Fleet
	bootstrap string
	file      string
	lines     []string // of the file
}

func startPipeline(t *testing.T) *pipeline {
	testutil.SkipUnlessFull(t, "test-full")
	f, file := startCluster(t, "default.replication.factor=3", "min.insync.replicas=2"), filepath.Join(repoRoot, "LICENSE")
	text, err := os.ReadFile(file)
	must(t, err)
	return &pipeline{
		witness: newWitness(t, f.Bootstrap()[0], 5*time.Minute), nodes: f, bootstrap: strings.Join(f.Bootstrap(), ","),
		file: file, lines: strings.Split(strings.TrimSuffix(string(text), "\n"), "\n"),
	}
}

func (p *pipeline) launch(mainAndArgs ...string) *fleet.Process {
	cp, err := classpath()
	must(p.t, err)
	cmd := exec.Command("java", append(javaFlags(cp+":"+jar(p.t, "kafka-streams-*")), mainAndArgs...)...)
	process, err := fleet.Launch(cmd, filepath.Join(p.t.TempDir(), "java.log"))
	must(p.t, err)
	p.t.Cleanup(func() {
		must(p.t, ignoreGone(process.Signal(syscall.SIGKILL)))
		<-process.Done()
		if errors := process.LogTail(logTailLines); errors != "" {
			p.t.Log(errors)
		}
	})
	return process
}

// await returns when a topic has n committed records.
func (p *pipeline) await(topic string, n int) {
	p.t.Helper()
	takeValues(p.ctx, p.t, franzClient(p.t, p.addr, kgo.ConsumeTopics(topic), readCommitted), n)
}

// killInTransaction kills a process while it has uncommitted records in a topic. It pauses the process first, to make
// sure that no commit is in flight. feed gives it work before each attempt.
func (p *pipeline) killInTransaction(process *fleet.Process, topic string, feed func()) {
	open := func() bool {
		_, unstable, err := p.ends(topic)
		return err == nil && unstable > 0
	}
	for p.ctx.Err() == nil {
		feed()
		if !eventually(p.ctx, 5*time.Second, open) {
			continue
		}
		must(p.t, process.Signal(syscall.SIGSTOP))
		if !eventually(p.ctx, time.Second, func() bool { return !open() }) {
			must(p.t, process.Kill())
			return
		}
		must(p.t, process.Signal(syscall.SIGCONT))
	}
	p.t.Fatalf("no transaction was open in %s", topic)
}

// restartCoordinator kills the node that coordinates the open transaction.
func (p *pipeline) restartCoordinator() {
	open, err := p.adm.ListTransactions(p.ctx, nil, []string{"Ongoing"})
	if err != nil || len(open) != 1 {
		p.t.Fatalf("open transactions: %v, %v", open, err)
	}
	n := p.nodes.Node(open.Sorted()[0].Coordinator)
	must(p.t, n.Kill())
	must(p.t, n.Start(p.ctx))
}

// outcome returns all committed records of a topic, once there are at least n. The kills must have left aborted records
// too.
func (p *pipeline) outcome(topic string, n int) []string {
	p.await(topic, n)
	committed := p.values(topic, readCommitted)
	aborted := len(p.values(topic, readUncommitted)) - len(committed)
	p.t.Logf("%d records are committed, %d aborted", len(committed), aborted)
	if aborted < 2 {
		p.t.Error("each kill should have left an aborted record")
	}
	return committed
}
