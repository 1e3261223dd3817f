package parity

import (
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const patience = 10_000 // ms, for requests that carry a timeout

// unknownTopic is a name that no topic gets.
const unknownTopic = "nobody-made-this"

func text(s string) *string { return &s }

// newTopic asks for the broker's defaults.
func newTopic(name string) kmsg.CreateTopicsRequestTopic {
	t := kmsg.NewCreateTopicsRequestTopic()
	t.Topic, t.NumPartitions, t.ReplicationFactor = name, 1, 1
	return t
}

// assigned requests partitions on the given brokers, numbered from 0.
func assigned(name string, replicas ...[]int32) kmsg.CreateTopicsRequestTopic {
	t := kmsg.NewCreateTopicsRequestTopic()
	t.Topic, t.NumPartitions, t.ReplicationFactor = name, -1, -1
	for i, r := range replicas {
		t.ReplicaAssignment = append(t.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(i), Replicas: r})
	}
	return t
}

func configured(name string, keysAndValues ...string) kmsg.CreateTopicsRequestTopic {
	t := newTopic(name)
	for i := 0; i < len(keysAndValues); i += 2 {
		t.Configs = append(t.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: keysAndValues[i], Value: &keysAndValues[i+1]})
	}
	return t
}

func createTopics(validateOnly bool, topics ...kmsg.CreateTopicsRequestTopic) *kmsg.CreateTopicsRequest {
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Topics, req.TimeoutMillis, req.ValidateOnly = topics, patience, validateOnly
	return req
}

// create creates topics on both brokers and waits until both report their leaders.
func (s *session) create(topics ...kmsg.CreateTopicsRequestTopic) {
	s.t.Helper()
	s.ask("create what the next questions are about", createTopics(false, topics...))
	for _, p := range []*peer{s.kafka, s.chronik} {
		deadline := time.Now().Add(answerDeadline)
		for !s.led(p, topics) {
			if time.Now().After(deadline) {
				s.t.Fatalf("%s has no leaders for %s after %v", p.name, topics[0].Topic, answerDeadline)
			}
			time.Sleep(20 * time.Millisecond) // Kafka does not signal when it is ready
		}
	}
}

func (s *session) led(p *peer, topics []kmsg.CreateTopicsRequestTopic) bool {
	req := kmsg.NewPtrMetadataRequest()
	req.Version = 12
	for _, t := range topics {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: text(t.Topic)})
	}
	resp, err := p.ask(req)
	if err != nil {
		s.t.Fatalf("%s: %v", p.name, err)
	}
	ends := kmsg.NewPtrListOffsetsRequest() // a broker that is not the leader yet rejects it, even if the metadata names it
	ends.Version, ends.ReplicaID = 4, -1
	for _, t := range resp.(*kmsg.MetadataResponse).Topics {
		if t.ErrorCode != 0 {
			return false
		}
		p.ids[*t.Topic] = t.TopicID
		asked := kmsg.ListOffsetsRequestTopic{Topic: *t.Topic}
		for _, partition := range t.Partitions {
			asked.Partitions = append(asked.Partitions, kmsg.ListOffsetsRequestTopicPartition{Partition: partition.Partition, CurrentLeaderEpoch: -1, Timestamp: -1})
		}
		ends.Topics = append(ends.Topics, asked)
	}
	resp, err = p.ask(ends)
	if err != nil {
		s.t.Fatalf("%s: %v", p.name, err)
	}
	for _, t := range resp.(*kmsg.ListOffsetsResponse).Topics {
		if slices.ContainsFunc(t.Partitions, func(p kmsg.ListOffsetsResponseTopicPartition) bool { return p.ErrorCode != 0 }) {
			return false
		}
	}
	return true
}

