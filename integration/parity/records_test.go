package parity

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/wire/record"
)

// written is when the records of these tests were written, in ms.
const written = 1_700_000_000_000

// batch holds records with the given values, a second apart.
func (s *session) batch(values ...string) []byte {
	return s.batchOf(record.Spec{LeaderEpoch: -1}, values...)
}

func (s *session) batchOf(spec record.Spec, values ...string) []byte {
	b := record.NewBuilder(spec)
	for i, v := range values {
		if err := b.Add(&record.Record{Offset: int64(i), Timestamp: written + int64(i)*1000, Key: []byte("k"), Value: []byte(v)}); err != nil {
			s.t.Fatal(err)
		}
	}
	raw, err := b.Build(nil)
	if err != nil {
		s.t.Fatal(err)
	}
	return raw
}

func askAboutRecords(s *session) {
	topic, empty := s.name("records"), s.name("empty")
	s.create(configured(topic, "retention.ms", "-1"), newTopic(empty))
	askToProduce(s, topic, empty)
	askForOffsets(s, topic, empty)
	askToFetch(s, topic, empty)
	askForEpochs(s, topic)
	askToDeleteRecords(s, topic)
	askAboutLogs(s, topic, empty)
}

func askToProduce(s *session, topic, empty string) {
	type partition = kmsg.ProduceRequestTopicPartition
	produce := func(what string, acks int16, parts ...partition) {
		s.askEach(what, func(p *peer) kmsg.Request {
			req := kmsg.NewPtrProduceRequest()
			req.Acks, req.TimeoutMillis = acks, patience
			req.Topics = []kmsg.ProduceRequestTopic{{Topic: topic, TopicID: p.id(topic), Partitions: parts}}
			return req
		})
	}
	produce("three records", -1, partition{Records: s.batch("a", "b", "c")})
	produce("with acks=1", 1, partition{Records: s.batch("d")})
	produce("with acks=2", 2, partition{Records: s.batch("e")})
	produce("to partitions that are not there", -1, partition{Partition: 9, Records: s.batch("f")}, partition{Partition: -1, Records: s.batch("f")})
	produce("no partition", -1)
	produce("an empty batch", -1, partition{Records: []byte{}})
	produce("two batches at once", -1, partition{Records: append(s.batch("g"), s.batch("h")...)})
	spoilt := s.batch("i")
	spoilt[len(spoilt)-1]++
	produce("a spoilt batch", -1, partition{Records: spoilt})
	s.askEach("to a topic that is not there", func(*peer) kmsg.Request {
		req := kmsg.NewPtrProduceRequest()
		req.Acks, req.TimeoutMillis = -1, patience
		req.Topics = []kmsg.ProduceRequestTopic{{Topic: unknownTopic, TopicID: [16]byte{1, 2, 3}, Partitions: []partition{{Records: s.batch("j")}}}}
		return req
	})
}

func askForOffsets(s *session, topic, empty string) {
	type partition = kmsg.ListOffsetsRequestTopicPartition
	list := func(what, name string, parts ...partition) {
		req := kmsg.NewPtrListOffsetsRequest()
		req.ReplicaID = -1
		req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: name, Partitions: parts}}
		s.ask(what, req)
	}
	for _, time := range []int64{-1, -2, -3, -4, -5, -6, -7, 0, written, written + 500, written + 2000, written + 1<<40, 1<<63 - 1} {
		list(fmt.Sprintf("at %d", time), topic, partition{CurrentLeaderEpoch: -1, Timestamp: time})
		list(fmt.Sprintf("at %d, where nothing is", time), empty, partition{CurrentLeaderEpoch: -1, Timestamp: time})
	}
	list("one partition twice", topic, partition{CurrentLeaderEpoch: -1, Timestamp: -1}, partition{CurrentLeaderEpoch: -1, Timestamp: -2})
	list("partitions that are not there", topic, partition{Partition: 9, CurrentLeaderEpoch: -1, Timestamp: -1}, partition{Partition: -1, CurrentLeaderEpoch: -1, Timestamp: -1})
	list("a topic that is not there", unknownTopic, partition{CurrentLeaderEpoch: -1, Timestamp: -1})
	list("in an epoch to come", topic, partition{CurrentLeaderEpoch: 7, Timestamp: -1})
	list("none", topic)
}

