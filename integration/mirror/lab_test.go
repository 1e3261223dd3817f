package mirror

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/integration/fleet"
)

// lab is one test's view of the two clusters.
type lab struct {
	*testing.T
	ctx     context.Context
	kafka   *kafka
	chronik *target
	name    string // of the test's source, topic and group
}

func newLab(t *testing.T, version string) *lab {
	t.Helper()
	name := regexp.MustCompile(`\W+`).ReplaceAllString(strings.ToLower(strings.TrimPrefix(t.Name(), "Test")), "-")
	l := &lab{T: t, name: name}
	var kafkaError, err error
	l.kafka, kafkaError = kafkas[version]()
	l.chronik, err = sharedTarget()
	l.must(errors.Join(kafkaError, err))
	ctx, cancel := context.WithTimeout(t.Context(), 5*timeout)
	t.Cleanup(cancel)
	l.ctx = ctx
	l.login("mirror", password, "")
	return l
}

// eachKafka runs a test in parallel on each version of the source.
func eachKafka(t *testing.T, test func(*lab)) {
	t.Parallel()
	for version := range kafkas {
		t.Run(version, func(t *testing.T) {
			if version != newest {
				onlyInFullRun(t)
			}
			t.Parallel()
			test(newLab(t, version))
		})
	}
}

func (l *lab) must(err error) {
	l.Helper()
	if err != nil {
		l.Fatal(err)
	}
}

func (l *lab) eventually(try func() error) {
	l.Helper()
	ctx, cancel := context.WithTimeout(l.ctx, timeout)
	defer cancel()
	l.must(poll(ctx, try))
}

func differs[T any](what string, want, got T) error {
	if reflect.DeepEqual(want, got) {
		return nil
	}
	return difference{what, want, got}
}

// difference is an error that compares only when it is shown. For whole topics that takes longer than a test waits for the copy.
type difference struct {
	what      string
	want, got any
}

func (d difference) Error() string {
	return fmt.Sprintf("%s (-want +got):\n%.3000s", d.what, cmp.Diff(d.want, d.got))
}

// writeFile replaces a file in the directory of sources atomically.
func (l *lab) writeFile(suffix, text string) {
	path := filepath.Join(workDir, l.name+suffix)
	l.must(errors.Join(os.WriteFile(path+".new", []byte(text), 0o600), os.Rename(path+".new", path)))
}

// login writes a source file with TLS and SASL.
func (l *lab) login(user, password, mechanism string) {
	var addresses []string
	for _, b := range l.kafka.brokers {
		addresses = append(addresses, b.secure)
	}
	l.writeFile(".password", password)
	l.writeFile(".yaml", fmt.Sprintf("bootstrap-server: %s\ntls-ca: ca.pem\nuser: %s\npassword-file: %s.password\nsasl-mechanism: %q\n",
		strings.Join(addresses, ","), user, l.name, mechanism))
}

// disconnect points the source at a closed port, until the next login.
func (l *lab) disconnect() {
	closed, err := fleet.FreeAddress("127.0.0.1")
	l.must(err)
	l.writeFile(".yaml", "bootstrap-server: "+closed)
	l.awaitStatus("all partitions: unreachable")
}

// watch points the source at the proxy, and calls before with the number of each matching request, from 1.
func (l *lab) watch(key kmsg.Key, contains string, before func(n int)) {
	l.useProxy()
	var seen atomic.Int32
	w := &watch{key, []byte(contains), func() { before(int(seen.Add(1))) }}
	watches.Store(w, nil)
	l.Cleanup(func() { watches.Delete(w) })
}

// useProxy makes the mirror reach its source through the proxy that watch needs.
func (l *lab) useProxy() { l.writeFile(".yaml", "bootstrap-server: "+l.kafka.brokers[0].proxied) }

// create makes a topic on all brokers of the source. Each config is "key=value".
func (l *lab) create(topic string, partitions int32, configs ...string) kadm.TopicID {
	l.Helper()
	overrides := map[string]*string{}
	for _, config := range configs {
		key, value, _ := strings.Cut(config, "=")
		overrides[key] = &value
	}
	l.eventually(func() error { // Kafka 2.8 deletes an earlier topic of the name in the background
		_, err := l.kafka.admin.CreateTopic(l.ctx, partitions, int16(len(l.kafka.brokers)), overrides, topic)
		return err
	})
	l.read(l.kafka.cluster, topic, uncommitted)
	return l.describe(topic).ID
}

func (l *lab) describe(topic string) (found kadm.TopicDetail) {
	l.Helper()
	l.eventually(func() error {
		topics, err := l.kafka.admin.ListTopics(l.ctx, topic)
		found = topics[topic]
		return errors.Join(err, found.Err)
	})
	return found
}

// client writes to the test's topic by default, and to the partition that a record names.
func (l *lab) client(c *cluster, options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers(c.addresses...), kgo.DefaultProduceTopic(l.name), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.MetadataMinAge(100 * time.Millisecond), kgo.UnknownTopicRetries(-1), kgo.DisableClientMetrics(),
	}, options...)...)
	l.must(err)
	l.Cleanup(client.Close)
	return client
}

// records returns n records for each partition, whose values have the field "kind".
func records(kind string, partitions int32, n int) (all []*kgo.Record) {
	for p := range partitions {
		for i := range n {
			all = append(all, &kgo.Record{Partition: p, Key: fmt.Append(nil, kind, i), Value: fmt.Appendf(nil, `{"kind":%q,"n":%d}`, kind, i)})
		}
	}
	return all
}

