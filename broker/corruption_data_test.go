package broker

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/base/vfs"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire/record"
)

// specimenTopics have one partition each, and prefer node 1 as their leader.
var specimenTopics = []string{"events", "table"}

var specimenConfig = map[string]string{"log.retention.check.interval.ms": "1000", "log.cleaner.backoff.ms": "500"}

// withRealFiles hides the type of the file system, or the node would listen on admin.sock, which stops virtual time.
func withRealFiles(o *Options) { o.FS = struct{ vfs.OS }{} }

// specimen is a three-node cluster that has written every kind of file, and a record of the data that it acknowledged.
type specimen struct {
	stopped, killed string // copies of the data directories: after a clean shutdown, and taken while the nodes ran
	at              time.Time
	records         map[string][]stored // by topic: what a consumer of committed records gets
	ends            map[string]int64
	producers       string
	metadata        string
}

type stored struct {
	offset, time int64
	value        string
}

func makeSpecimen(t *testing.T) *specimen {
	s := &specimen{stopped: t.TempDir(), killed: t.TempDir(), records: map[string][]stored{}, ends: map[string]int64{}}
	inBubble(t, func(t *testing.T) {
		c := startVirtual(t, 1, specimenConfig, withRealFiles)
		c.create("table", 1, "cleanup.policy", "compact", "segment.bytes", "1500", "index.interval.bytes", "200",
			"delete.retention.ms", "1000", "min.cleanable.dirty.ratio", "0")
		c.create("scratch", 1, "file.delete.delay.ms", "0")
		c.snapshotAll()
		c.fillMetadata()
		c.snapshotAll()
		c.create("events", 1, "retention.ms", "1000000000", "segment.bytes", "3000", "index.interval.bytes", "400", "search.enable", "true")
		c.fillTopics()
		time.Sleep(7 * time.Second) // for the checkpoints
		for _, topic := range specimenTopics {
			records, err := c.node(1).consume(topic)
			testutil.Must(t, err)
			s.records[topic], s.ends[topic] = records, c.node(1).hosted(topic).Replica.Log().EndOffset()
		}
		s.producers, s.metadata = c.node(1).producers(), c.node(1).metadata()
		synctest.Wait()
		c.copyTo(s.killed)
		c.stopAll()
		for _, n := range c.nodes {
			n.shutDown()
		}
		c.copyTo(s.stopped)
		s.at = time.Now()
	})
	return s
}

func (c *virtualCluster) snapshotAll() {
	for _, b := range c.running() {
		testutil.Must(c.t, b.meta.Snapshot(c.t.Context()))
	}
}

func (c *virtualCluster) copyTo(dir string) {
	for _, n := range c.nodes {
		testutil.Must(c.t, os.CopyFS(filepath.Join(dir, filepath.Base(n.dir)), os.DirFS(n.dir)))
	}
}

func (c *virtualCluster) fillMetadata() {
	client := c.kafka()
	defer client.Close()
	admin, ctx := kadm.NewClient(client), c.t.Context()
	users, err := admin.AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{{User: "alice", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "a-long-password"}})
	testutil.Must(c.t, errors.Join(err, users.Error()))
	acls, err := admin.CreateACLs(ctx, kadm.NewACLs().Allow("User:alice").Topics("events").Operations(kadm.OpRead).ResourcePatternType(kadm.ACLPatternLiteral))
	testutil.Must(c.t, err)
	testutil.Must(c.t, acls[0].Err)
	(&testNode{t: c.t, b: c.node(1).b}).expectRegistry("", "POST /subjects/orders/versions", schemaBody(avroOrder("")), `"id":1`)
}

// fillTopics writes closed segments, two leader epochs, committed and aborted transactions, purged tombstones, a log start,
// a group's offset, and group commits of enough partitions for the journal.
func (c *virtualCluster) fillTopics() {
	options := []kgo.Opt{kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ManualFlushing()}
	plain, txns := c.kafka(options...), c.kafka(append(options, kgo.TransactionalID("txn"))...)
	defer plain.Close()
	defer txns.Close()
	ctx := c.t.Context()
	send := func(client *kgo.Client, records ...*kgo.Record) {
		for _, r := range records {
			client.Produce(ctx, r, func(_ *kgo.Record, err error) {
				if err != nil {
					c.t.Error(err)
				}
			})
		}
		testutil.Must(c.t, client.Flush(ctx))
	}
	value := func(i int) []byte { return fmt.Appendf(nil, `{"n":%d,"pad":"%060d"}`, i, i) }
	for i := range 45 {
		if i == 20 {
			c.node(1).shutDown()
			c.node(1).start()
			c.eventually(time.Minute, "node 1 does not lead again", func() bool { return c.makeLead(c.node(1)) })
		}
		row := &kgo.Record{Topic: "table", Key: fmt.Append(nil, max(i, i%4*100)), Value: value(i)}
		if i%9 == 4 {
			row.Value = nil
		}
		send(plain, row, &kgo.Record{Topic: "scratch"}, &kgo.Record{Topic: "events", Value: value(i)}, &kgo.Record{Topic: "events", Value: value(-i)})
		if i%4 == 3 {
			testutil.Must(c.t, txns.BeginTransaction())
			send(txns, &kgo.Record{Topic: "events", Value: value(1000 + i)})
			testutil.Must(c.t, txns.EndTransaction(ctx, i%8 == 7))
		}
		time.Sleep(200 * time.Millisecond)
	}
	admin := kadm.NewClient(plain)
	var offsets kadm.Offsets
	offsets.AddOffset("events", 0, 2, -1)
	_, deleteErr := admin.DeleteRecords(ctx, offsets)
	_, topicErr := admin.DeleteTopic(ctx, "scratch")
	testutil.Must(c.t, errors.Join(deleteErr, topicErr, admin.CommitAllOffsets(ctx, "readers", offsets)))
}

