package parity

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/base/config"
)

const (
	topicResource  = kmsg.ConfigResourceTypeTopic
	brokerResource = kmsg.ConfigResourceTypeBroker
	groupResource  = kmsg.ConfigResourceTypeGroupConfig
	loggerResource = kmsg.ConfigResourceTypeBrokerLogger
	metricResource = kmsg.ConfigResourceTypeClientMetrics
)

type configOp = kmsg.IncrementalAlterConfigsRequestResourceConfig

func set(key, value string) configOp { return configOp{Name: key, Value: &value} }

func alter(validateOnly bool, resources ...kmsg.IncrementalAlterConfigsRequestResource) *kmsg.IncrementalAlterConfigsRequest {
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Resources, req.ValidateOnly = resources, validateOnly
	return req
}

func changes(kind kmsg.ConfigResourceType, name string, ops ...configOp) kmsg.IncrementalAlterConfigsRequestResource {
	return kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kind, ResourceName: name, Configs: ops}
}

func describe(resources ...kmsg.DescribeConfigsRequestResource) *kmsg.DescribeConfigsRequest {
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Resources, req.IncludeSynonyms = resources, true
	return req
}

func keysOf(kind kmsg.ConfigResourceType, name string, keys ...string) kmsg.DescribeConfigsRequestResource {
	return kmsg.DescribeConfigsRequestResource{ResourceType: kind, ResourceName: name, ConfigNames: keys}
}

func askAboutConfigs(s *session) {
	topic, other := s.name("configured"), s.name("configured-too")
	s.create(configured(topic, "retention.ms", "1000", "cleanup.policy", " compact , delete "), newTopic(other))
	askToDescribeConfigs(s, topic)
	askToReplaceConfigs(s, topic, other)
	askToAlterConfigs(s, topic, other)
	askWhatMirrorMakerSends(s, other)

	for _, types := range [][]int8{nil, {}, {16}, {32}, {2}, {4}, {8}, {4, 4}, {0}, {99}} {
		req := kmsg.NewPtrListConfigResourcesRequest()
		req.ResourceTypes = types
		s.ask(fmt.Sprintf("list resources of types %v", types), req)
	}
}

func askToDescribeConfigs(s *session, topic string) {
	all := describe(keysOf(topicResource, topic), keysOf(topicResource, topic))
	s.ask("a topic twice", all)
	s.ask("a topic without keys", describe(kmsg.DescribeConfigsRequestResource{ResourceType: topicResource, ResourceName: topic, ConfigNames: []string{}}))
	s.ask("some keys, one twice, one unknown", describe(keysOf(topicResource, topic, "retention.ms", "retention.ms", "no.such.config")))
	s.ask("topics that are not there", describe(keysOf(topicResource, unknownTopic), keysOf(topicResource, ""), keysOf(topicResource, "a b")))
	var known []string
	for _, k := range config.Broker.Keys() {
		known = append(known, k.Name)
	}
	s.ask("the broker", describe(keysOf(brokerResource, "1", known...)))
	s.ask("the broker as 01", describe(keysOf(brokerResource, "01", "num.partitions")))
	s.ask("all brokers", describe(keysOf(brokerResource, "")))
	s.ask("brokers that are not there", describe(keysOf(brokerResource, "7"), keysOf(brokerResource, "x"), keysOf(brokerResource, "-1"), keysOf(brokerResource, " 1")))
	s.ask("a group", describe(keysOf(groupResource, s.name("any"))))
	s.ask("a group without a name", describe(keysOf(groupResource, "")))
	s.ask("loggers of brokers that are not there", describe(keysOf(loggerResource, ""), keysOf(loggerResource, "7")))
	s.ask("client metrics", describe(keysOf(metricResource, "any"), keysOf(metricResource, "")))
	s.ask("a kind that is not there", describe(keysOf(99, "x")))
	s.ask("the kind 0", describe(keysOf(0, "x")))
	s.ask("nothing", describe())
}

func askToReplaceConfigs(s *session, topic, other string) {
	replace := func(what string, resources ...kmsg.AlterConfigsRequestResource) {
		req := kmsg.NewPtrAlterConfigsRequest()
		req.Resources = resources
		s.ask(what, req)
	}
	to := func(name string, configs ...kmsg.AlterConfigsRequestResourceConfig) kmsg.AlterConfigsRequestResource {
		return kmsg.AlterConfigsRequestResource{ResourceType: topicResource, ResourceName: name, Configs: configs}
	}
	type pair = kmsg.AlterConfigsRequestResourceConfig
	replace("nothing")
	replace("a null value", to(topic, pair{Name: "retention.ms"}))
	replace("an unknown key", to(topic, pair{Name: "no.such.config", Value: text("1")}))
	replace("one key twice", to(topic, pair{Name: "retention.ms", Value: text("7")}, pair{Name: "retention.ms", Value: text("8")}))
	replace("a topic that is not there", to(unknownTopic), to(""))
	s.ask("what came of it", describe(keysOf(topicResource, topic), keysOf(topicResource, other)))
	replace("by nothing", to(other))
	s.ask("what came of that", describe(keysOf(topicResource, other)))
}

