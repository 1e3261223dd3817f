package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/bench/host"
	"github.com/chronik-stream/chronik/integration/fleet"
)

const (
	partitions  = 6
	recordBytes = 200
	runTimeout  = 5 * time.Minute
)

// lab has one Kafka broker, and starts a new node for each run.
type lab struct{ binary, dir, kafka string }

type backlog struct {
	topic   string
	records int64
}

// fill writes a backlog to Kafka. It is not compressed, because MirrorMaker would have to decompress it, and a mirror
// topic would not.
func (l lab) fill(ctx context.Context, b backlog) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(l.kafka), kgo.DefaultProduceTopic(b.topic), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(64<<10), kgo.MetadataMinAge(100*time.Millisecond))
	if err != nil {
		return err
	}
	defer client.Close()
	if _, err := kadm.NewClient(client).CreateTopic(ctx, partitions, 1, nil, b.topic); err != nil {
		return err
	}
	value, first := make([]byte, recordBytes), kgo.AbortingFirstErrPromise(client)
	rand.Read(value)
	for i := range b.records {
		client.Produce(ctx, &kgo.Record{Partition: int32(i % partitions), Value: value}, first.Promise())
	}
	err = errors.Join(client.Flush(ctx), first.Err())
	syscall.Sync() // or the first runs would wait for Kafka's writes
	return err
}

// copier starts to copy a topic into a node. It returns its process, if it has one.
type copier func(ctx context.Context, node *fleet.Spec, topic string) (*fleet.Process, error)

func (l lab) addMirror(ctx context.Context, node *fleet.Spec, topic string) (*fleet.Process, error) {
	if err := os.WriteFile(filepath.Join(l.dir, "old.yaml"), []byte("bootstrap-server: "+l.kafka), 0o600); err != nil {
		return nil, err
	}
	if out, err := exec.CommandContext(ctx, l.binary, "mirror", "add", "old", topic, "--http", node.HTTP).CombinedOutput(); err != nil {
		return nil, fmt.Errorf("%w: %s", err, out)
	}
	return nil, nil
}

// mirrorMakerConfig copies only records, with larger batches than the default, which makes MirrorMaker faster.
const mirrorMakerConfig = `clusters = kafka, chronik
kafka.bootstrap.servers = %s
chronik.bootstrap.servers = %s
kafka->chronik.enabled = true
kafka->chronik.topics = %s
replication.policy.class = org.apache.kafka.connect.mirror.IdentityReplicationPolicy
emit.heartbeats.enabled = false
emit.checkpoints.enabled = false
emit.offset-syncs.enabled = false
sync.topic.acls.enabled = false
chronik.producer.batch.size = 262144
chronik.producer.linger.ms = 20
kafka.consumer.max.poll.records = 5000
replication.factor = 1
config.storage.replication.factor = 1
offset.storage.replication.factor = 1
status.storage.replication.factor = 1
`

// startMirrorMaker uses the heap and the garbage collector of connect-mirror-maker.sh.
func (l lab) startMirrorMaker(_ context.Context, node *fleet.Spec, topic string) (*fleet.Process, error) {
	config := filepath.Join(l.dir, "mm2.properties")
	if err := os.WriteFile(config, fmt.Appendf(nil, mirrorMakerConfig, l.kafka, node.Kafka, topic), 0o600); err != nil {
		return nil, err
	}
	return fleet.Launch(exec.Command("java", "-Xms256M", "-Xmx2G", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20", "-XX:InitiatingHeapOccupancyPercent=35",
		"-XX:MaxInlineLevel=15", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-cp", ".cache/integration/mirrormaker/*",
		"org.apache.kafka.connect.mirror.MirrorMaker", config, "--clusters", "chronik"), filepath.Join(l.dir, "mm2.log"))
}

// sample is one run. The tool is MirrorMaker's process.
type sample struct {
	first, last          moment // just before the first record arrived, and after the last one
	nodeBytes, toolBytes int64  // peak resident memory
}

type moment struct{ elapsed, nodeCPU, toolCPU time.Duration }

func (m moment) cpu() time.Duration { return m.nodeCPU + m.toolCPU }

// measure copies a backlog into a new node with default settings.
func (l lab) measure(ctx context.Context, b backlog, start copier) (s sample, err error) {
	ctx, cancel := context.WithTimeout(ctx, runTimeout)
	defer cancel()
	spec := &fleet.Spec{Program: []string{l.binary}, DataDir: filepath.Join(l.dir, "node"), Flags: []string{"--mirror-sources", l.dir}}
	node, err := spec.Start(ctx, filepath.Join(l.dir, "node.log"))
	if err != nil {
		return s, err
	}
	defer func() { err = errors.Join(err, node.Kill(), os.RemoveAll(spec.DataDir)) }()
	client, err := kgo.NewClient(kgo.SeedBrokers(spec.Kafka), kgo.MetadataMinAge(10*time.Millisecond), kgo.RequestRetries(0))
	if err != nil {
		return s, err
	}
	defer client.Close()
	began := time.Now()
	tool, err := start(ctx, spec, b.topic)
	if err != nil {
		return s, err
	}
	if tool != nil {
		defer func() { err = errors.Join(err, tool.Kill()) }()
	}
	for copied := int64(0); copied < b.records; {
		time.Sleep(max(10*time.Millisecond, time.Since(began)/100)) // polling costs the node CPU
		copied = sumOfEnds(ctx, client, b.topic)
		var nodeError, toolError error
		s.last.elapsed = time.Since(began)
		s.last.nodeCPU, s.nodeBytes, nodeError = usage(node)
		s.last.toolCPU, s.toolBytes, toolError = usage(tool)
		if err := errors.Join(ctx.Err(), nodeError, toolError); err != nil {
			return s, fmt.Errorf("after %d of %d records: %w", copied, b.records, err)
		}
		if copied == 0 {
			s.first = s.last
		}
	}
	return s, nil
}

func sumOfEnds(ctx context.Context, client *kgo.Client, topic string) (sum int64) {
	ends, _ := kadm.NewClient(client).ListEndOffsets(ctx, topic) // it fails until the topic exists
	ends.Each(func(o kadm.ListedOffset) { sum += max(o.Offset, 0) })
	return sum
}

func usage(p *fleet.Process) (cpu time.Duration, peakBytes int64, _ error) {
	if p == nil {
		return 0, 0, nil
	}
	cpu, cpuError := host.ProcessCPU(p.PID())
	memory, err := host.ReadMemory(p.PID())
	if err := errors.Join(cpuError, err); err != nil {
		return 0, 0, fmt.Errorf("%w\n%s", err, p.LogTail(20))
	}
	return cpu, memory.Peak, nil
}
