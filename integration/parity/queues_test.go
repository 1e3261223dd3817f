package parity

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// TestParityOfQueues compares how the brokers deliver the records of a share group.
func TestParityOfQueues(t *testing.T) {
	if filepath.Base(os.Getenv("CHRONIK_BIN")) == "reference.sh" {
		t.Skip("Kafka has no differences to itself")
	}
	s := startBoth(t, []string{
		"--set", "share.coordinator.state.topic.replication.factor=1", "--set", "share.coordinator.state.topic.min.isr=1",
		"--set", "share.coordinator.state.topic.num.partitions=1",
	}, nil)
	s.age = "newest"
	s.awaitCoordinator()
	for _, s.age = range []string{"oldest", "newest"} {
		askAboutShareSessions(s.queue("sessions"))
		askToAcknowledge(s.queue("acknowledged"))
	}
	askToRenew(s.queue("renewed"))
	askForRecordLimits(s.queue("limited"))
	askForDeadLetters(s)
	for i, row := range knownOfQueues {
		if !s.needed[len(known)+len(knownOfRights)+i] {
			t.Errorf("known, but nothing differs there any more: %s: %s", row.where, row.why)
		}
	}
}

// The acknowledgment types.
const (
	gap int8 = iota
	accept
	release
	reject
	renew
)

type ack struct {
	first, last int64
	types       []int8
}

func acks(first, last int64, types ...int8) ack { return ack{first, last, types} }

// shareGroup is a share group that reads a topic of the same name, with one partition.
type shareGroup struct {
	*session
	group  string
	epochs map[string]int32 // by member: the next session epoch
}

// queue returns a share group whose member "a" has the partition. The topic has two batches, of three and two records.
func (s *session) queue(name string, configs ...configOp) *shareGroup {
	q := &shareGroup{s, s.name(name), map[string]int32{}}
	s.create(newTopic(q.group))
	q.produce("a", "b", "c")
	q.produce("d", "e")
	q.configure(append(configs, set("share.auto.offset.reset", "earliest"), set("share.assignment.interval.ms", "0"))...)
	for _, p := range []*peer{s.kafka, s.chronik} {
		beat := &kmsg.ShareGroupHeartbeatRequest{Version: 1, GroupID: q.group, MemberID: "a", SubscribedTopicNames: []string{q.group}}
		q.await(p, "an assignment", beat, func(r kmsg.Response) bool {
			resp := r.(*kmsg.ShareGroupHeartbeatResponse)
			beat.MemberEpoch = resp.MemberEpoch
			return resp.Assignment != nil && len(resp.Assignment.TopicPartitions) > 0
		})
	}
	return q
}

// await repeats a request to one broker until done accepts the response.
func (q *shareGroup) await(p *peer, what string, req kmsg.Request, done func(kmsg.Response) bool) {
	q.t.Helper()
	for deadline := time.Now().Add(answerDeadline); ; time.Sleep(retryPause) {
		resp, err := p.ask(req)
		if err == nil && done(resp) {
			return
		}
		if time.Now().After(deadline) {
			q.t.Fatalf("%s, group %s: waiting for %s: %+v, %v", p.name, q.group, what, resp, err)
		}
	}
}

func (q *shareGroup) configure(configs ...configOp) {
	q.ask("configure the group", alter(false, changes(groupResource, q.group, configs...)))
	q.ask("what came of it", describe(keysOf(groupResource, q.group, configs[0].Name)))
}

func (q *shareGroup) produce(values ...string) {
	q.askEach("jobs", func(p *peer) kmsg.Request {
		return &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: patience, Topics: []kmsg.ProduceRequestTopic{{
			Topic: q.group, TopicID: p.id(q.group), Partitions: []kmsg.ProduceRequestTopicPartition{{Records: q.batch(values...)}},
		}}}
	})
}

type fetchOption = func(*kmsg.ShareFetchRequest)

// briefly is for a fetch that will find no record.
func briefly(r *kmsg.ShareFetchRequest) { r.MaxWaitMillis = 100 }

func inEpoch(epoch int32) fetchOption {
	return func(r *kmsg.ShareFetchRequest) { r.ShareSessionEpoch = epoch }
}

func atMost(records int32, mode int8) fetchOption {
	return func(r *kmsg.ShareFetchRequest) {
		r.MaxRecords, r.BatchSize, r.ShareAcquireMode = records, records, mode
	}
}

