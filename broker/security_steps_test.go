package broker

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/chronik-stream/chronik/internal/api/kafka"
	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/raftmeta"
)

// team is a producer of numbers and a group consumer of them. Neither may see an error.
type team struct {
	t             *testing.T
	written, read atomic.Int64
	stop          func()
}

// work starts both programs as user, or anonymously if that is "". They continue where the previous ones stopped.
func (w *team) work(nodes []*testNode, user string) {
	w.t.Helper()
	opts := func(more ...kgo.Opt) *kgo.Client {
		for _, n := range nodes {
			more = append(more, kgo.SeedBrokers(n.addr))
		}
		if user != "" {
			more = append(more, kgo.SASL(scram.Auth{User: user, Pass: "right"}.AsSha256Mechanism()))
		}
		client, err := kgo.NewClient(append(more, kgo.MetadataMinAge(50*time.Millisecond), kgo.RetryBackoffFn(func(int) time.Duration { return 20 * time.Millisecond }))...)
		if err != nil {
			w.t.Fatal(err)
		}
		return client
	}
	writer := opts(kgo.DefaultProduceTopic("orders"))
	reader := opts(kgo.ConsumeTopics("orders"), kgo.ConsumerGroup("etl"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.DisableAutoCommit(), kgo.FetchMaxWait(50*time.Millisecond))
	writing, stopWriting := context.WithCancel(w.t.Context())
	reading, stopReading := context.WithCancel(w.t.Context())
	var writes, reads sync.WaitGroup
	writes.Go(func() {
		for writing.Err() == nil {
			if err := writer.ProduceSync(context.Background(), kgo.StringRecord(fmt.Sprint(w.written.Load()))).FirstErr(); err != nil {
				w.t.Errorf("as %q: a writer saw %v", user, err)
			}
			w.written.Add(1)
		}
	})
	reads.Go(func() {
		for {
			fetches := reader.PollFetches(reading)
			if errors.Is(fetches.Err0(), context.Canceled) {
				return
			}
			for _, e := range fetches.Errors() {
				w.t.Errorf("as %q: a reader of %s-%d saw %v", user, e.Topic, e.Partition, e.Err)
			}
			if err := reader.CommitRecords(context.Background(), fetches.Records()...); err != nil {
				w.t.Errorf("as %q: a reader commits: %v", user, err)
			}
			w.read.Add(int64(fetches.NumRecords()))
		}
	})
	w.stop = func() {
		defer writer.Close()
		defer reader.Close()
		defer reads.Wait()
		defer stopReading()
		stopWriting()
		writes.Wait() // only now is it known how much there is to read
		until(w.t, "not all that was written is read", func() bool { return w.read.Load() >= w.written.Load() })
	}
}

// goOn waits until more records have been written and read.
func (w *team) goOn() {
	w.t.Helper()
	written, read := w.written.Load(), w.read.Load()
	until(w.t, "nobody works", func() bool { return w.written.Load() > written+20 && w.read.Load() > read+20 })
}

// TestSecurityStepByStep takes a cluster from no users to enforced ACLs, one node and client at a time, under load.
func TestSecurityStepByStep(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t, 3, nil, func(o *Options) { o.levels = upTo(raftmeta.MinLevel) })
	nodes[0].createReplicated("orders", 3, 3, "min.insync.replicas", "2")
	inSync := func() bool {
		for i := range 3 {
			if len(nodes[0].partitionOn("orders", i).ISR) < 3 {
				return false
			}
		}
		return true
	}
	w := &team{t: t}
	w.work(nodes, "")
	for _, n := range nodes {
		w.goOn()
		n.stop()
		n.options.levels = raftmeta.SupportedLevels
		n.start()
		until(t, "a node does not catch up", inSync)
	}
	w.goOn()
	raise := kmsg.UpdateFeaturesRequestFeatureUpdate{Feature: FeatureLevel, MaxVersionLevel: int16(raftmeta.SupportedLevels.Max), UpgradeType: upgradeOnly}
	if code := nodes[0].updateFeature(2, false, raise); code != 0 {
		t.Fatalf("the new level: code %d", code)
	}

	alter := func(c *rawConn, key, value string) {
		t.Helper()
		req := kmsg.NewPtrIncrementalAlterConfigsRequest()
		req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeBroker, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: key, Value: &value}}}}
		if r := c.ask(req, 1).(*kmsg.IncrementalAlterConfigsResponse).Resources[0]; r.ErrorCode != 0 {
			t.Fatalf("%s=%s: %s", key, value, deref(r.ErrorMessage))
		}
	}
	nodes[0].addUser("root", "right")
	nodes[0].addUser("alice", "right")
	alter(nodes[0].raw(), "super.users", "User:root")
	alter(nodes[0].raw(), "chronik.security", "observing")
	refused := func() (sum float64) {
		for _, n := range nodes {
			sum += n.metric("chronik_access_refused_total")
		}
		return sum
	}
	until(t, "nobody notes what would be refused", func() bool { return refused() > 0 })
	w.goOn()

	nodes[0].allow(kafka.Right{Operation: acl.Read, Kind: acl.Topic}, kafka.Right{Operation: acl.Write, Kind: acl.Topic}, kafka.Right{Operation: acl.Read, Kind: acl.Group})
	for _, n := range nodes {
		until(t, "a node does not know alice", func() bool { _, known := n.b.meta.Image().User("", "alice"); return known })
	}
	w.stop()
	w.work(nodes, "alice")
	w.goOn()
	before := refused()
	w.goOn()
	if refused() != before {
		t.Error("something of alice would be refused")
	}
	alter(nodes[0].login("root"), "chronik.security", "enforcing")
	w.goOn()
	w.stop()
	if read, written := w.read.Load(), w.written.Load(); read != written {
		t.Errorf("%d records were read of %d", read, written)
	}
	stranger, err := kgo.NewClient(kgo.SeedBrokers(nodes[0].addr))
	if err != nil {
		t.Fatal(err)
	}
	defer stranger.Close()
	topics, err := kadm.NewClient(stranger).ListTopics(t.Context(), "orders")
	if err := errors.Join(err, topics.Error()); !errors.Is(err, kerr.TopicAuthorizationFailed) {
		t.Errorf("who has not logged in sees the topic: %v", err)
	}
}