func askToAlterConfigs(s *session, topic, other string) {
	op := func(kind kmsg.IncrementalAlterConfigOp, key string, value *string) configOp {
		return configOp{Name: key, Op: kind, Value: value}
	}
	const remove, add, subtract = kmsg.IncrementalAlterConfigOpDelete, kmsg.IncrementalAlterConfigOpAppend, kmsg.IncrementalAlterConfigOpSubtract
	topicOps := func(what string, ops ...configOp) {
		s.ask(what, alter(false, changes(topicResource, topic, ops...)))
		s.ask(what+": what came of it", describe(keysOf(topicResource, topic, "retention.ms", "cleanup.policy", "segment.ms", "leader.replication.throttled.replicas")))
	}
	s.ask("nothing", alter(false))
	s.ask("one resource twice", alter(false, changes(topicResource, topic, set("retention.ms", "5")), changes(topicResource, topic), changes(topicResource, other)))
	topicOps("no change")
	topicOps("set a null", op(kmsg.IncrementalAlterConfigOpSet, "retention.ms", nil))
	topicOps("one key twice", set("retention.ms", "1"), set("retention.ms", "2"))
	topicOps("an operation that is not there", op(9, "retention.ms", text("1")))
	topicOps("an unknown key", set("no.such.config", "1"), set("retention.ms", "9"))
	topicOps("delete an unknown key", op(remove, "no.such.config", nil), set("retention.ms", "10"))
	topicOps("delete what is not set", op(remove, "segment.ms", nil), op(remove, "", nil))
	topicOps("delete with a value", op(remove, "retention.ms", text("11")))
	topicOps("append to a number", op(add, "retention.ms", text("1")))
	topicOps("subtract from an unknown key", op(subtract, "no.such.config", text("1")))
	topicOps("append what is there", set("cleanup.policy", "delete"), set("retention.ms", "12"))
	topicOps("append", op(add, "cleanup.policy", text("compact,delete")))
	topicOps("append an empty value", op(add, "cleanup.policy", text("")))
	topicOps("append an unknown value", op(add, "cleanup.policy", text("x")))
	topicOps("subtract", op(subtract, "cleanup.policy", text("delete")))
	topicOps("subtract what is not there", op(subtract, "cleanup.policy", text("delete")))
	topicOps("subtract the rest", op(subtract, "cleanup.policy", text("compact")))
	topicOps("append to an empty list", op(add, "leader.replication.throttled.replicas", text("0:1")))
	topicOps("append to it", op(add, "leader.replication.throttled.replicas", text("1:1,0:1")))
	topicOps("delete it", op(remove, "leader.replication.throttled.replicas", nil))
	s.ask("topics that are not there", alter(false, changes(topicResource, unknownTopic, set("retention.ms", "1")), changes(topicResource, "")))
	s.ask("brokers that are not there", alter(true, changes(brokerResource, "7", set("log.retention.ms", "1")), changes(brokerResource, "x", set("log.retention.ms", "1"))))
	s.ask("a broker's unknown key", alter(true, changes(brokerResource, "1", set("no.such.config", "1")), changes(brokerResource, "", set("no.such.config", "1"))))
	s.ask("delete a broker's unknown key", alter(false, changes(brokerResource, "1", op(remove, "no.such.config", nil))))
	s.ask("delete a broker's fixed key", alter(true, changes(brokerResource, "1", op(remove, "node.id", nil))))
	s.ask("a group without a name", alter(true, changes(groupResource, "", set("consumer.session.timeout.ms", "45000"))))
	s.ask("a group's unknown key", alter(true, changes(groupResource, "g", set("no.such.config", "1"))))
	s.ask("kinds that are not there", alter(true, changes(99, "x"), changes(0, "x")))
}

