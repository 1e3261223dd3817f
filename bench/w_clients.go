package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/bench/host"
	"github.com/chronik-stream/chronik/bench/load"
)

// clientDeadline bounds a run that normally takes half a minute on two cores.
const clientDeadline = 10 * time.Minute

// clientCase measures a real client. The client uses several times more CPU than the broker, so the row has the CPU of
// both.
type clientCase struct {
	records int // of 100 bytes, in 12 partitions
	client
}

// client is a program that sends or reads a number of records and reports its rate.
type client interface {
	name() string
	// run returns the rate and the CPU that the client took.
	run(ctx context.Context, addr, topic string, records int) (perSecond float64, cpu time.Duration, err error)
	// reads reports whether the client is a consumer, which needs a filled topic.
	reads() bool
}

func (c clientCase) run(ctx context.Context, l *lab, t Target, w *workload) ([]Row, error) {
	o, err := fillCase.begin(ctx, l, t)
	if err != nil {
		return nil, err
	}
	if c.reads() {
		if _, err := fill(ctx, o, int64(c.records)*int64(len(o.Batches[0].Bytes))/int64(o.Batches[0].Records)*11/10); err != nil {
			return nil, err
		}
	}
	before, err := host.ReadUsage(t.PIDs()...)
	if err != nil {
		return nil, err
	}
	running, cancel := context.WithTimeout(ctx, clientDeadline)
	defer cancel()
	rate, cpu, err := c.client.run(running, t.Addr(), o.Topic, c.records)
	after, afterErr := host.ReadUsage(t.PIDs()...)
	if err := errors.Join(err, afterErr, c.verify(ctx, t, o)); err != nil {
		return nil, err
	}
	million := float64(c.records) / 1e6
	return []Row{{
		Workload: w.ID, Case: w.Case, Flush: w.Flush, Client: true, Messages: int64(c.records), MessagesPerSecond: rate, WindowSeconds: after.At.Sub(before.At).Seconds(),
		CPUPerMillion: (after.Broker - before.Broker).Seconds() / million, ClientCPUPerMillion: cpu.Seconds() / million,
	}}, deleteTopic(ctx, t, o)
}

// verify counts the records that a producer has written.
func (c clientCase) verify(ctx context.Context, t Target, o load.ProduceOptions) error {
	return withControl(ctx, t, func(control *load.Control) error {
		ends, err := control.EndOffsets(ctx, o.Topic, o.Partitions)
		if got := sum(ends); err == nil && (got < int64(c.records) || !c.reads() && got != int64(c.records)) {
			err = fmt.Errorf("%w: %d records are there, %d were sent or read", load.ErrVerify, got, c.records)
		}
		return err
	})
}

// javaTool is a performance tool of Kafka's own.
type javaTool struct {
	class string
	args  func(addr, topic string, records int) []string
	rate  *regexp.Regexp // in its output
	full  bool
}

func (j javaTool) name() string { return "Kafka's " + j.class }
func (j javaTool) reads() bool  { return j.full }

func (j javaTool) run(ctx context.Context, addr, topic string, records int) (float64, time.Duration, error) {
	return runJava(ctx, j.class, j.rate, j.args(addr, topic, records)...)
}

// runJava runs one of Kafka's tools, and returns its last reported figure and its CPU time.
func runJava(ctx context.Context, class string, figure *regexp.Regexp, args ...string) (float64, time.Duration, error) {
	jars := filepath.Join(".cache", "integration", "reference-"+kafkaVersion, "jars", "*")
	cmd := exec.CommandContext(ctx, "java", append([]string{"-Xmx512m", "-cp", jars, "org.apache.kafka.tools." + class}, args...)...)
	var out bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &out
	if err := cmd.Run(); err != nil {
		return 0, 0, fmt.Errorf("%s: %w\n%s", class, err, out.Bytes()[max(0, out.Len()-troubleBytes):])
	}
	said := figure.FindAllStringSubmatch(out.String(), -1)
	if said == nil {
		return 0, 0, fmt.Errorf("%s does not say what it measured:\n%s", class, out.String())
	}
	value, err := strconv.ParseFloat(strings.TrimSpace(said[len(said)-1][1]), 64)
	return value, cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime(), err
}

// javaLatencyCase runs Kafka's own end-to-end latency tool, which sends a record and waits to read it before it sends
// the next.
type javaLatencyCase struct{ records int }

var averageLatency = regexp.MustCompile(`Avg latency: ([0-9.]+) ms`)

