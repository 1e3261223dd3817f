package config

import (
	"slices"
	"time"
)

const (
	maxLong  = "9223372036854775807"
	maxInt   = "2147483647"
	weekInMs = "604800000"

	ownBounds = "the limit is the same for all topics"
)

// topicKeys is Kafka 4's table of topic configs, and Chronik's flush.mode and search.*. Keys that 4.0 removed
// (message.format.version, message.timestamp.difference.max.ms) are unknown here too. segment.bytes keeps the limit of
// 14 that Kafka had before KIP-1030, because small segments do no harm here.
func topicKeys() []*Key {
	return slices.Concat(retentionKeys(), tierTopicKeys(), messageKeys(), storageKeys(), searchTopicKeys(), schemaTopicKeys())
}

// LifecyclePolicy is the topic config with the name of the lifecycle policy that sets its retention.ms.
const LifecyclePolicy = "lifecycle.policy"

// NoPolicy is Elasticsearch's name for the absence of a lifecycle policy.
const NoPolicy = "_none"

func retentionKeys() []*Key {
	return []*Key{
		key("cleanup.policy", TypeList, "delete",
			"Retention policy. delete removes old segments by the retention limits; compact keeps the newest record of each key. You can give both, or neither to keep everything.",
			someOf("delete", "compact"), from("log.cleanup.policy")),
		key("retention.ms", TypeLong, weekInMs,
			"How long records are kept under the delete policy, in ms. -1 keeps them forever.",
			atLeast(-1), from("log.retention.ms"),
			fromUnit("log.retention.minutes", time.Minute), fromUnit("log.retention.hours", time.Hour)),
		key(LifecyclePolicy, TypeString, "",
			"The lifecycle policy of the Elasticsearch API whose changes set retention.ms. Any other change of retention.ms removes it. "+
				"With any value, such as _none, the built-in default of retention.ms is -1."),
		key("retention.bytes", TypeLong, "-1",
			"How large a partition may grow before old segments are dropped under the delete policy, in bytes. Negative: no limit.",
			from("log.retention.bytes")),
		key("delete.retention.ms", TypeLong, "86400000",
			"How long compaction keeps a tombstone, in ms. A consumer that lags by more than this can miss the deletion.",
			atLeast(0), from("log.cleaner.delete.retention.ms")),
		key("min.compaction.lag.ms", TypeLong, "0",
			"Minimum age of a record before it can be compacted, in ms.",
			atLeast(0), from("log.cleaner.min.compaction.lag.ms")),
		key("max.compaction.lag.ms", TypeLong, maxLong,
			"Maximum time until a record is compacted, in ms.",
			atLeast(1), from("log.cleaner.max.compaction.lag.ms")),
		key("min.cleanable.dirty.ratio", TypeDouble, "0.5",
			"Fraction of the log that must be uncompacted before compaction starts.",
			zeroToOne(), from("log.cleaner.min.cleanable.ratio")),
		key("file.delete.delay.ms", TypeLong, "60000",
			"How long the files of a deleted segment stay on disk, in ms, for readers that still use them.",
			atLeast(0), from("log.segment.delete.delay.ms")),
	}
}

