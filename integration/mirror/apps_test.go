package mirror

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// program returns the command of a client in integration/clients.
type program func(ctx context.Context, args ...string) *exec.Cmd

func java(classAndArgs ...string) program {
	return func(ctx context.Context, args ...string) *exec.Cmd {
		classpath := fmt.Sprintf("%[1]s/jars/*:%[1]s/classes.jar:%[1]s/other-jars/kafka-streams-4.4.0.jar", cacheDir)
		return exec.CommandContext(ctx, "java", slices.Concat(jvmFlags, []string{"-Dorg.slf4j.simpleLogger.defaultLogLevel=error", "-cp", classpath}, classAndArgs, args)...)
	}
}

func python(script string) program {
	return func(ctx context.Context, args ...string) *exec.Cmd {
		path := filepath.Join(repoRoot, "integration", "clients", "python", script)
		return exec.CommandContext(ctx, filepath.Join(cacheDir, "venv", "bin", "python"), append([]string{path}, args...)...)
	}
}

// launch starts a client with pipes. Its errors go to the test's output.
func (l *lab) launch(cmd *exec.Cmd) (io.WriteCloser, *bufio.Scanner) {
	in, inError := cmd.StdinPipe()
	out, outError := cmd.StdoutPipe()
	cmd.Stderr = l.Output()
	l.must(errors.Join(inError, outError, cmd.Start()))
	l.Cleanup(func() { _ = cmd.Wait() }) // the end of l.ctx kills it
	return in, bufio.NewScanner(out)
}

// background runs work until stop is called or the test ends.
func (l *lab) background(work func(stopping context.Context)) (stop func()) {
	stopping, cancel := context.WithCancel(l.ctx)
	var running sync.WaitGroup
	running.Go(func() { work(stopping) })
	stop = func() {
		cancel()
		running.Wait()
	}
	l.Cleanup(stop)
	return stop
}

// journal is a list that goroutines share.
type journal struct {
	mu      sync.Mutex
	entries []string
}

func (j *journal) add(entries ...string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.entries = append(j.entries, entries...)
}

func (j *journal) sorted() []string {
	j.mu.Lock()
	defer j.mu.Unlock()
	return slices.Sorted(slices.Values(j.entries))
}

// awaitMore waits until a journal has grown by some transactions.
func (l *lab) awaitMore(j *journal) {
	l.Helper()
	want := len(j.sorted()) + 20*copies
	l.eventually(func() error { return differs("entries", want, min(want, len(j.sorted()))) })
}

// copies is how many records a transaction has, and how many partitions its topic needs.
const copies = 3

// producer connects to a cluster, and returns a function that writes one transaction to the test's topic.
type producer func(l *lab, c *cluster, id string) (transact func(value string, commit bool) error)

func franzProducer(l *lab, c *cluster, id string) func(string, bool) error {
	var client *kgo.Client
	return func(value string, commit bool) error {
		if client == nil {
			client = l.client(c, kgo.TransactionalID(id))
		}
		var batch []*kgo.Record
		for p := range int32(copies) {
			batch = append(batch, &kgo.Record{Partition: p, Value: []byte(value)})
		}
		err := client.BeginTransaction()
		if err == nil {
			err = client.ProduceSync(l.ctx, batch...).FirstErr()
		}
		if err == nil {
			err = client.EndTransaction(l.ctx, kgo.TransactionEndTry(commit))
		}
		if err != nil {
			client.Close()
			client = nil
		}
		return err
	}
}

// transactor is a producer that takes its commands from stdin.
func transactor(p program) producer {
	return func(l *lab, c *cluster, id string) func(string, bool) error {
		in, out := l.launch(p(l.ctx, c.addresses[0], id))
		ask := func(command string) error {
			fmt.Fprintln(in, command)
			if !out.Scan() || !strings.HasPrefix(out.Text(), "ok") {
				return fmt.Errorf("%.20s: %q", command, out.Text())
			}
			return nil
		}
		l.must(ask("init p"))
		return func(value string, commit bool) error {
			return errors.Join(ask("write p "+value+strings.Repeat(" "+l.name, copies)), ask(map[bool]string{true: "commit p", false: "abort p"}[commit]))
		}
	}
}

// load writes transactions, aborts every fourth, and adds the values of the others to a journal.
func (l *lab) load(transact func(string, bool) error, prefix string, written *journal, failed func(...any)) (stop func()) {
	return l.background(func(stopping context.Context) {
		for n := 0; stopping.Err() == nil; n++ {
			value, commit := fmt.Sprintf("%s-%d-%01000d", prefix, n, 0), n%4 != 3
			if err := transact(value, commit); err != nil && l.ctx.Err() == nil {
				failed(err)
			} else if commit {
				written.add(slices.Repeat([]string{value}, copies)...)
			}
			time.Sleep(30 * time.Millisecond)
		}
	})
}

// consumer reads the test's topic, and adds "PARTITION OFFSET" of each record to a journal.
type consumer func(l *lab, c *cluster, read *journal) (stop func())

// groupMember is a consumer that commits its offsets and leaves when it gets a line on stdin.
func groupMember(p program, protocol string) consumer {
	return func(l *lab, c *cluster, read *journal) func() {
		in, out := l.launch(p(l.ctx, c.addresses[0], l.name, protocol))
		wait := l.background(func(context.Context) {
			for out.Scan() {
				if position, ok := strings.CutPrefix(out.Text(), "read "); ok {
					read.add(position)
				}
			}
		})
		return func() {
			fmt.Fprintln(in, "stop")
			wait()
		}
	}
}

func (l *lab) consume(client *kgo.Client, each func(*kgo.Record)) (stop func()) {
	return l.background(func(stopping context.Context) {
		for stopping.Err() == nil {
			client.PollFetches(stopping).EachRecord(each)
		}
	})
}

func franzMember(l *lab, c *cluster, read *journal) func() {
	client := l.client(c, kgo.ConsumerGroup(l.name), kgo.ConsumeTopics(l.name))
	stop := l.consume(client, func(r *kgo.Record) { read.add(fmt.Sprint(r.Partition, r.Offset)) })
	return func() {
		stop()
		l.must(client.CommitUncommittedOffsets(l.ctx))
		client.Close()
	}
}

// ownOffsets returns a consumer without a group, which remembers its offsets as Flink and Spark do.
func ownOffsets() consumer {
	next := map[int32]kgo.Offset{}
	for p := range int32(copies) {
		next[p] = kgo.NewOffset().At(0)
	}
	return func(l *lab, c *cluster, read *journal) func() {
		client := l.client(c, kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{l.name: maps.Clone(next)}), kgo.ConsumeResetOffset(kgo.NoResetOffset()))
		return l.consume(client, func(r *kgo.Record) {
			read.add(fmt.Sprint(r.Partition, r.Offset))
			next[r.Partition] = kgo.NewOffset().At(r.Offset + 1)
		})
	}
}