func (c javaLatencyCase) run(ctx context.Context, l *lab, t Target, w *workload) ([]Row, error) {
	o, err := produceCase{valueBytes: 100, partitions: 1}.begin(ctx, l, t)
	if err != nil {
		return nil, err
	}
	running, cancel := context.WithTimeout(ctx, clientDeadline)
	defer cancel()
	average, _, err := runJava(running, "EndToEndLatency", averageLatency, "--bootstrap-server", t.Addr(), "--topic", o.Topic,
		"--num-records", strconv.Itoa(c.records), "--producer-acks", "all", "--record-size", "100")
	if err != nil {
		return nil, err
	}
	return []Row{factRow(w, []Fact{{"average from send to poll", average, "ms"}})}, deleteTopic(ctx, t, o)
}

var (
	javaProducer = javaTool{
		class: "ProducerPerformance", rate: regexp.MustCompile(`records sent, ([0-9.]+) records/sec`),
		args: func(addr, topic string, records int) []string {
			return []string{"--bootstrap-server", addr, "--topic", topic, "--num-records", strconv.Itoa(records), "--record-size", "100", "--throughput", "-1",
				"--command-property", "acks=1", "linger.ms=5"}
		},
	}
	javaConsumer = javaTool{
		class: "ConsumerPerformance", full: true,
		// start, end, MB, MB/s, messages, messages/s, time to join, time of fetches, MB/s and messages/s of these
		rate: regexp.MustCompile(`(?m)^[^,]+, [^,]+, [0-9.]+, [0-9.]+, [0-9]+, [0-9.]+, [0-9]+, [0-9]+, [0-9.]+, ([0-9.]+)$`),
		args: func(addr, topic string, records int) []string {
			return []string{"--bootstrap-server", addr, "--topic", topic, "--num-records", strconv.Itoa(records), "--timeout", "60000", "--hide-header"}
		},
	}
)

// kcatTool runs kcat, a thin wrapper around librdkafka. Debian packages it.
type kcatTool struct {
	what string
	args func(records int) []string
	full bool
}

func (k kcatTool) name() string { return "librdkafka's " + k.what }
func (k kcatTool) reads() bool  { return k.full }

func (k kcatTool) run(ctx context.Context, addr, topic string, records int) (float64, time.Duration, error) {
	cmd := exec.CommandContext(ctx, "kcat", append([]string{"-b", addr, "-t", topic}, k.args(records)...)...)
	var said bytes.Buffer
	cmd.Stderr = &said
	if !k.full {
		cmd.Stdin = &lines{left: records}
	}
	began := time.Now()
	if err := cmd.Run(); err != nil {
		return 0, 0, fmt.Errorf("kcat: %w\n%s", err, said.String())
	}
	return float64(records) / time.Since(began).Seconds(), cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime(), nil
}

var (
	kcatProducer = kcatTool{what: "producer", args: func(int) []string { return []string{"-P", "-X", "acks=1", "-X", "linger.ms=5"} }}
	kcatConsumer = kcatTool{what: "consumer", full: true, args: func(records int) []string {
		return []string{"-C", "-q", "-o", "beginning", "-c", strconv.Itoa(records)}
	}}
)

// lines is a reader of 100-byte lines.
type lines struct{ left int }

var line = append(bytes.Repeat([]byte{'x'}, 100), '\n')

// Read implements io.Reader.
func (l *lines) Read(b []byte) (n int, err error) {
	for ; l.left > 0 && len(b)-n >= len(line); l.left-- {
		n += copy(b[n:], line)
	}
	if n == 0 {
		return 0, io.EOF
	}
	return n, nil
}

// kgoProducer is franz-go, in this process.
type kgoProducer struct{}

func (kgoProducer) name() string { return "franz-go's producer" }
func (kgoProducer) reads() bool  { return false }

func (kgoProducer) run(ctx context.Context, addr, topic string, records int) (float64, time.Duration, error) {
	cl, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.DefaultProduceTopic(topic), kgo.DisableIdempotentWrite(), kgo.RequiredAcks(kgo.LeaderAck()),
		kgo.ProducerLinger(5*time.Millisecond), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MaxBufferedRecords(100_000))
	if err != nil {
		return 0, 0, err
	}
	defer cl.Close()
	before, err := host.ReadUsage()
	if err != nil {
		return 0, 0, err
	}
	value := bytes.Repeat([]byte{'x'}, 100)
	failed := make(chan error, 1)
	for range records {
		cl.Produce(ctx, &kgo.Record{Value: value}, func(_ *kgo.Record, err error) {
			if err != nil {
				select {
				case failed <- err:
				default:
				}
			}
		})
	}
	err = cl.Flush(ctx)
	after, afterErr := host.ReadUsage()
	select {
	case one := <-failed:
		err = errors.Join(err, one)
	default:
	}
	return float64(records) / after.At.Sub(before.At).Seconds(), after.Self - before.Self, errors.Join(err, afterErr)
}
