package parity

import (
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/wire/record"
)

// writer is the state of a transactional producer at one broker. Its methods build its requests.
type writer struct {
	record.Producer
	s                *session
	to               *peer
	id, topic, group string
	timeout          int32
}

type txnRequest func(writer) kmsg.Request

func (w writer) init() kmsg.Request {
	w.ID, w.Epoch = -1, -1
	return w.bump()
}

func (w writer) bump() kmsg.Request {
	return &kmsg.InitProducerIDRequest{TransactionalID: &w.id, TransactionTimeoutMillis: w.timeout, ProducerID: w.ID, ProducerEpoch: w.Epoch}
}

func enrolling(verifyOnly bool, partitions ...int32) txnRequest {
	return func(w writer) kmsg.Request {
		return &kmsg.AddPartitionsToTxnRequest{
			TransactionalID: w.id, ProducerID: w.ID, ProducerEpoch: w.Epoch, Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: w.topic, Partitions: partitions}},
			Transactions: []kmsg.AddPartitionsToTxnRequestTransaction{{
				TransactionalID: w.id, ProducerID: w.ID, ProducerEpoch: w.Epoch, VerifyOnly: verifyOnly,
				Topics: []kmsg.AddPartitionsToTxnRequestTransactionTopic{{Topic: w.topic, Partitions: partitions}},
			}},
		}
	}
}

func (w writer) enrol() kmsg.Request { return enrolling(false, 0)(w) }

func (w writer) produce() kmsg.Request {
	part := kmsg.ProduceRequestTopicPartition{Records: w.s.batchOf(record.Spec{LeaderEpoch: -1, Producer: &w.Producer, Transactional: true}, "a")}
	return &kmsg.ProduceRequest{
		TransactionID: &w.id, Acks: -1, TimeoutMillis: patience,
		Topics: []kmsg.ProduceRequestTopic{{Topic: w.topic, TopicID: w.to.id(w.topic), Partitions: []kmsg.ProduceRequestTopicPartition{part}}},
	}
}

func (w writer) enrolGroup() kmsg.Request {
	return &kmsg.AddOffsetsToTxnRequest{TransactionalID: w.id, ProducerID: w.ID, ProducerEpoch: w.Epoch, Group: w.group}
}

func (w writer) offsets() kmsg.Request {
	return &kmsg.TxnOffsetCommitRequest{
		TransactionalID: w.id, ProducerID: w.ID, ProducerEpoch: w.Epoch, Group: w.group, Generation: -1,
		Topics: []kmsg.TxnOffsetCommitRequestTopic{{
			Topic: w.topic, TopicID: w.to.id(w.topic), Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: 1, LeaderEpoch: -1}},
		}},
	}
}

func (w writer) commit() kmsg.Request {
	return &kmsg.EndTxnRequest{TransactionalID: w.id, ProducerID: w.ID, ProducerEpoch: w.Epoch, Commit: true}
}

func (w writer) abort() kmsg.Request {
	return &kmsg.EndTxnRequest{TransactionalID: w.id, ProducerID: w.ID, ProducerEpoch: w.Epoch}
}

// force is an operator's abort.
func (w writer) force() kmsg.Request {
	return &kmsg.WriteTxnMarkersRequest{Markers: []kmsg.WriteTxnMarkersRequestMarker{{
		ProducerID: w.ID, ProducerEpoch: w.Epoch, Topics: []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: w.topic, Partitions: []int32{0}}},
	}}}
}

func (w writer) describe() kmsg.Request {
	return &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{w.id}}
}

func (w writer) find() kmsg.Request {
	return &kmsg.FindCoordinatorRequest{CoordinatorType: 1, CoordinatorKey: w.id, CoordinatorKeys: []string{w.id}}
}

func (w writer) stableEnd() kmsg.Request {
	return &kmsg.ListOffsetsRequest{ReplicaID: -1, IsolationLevel: 1, Topics: []kmsg.ListOffsetsRequestTopic{{
		Topic: w.topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{CurrentLeaderEpoch: -1, Timestamp: -1}},
	}}}
}

func (w writer) stableOffsets() kmsg.Request {
	return &kmsg.OffsetFetchRequest{
		RequireStable: true, Group: w.group, Topics: []kmsg.OffsetFetchRequestTopic{{Topic: w.topic, Partitions: []int32{0}}},
		Groups: []kmsg.OffsetFetchRequestGroup{{
			Group: w.group, MemberEpoch: -1, Topics: []kmsg.OffsetFetchRequestGroupTopic{{Topic: w.topic, TopicID: w.to.id(w.topic), Partitions: []int32{0}}},
		}},
	}
}