func askToFetch(s *session, topic, empty string) {
	type partition = kmsg.FetchRequestTopicPartition
	at := func(number int32, offset int64, maxBytes int32) partition {
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.FetchOffset, p.PartitionMaxBytes = number, offset, maxBytes
		return p
	}
	fetch := func(what string, change func(*kmsg.FetchRequest), parts ...partition) {
		s.askEach(what, func(p *peer) kmsg.Request {
			req := kmsg.NewPtrFetchRequest()
			req.MaxBytes, req.SessionEpoch = 1<<20, -1
			req.Topics = []kmsg.FetchRequestTopic{{Topic: topic, TopicID: p.id(topic), Partitions: parts}}
			if change != nil {
				change(req)
			}
			return req
		})
	}
	for _, offset := range []int64{0, 1, 3, 5, 6, 7, 1 << 40, -1, -2} {
		fetch(fmt.Sprintf("from %d", offset), nil, at(0, offset, 1<<20))
	}
	for _, most := range []int32{0, 1, -1, 100, 1<<31 - 1} {
		fetch(fmt.Sprintf("at most %d bytes of a partition", most), nil, at(0, 0, most))
		fetch(fmt.Sprintf("at most %d bytes", most), func(req *kmsg.FetchRequest) { req.MaxBytes = most }, at(0, 0, 1<<20))
	}
	fetch("one partition twice", nil, at(0, 0, 1<<20), at(0, 3, 1<<20))
	fetch("partitions that are not there", nil, at(9, 0, 1<<20), at(-1, 0, 1<<20))
	fetch("no partition", nil)
	fetch("no topic", func(req *kmsg.FetchRequest) { req.Topics = nil })
	fetch("only what is committed", func(req *kmsg.FetchRequest) { req.IsolationLevel = 1 }, at(0, 0, 1<<20))
	fetch("with an isolation level that is not there", func(req *kmsg.FetchRequest) { req.IsolationLevel = 7 }, at(0, 0, 1<<20))
	fetch("in a session that is not there", func(req *kmsg.FetchRequest) { req.SessionID, req.SessionEpoch = 7, 1 }, at(0, 0, 1<<20))
	fetch("a new session", func(req *kmsg.FetchRequest) { req.SessionEpoch = 0 }, at(0, 0, 1<<20))
	fetch("a topic that is not there", func(req *kmsg.FetchRequest) {
		req.Topics[0].Topic, req.Topics[0].TopicID = unknownTopic, [16]byte{1, 2, 3}
	}, at(0, 0, 1<<20))
	future := at(0, 0, 1<<20)
	future.CurrentLeaderEpoch = 7
	fetch("in an epoch to come", nil, future)
	parted := at(0, 3, 1<<20)
	parted.LastFetchedEpoch = 7
	fetch("after an epoch that never was", nil, parted)
}

func askForEpochs(s *session, topic string) {
	type partition = kmsg.OffsetForLeaderEpochRequestTopicPartition
	ask := func(what, name string, parts ...partition) {
		req := kmsg.NewPtrOffsetForLeaderEpochRequest()
		req.ReplicaID = -1
		req.Topics = []kmsg.OffsetForLeaderEpochRequestTopic{{Topic: name, Partitions: parts}}
		s.ask(what, req)
	}
	for _, epoch := range []int32{-1, 0, 1, 1<<31 - 1} {
		ask(fmt.Sprintf("the end of epoch %d", epoch), topic, partition{CurrentLeaderEpoch: -1, LeaderEpoch: epoch})
	}
	ask("in an epoch to come", topic, partition{CurrentLeaderEpoch: 7})
	ask("one partition twice", topic, partition{CurrentLeaderEpoch: -1}, partition{CurrentLeaderEpoch: -1, LeaderEpoch: 1})
	ask("partitions that are not there", topic, partition{Partition: 9, CurrentLeaderEpoch: -1}, partition{Partition: -1, CurrentLeaderEpoch: -1})
	ask("a topic that is not there", unknownTopic, partition{CurrentLeaderEpoch: -1})
}