// write sends the records of each partition in one batch, if they fit.
func (l *lab) write(c *cluster, topic string, records []*kgo.Record, options ...kgo.Opt) {
	l.Helper()
	client := l.client(c, append(options, kgo.DefaultProduceTopic(topic), kgo.ManualFlushing())...)
	defer client.Close()
	first := kgo.AbortingFirstErrPromise(client)
	for _, r := range records {
		client.Produce(l.ctx, r, first.Promise())
	}
	l.must(errors.Join(client.Flush(l.ctx), first.Err()))
}

// begin leaves a transaction with these records open at the source.
func (l *lab) begin(id string, records []*kgo.Record) (end func(kgo.TransactionEndTry)) {
	l.Helper()
	client := l.client(l.kafka.cluster, kgo.TransactionalID(l.name+id), kgo.TransactionTimeout(5*timeout))
	l.eventually(func() error { // the coordinator may still be loading
		_, _, err := client.ProducerID(l.ctx)
		return err
	})
	l.must(client.BeginTransaction())
	l.must(client.ProduceSync(l.ctx, records...).FirstErr())
	return func(outcome kgo.TransactionEndTry) { l.must(client.EndTransaction(l.ctx, outcome)) }
}

// commit stores a group's offset in partition 0 of some topics at the source.
func (l *lab) commit(group string, offset int64, topics ...string) {
	l.Helper()
	offsets := kadm.Offsets{}
	for _, topic := range topics {
		offsets.Add(kadm.Offset{Topic: topic, At: offset, LeaderEpoch: -1, Metadata: "of " + group})
	}
	l.eventually(func() error { return l.kafka.admin.CommitAllOffsets(l.ctx, group, offsets) })
}

func (l *lab) read(c *cluster, topic string, level isolation) (partitions []partition) {
	l.Helper()
	l.eventually(func() (err error) {
		partitions, err = c.read(l.ctx, topic, level)
		return err
	})
	return partitions
}

// awaitCopy waits until both clusters show a consumer the same, at both isolation levels.
func (l *lab) awaitCopy(topic string) {
	l.Helper()
	for _, level := range []isolation{uncommitted, committed} {
		l.eventually(func() error {
			return differs(fmt.Sprint(topic, " at isolation level ", level), l.read(l.kafka.cluster, topic, level), l.read(l.chronik.cluster, topic, level))
		})
	}
}

// command returns `chronik mirror VERB SOURCE ARGS…`, for the first node that runs.
func (l *lab) command(verb string, args ...string) *exec.Cmd {
	node := l.chronik.Nodes()[slices.IndexFunc(l.chronik.Nodes(), (*fleet.Node).Running)]
	return exec.CommandContext(l.ctx, l.chronik.binary, slices.Concat([]string{"mirror", verb, l.name, "--http", node.HTTP}, args)...)
}

// expect runs a command, and checks its exit code and a part of its output.
func expect(cmd *exec.Cmd, code int, prints string) error {
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != code || !strings.Contains(string(out), prints) {
		return fmt.Errorf("%v: %v, want exit code %d and %q in:\n%s", cmd.Args[1:], err, code, prints, out)
	}
	return nil
}

// succeeds repeats a command until it exits with 0, as a user would while the clusters settle.
func (l *lab) succeeds(verb string, args ...string) {
	l.Helper()
	l.eventually(func() error { return expect(l.command(verb, args...), 0, "") })
}

// rejects repeats a command until it gives the reason. It must never succeed.
func (l *lab) rejects(reason, verb string, args ...string) {
	l.Helper()
	l.eventually(func() error {
		cmd := l.command(verb, args...)
		err := expect(cmd, 1, reason)
		if cmd.ProcessState.ExitCode() == 0 {
			l.Fatal(err)
		}
		return err
	})
}

// add mirrors the test's topic, and waits until it has been copied.
func (l *lab) add(flags ...string) {
	l.Helper()
	l.succeeds("add", append(flags, l.name)...)
	l.awaitCopy(l.name)
}

// awaitStatus waits until the status reports a problem.
func (l *lab) awaitStatus(problem string) {
	l.Helper()
	l.eventually(func() error { return expect(l.command("status", "--check"), 1, problem) })
}

// awaitMetric waits until a node reports a value above 0 for the test's topic.
func (l *lab) awaitMetric(name string) {
	l.Helper()
	series := fmt.Sprintf(`%s{source=%q,tenant="",topic=%[2]q}`, name, l.name)
	l.eventually(func() error {
		for _, n := range l.chronik.Nodes() {
			if value, _ := n.Metric(l.ctx, series); value > 0 { // only leaders have the series
				return nil
			}
		}
		return fmt.Errorf("%s is above 0 on no node", series)
	})
}

// checkReadOnly fails if the test's topic is no longer a mirror.
func (l *lab) checkReadOnly() {
	l.Helper()
	if err := l.client(l.chronik.cluster).ProduceSync(l.ctx, kgo.StringRecord("local")).FirstErr(); !errors.Is(err, kerr.PolicyViolation) {
		l.Fatalf("a write to the mirror topic: %v, want POLICY_VIOLATION", err)
	}
}

// awaitReplicas waits until all replicas are in sync in both clusters.
func (l *lab) awaitReplicas() {
	l.Helper()
	for _, c := range []*cluster{l.kafka.cluster, l.chronik.cluster} {
		l.eventually(func() error {
			topics, err := c.admin.ListTopicsWithInternal(l.ctx)
			topics.EachPartition(func(p kadm.PartitionDetail) {
				if len(p.ISR) < len(p.Replicas) {
					err = fmt.Errorf("%s:%d has the ISR %v", p.Topic, p.Partition, p.ISR)
				}
			})
			return err
		})
	}
}