// transaction is one transactional id at both brokers, with a topic and a group of the same name.
type transaction struct {
	s       *session
	writers map[*peer]writer
}

func (s *session) transaction(name string, timeout int32, configs ...string) transaction {
	name = s.name(name)
	s.create(configured(name, append(configs, "retention.ms", "-1")...))
	x := transaction{s, map[*peer]writer{}}
	for _, p := range []*peer{s.kafka, s.chronik} {
		x.writers[p] = writer{s: s, to: p, id: name, topic: name, group: name, timeout: timeout}
	}
	x.awaitRest()
	x.ask("a new id", writer.init)
	return x
}

// with returns a modified copy of producer x.
func (x transaction) with(change func(*writer)) transaction {
	other := transaction{x.s, map[*peer]writer{}}
	for p, w := range x.writers {
		change(&w)
		other.writers[p] = w
	}
	return other
}

// ask compares the responses to each request, and continues with the epochs that they return.
func (x transaction) ask(what string, requests ...txnRequest) {
	for _, build := range requests {
		kafka, chronik := x.s.askEach(what, func(p *peer) kmsg.Request { return build(x.writers[p]) })
		for p, resp := range map[*peer]kmsg.Response{x.s.kafka: kafka, x.s.chronik: chronik} {
			w := x.writers[p]
			if r, ok := resp.(*kmsg.InitProducerIDResponse); ok && r.ErrorCode == 0 {
				w.ID, w.Epoch = r.ProducerID, r.ProducerEpoch
			} else if r, ok := resp.(*kmsg.EndTxnResponse); ok && r.ErrorCode == 0 && r.Version >= 5 {
				w.ID, w.Epoch = r.ProducerID, r.ProducerEpoch
			}
			x.writers[p] = w
		}
		x.awaitRest()
	}
}

// awaitRest waits until the id has its coordinators and no markers are in flight.
func (x transaction) awaitRest() {
	x.await(func(state string) bool { return !strings.HasPrefix(state, "Prepare") })
}

func (x transaction) await(wanted func(state string) bool) {
	for p, w := range x.writers {
		for deadline := time.Now().Add(answerDeadline); ; time.Sleep(retryPause) {
			find := w.find()
			find.SetVersion(2)
			_, findErr := p.ask(find) // this makes Kafka create its transaction topic
			resp, err := p.ask(w.describe())
			if findErr != nil || err != nil || time.Now().After(deadline) {
				x.s.t.Fatalf("%s of %s: %+v, %v, %v", w.id, p.name, resp, findErr, err)
			}
			if t := resp.(*kmsg.DescribeTransactionsResponse).TransactionStates[0]; !kerr.IsRetriable(kerr.ErrorForCode(t.ErrorCode)) && wanted(t.State) {
				break
			}
		}
	}
}

var (
	txnWrites = []txnRequest{writer.enrol, writer.produce, writer.enrolGroup, writer.offsets}
	txnEnds   = []txnRequest{writer.commit, writer.abort}
	txnLooks  = []txnRequest{writer.describe, writer.stableEnd, writer.stableOffsets}
)

const aMinute = 60_000

// askAboutTransactions uses version 1 of the transaction protocol with the oldest API versions, and version 2 with the
// newest.
func askAboutTransactions(s *session) {
	askWithMistakes(s)
	for i, name := range []string{"committed", "aborted"} {
		x := s.transaction(name, aMinute)
		x.ask("to be "+name, txnWrites...)
		x.ask("open", txnLooks...)
		for _, end := range []txnRequest{txnEnds[i], txnEnds[i], txnEnds[1-i]} {
			x.with(func(*writer) {}).ask(name+", and the answer lost", end)
		}
		x.ask(name, txnLooks...)
		x.with(func(w *writer) { w.Sequence++ }).ask("late, when it is "+name, writer.produce, writer.offsets)
	}
	askToList(s)

	x := s.transaction("fenced", aMinute)
	x.ask("to be fenced", txnWrites...)
	x.with(func(*writer) {}).ask("while a transaction is open", writer.init)
	x.with(func(*writer) {}).ask("a successor", writer.init)
	x.ask("a zombie", txnWrites...)
	x.ask("a zombie", writer.commit, writer.abort, writer.force, writer.stableEnd, writer.stableOffsets)

	x = s.transaction("forced", aMinute)
	x.ask("for an operator to abort", writer.enrol, writer.produce, writer.force, writer.stableEnd)
	x.ask("after an operator's abort", writer.commit)

	x = s.transaction("slow", 1)
	x.ask("to time out", writer.enrol)
	x.await(func(state string) bool { return state == "CompleteAbort" })
	x.ask("after the timeout", writer.describe, writer.enrol, writer.produce, writer.commit, writer.bump)
}