func askToDeleteRecords(s *session, topic string) {
	type partition = kmsg.DeleteRecordsRequestTopicPartition
	remove := func(what, name string, parts ...partition) {
		req := kmsg.NewPtrDeleteRecordsRequest()
		req.TimeoutMillis = patience
		req.Topics = []kmsg.DeleteRecordsRequestTopic{{Topic: name, Partitions: parts}}
		s.ask(what, req)
	}
	remove("beyond the end", topic, partition{Offset: 1 << 40})
	remove("before the start", topic, partition{Offset: 0})
	remove("at -2", topic, partition{Offset: -2})
	remove("none", topic)
	remove("partitions that are not there", topic, partition{Partition: 9}, partition{Partition: -1})
	remove("a topic that is not there", unknownTopic, partition{Offset: 1})
	remove("some", topic, partition{Offset: 2})
	remove("fewer than that", topic, partition{Offset: 1})
	remove("all", topic, partition{Offset: -1})
}

func askAboutLogs(s *session, topic, empty string) {
	logs := func(what string, topics ...kmsg.DescribeLogDirsRequestTopic) {
		req := kmsg.NewPtrDescribeLogDirsRequest()
		req.Topics = topics
		s.ask("logs of "+what, req)
	}
	type of = kmsg.DescribeLogDirsRequestTopic
	logs("one partition, once and twice", of{Topic: topic, Partitions: []int32{0}}, of{Topic: empty, Partitions: []int32{0, 0}})
	logs("what is not there", of{Topic: topic, Partitions: []int32{9, -1}}, of{Topic: unknownTopic, Partitions: []int32{0}})
	logs("a topic twice", of{Topic: topic, Partitions: []int32{0}}, of{Topic: topic, Partitions: []int32{0}})
	logs("no partition", of{Topic: topic})
	logs("none", []of{}...)

	type move = kmsg.AlterReplicaLogDirsRequestDirTopic
	put := func(what string, topics ...move) {
		s.askEach("put where it is: "+what, func(p *peer) kmsg.Request {
			where := kmsg.NewPtrDescribeLogDirsRequest()
			where.SetVersion(s.version(where.Key()))
			found, err := p.ask(where)
			if err != nil {
				s.t.Fatalf("where %s keeps logs: %v", p.name, err)
			}
			req := kmsg.NewPtrAlterReplicaLogDirsRequest()
			req.Dirs = []kmsg.AlterReplicaLogDirsRequestDir{{Dir: found.(*kmsg.DescribeLogDirsResponse).Dirs[0].Dir, Topics: topics}}
			return req
		})
	}
	put("a partition", move{Topic: topic, Partitions: []int32{0}})
	put("what is not there", move{Topic: topic, Partitions: []int32{9}}, move{Topic: unknownTopic, Partitions: []int32{0}})
	put("none")
	elsewhere := kmsg.NewPtrAlterReplicaLogDirsRequest()
	elsewhere.Dirs = []kmsg.AlterReplicaLogDirsRequestDir{{Dir: "/elsewhere", Topics: []move{{Topic: topic, Partitions: []int32{0}}, {Topic: unknownTopic, Partitions: []int32{0}}}}}
	s.ask("put elsewhere", elsewhere)

	producers := kmsg.NewPtrDescribeProducersRequest()
	producers.Topics = []kmsg.DescribeProducersRequestTopic{{Topic: topic, Partitions: []int32{0, 0, 9, -1}}, {Topic: unknownTopic, Partitions: []int32{0}}, {Topic: empty}}
	s.ask("producers", producers)
}
