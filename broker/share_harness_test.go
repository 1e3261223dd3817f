package broker

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/testkit/testutil"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire/record"
)

// The types of acknowledgments.
const (
	ackAccept int8 = iota + 1
	ackRelease
	ackReject
	ackRenew
)

// openQueue starts the share group "q" at offset 0 of a topic's first partition, with configs as key=value.
func (b *Broker) openQueue(t *testing.T, tenant, topic string, configs ...string) {
	t.Helper()
	b.configureQueue(t, tenant, configs...)
	found, _ := b.meta.Image().Topic(tenant, topic)
	at := []raftmeta.SharePosition{{TopicPartition: raftmeta.TopicPartition{TopicID: found.ID}}}
	testutil.Must(t, b.propose(t.Context(), "reset", &raftmeta.ResetShares{Tenant: tenant, Group: "q", Step: raftmeta.ShareReset, Positions: at}))
}

func (b *Broker) configureQueue(t *testing.T, tenant string, configs ...string) {
	t.Helper()
	cmd := &raftmeta.SetConfig{Type: raftmeta.GroupResource, Tenant: tenant, Name: "q"}
	for _, config := range configs {
		key, value, _ := strings.Cut(config, "=")
		cmd.Change.Ops = append(cmd.Change.Ops, raftmeta.ConfigOp{Key: key, Value: value})
	}
	testutil.Must(t, b.propose(t.Context(), "configure", cmd))
}

// queueState is the stored state of the group "q" in a topic's first partition.
func (b *Broker) queueState(tenant, topic string) *raftmeta.Share {
	img := b.meta.Image()
	found, _ := img.Topic(tenant, topic)
	return img.Share(tenant, "q", raftmeta.TopicPartition{TopicID: found.ID})
}

// worker is a consumer of the group "q" that reads one partition, request by request.
type worker struct {
	*rawConn
	member string
	topic  [16]byte
	epoch  int32
	values []string // of the records that the last fetch has acquired
}

func (n *testNode) worker(member, topic string) *worker {
	return &worker{rawConn: n.raw(), member: member, topic: n.topicID(topic)}
}

// worker connects to the leader of a topic.
func (c *virtualCluster) worker(member, topic string) *worker {
	c.t.Helper()
	c.eventually(time.Minute, "no running node leads", func() bool {
		return slices.ContainsFunc(c.running(), func(b *Broker) bool { return b.nodeID == c.leader(topic) })
	})
	time.Sleep(time.Second)
	return c.workerAt(c.leader(topic), member, topic)
}

func (c *virtualCluster) workerAt(node int32, member, topic string) *worker {
	c.t.Helper()
	conn, err := c.client.dial(c.t.Context(), "tcp", fmt.Sprintf("%s:%d", virtualIP(node), kafkaPort))
	testutil.Must(c.t, err)
	c.t.Cleanup(func() { _ = conn.Close() })
	found, _ := c.running()[0].meta.Image().Topic("", topic)
	return &worker{rawConn: &rawConn{t: c.t, conn: conn}, member: member, topic: found.ID}
}

func (w *worker) request(records int32, wait time.Duration) *kmsg.ShareFetchRequest {
	req := kmsg.NewPtrShareFetchRequest()
	req.GroupID, req.MemberID, req.ShareSessionEpoch = new("q"), &w.member, w.epoch
	req.MaxRecords, req.ShareAcquireMode, req.MaxWaitMillis = records, 1, int32(wait.Milliseconds())
	req.Topics = []kmsg.ShareFetchRequestTopic{{TopicID: w.topic, Partitions: []kmsg.ShareFetchRequestTopicPartition{{}}}}
	w.epoch++
	return req
}

// fetch returns the acquired ranges as FIRST-LAST/DELIVERY, or the name of the error.
func (w *worker) fetch(records int32, wait time.Duration) string {
	w.t.Helper()
	return w.acquired(w.ask(w.request(records, wait), 2))
}

