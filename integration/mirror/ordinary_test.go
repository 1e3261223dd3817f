package mirror

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/integration/fleet"
	"github.com/chronik-stream/chronik/internal/service/mirror"
)

// TestOrdinarySource mirrors a busy, distant Kafka to three nodes with default configs, and promotes it. Most of its 2,000
// partitions are idle. It has 600 groups, a running Streams application, and compacted topics like those of Kafka Connect.
func TestOrdinarySource(t *testing.T) {
	onlyInFullRun(t)
	const topics = "team-.*|lines|counts|word-count-.*|connect-.*"
	l := newOrdinaryLab(t)
	l.createTeams(192, 10, 600)
	l.create("lines", copies)
	l.create("counts", copies)
	compacted := map[string]int32{"connect-configs": 1, "connect-offsets": 25, "connect-status": 5}
	for topic, partitions := range compacted {
		l.create(topic, partitions, "cleanup.policy=compact", "segment.ms=5000") // as if Connect had run for weeks
	}
	stopWriting := l.writeOrdinarily()
	app := java("WordCount")(l.ctx, l.kafka.addresses[0], t.TempDir())
	l.launch(app)
	l.eventually(func() error {
		first := l.read(l.kafka.cluster, "connect-offsets", uncommitted)[0]
		return differs("Kafka has compacted, and Streams counts", true,
			int64(len(first.Records)) < first.End && len(values(l.read(l.kafka.cluster, "counts", committed))) > 0)
	})

	l.succeeds("add", topics)
	l.succeeds("promote", topics, "--dry-run")
	began, sent, copied := time.Now(), l.traffic(), l.copiedBytes()
	for range 30 {
		l.must(l.checkCurrent())
		time.Sleep(time.Second)
	}
	seconds := time.Since(began).Seconds()
	traffic, fresh := (l.traffic()-sent)/seconds/1000, (l.copiedBytes()-copied)/seconds/1000
	t.Logf("%.0f kB/s of new records cause %.0f kB/s of traffic; the target is %.0f", fresh, traffic, 2*fresh+50)

	stopWriting()
	l.must(app.Process.Kill())
	l.eventually(func() error { // Kafka waits for the application's session and transaction to time out
		out, err := l.command("promote", topics, "--dry-run").CombinedOutput()
		return errors.Join(err, differs(string(out), false, strings.Contains(string(out), "for the cut-over")))
	})
	began = time.Now()
	l.must(expect(l.command("promote", topics, "--yes"), 0, "Promoted"))
	t.Logf("the promotion took %.1f s; the target is 30", time.Since(began).Seconds())
	for _, topic := range []string{"team-0", "lines", "counts"} {
		l.awaitCopy(topic)
	}
	l.must(differs("the last value of each key", lastValues(l.read(l.kafka.cluster, "connect-offsets", committed)),
		lastValues(l.read(l.chronik.cluster, "connect-offsets", committed))))
	groups, err := l.chronik.admin.ListGroups(l.ctx)
	l.must(errors.Join(err, differs("groups", 600+1, len(groups))))
}

func newOrdinaryLab(t *testing.T) *lab {
	ctx, cancel := context.WithTimeout(t.Context(), 15*time.Minute)
	t.Cleanup(cancel)
	l := &lab{T: t, ctx: ctx, name: "ordinary", chronik: &target{}}
	var err error
	l.kafka, err = startKafka(l.name, newest, func(k *kafka, ctx context.Context) error {
		for _, b := range k.brokers {
			b.proxy.roundTrip = 50 * time.Millisecond
			b.Settings = append(b.Settings, "offsets.topic.num.partitions=50", "log.cleaner.backoff.ms=15000", "log.retention.ms=604800000") // the defaults
		}
		return k.startKRaft(ctx)
	})
	l.must(err)
	l.writeFile(".yaml", "bootstrap-server: "+l.kafka.brokers[0].proxied)
	l.chronik.binary, err = fleet.Build(ctx, repoRoot, workDir)
	l.must(err)
	l.chronik.Fleet, err = fleet.New(fleet.Options{Binary: l.chronik.binary, Dir: filepath.Join(workDir, l.name), Direct: true, Flags: []string{"--mirror-sources", workDir}})
	l.must(err)
	t.Cleanup(func() { l.must(l.chronik.Fleet.Close()) })
	l.chronik.cluster, err = connect(l.chronik.Bootstrap())
	l.must(errors.Join(err, l.chronik.Start(ctx)))
	return l
}

func (l *lab) createTeams(topics int, partitions int32, groups int) {
	for i := range topics {
		_, err := l.kafka.admin.CreateTopic(l.ctx, partitions, 1, nil, fmt.Sprint("team-", i))
		l.must(err)
	}
	for i := range groups {
		l.commit(fmt.Sprint("team-", i), 0, fmt.Sprint("team-", i%topics))
	}
}

// writeOrdinarily writes 100 small records a second to one team's topic, lines for Streams, and offsets of connectors.
func (l *lab) writeOrdinarily() (stop func()) {
	client := l.client(l.kafka.cluster, kgo.ProducerBatchCompression(kgo.NoCompression()))
	return l.background(func(stopping context.Context) {
		for n := int32(0); stopping.Err() == nil; n++ {
			some := []*kgo.Record{
				{Topic: "lines", Partition: n % copies, Value: fmt.Append(nil, "the a", n%7)},
				{Topic: "connect-offsets", Key: fmt.Append(nil, "connector-", n%20), Value: fmt.Appendf(nil, `{"position":%d}`, n)},
			}
			for range 10 {
				some = append(some, &kgo.Record{Topic: "team-0", Partition: n % 10, Value: make([]byte, 100)})
			}
			if err := client.ProduceSync(l.ctx, some...).FirstErr(); err != nil {
				l.Error(err)
			}
			time.Sleep(100 * time.Millisecond)
		}
	})
}

// checkCurrent fails if a search would warn that a mirror is behind.
func (l *lab) checkCurrent() error {
	out, err := l.command("status", "--check", "--json").Output()
	var status mirror.Status
	if err := errors.Join(err, json.Unmarshal(out, &status)); err != nil {
		return err
	}
	for _, topic := range status.Topics {
		for _, p := range topic.Partitions {
			if behind := time.Since(time.UnixMilli(p.CaughtUpMS)); behind > 15*time.Second {
				return fmt.Errorf("%s:%d is %v behind, in state %s", topic.Name, p.Partition, behind, p.State)
			}
		}
	}
	return nil
}

func (l *lab) traffic() (bytes float64) {
	for _, b := range l.kafka.brokers {
		bytes += float64(b.proxy.bytes.Load())
	}
	return bytes
}

func (l *lab) copiedBytes() (bytes float64) {
	for _, n := range l.chronik.Nodes() {
		value, err := n.Metric(l.ctx, "chronik_mirror_copied_bytes_total")
		l.must(err)
		bytes += value
	}
	return bytes
}

func lastValues(partitions []partition) map[string]string {
	last := map[string]string{}
	for _, p := range partitions {
		for _, r := range p.Records {
			last[string(r.Key)] = string(r.Value)
		}
	}
	return last
}