func carrying(list ...ack) fetchOption {
	return func(r *kmsg.ShareFetchRequest) {
		p := &r.Topics[0].Partitions[0]
		for _, a := range list {
			p.AcknowledgementBatches = append(p.AcknowledgementBatches, kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{
				FirstOffset: a.first, LastOffset: a.last, AcknowledgeTypes: a.types,
			})
		}
	}
}

func (q *shareGroup) fetchRequest(p *peer, member string, options ...fetchOption) *kmsg.ShareFetchRequest {
	req := &kmsg.ShareFetchRequest{
		Version: q.version(int16(kmsg.ShareFetch)), GroupID: &q.group, MemberID: &member, ShareSessionEpoch: q.epochs[member],
		MaxWaitMillis: patience, MinBytes: 1, MaxBytes: 1 << 20, MaxRecords: 500, BatchSize: 500,
		Topics: []kmsg.ShareFetchRequestTopic{{TopicID: p.id(q.group), Partitions: []kmsg.ShareFetchRequestTopicPartition{{}}}},
	}
	for _, change := range options {
		change(req)
	}
	return req
}

// open opens sessions until one gets records, and compares those. Kafka loads a state, and releases the records of an ended
// session, in the background. A fetch can come back empty meanwhile.
func (q *shareGroup) open(what, member string, options ...fetchOption) {
	q.t.Helper()
	var got [2]kmsg.Response
	for i, p := range []*peer{q.kafka, q.chronik} {
		q.await(p, what, q.fetchRequest(p, member, append(options, inEpoch(0), briefly)...), func(r kmsg.Response) bool {
			got[i] = r
			topics := r.(*kmsg.ShareFetchResponse).Topics
			return len(topics) > 0 && len(topics[0].Partitions[0].AcquiredRecords) > 0
		})
	}
	for _, d := range compare(got[0], got[1]) {
		d.where = fmt.Sprintf("ShareFetch v%d: %s: %s", got[0].GetVersion(), what, d.where)
		if !q.isKnown(d) {
			q.t.Error(d)
		}
	}
	q.epochs[member] = 1
}

func (q *shareGroup) fetch(what, member string, options ...fetchOption) {
	q.t.Helper()
	var epoch int32
	resp, _ := q.askEach(what, func(p *peer) kmsg.Request {
		req := q.fetchRequest(p, member, options...)
		epoch = req.ShareSessionEpoch
		return req
	})
	q.advance(member, epoch, resp)
}

// advance counts a request that Kafka has not rejected as a whole.
func (q *shareGroup) advance(member string, epoch int32, resp kmsg.Response) {
	if resp != nil && refusal(resp) == 0 {
		q.epochs[member] = epoch + 1
	}
}

func acknowledgment(group, member string, epoch int32, topic [16]byte, list ...ack) *kmsg.ShareAcknowledgeRequest {
	var p kmsg.ShareAcknowledgeRequestTopicPartition
	for _, a := range list {
		p.AcknowledgementBatches = append(p.AcknowledgementBatches, kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{
			FirstOffset: a.first, LastOffset: a.last, AcknowledgeTypes: a.types,
		})
	}
	return &kmsg.ShareAcknowledgeRequest{GroupID: &group, MemberID: &member, ShareSessionEpoch: epoch, Topics: []kmsg.ShareAcknowledgeRequestTopic{{
		TopicID: topic, Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{p},
	}}}
}

func (q *shareGroup) acknowledge(what, member string, list ...ack) {
	q.t.Helper()
	q.acknowledgeWith(what, member, func(*kmsg.ShareAcknowledgeRequest) {}, list...)
}

func (q *shareGroup) acknowledgeWith(what, member string, change func(*kmsg.ShareAcknowledgeRequest), list ...ack) {
	q.t.Helper()
	var epoch int32
	resp, _ := q.askEach(what, func(p *peer) kmsg.Request {
		req := acknowledgment(q.group, member, q.epochs[member], p.id(q.group), list...)
		change(req)
		epoch = req.ShareSessionEpoch
		return req
	})
	q.advance(member, epoch, resp)
}