func (w *worker) acquired(response kmsg.Response) string {
	w.t.Helper()
	if codes := errorsIn(response); len(codes) > 0 {
		return kerr.TypedErrorForCode(codes[0]).Message
	}
	var ranges []string
	w.values = nil
	for _, topic := range response.(*kmsg.ShareFetchResponse).Topics {
		p := topic.Partitions[0]
		for _, a := range p.AcquiredRecords {
			ranges = append(ranges, fmt.Sprintf("%d-%d/%d", a.FirstOffset, a.LastOffset, a.DeliveryCount))
		}
		eachRecord(w.t, p.Records, func(r *record.Record) {
			for _, a := range p.AcquiredRecords {
				if a.FirstOffset <= r.Offset && r.Offset <= a.LastOffset {
					w.values = append(w.values, fmt.Sprintf("%.20s", r.Value))
				}
			}
		})
	}
	return strings.Join(ranges, " ")
}

func eachRecord(t *testing.T, batches []byte, visit func(*record.Record)) {
	t.Helper()
	for len(batches) > 0 {
		b, rest, err := record.Next(batches)
		testutil.Must(t, err)
		testutil.Must(t, b.Check())
		testutil.Must(t, b.Each(record.Limits{}, func(r *record.Record) error {
			visit(r)
			return nil
		}))
		batches = rest
	}
}

// expect fetches, and waits up to two seconds for records.
func (w *worker) expect(records int32, want string, values ...string) {
	w.t.Helper()
	wait := 2 * time.Second
	if want == "" {
		wait = 200 * time.Millisecond
	}
	if got := w.fetch(records, wait); got != want || values != nil && !slices.Equal(w.values, values) {
		w.t.Fatalf("%s has fetched %q %v, want %q %v", w.member, got, w.values, want, values)
	}
}

func (w *worker) ackRequest(first, last int64, types ...int8) *kmsg.ShareAcknowledgeRequest {
	req := kmsg.NewPtrShareAcknowledgeRequest()
	req.GroupID, req.MemberID, req.ShareSessionEpoch, req.IsRenewAck = new("q"), &w.member, w.epoch, slices.Contains(types, ackRenew)
	req.Topics = []kmsg.ShareAcknowledgeRequestTopic{{TopicID: w.topic, Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{{
		AcknowledgementBatches: []kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{{FirstOffset: first, LastOffset: last, AcknowledgeTypes: types}},
	}}}}
	w.epoch++
	return req
}

// tryAck returns the name of the error, or "".
func (w *worker) tryAck(first, last int64, types ...int8) string {
	w.t.Helper()
	if codes := errorsIn(w.ask(w.ackRequest(first, last, types...), 2)); len(codes) > 0 {
		return kerr.TypedErrorForCode(codes[0]).Message
	}
	return ""
}

func (w *worker) ack(first, last int64, types ...int8) {
	w.t.Helper()
	w.ackFails("", first, last, types...)
}

func (w *worker) ackFails(want string, first, last int64, types ...int8) {
	w.t.Helper()
	if got := w.tryAck(first, last, types...); got != want {
		w.t.Fatalf("%s acknowledges %d-%d as %v: %q, want %q", w.member, first, last, types, got, want)
	}
}

// deadLetters returns each record of a topic as its value, followed by its headers without their common prefix.
func (c *rawConn) deadLetters(topic string) (letters []string) {
	c.t.Helper()
	req := fetchRequest(topic, [16]byte{}, 0, 0)
	req.MaxBytes, req.Topics[0].Partitions[0].PartitionMaxBytes = 8<<20, 8<<20
	eachRecord(c.t, c.ask(req, 12).(*kmsg.FetchResponse).Topics[0].Partitions[0].RecordBatches, func(r *record.Record) {
		text := fmt.Sprintf("%.20q", r.Value)
		for _, h := range r.Headers {
			text += fmt.Sprintf(" %s=%s", strings.TrimPrefix(string(h.Key), "__dlq.errors."), h.Value)
		}
		letters = append(letters, text)
	})
	return letters
}