func askAboutTopics(s *session) {
	there, long := s.name("there"), strings.Repeat("n", 249-len(s.age))
	s.create(newTopic(there))
	twice := newTopic(s.name("twice"))
	partitions := func(name string, n int32, factor int16) kmsg.CreateTopicsRequestTopic {
		t := newTopic(s.name(name))
		t.NumPartitions, t.ReplicationFactor = n, factor
		return t
	}
	s.ask("no topic", createTopics(false))
	s.ask("one twice, one once", createTopics(false, twice, newTopic(s.name("once")), twice))
	s.ask("one that exists", createTopics(false, newTopic(there)))
	s.ask("only to validate", createTopics(true, newTopic(there), newTopic(s.name("imagined"))))
	s.ask("names", createTopics(false, newTopic(""), newTopic("."), newTopic(".."), newTopic("a b"), newTopic("a/b"), newTopic("ä"),
		newTopic(long+s.age), newTopic(long+s.age+"n"), newTopic("..."), newTopic("-"), newTopic("a:b"), newTopic("a\x00b")))
	s.ask("the collision of . and _", createTopics(false, newTopic(s.name("a.b"))))
	s.ask("the collision of . and _, the second", createTopics(false, newTopic(s.name("a_b")), newTopic(s.name("A.b"))))
	s.ask("the collision of . and _ in one request", createTopics(false, newTopic(s.name("c.d")), newTopic(s.name("c_d"))))
	s.ask("numbers", createTopics(false, partitions("p0", 0, 1), partitions("p-1", -1, 1), partitions("p-2", -2, 1), partitions("f0", 1, 0),
		partitions("f-1", 1, -1), partitions("f-2", 1, -2), partitions("f2", 1, 2), partitions("f-max", 1, 32767), partitions("both", -1, -1)))
	s.ask("too many partitions", createTopics(true, partitions("p-max", 1<<31-1, 1)))
	numbered := assigned(s.name("both-given"), []int32{1})
	numbered.NumPartitions = 1
	factored := assigned(s.name("factor-given"), []int32{1})
	factored.ReplicationFactor = 1
	gap, same := assigned(s.name("gap"), []int32{1}, []int32{1}), assigned(s.name("same"), []int32{1}, []int32{1})
	gap.ReplicaAssignment[1].Partition = 2
	same.ReplicaAssignment[1].Partition = 0
	late := assigned(s.name("late"), []int32{1}, []int32{1})
	late.ReplicaAssignment[0].Partition, late.ReplicaAssignment[1].Partition = 1, 0
	s.ask("assignments", createTopics(false, numbered, factored, gap, same, late, assigned(s.name("good"), []int32{1}, []int32{1}),
		assigned(s.name("nobody"), []int32{}), assigned(s.name("stranger"), []int32{7}), assigned(s.name("twin"), []int32{1, 1}),
		assigned(s.name("uneven"), []int32{1}, []int32{1, 7}), assigned(s.name("negative"), []int32{-1})))
	null := newTopic(s.name("null"))
	null.Configs = []kmsg.CreateTopicsRequestTopicConfig{{Name: "retention.ms"}}
	s.ask("configs", createTopics(false, null, configured(s.name("unknown-key"), "no.such.config", "1"),
		configured(s.name("same-key"), "retention.ms", "1000", "retention.ms", "2000"), configured(s.name("empty-key"), "", "1"),
		configured(s.name("blank-key"), " retention.ms", "1000")))
	askMetadata(s, there)
	askDescribeTopics(s, there)
	askDeletions(s)
}

func askMetadata(s *session, there string) {
	metadata := func(topics ...kmsg.MetadataRequestTopic) *kmsg.MetadataRequest {
		req := kmsg.NewPtrMetadataRequest()
		req.Topics = topics
		return req
	}
	named := func(names ...string) (topics []kmsg.MetadataRequestTopic) {
		for _, name := range names {
			topics = append(topics, kmsg.MetadataRequestTopic{Topic: text(name)})
		}
		return topics
	}
	s.ask("one", metadata(named(there)...))
	s.ask("one twice", metadata(named(there, there)...))
	s.ask("one that is not there", metadata(named(there, unknownTopic, unknownTopic)...))
	s.ask("bad names", metadata(named("", ".", "a b", strings.Repeat("n", 250))...))
	permitted := metadata(named(there)...)
	permitted.IncludeTopicAuthorizedOperations, permitted.IncludeClusterAuthorizedOperations = true, true
	s.ask("with operations", permitted)
	if s.age == "oldest" {
		return // no ids, and none means all
	}
	s.ask("none", metadata([]kmsg.MetadataRequestTopic{}...))
	s.askEach("by id", func(p *peer) kmsg.Request {
		return metadata(kmsg.MetadataRequestTopic{TopicID: p.id(there)}, kmsg.MetadataRequestTopic{TopicID: [16]byte{1, 2, 3}})
	})
	s.askEach("by id and name", func(p *peer) kmsg.Request {
		return metadata(kmsg.MetadataRequestTopic{TopicID: p.id(there), Topic: text(there)})
	})
	s.askEach("one by id, one by name", func(p *peer) kmsg.Request {
		return metadata(kmsg.MetadataRequestTopic{TopicID: p.id(there)}, kmsg.MetadataRequestTopic{Topic: text(there)})
	})
	s.ask("by neither", metadata(kmsg.MetadataRequestTopic{}))
}