func messageKeys() []*Key {
	return []*Key{
		key("max.message.bytes", TypeInt, "1048588",
			"Largest record batch as stored, header included and after compression, in bytes.",
			atLeast(0), from("message.max.bytes")),
		key("max.decompressed.message.bytes", TypeInt, "2147483639", "Largest record batch after decompression, in bytes.", only(ownBounds)),
		key(DeadLetterTarget, TypeBoolean, "false", "Whether share groups may use this topic as a dead letter queue."),
		key("min.insync.replicas", TypeInt, "1",
			"How many replicas must be in sync for a produce request with acks=all to be accepted.",
			atLeast(1), from("min.insync.replicas")),
		key("compression.type", TypeString, "producer",
			"How batches are compressed on disk. With producer, they are stored as the producer sent them.",
			oneOf("producer", "uncompressed", "gzip", "snappy", "lz4", "zstd"), from("compression.type")),
		key("compression.gzip.level", TypeInt, "-1",
			"Level used when compression.type is gzip. -1 is the codec's own default.",
			accepts("[-1, 1,...,9]", func(v value) bool { return v.i == -1 || v.i >= 1 && v.i <= 9 }),
			from("compression.gzip.level")),
		key("compression.lz4.level", TypeInt, "9", "Level used when compression.type is lz4.",
			between(1, 17), from("compression.lz4.level")),
		key("compression.zstd.level", TypeInt, "3", "Level used when compression.type is zstd.",
			between(-131072, 22), from("compression.zstd.level")),
		key("message.timestamp.type", TypeString, "CreateTime",
			"Whether the producer or the broker sets a record's timestamp.",
			oneOf("CreateTime", "LogAppendTime"), from("log.message.timestamp.type")),
		key("message.timestamp.before.max.ms", TypeLong, maxLong,
			"How far in the past a record's timestamp may be, in ms. Ignored with LogAppendTime.",
			atLeast(0), from("log.message.timestamp.before.max.ms")),
		key("message.timestamp.after.max.ms", TypeLong, "3600000",
			"How far in the future a record's timestamp may be, in ms. Ignored with LogAppendTime.",
			atLeast(0), from("log.message.timestamp.after.max.ms")),
		key("message.downconversion.enable", TypeBoolean, "true",
			"Whether batches are converted for consumers that know only older record formats.",
			from("log.message.downconversion.enable")),
		key("unclean.leader.election.enable", TypeBoolean, "false",
			"Whether a replica that is not in sync may lead when no other can. This can lose acknowledged records.",
			from("unclean.leader.election.enable")),
		// Kafka's third value, Aggressive, is what unclean.leader.election.enable=true does.
		key("unclean.recovery.strategy", TypeString, RecoveryBalanced,
			"How a leader is elected when every candidate may have lost records in a crash. Balanced: once all of them are up, the controller elects the one with the longest log. None: an operator must run an unclean election.",
			oneOf(RecoveryBalanced, RecoveryNone), from("unclean.recovery.strategy")),
		key("leader.replication.throttled.replicas", TypeList, "",
			"Replicas whose leader sends no more than leader.replication.throttled.rate to followers that are not in sync, as PARTITION:BROKER,… or * for all.", replicaList()),
		key("follower.replication.throttled.replicas", TypeList, "",
			"Replicas that fetch no more than follower.replication.throttled.rate while they are not in sync, as PARTITION:BROKER,… or * for all.", replicaList()),
	}
}

func storageKeys() []*Key {
	return []*Key{
		key("segment.bytes", TypeInt, "1073741824",
			"Size at which a segment is closed, in bytes. Retention and compaction work on closed segments.",
			atLeast(14), from("log.segment.bytes")),
		key("segment.ms", TypeLong, weekInMs,
			"Age at which a segment is closed even if it is not full, in ms. In a searchable topic with its own retention.ms, "+
				"the default is a quarter of that, between 5 minutes and 7 days.",
			atLeast(1), from("log.roll.ms"), fromUnit("log.roll.hours", time.Hour)),
		key("segment.jitter.ms", TypeLong, "0",
			"Maximum random time that is subtracted from segment.ms, so that partitions do not all roll at once.",
			atLeast(0), from("log.roll.jitter.ms"), fromUnit("log.roll.jitter.hours", time.Hour)),
		key("segment.index.bytes", TypeInt, "10485760",
			"Largest size of a segment's offset index and of its time index, in bytes. A full index closes the segment.",
			atLeast(4), from("log.index.size.max.bytes")),
		key("index.interval.bytes", TypeInt, "4096",
			"Number of log bytes between two entries of the offset index.",
			atLeast(0), from("log.index.interval.bytes")),
		key("flush.mode", TypeString, "sync",
			"When records are synced to disk. sync: before they are acknowledged. interval: in the background, by flush.ms and flush.messages. os: when the operating system decides.",
			oneOf("sync", "interval", "os"), from("log.flush.mode")),
		key("flush.messages", TypeLong, maxLong,
			"How many records may be written before they are fsynced.",
			atLeast(1), from("log.flush.interval.messages")),
		key("flush.ms", TypeLong, maxLong,
			"How long a record may wait for its fsync, in ms.",
			atLeast(0), from("log.flush.interval.ms"), from("log.flush.scheduler.interval.ms")),
		key("preallocate", TypeBoolean, "false",
			"Whether a new segment reserves its full size on disk.",
			from("log.preallocate")),
	}
}

// aboutTopics lists the broker configs that are defaults for topic configs or that control topic creation.
var aboutTopics = func() map[string]bool {
	about := map[string]bool{
		"num.partitions": true, "default.replication.factor": true, "auto.create.topics.enable": true, "delete.topic.enable": true,
		"broker.id": true, "node.id": true,
	}
	for _, k := range topicKeys() {
		for _, from := range k.Synonyms {
			about[from.Name] = true
		}
	}
	return about
}()

// IsAboutTopics reports whether a broker config is relevant to topic owners and reveals nothing else about the cluster.
func IsAboutTopics(name string) bool { return aboutTopics[name] }