func askWithMistakes(s *session) {
	x := s.transaction("mistaken", aMinute)
	for _, timeout := range []int32{0, -1, 900_001} {
		x.with(func(w *writer) { w.timeout = timeout }).ask(fmt.Sprint("a timeout of ", timeout), writer.init)
	}
	x.with(func(w *writer) { w.id = "" }).ask("an empty id", writer.init, writer.enrol, writer.enrolGroup, writer.commit, writer.describe)
	x.ask("before any transaction", writer.describe, writer.commit, writer.abort)
	x.with(func(*writer) {}).ask("a new epoch", writer.bump)
	x.ask("a new epoch, and the answer lost", writer.bump)
	for what, change := range map[string]func(*writer){
		"an unknown id":       func(w *writer) { w.id = "nobody's" },
		"another producer id": func(w *writer) { w.ID += 1 << 40 },
		"an epoch to come":    func(w *writer) { w.Epoch += 5 },
	} {
		x.with(change).ask(what, txnWrites...)
		x.with(change).ask(what, txnEnds...)
	}
	x.with(func(w *writer) { w.topic = unknownTopic }).ask("a topic that is not there", writer.enrol, writer.offsets, writer.force)
	x.ask("a partition that is not there", enrolling(false, 0, 9))
	x.ask("without enrolling", writer.produce, writer.offsets)
	x.ask("enrolled", writer.enrol, writer.enrolGroup, enrolling(true, 0), writer.produce)
	x.with(func(w *writer) { w.Sequence = 7 }).ask("after a gap", writer.produce)
	asStranger := func(w writer) kmsg.Request {
		req := w.offsets().(*kmsg.TxnOffsetCommitRequest)
		req.MemberID, req.Generation = "nobody", 3
		return req
	}
	x.ask("as a member that is not there", asStranger)
	x.with(func(w *writer) { w.group += "-not" }).ask("in a group that is not there", writer.enrolGroup, asStranger)
	x.ask("the end of all mistakes", writer.commit)
	if s.age == "newest" {
		x.ask("verify what is not enrolled", enrolling(true, 0))
		x.with(func(w *writer) { w.Epoch += 5 }).ask("an epoch to come", writer.bump)
		x.with(func(w *writer) { w.ID++ }).ask("another producer id", writer.bump)
	}
}

func askToList(s *session) {
	list := func(what string, duration int64, pattern string, states ...string) {
		s.ask(what, &kmsg.ListTransactionsRequest{StateFilters: states, DurationFilterMillis: duration, TransactionalIDPattern: &pattern})
	}
	mine := s.name(".*")
	list("all", -1, mine)
	list("by state", -1, mine, "CompleteCommit", "Dead", "ongoing")
	list("by an unknown state", -1, mine, "NoSuchState")
	list("older than an hour", 60*aMinute, mine)
	list("by a part of the id", -1, "committed")
	list("by a broken expression", -1, "(")
}

// aliceAsksAboutTransactions returns her requests about s.transaction(topic). They have a wrong producer id and no
// timeout, so the transaction stays open.
func aliceAsksAboutTransactions(s *session, topic, group string) (questions []question) {
	add := func(version int16, build txnRequest) {
		questions = append(questions, question{version, func(p *peer) kmsg.Request {
			return build(writer{s: s, to: p, id: s.name(topic), topic: topic, group: group, Producer: record.Producer{ID: 1 << 40}})
		}})
	}
	for _, build := range append([]txnRequest{writer.find, writer.init, writer.commit, writer.force, writer.describe}, txnWrites...) {
		add(newest, build)
	}
	add(3, writer.enrol) // the last version for clients
	add(newest, func(writer) kmsg.Request { return kmsg.NewPtrListTransactionsRequest() })
	return questions
}
