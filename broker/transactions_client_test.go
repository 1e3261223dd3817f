package broker

import (
	"cmp"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/wire/record"
)

// transactor is a transactional producer that sends exactly what it is told. Its methods return the response's error
// code.
type transactor struct {
	*rawConn
	name      string
	pid       int64
	epoch     int16
	timeout   int32
	sequences map[string]int32 // of partition 0 of each topic
}

// transactor takes over a transactional id at its coordinator.
func (n *testNode) transactor(name string, timeout time.Duration) *transactor {
	n.t.Helper()
	p := &transactor{rawConn: n.raw(), name: name, pid: -1, epoch: -1, timeout: int32(timeout.Milliseconds())}
	p.want(nil, p.init(5))
	return p
}

func (p *transactor) want(want *kerr.Error, code int16) {
	p.t.Helper()
	if got := kerr.TypedErrorForCode(code); got != want {
		p.t.Fatalf("%s hears %v, want %v", p.name, got, want)
	}
}

// answer is like ask, but retries while markers are being written.
func (p *transactor) answer(req kmsg.Request, version int16) (resp kmsg.Response, code int16) {
	p.t.Helper()
	until(p.t, "the last transaction does not end", func() bool {
		resp, code = p.ask(req, version), 0
		walkErrorCodes(resp, func(c int16) { code = cmp.Or(code, c) })
		return code != kerr.ConcurrentTransactions.Code
	})
	return resp, code
}

func (p *transactor) code(req kmsg.Request, version int16) int16 {
	p.t.Helper()
	_, code := p.answer(req, version)
	return code
}

func (p *transactor) init(version int16) int16 {
	resp, code := p.answer(&kmsg.InitProducerIDRequest{TransactionalID: &p.name, TransactionTimeoutMillis: p.timeout, ProducerID: p.pid, ProducerEpoch: p.epoch}, version)
	if got := resp.(*kmsg.InitProducerIDResponse); code == 0 {
		p.pid, p.epoch, p.sequences = got.ProducerID, got.ProducerEpoch, map[string]int32{}
	}
	return code
}

func (p *transactor) enrolment(topics ...string) *kmsg.AddPartitionsToTxnRequest {
	req := &kmsg.AddPartitionsToTxnRequest{TransactionalID: p.name, ProducerID: p.pid, ProducerEpoch: p.epoch}
	req.Transactions = []kmsg.AddPartitionsToTxnRequestTransaction{{TransactionalID: p.name, ProducerID: p.pid, ProducerEpoch: p.epoch}}
	for _, topic := range topics {
		req.Topics = append(req.Topics, kmsg.AddPartitionsToTxnRequestTopic{Topic: topic, Partitions: []int32{0}})
		req.Transactions[0].Topics = append(req.Transactions[0].Topics, kmsg.AddPartitionsToTxnRequestTransactionTopic{Topic: topic, Partitions: []int32{0}})
	}
	return req
}

func (p *transactor) groupEnrolment(group string) *kmsg.AddOffsetsToTxnRequest {
	return &kmsg.AddOffsetsToTxnRequest{TransactionalID: p.name, ProducerID: p.pid, ProducerEpoch: p.epoch, Group: group}
}

// offsets commits an offset for partition 0 of "there".
func (p *transactor) offsets(group string, offset int64) *kmsg.TxnOffsetCommitRequest {
	return &kmsg.TxnOffsetCommitRequest{
		TransactionalID: p.name, ProducerID: p.pid, ProducerEpoch: p.epoch, Group: group, Generation: -1,
		Topics: []kmsg.TxnOffsetCommitRequestTopic{{Topic: "there", Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: offset}}}},
	}
}

func (p *transactor) write(version int16, topic, value string) int16 {
	builder := record.NewBuilder(record.Spec{Transactional: true, Producer: &record.Producer{ID: p.pid, Epoch: p.epoch, Sequence: p.sequences[topic]}})
	if err := builder.Add(&record.Record{Timestamp: time.Now().UnixMilli(), Key: []byte("k"), Value: []byte(value)}); err != nil {
		p.t.Fatal(err)
	}
	batch, _ := builder.Build(nil)
	req := produceRequest(-1, topic, 0, batch)
	req.TransactionID = &p.name
	code := p.code(req, version)
	if code == 0 {
		p.sequences[topic]++
	}
	return code
}

func (p *transactor) ending(commit bool) *kmsg.EndTxnRequest {
	return &kmsg.EndTxnRequest{TransactionalID: p.name, ProducerID: p.pid, ProducerEpoch: p.epoch, Commit: commit}
}

func (p *transactor) end(version int16, commit bool) int16 {
	resp, code := p.answer(p.ending(commit), version)
	if got := resp.(*kmsg.EndTxnResponse); code == 0 && version >= 5 {
		p.pid, p.epoch, p.sequences = got.ProducerID, got.ProducerEpoch, map[string]int32{}
	}
	return code
}

func (p *transactor) marker(topic string, commit bool) *kmsg.WriteTxnMarkersRequest {
	return &kmsg.WriteTxnMarkersRequest{Markers: []kmsg.WriteTxnMarkersRequestMarker{{
		ProducerID: p.pid, ProducerEpoch: p.epoch, Committed: commit, Topics: []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: topic, Partitions: []int32{0}}},
	}}}
}

// await waits for a state of the id, "" for none.
func (p *transactor) await(state string) {
	p.t.Helper()
	until(p.t, p.name+" is not "+state, func() bool {
		resp := p.ask(&kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{p.name}}, 0)
		return resp.(*kmsg.DescribeTransactionsResponse).TransactionStates[0].State == state
	})
}

// plausibleInTransaction is like plausible for the transaction APIs, and returns nil for others.
func plausibleInTransaction(n *testNode, key kmsg.Key, name string) kmsg.Request {
	if !strings.Contains(key.Name(), "Txn") && !strings.Contains(key.Name(), "Transactions") {
		return nil
	}
	p := n.transactor(name, 10*time.Minute)
	p.want(nil, p.code(p.groupEnrolment("simple"), 0))
	offsets := p.offsets("simple", 3)
	offsets.Topics[0].TopicID = p.ask(&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new("there")}}}, 12).(*kmsg.MetadataResponse).Topics[0].TopicID
	return map[kmsg.Key]kmsg.Request{
		kmsg.AddPartitionsToTxn: p.enrolment("there"), kmsg.AddOffsetsToTxn: p.groupEnrolment("simple"), kmsg.EndTxn: p.ending(true),
		kmsg.WriteTxnMarkers: p.marker("there", false), kmsg.TxnOffsetCommit: offsets,
		kmsg.DescribeTransactions: &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{name}},
		kmsg.ListTransactions:     kmsg.NewPtrListTransactionsRequest(),
	}[key]
}
