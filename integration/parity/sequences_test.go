package parity

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/testkit/testutil"
	"github.com/chronik-stream/chronik/wire/record"
)

const (
	sequences     = 6
	sequenceSteps = 60
)

// sequence sends generated requests about one partition to both brokers: plain, idempotent and transactional writes,
// retries and deletions in any order. After each step it compares the state that clients can see.
type sequence struct {
	transaction
	rng         *rand.Rand
	topic, what string
	end         int64

	idempotent record.Producer
	sent       []sentBatch // by the idempotent producer
	open       bool        // the transaction
	sequence   int32       // of the transactional producer
}

type sentBatch struct {
	bytes    []byte
	appended map[*peer]int64 // the time in the first response
}

func askSequences(s *session) {
	seed := testutil.Seed(s.t)
	for i := range uint64(sequences) {
		name := fmt.Sprint("sequence-", i)
		q := &sequence{rng: rand.New(rand.NewPCG(seed, i)), topic: s.name(name), idempotent: record.Producer{ID: 1 << 40}}
		// A fetch ends with its segment. Whether a marker starts a new one would depend on when retention last ran.
		const century = "3153600000000"
		timestamps := []string{"CreateTime", "LogAppendTime"}[i%2]
		q.transaction = s.transaction(name, aMinute, "message.timestamp.type", timestamps, "segment.ms", century)
		steps := []func(){q.write, q.writeIdempotent, q.writeIdempotent, q.retry, q.skipAhead, q.writeInTransaction, q.endTransaction, q.deleteRecords}
		for step := 0; step < sequenceSteps && !s.t.Failed(); step++ {
			q.what = fmt.Sprintf("%s, step %d", name, step)
			steps[q.rng.IntN(len(steps))]()
			q.look(i%2 == 0)
		}
	}
}

func (q *sequence) values() []string { return []string{"a", "b", "c"}[:1+q.rng.IntN(3)] }

func (q *sequence) produce(what string, batch []byte) (times map[*peer]int64) {
	kafka, chronik := q.s.askEach(q.what+", "+what, func(p *peer) kmsg.Request {
		return &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: patience, Topics: []kmsg.ProduceRequestTopic{{
			Topic: q.topic, TopicID: p.id(q.topic), Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}},
		}}}
	})
	appendTime := func(r kmsg.Response) int64 { return r.(*kmsg.ProduceResponse).Topics[0].Partitions[0].LogAppendTime }
	return map[*peer]int64{q.s.kafka: appendTime(kafka), q.s.chronik: appendTime(chronik)}
}

func (q *sequence) write() { q.produce("a plain batch", q.s.batch(q.values()...)) }

func (q *sequence) writeIdempotent() {
	if q.rng.IntN(8) == 0 {
		q.idempotent.Epoch, q.idempotent.Sequence = q.idempotent.Epoch+1, 0
	}
	values := q.values()
	batch := q.s.batchOf(record.Spec{LeaderEpoch: -1, Producer: &q.idempotent}, values...)
	q.sent = append(q.sent, sentBatch{batch, q.produce("an idempotent batch", batch)})
	q.idempotent.Sequence += int32(len(values))
}

// retry sends one of the last seven batches again. A broker remembers five.
func (q *sequence) retry() {
	if len(q.sent) == 0 {
		return
	}
	original := q.sent[max(0, len(q.sent)-1-q.rng.IntN(7))]
	for p, again := range q.produce("a retry", original.bytes) {
		if first := original.appended[p]; first >= 0 && again >= 0 && again != first {
			q.s.t.Errorf("%s: %s says that a batch was appended at %d, and on a retry at %d", q.what, p.name, first, again)
		}
	}
}

func (q *sequence) skipAhead() {
	if ahead := q.idempotent; len(q.sent) > 0 {
		ahead.Sequence += 5
		q.produce("a gap in the sequence", q.s.batchOf(record.Spec{LeaderEpoch: -1, Producer: &ahead}, "a"))
	}
}

func (q *sequence) writeInTransaction() {
	q.with(func(w *writer) { w.Sequence = q.sequence }).ask(q.what+", a transactional batch", writer.produce)
	q.open, q.sequence = true, q.sequence+1
}

func (q *sequence) endTransaction() {
	if q.open {
		q.ask(q.what+", the end of a transaction", txnEnds[q.rng.IntN(2)])
		q.open, q.sequence = false, 0
	}
}

func (q *sequence) deleteRecords() {
	offset := q.end + 1 - q.rng.Int64N(min(q.end, 12)+2)
	q.s.ask(fmt.Sprintf("%s, delete before %d", q.what, offset), &kmsg.DeleteRecordsRequest{
		TimeoutMillis: patience,
		Topics:        []kmsg.DeleteRecordsRequestTopic{{Topic: q.topic, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: offset}}}},
	})
}

func listOffsets(topic string, isolation int8, at int64) *kmsg.ListOffsetsRequest {
	return &kmsg.ListOffsetsRequest{ReplicaID: -1, IsolationLevel: isolation, Topics: []kmsg.ListOffsetsRequestTopic{{
		Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{CurrentLeaderEpoch: -1, Timestamp: at}},
	}}}
}