// makeLead asks for the election of n, the preferred leader, and reports whether it leads with all replicas in sync.
func (c *virtualCluster) makeLead(n *virtualNode) bool {
	leads := true
	for _, name := range specimenTopics {
		topic, _ := n.b.meta.Image().Topic(defaultTenant, name)
		p := &topic.Partitions[0]
		if p.Leader != n.id && len(p.ISR) == len(c.nodes) {
			_, _ = n.b.meta.Propose(c.t.Context(), &raftmeta.ElectLeader{TopicID: topic.ID}) // the caller asks again
		}
		leads = leads && p.Leader == n.id && len(p.ISR) == len(c.nodes)
	}
	return leads
}

// committedIn appends the records from offset from on that a consumer which checks CRCs gets, and returns the next
// offset.
func committedIn(list []stored, batches []byte, aborted log.AbortedSet, from int64) (_ []stored, next int64, _ error) {
	for next = from; len(batches) > 0; {
		b, rest, err := record.Next(batches)
		if err == nil {
			err = b.Check()
		}
		if err == nil && !b.IsControl() && !aborted.Has(b) {
			err = b.Each(record.Limits{}, func(r *record.Record) error {
				if r.Offset >= next && r.Value != nil { // tombstones are removed when they expire
					list = append(list, stored{r.Offset, r.Timestamp, string(r.Value)})
				}
				return nil
			})
		}
		if err != nil {
			return nil, 0, err
		}
		batches, next = rest, b.NextOffset()
	}
	return list, next, nil
}

// consume fetches the committed records of a topic from a node, leader or follower, a few batches at a time.
func (n *virtualNode) consume(topic string) (list []stored, _ error) {
	h := n.hosted(topic)
	if h == nil || h.Replica.Log().Failed() != nil {
		return nil, errors.New("the node has no replica that it can serve")
	}
	for from, end := h.Replica.Log().StartOffset(), int64(-1); end < 0 || from < end; {
		req := fetchRequest(topic, [16]byte{}, 0, from)
		req.IsolationLevel, req.Topics[0].Partitions[0].PartitionMaxBytes = 1, 1200
		resp, err := n.c.ask(n.id, req, 12, 2*time.Second)
		if err != nil {
			return nil, err
		}
		p := resp.(*kmsg.FetchResponse).Topics[0].Partitions[0]
		if p.ErrorCode != 0 {
			return nil, errKafka(p.ErrorCode)
		}
		end = p.LastStableOffset
		if len(p.RecordBatches) == 0 || end < h.Replica.Log().EndOffset() {
			return nil, fmt.Errorf("at offset %d, the stable offset is %d", from, end)
		}
		var aborted []log.Aborted
		for _, a := range p.AbortedTransactions { // each has one record, and its marker follows
			aborted = append(aborted, log.Aborted{ProducerID: a.ProducerID, First: a.FirstOffset, Marker: a.FirstOffset + 1})
		}
		list, from, err = committedIn(list, p.RecordBatches, log.SetOf(aborted), from)
		if err != nil {
			return nil, err
		}
	}
	return list, nil
}

// producers describes the sequence numbers by which a node recognizes duplicates.
func (n *virtualNode) producers() (text string) {
	for _, p := range n.hosted("events").Replica.Log().Producers() {
		text += fmt.Sprintln(p.ID, p.Epoch, p.LastSequence)
	}
	return text
}

// metadata describes what the specimen has stored in the metadata log.
func (n *virtualNode) metadata() string {
	im := n.b.meta.Image()
	configs := map[string]map[string]string{}
	for topic := range im.AllTopics() {
		configs[topic.Name+" "+topic.ID.String()] = maps.Clone(topic.Config)
	}
	text, err := json.Marshal([]any{
		im.ClusterID(), configs, slices.Collect(im.Users(defaultTenant)), slices.Collect(im.ACLs().In(defaultTenant)),
		im.Schema(defaultTenant, 1), n.committed("readers", "events"),
	})
	testutil.Must(n.c.t, err)
	return string(text)
}