func askAboutShareSessions(q *shareGroup) {
	ackInEpoch := func(what string, epoch int32, list ...ack) {
		q.acknowledgeWith(what, "a", func(r *kmsg.ShareAcknowledgeRequest) { r.ShareSessionEpoch = epoch }, list...)
	}
	q.fetch("no session", "a", inEpoch(1))
	q.fetch("close no session", "a", inEpoch(-1))
	ackInEpoch("no session", 1)
	ackInEpoch("close no session", -1)
	ackInEpoch("open a session", 0)
	q.fetch("no group", "a", func(r *kmsg.ShareFetchRequest) { r.GroupID = nil })
	q.fetch("no member", "a", func(r *kmsg.ShareFetchRequest) { r.MemberID = nil })
	q.fetch("an empty member id", "")
	q.fetch("open with an acknowledgment", "a", carrying(acks(0, 0, accept)))
	q.open("open", "a")
	q.fetch("all records are held", "a", briefly)
	q.fetch("an old epoch", "a", inEpoch(1))
	q.fetch("an epoch to come", "a", inEpoch(9))
	q.fetch("a negative epoch", "a", inEpoch(-2))
	ackInEpoch("an old epoch", 1, acks(0, 0, accept))
	q.fetch("open again", "a", inEpoch(0), briefly)
	q.acknowledge("a record from the session before", "a", acks(0, 0, accept))
	ackInEpoch("close", -1, acks(1, 2, accept))
	q.fetch("after the close", "a", inEpoch(2))
	q.open("what the close has released", "a")
	q.kafka.hangUp()
	q.chronik.hangUp()
	q.open("what a disconnect has released", "b")
	q.fetch("after the disconnect", "a")

	q.fetch("a topic that is not there", "c", briefly, func(r *kmsg.ShareFetchRequest) { r.Topics[0].TopicID = q.kafka.id(unknownTopic) })
	q.fetch("a partition that is not there", "d", briefly, func(r *kmsg.ShareFetchRequest) { r.Topics[0].Partitions[0].Partition = 9 })
	q.fetch("no partition", "e", briefly, func(r *kmsg.ShareFetchRequest) { r.Topics = nil })
	q.produce("f")
	q.fetch("forget the partition", "b", briefly, func(r *kmsg.ShareFetchRequest) {
		r.ForgottenTopicsData = []kmsg.ShareFetchRequestForgottenTopicsData{{TopicID: r.Topics[0].TopicID, Partitions: []int32{0}}}
		r.Topics = nil
	})
	q.fetch("add it again", "b")
	q.fetch("close with an acknowledgment", "b", inEpoch(-1), carrying(acks(3, 5, accept)))
}

func askToAcknowledge(q *shareGroup) {
	q.open("open", "a")
	q.fetch("open a second session", "b", briefly)
	q.acknowledge("nothing", "a")
	q.acknowledge("the record of another member", "b", acks(0, 0, accept))
	q.acknowledge("offsets that were not delivered", "a", acks(50, 60, accept))
	q.acknowledge("a range that ends too late", "a", acks(3, 9, accept))
	q.acknowledge("a range that is reversed", "a", acks(2, 1, accept))
	q.acknowledge("a negative offset", "a", acks(-2, -1, accept))
	q.acknowledge("ranges that descend", "a", acks(3, 4, accept), acks(0, 1, accept))
	q.acknowledge("ranges that overlap", "a", acks(0, 2, accept), acks(1, 3, accept))
	q.acknowledge("no type", "a", acks(0, 0))
	q.acknowledge("too few types", "a", acks(0, 2, accept, accept))
	q.acknowledge("an unknown type", "a", acks(0, 0, 5))
	q.acknowledge("a negative type", "a", acks(0, 0, -1))
	q.acknowledge("a renewal that is not announced", "a", acks(0, 0, renew))
	q.acknowledgeWith("a topic that is not there", "a", func(r *kmsg.ShareAcknowledgeRequest) { r.Topics[0].TopicID = q.kafka.id(unknownTopic) }, acks(0, 0, accept))
	q.acknowledgeWith("a partition that is not there", "a", func(r *kmsg.ShareAcknowledgeRequest) { r.Topics[0].Partitions[0].Partition = 9 }, acks(0, 0, accept))
	q.fetch("an invalid acknowledgment", "a", briefly, carrying(acks(2, 1, accept)))
	q.acknowledge("one type for each offset", "a", acks(0, 3, release, accept, reject, gap))
	q.acknowledge("an accepted record", "a", acks(1, 1, accept))
	q.acknowledge("a released record", "a", acks(0, 0, accept))
	q.acknowledge("a held record and a finished one", "a", acks(3, 3, accept), acks(4, 4, accept))
	q.acknowledge("the held one alone", "a", acks(4, 4, accept))
	for count := 2; count <= 5; count++ {
		q.fetch(fmt.Sprint("delivery ", count), "b")
		q.acknowledge(fmt.Sprint("release delivery ", count), "b", acks(0, 0, release))
	}
	q.fetch("after the last delivery", "b", briefly)
	q.acknowledge("a record below the start offset", "a", acks(1, 1, accept))
	q.produce("f", "g")
	q.fetch("new records", "a")
	q.fetch("accept them", "a", briefly, carrying(acks(5, 6, accept)))
}