// askWhatMirrorMakerSends sends the request with which MirrorMaker copies a topic's configs. It sets the keys that are
// set in the source and deletes the source release's other keys.
func askWhatMirrorMakerSends(s *session, topic string) {
	for release, keys := range map[string]string{
		"2.8": "message.format.version message.timestamp.difference.max.ms message.downconversion.enable follower.replication.throttled.replicas leader.replication.throttled.replicas",
		"3.9": "message.format.version message.timestamp.difference.max.ms remote.storage.enable local.retention.ms local.retention.bytes remote.log.copy.disable remote.log.delete.on.disable",
		"4.4": "compression.gzip.level compression.lz4.level compression.zstd.level remote.log.copy.disable remote.log.delete.on.disable",
	} {
		ops := []configOp{set("retention.ms", "12345")}
		for _, key := range strings.Fields(keys) {
			ops = append(ops, configOp{Name: key, Op: kmsg.IncrementalAlterConfigOpDelete})
		}
		s.ask("as MirrorMaker does from "+release, alter(false, changes(topicResource, topic, ops...)))
		s.ask("what came of it", describe(keysOf(topicResource, topic)))
	}
}

// edges are boundary values for configs.
var edges = []string{
	"", " ", "0", "-1", "-2", "1", " 7 ", "+7", "007", "1.5", "1e3", "0.5", "true", "TRUE", " false", "yes", "x", "null", "2147483647", "2147483648",
	"-2147483648", "9223372036854775807", "9223372036854775808", "1,2", "0:1", "0:1,1:1", "*", "none", "delete,compact", "compact,delete", "delete,delete",
	"delete,", ",delete", "CreateTime", "createtime", "LogAppendTime", "gzip", "GZIP", "producer", "uncompressed", "zstd",
}

// askEveryConfig tries each boundary value on each config that both brokers have.
func askEveryConfig(s *session) {
	var topics []kmsg.CreateTopicsRequestTopic
	ask := func(key string) {
		s.ask("all edges of "+key, createTopics(true, topics...))
		topics = nil
	}
	for _, k := range config.Topic.Keys() {
		if ofOwnFeature(k.Name) || k.Name == "flush.mode" || k.Name == "unclean.recovery.strategy" || k.Name == config.LifecyclePolicy {
			continue // Chronik's own
		}
		for i, value := range edges {
			topics = append(topics, configured(fmt.Sprintf("%s.%d", k.Name, i), k.Name, value))
		}
		ask(k.Name)
	}
	for _, pair := range pairs {
		topics = append(topics, configured(strings.NewReplacer("=", "-", " ", ".", ":", "-", ",", "-").Replace(pair), strings.FieldsFunc(pair, func(r rune) bool { return r == '=' || r == ' ' })...))
	}
	ask("pairs")
	for _, k := range config.Broker.Keys() {
		if k.Flag != "" || ofOwnFeature(k.Name) || slices.Contains(own, k.Name) {
			continue
		}
		for _, value := range edges {
			s.ask(fmt.Sprintf("%s=%q", k.Name, value), alter(true, changes(brokerResource, "1", set(k.Name, value))))
			s.ask(fmt.Sprintf("%s=%q for all brokers", k.Name, value), alter(true, changes(brokerResource, "", set(k.Name, value))))
		}
	}
}

// ofOwnFeature reports whether a config is about search or schemas, which Kafka does not have.
func ofOwnFeature(name string) bool {
	feature, _, _ := strings.Cut(name, ".")
	return feature == "search" || feature == "schema" || feature == "confluent"
}

// own are Chronik's own configs of a broker, and what Kafka leaves to its authorizer to read.
var own = []string{"allow.everyone.if.no.acl.found", "backup.interval.ms", "backup.retention.ms", "backup.verify.interval.ms", "backup.verify.max.bytes.per.second", "mirror.max.bytes.per.second", "mirror.promote.quiet.ms", "mirror.sync.interval.ms", "remote.cache.bytes", "remote.sweep.interval.ms", "chronik.draining", "chronik.security", "http.ingest.enable", "http.ingest.max.request.bytes", "unclean.recovery.timeout.ms", "log.flush.mode", "log.journal.bytes", "log.scrub.bytes.per.second", "metadata.snapshot.entries", "metrics.max.groups", "quota.scope", "unclean.recovery.strategy"}

// pairs are configs that contradict each other, or seem to.
var pairs = []string{
	"min.compaction.lag.ms=2 max.compaction.lag.ms=1", "min.compaction.lag.ms=2 max.compaction.lag.ms=2", "min.compaction.lag.ms=9223372036854775807",
	"segment.ms=1 segment.jitter.ms=2", "retention.bytes=1 segment.bytes=1048576", "segment.bytes=1048576 max.message.bytes=2097152",
	"cleanup.policy=compact retention.ms=1", "cleanup.policy=compact remote.storage.enable=true", "min.insync.replicas=2", "retention.ms=1 local.retention.ms=2",
	"retention.ms=1 local.retention.ms=1", "retention.bytes=1 local.retention.bytes=2", "message.timestamp.type=LogAppendTime message.timestamp.after.max.ms=0",
	"compression.type=gzip compression.gzip.level=9", "segment.index.bytes=4 index.interval.bytes=0",
}