func offsetOf(r kmsg.Response) int64 {
	return r.(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0].Offset
}

// look compares the offsets, and the records that a consumer gets from near the end. Timestamps are compared only where
// the producer set them.
func (q *sequence) look(ownTimes bool) {
	end, _ := q.s.ask(q.what+", the end", listOffsets(q.topic, 0, -1))
	q.end = offsetOf(end)
	start, _ := q.s.ask(q.what+", the start", listOffsets(q.topic, 0, -2))
	// If the log starts within a batch, Kafka's last stable offset can be that batch's first one, which is before the start.
	_, stable := q.s.exchange(q.what+", the last stable offset", func(*peer) kmsg.Request { return listOffsets(q.topic, 1, -1) })
	if kafka, chronik := max(offsetOf(stable[0]), offsetOf(start)), offsetOf(stable[1]); kafka != chronik {
		q.s.t.Errorf("%s: Kafka's last stable offset is %d, Chronik's %d", q.what, kafka, chronik)
	}
	if ownTimes && !q.open && q.writers[q.s.kafka].Epoch == 0 { // no marker has a later time
		q.s.ask(q.what+", by time", listOffsets(q.topic, 0, written+1000*q.rng.Int64N(4)))
	}
	from, isolation := q.end-q.rng.Int64N(min(q.end, 12)+1), int8(q.rng.IntN(2))
	what := fmt.Sprintf("%s, from %d with isolation level %d", q.what, from, isolation)
	found, answers := q.s.exchange(what, func(p *peer) kmsg.Request {
		req, part := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
		part.FetchOffset, part.PartitionMaxBytes = from, 1<<20
		req.MaxBytes, req.SessionEpoch, req.IsolationLevel = 1<<20, -1, isolation
		req.Topics = []kmsg.FetchRequestTopic{{Topic: q.topic, TopicID: p.id(q.topic), Partitions: []kmsg.FetchRequestTopicPartition{part}}}
		return req
	})
	for _, d := range found {
		beforeStart := offsetOf(stable[0]) < offsetOf(start) && strings.HasSuffix(d.where, "LastStableOffset")
		if !beforeStart && !strings.HasSuffix(d.where, "RecordBatches") { // they hold producer ids and times
			q.s.t.Error(d)
		}
	}
	if kafka, chronik := batchesOf(answers[0]), batchesOf(answers[1]); !slices.Equal(kafka, chronik) {
		q.s.t.Errorf("%s: Kafka sends %v, Chronik %v", what, kafka, chronik)
	}
}

func batchesOf(r kmsg.Response) (batches []string) {
	for rest := r.(*kmsg.FetchResponse).Topics[0].Partitions[0].RecordBatches; len(rest) > 0; {
		b, after, err := record.Next(rest)
		if err != nil {
			return append(batches, err.Error())
		}
		const control, appendTime = 0x20, 0x08
		attributes := b.Attributes()
		if attributes&control != 0 { // clients never see a marker's timestamp type
			attributes &^= appendTime
		}
		batches, rest = append(batches, fmt.Sprintf("%d-%d attributes %#x", b.BaseOffset(), b.LastOffset(), attributes)), after
	}
	return batches
}

// askAboutRetention gives the retention configs their edge values, and compares what is left once retention has run.
func askAboutRetention(s *session) {
	cases := map[string][]string{
		"none-by-size":   {"retention.bytes", "0", "retention.ms", "-1"},
		"byte-by-size":   {"retention.bytes", "1", "retention.ms", "-1"},
		"none-by-time":   {"retention.ms", "0"},
		"compacted":      {"retention.bytes", "0", "retention.ms", "0", "cleanup.policy", "compact"},
		"both-policies":  {"retention.bytes", "0", "retention.ms", "-1", "cleanup.policy", "compact,delete"},
		"without-limits": {"retention.bytes", "-1", "retention.ms", "-1"},
	}
	for name, configs := range cases {
		s.create(configured(s.name(name), configs...))
		(&sequence{transaction: transaction{s: s}, topic: s.name(name), what: name}).produce("to retain", s.batch("a", "b"))
	}
	for _, name := range []string{"none-by-size", "none-by-time", "both-policies"} {
		for deadline := time.Now().Add(time.Minute); ; time.Sleep(retryPause) {
			_, answers := s.exchange(name, func(*peer) kmsg.Request { return listOffsets(s.name(name), 0, -2) })
			if offsetOf(answers[0]) == 2 && offsetOf(answers[1]) == 2 {
				break
			} else if time.Now().After(deadline) {
				s.t.Fatalf("%s: Kafka's log starts at %d, Chronik's at %d, want 2", name, offsetOf(answers[0]), offsetOf(answers[1]))
			}
		}
	}
	for name := range cases {
		s.ask(name, listOffsets(s.name(name), 0, -2))
	}
}