func askToRenew(q *shareGroup) {
	announced := func(r *kmsg.ShareAcknowledgeRequest) { r.IsRenewAck = true }
	onlyRenewing := func(r *kmsg.ShareFetchRequest) {
		r.IsRenewAck, r.MaxWaitMillis, r.MinBytes, r.MaxBytes, r.MaxRecords = true, 0, 0, 0, 0
	}
	q.open("open", "a")
	q.produce("f")
	q.acknowledgeWith("renew", "a", announced, acks(0, 4, renew))
	q.acknowledgeWith("renew and accept", "a", announced, acks(0, 1, renew, accept))
	q.acknowledgeWith("renew an accepted record", "a", announced, acks(1, 1, renew))
	q.acknowledgeWith("announce a renewal, and accept", "a", announced, acks(2, 2, accept))
	q.fetch("renew", "a", onlyRenewing, carrying(acks(3, 4, renew)))
	q.fetch("renew and ask for records", "a", func(r *kmsg.ShareFetchRequest) { r.IsRenewAck = true }, carrying(acks(3, 4, renew)))
	q.fetch("accept after a renewal", "a", carrying(acks(0, 0, accept)))

	q = q.queue("not-renewed", set("share.renew.acknowledge.enable", "false"), set("share.record.lock.duration.ms", "20000"))
	q.open("open", "a")
	q.acknowledgeWith("renew against the group's config", "a", announced, acks(0, 0, renew))
}

func askForRecordLimits(q *shareGroup) {
	const batchOptimized, recordLimit = 0, 1
	q.open("a part of a batch", "a", atMost(2, recordLimit))
	q.fetch("across two batches", "b", atMost(2, recordLimit))
	q.fetch("the rest", "a", atMost(2, recordLimit))
	q.acknowledge("release", "a", acks(0, 1, release))
	q.fetch("one of the released", "b", atMost(1, recordLimit))
	q.fetch("the other", "b", atMost(1, recordLimit))
	q.produce("f", "g", "h")
	q.produce("i", "j")
	q.produce("k")
	q.fetch("fewer bytes than a batch", "a", func(r *kmsg.ShareFetchRequest) { r.MaxBytes = 1 })
	q.fetch("the other batches", "a")
	q.produce("l", "m")
	q.fetch("fewer records than a batch", "a", atMost(1, batchOptimized))
	q.fetch("an unknown mode", "a", briefly, atMost(1, 7))
}

func askForDeadLetters(s *session) {
	for _, copied := range []string{"false", "true"} {
		target := "dlq.copied-" + copied
		s.create(configured(target, "errors.deadletterqueue.group.enable", "true"))
		q := s.queue("copied-"+copied, set("errors.deadletterqueue.topic.name", target),
			set("errors.deadletterqueue.copy.record.enable", copied), set("share.delivery.count.limit", "2"))
		q.open("open", "a")
		q.acknowledge("reject one, and release one", "a", acks(0, 4, accept, reject, accept, release, gap))
		q.fetch("the last delivery", "a")
		q.acknowledge("release it again", "a", acks(3, 3, release))
		if kafka, chronik := s.deadLetters(s.kafka, target, 2), s.deadLetters(s.chronik, target, 2); !slices.Equal(kafka, chronik) {
			s.t.Errorf("dead letters in %s:\nKafka   %s\nChronik %s", target, kafka, chronik)
		}
		q.fetch("after the dead letters", "a", briefly)
	}
}

// deadLetters waits for n records, and returns their keys, values and headers.
func (s *session) deadLetters(p *peer, topic string, n int) (letters []string) {
	client, err := kgo.NewClient(kgo.SeedBrokers(p.addr), kgo.ConsumeTopics(topic))
	if err != nil {
		s.t.Fatal(err)
	}
	defer client.Close()
	defer time.AfterFunc(answerDeadline, client.Close).Stop()
	for len(letters) < n {
		fetches := client.PollFetches(s.t.Context())
		if err := fetches.Err(); err != nil {
			s.t.Fatalf("%s has only the dead letters %s: %v", p.name, letters, err)
		}
		fetches.EachRecord(func(r *kgo.Record) {
			letters = append(letters, fmt.Sprintf("%q (null: %v) %q (null: %v) %q", r.Key, r.Key == nil, r.Value, r.Value == nil, r.Headers))
		})
	}
	slices.Sort(letters)
	return letters
}