func askDescribeTopics(s *session, there string) {
	describe := func(limit int32, cursor *kmsg.DescribeTopicPartitionsRequestCursor, names ...string) *kmsg.DescribeTopicPartitionsRequest {
		req := kmsg.NewPtrDescribeTopicPartitionsRequest()
		req.ResponsePartitionLimit, req.Cursor = limit, cursor
		for _, name := range names {
			req.Topics = append(req.Topics, kmsg.DescribeTopicPartitionsRequestTopic{Topic: name})
		}
		return req
	}
	from := func(topic string, partition int32) *kmsg.DescribeTopicPartitionsRequestCursor {
		return &kmsg.DescribeTopicPartitionsRequestCursor{Topic: topic, Partition: partition}
	}
	wide := newTopic(s.name("wide"))
	wide.NumPartitions = 5
	s.create(wide)
	s.ask("one twice and one that is not there", describe(2000, nil, there, there, unknownTopic))
	s.ask("a bad name", describe(2000, nil, "a b", ""))
	for _, limit := range []int32{-1, 0, 1, 2, 5, 1 << 30} {
		s.ask("a limit", describe(limit, nil, there, wide.Topic))
	}
	s.ask("from a partition on", describe(2, from(wide.Topic, 2), there, wide.Topic))
	s.ask("from beyond the end", describe(2, from(wide.Topic, 5), there, wide.Topic))
	s.ask("from a negative partition", describe(2, from(wide.Topic, -1), there, wide.Topic))
	s.ask("from a topic that is not asked for", describe(2, from(there, 0), wide.Topic))
	s.ask("from a topic that is not there", describe(2, from(unknownTopic, 0), there, wide.Topic))
}

func askDeletions(s *session) {
	a, b, c := s.name("gone-a"), s.name("gone-b"), s.name("gone-c")
	s.create(newTopic(a), newTopic(b), newTopic(c))
	byName := func(names ...string) *kmsg.DeleteTopicsRequest {
		req := kmsg.NewPtrDeleteTopicsRequest()
		req.TimeoutMillis = patience
		for _, name := range names { // the old versions have a list of their own
			req.TopicNames = append(req.TopicNames, name)
			req.Topics = append(req.Topics, kmsg.DeleteTopicsRequestTopic{Topic: text(name)})
		}
		return req
	}
	s.ask("none", byName())
	s.ask("one twice", byName(a, b, a))
	s.ask("one that is not there", byName(unknownTopic, "", "a b"))
	s.ask("what may be left of one named twice", byName(a))
	if s.age == "oldest" {
		return // no ids
	}
	byID := func(what string, topics func(id [16]byte) []kmsg.DeleteTopicsRequestTopic) {
		s.askEach(what, func(p *peer) kmsg.Request {
			req := kmsg.NewPtrDeleteTopicsRequest()
			req.TimeoutMillis, req.Topics = patience, topics(p.id(c))
			return req
		})
	}
	byID("by id and name", func(id [16]byte) []kmsg.DeleteTopicsRequestTopic {
		return []kmsg.DeleteTopicsRequestTopic{{Topic: text(c), TopicID: id}}
	})
	byID("by neither", func([16]byte) []kmsg.DeleteTopicsRequestTopic { return []kmsg.DeleteTopicsRequestTopic{{}} })
	byID("an id that is not there", func([16]byte) []kmsg.DeleteTopicsRequestTopic {
		return []kmsg.DeleteTopicsRequestTopic{{TopicID: [16]byte{1, 2, 3}}}
	})
	byID("once by id, once by name", func(id [16]byte) []kmsg.DeleteTopicsRequestTopic {
		return []kmsg.DeleteTopicsRequestTopic{{TopicID: id}, {Topic: text(c)}}
	})
	byID("one id twice", func(id [16]byte) []kmsg.DeleteTopicsRequestTopic {
		return []kmsg.DeleteTopicsRequestTopic{{TopicID: id}, {TopicID: id}}
	})
	byID("by id", func(id [16]byte) []kmsg.DeleteTopicsRequestTopic {
		return []kmsg.DeleteTopicsRequestTopic{{TopicID: id}}
	})
}
