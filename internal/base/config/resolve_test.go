package config

import (
	"maps"
	"math"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
)

type settings = map[string]string

func at(name, value string, source Source) Setting { return counting(name, value, source, value) }

// counting is a setting whose effective value has another unit.
func counting(name, value string, source Source, effective string) Setting {
	return Setting{Name: name, Value: value, Source: source, effective: effective}
}

// bySetting compares settings, unexported fields included.
var bySetting = cmp.AllowUnexported(Setting{})

func TestResolveTopicOrder(t *testing.T) {
	for _, c := range []struct {
		name      string
		key       string
		overrides settings
		layers    Layers
		want      []Setting
	}{
		{"default of a family", "retention.ms", nil, Layers{},
			[]Setting{counting("log.retention.hours", "168", SourceDefault, "604800000")}},
		{"ms before minutes before hours", "retention.ms", nil,
			Layers{Static: settings{"log.retention.hours": "1", "log.retention.minutes": "2", "log.retention.ms": "3"}},
			[]Setting{
				at("log.retention.ms", "3", SourceStaticBroker), counting("log.retention.minutes", "2", SourceStaticBroker, "120000"),
				counting("log.retention.hours", "1", SourceStaticBroker, "3600000"), counting("log.retention.hours", "168", SourceDefault, "604800000"),
			}},
		{"no limit stays no limit", "retention.ms", nil, Layers{Static: settings{"log.retention.hours": "-1"}},
			[]Setting{at("log.retention.hours", "-1", SourceStaticBroker), counting("log.retention.hours", "168", SourceDefault, "604800000")}},
		{"all layers", "retention.ms", settings{"retention.ms": "1"},
			Layers{
				Dynamic: settings{"log.retention.ms": "2"}, DynamicDefault: settings{"log.retention.ms": "3"},
				Static: settings{"log.retention.ms": "4"},
			},
			[]Setting{
				at("retention.ms", "1", SourceTopic), at("log.retention.ms", "2", SourceDynamicBroker),
				at("log.retention.ms", "3", SourceDynamicDefault), at("log.retention.ms", "4", SourceStaticBroker),
				counting("log.retention.hours", "168", SourceDefault, "604800000"),
			}},
		{"the broker's name differs", "max.message.bytes", nil, Layers{DynamicDefault: settings{"message.max.bytes": "7", "max.message.bytes": "8"}},
			[]Setting{at("message.max.bytes", "7", SourceDynamicDefault), at("message.max.bytes", "1048588", SourceDefault)}},
		{"the layer counts before the name", "flush.ms", nil,
			Layers{Dynamic: settings{"log.flush.interval.ms": "5"}, Static: settings{"log.flush.scheduler.interval.ms": "6"}},
			[]Setting{
				at("log.flush.interval.ms", "5", SourceDynamicBroker), at("log.flush.scheduler.interval.ms", "6", SourceStaticBroker),
				at("log.flush.scheduler.interval.ms", maxLong, SourceDefault),
			}},
		{"what does not validate is not there", "segment.bytes", settings{"segment.bytes": "13"}, Layers{Static: settings{"log.segment.bytes": "big"}},
			[]Setting{at("log.segment.bytes", "1073741824", SourceDefault)}},
		{"values are canonical", "cleanup.policy", settings{"cleanup.policy": " compact , delete"}, Layers{},
			[]Setting{at("cleanup.policy", "compact,delete", SourceTopic), at("log.cleanup.policy", "delete", SourceDefault)}},
		{"no broker synonym", "remote.storage.enable", settings{"remote.storage.enable": "FALSE"}, Layers{},
			[]Setting{at("remote.storage.enable", "false", SourceTopic), at("remote.storage.enable", "false", SourceDefault)}},
	} {
		t.Run(c.name, func(t *testing.T) {
			e, ok := ResolveTopic(c.overrides, c.layers).Get(c.key)
			if !ok {
				t.Fatal("not found")
			}
			if diff := cmp.Diff(c.want, e.Synonyms, bySetting); diff != "" {
				t.Errorf("-want +got:\n%s", diff)
			}
			if e.Value != c.want[0].effective || e.Source != c.want[0].Source {
				t.Errorf("effective %q from %d, want the first synonym", e.Value, e.Source)
			}
		})
	}
}

func TestResolveBroker(t *testing.T) {
	r := ResolveBroker(Layers{
		Static:  settings{"log.retention.hours": "48", "log.roll.ms": "9", "log.roll.hours": "1", "num.partitions": " 3 "},
		Dynamic: settings{"max.connections": "7"},
	})
	for name, want := range map[string][]Setting{
		"log.retention.hours": {at("log.retention.hours", "48", SourceStaticBroker), at("log.retention.hours", "168", SourceDefault)},
		"log.retention.ms":    nil,
		"log.roll.ms": {
			at("log.roll.ms", "9", SourceStaticBroker), counting("log.roll.hours", "1", SourceStaticBroker, "3600000"),
			counting("log.roll.hours", "168", SourceDefault, "604800000"),
		},
		"num.partitions":  {at("num.partitions", "3", SourceStaticBroker), at("num.partitions", "1", SourceDefault)},
		"max.connections": {at("max.connections", "7", SourceDynamicBroker), at("max.connections", maxInt, SourceDefault)},
	} {
		v, _ := r.Get(name)
		if diff := cmp.Diff(want, v.Synonyms, bySetting, cmpopts.EquateEmpty()); diff != "" {
			t.Errorf("%s: -want +got:\n%s", name, diff)
		}
		if shown := v.Shown(); (shown == nil) != (want == nil) || shown != nil && *shown != want[0].Value {
			t.Errorf("%s is shown as %v", name, shown)
		}
	}
}

func TestDynamicDefaults(t *testing.T) {
	got := DynamicDefaults(settings{"log.retention.ms": "5", "max.connections": "-3", "no.such": "1", "log.cleanup.policy": "compact"})
	want := [][]Setting{{at("log.cleanup.policy", "compact", SourceDynamicDefault)}, {at("log.retention.ms", "5", SourceDynamicDefault)}}
	list := [][]Setting{}
	for _, v := range got {
		list = append(list, v.Synonyms)
	}
	if diff := cmp.Diff(want, list, bySetting); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
}

func TestSensitiveValuesAreNotShown(t *testing.T) {
	k := &Key{Name: "ssl.key.password", Type: TypePassword, Sensitive: true}
	settings := k.settingIn(settings{k.Name: " secret "}, SourceTopic, k, Synonym{Name: k.Name}, nil)
	v := Value{Key: k, Value: settings[0].Value, Synonyms: settings}
	if v.Value != " secret " || v.Shown() != nil || settings[0].Shown() != nil {
		t.Errorf("%+v: a password keeps its blanks and is hidden", v)
	}
}

func TestTopicConfigDefaults(t *testing.T) {
	week := 7 * 24 * time.Hour
	want := TopicConfig{
		CleanupDelete: true, Retention: week, RetentionBytes: -1,
		Tier:         TierConfig{LocalRetention: week, LocalRetentionBytes: -1, CopyLagBytes: -1},
		SegmentBytes: 1 << 30, SegmentMs: week, SegmentIndexBytes: 10 << 20, IndexIntervalBytes: 4096, FileDeleteDelay: time.Minute,
		MaxMessageBytes: 1048588, MinInsyncReplicas: 1, CompressionType: "producer", GzipLevel: -1, LZ4Level: 9, ZstdLevel: 3,
		TimestampBeforeMax: math.MaxInt64, TimestampAfterMax: time.Hour, MessageDownconversion: true,
		DeleteRetention: 24 * time.Hour, MaxCompactionLag: math.MaxInt64, MinCleanableDirtyRatio: 0.5,
		FlushMode: FlushSync, FlushMessages: math.MaxInt64, FlushMs: math.MaxInt64, UncleanRecovery: RecoveryBalanced,
	}
	if diff := cmp.Diff(want, ResolveTopic(nil, Layers{}).Topic()); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
}

// Every field of a TopicConfig must change with its key.
func TestTopicConfigFields(t *testing.T) {
	overrides := settings{
		"cleanup.policy": "compact", "retention.ms": "-1", "retention.bytes": "1", "segment.bytes": "14", "segment.ms": "3",
		"segment.jitter.ms": "4", "segment.index.bytes": "5", "index.interval.bytes": "6", "preallocate": "true",
		"file.delete.delay.ms": "7", "max.message.bytes": "8", "min.insync.replicas": "9", "compression.type": "lz4",
		"compression.gzip.level": "2", "compression.lz4.level": "3", "compression.zstd.level": "4",
		"message.timestamp.type": "LogAppendTime", "message.timestamp.before.max.ms": "10", "message.timestamp.after.max.ms": "11",
		"message.downconversion.enable": "false", "delete.retention.ms": "12", "min.compaction.lag.ms": "13",
		"max.compaction.lag.ms": "14", "min.cleanable.dirty.ratio": "0.25", "flush.mode": "interval", "flush.messages": "15",
		"flush.ms": "16", "unclean.leader.election.enable": "true", "unclean.recovery.strategy": "None",
		"leader.replication.throttled.replicas": " 0:1 , 2:3", "follower.replication.throttled.replicas": "*",
		"confluent.key.schema.validation": "true", "confluent.key.subject.name.strategy": "RecordNameStrategy",
		"confluent.value.schema.validation": "true", "schema.validation.payload": "true",
		"confluent.value.subject.name.strategy": strategyPackage + TopicRecordNameStrategy,

		"remote.storage.enable": "true", "remote.log.copy.disable": "true", "remote.log.delete.on.disable": "true",
		"local.retention.ms": "17", "local.retention.bytes": "18", "remote.copy.lag.ms": "19", "remote.copy.lag.bytes": "20",
		DeadLetterTarget: "true",
	}
	if err := Topic.ValidateAll(overrides); err != nil {
		t.Fatal(err)
	}
	ms := time.Millisecond
	want := TopicConfig{
		CleanupCompact: true, Latest: true, Retention: NoLimit, RetentionBytes: 1, SegmentBytes: 14, SegmentMs: 3 * ms, SegmentJitter: 4 * ms,
		SegmentIndexBytes: 5, IndexIntervalBytes: 6, Preallocate: true, FileDeleteDelay: 7 * ms, MaxMessageBytes: 8,
		MinInsyncReplicas: 9, CompressionType: "lz4", GzipLevel: 2, LZ4Level: 3, ZstdLevel: 4, LogAppendTime: true,
		TimestampBeforeMax: 10 * ms, TimestampAfterMax: 11 * ms, DeleteRetention: 12 * ms, MinCompactionLag: 13 * ms,
		MaxCompactionLag: 14 * ms, MinCleanableDirtyRatio: 0.25, FlushMode: FlushInterval, FlushMessages: 15, FlushMs: 16 * ms,
		UncleanLeaderElection: true, UncleanRecovery: RecoveryNone, LeaderThrottled: "0:1,2:3", FollowerThrottled: "*",
		Schemas: SchemaValidation{RecordNameStrategy, TopicRecordNameStrategy, true},
		Tier:    TierConfig{true, true, true, 17 * ms, 18, 19 * ms, 20},

		TakesDeadLetters: true,
	}
	if diff := cmp.Diff(want, ResolveTopic(overrides, Layers{}).Topic()); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
	for compression, level := range map[string]int{"gzip": 2, "lz4": 3, "zstd": 4, "snappy": 0, "producer": 0} {
		want.CompressionType = compression
		if got := want.CompressionLevel(); got != level {
			t.Errorf("level of %s = %d, want %d", compression, got, level)
		}
	}
	for _, k := range Topic.Keys() {
		if strings.HasPrefix(k.Name, "search.") {
			continue // index/mapping reads them; see TestSearchConfigsAct
		}
		if k.Name == LifecyclePolicy {
			continue // package admin reads it; see TestTopicsFollowTheirPolicyUntilTheyAreAltered
		}
		if _, set := overrides[k.Name]; !set && k.unsupported == "" {
			t.Errorf("topic config %s is accepted but has no field: nothing can act on it", k.Name)
		}
	}
}

// A record of a searchable topic outlives the topic's retention.ms by at most a quarter, or five minutes.
func TestSegmentsFollowTheRetentionOfASearchableTopic(t *testing.T) {
	const week = 7 * 24 * time.Hour
	for ms := int64(1); ms < math.MaxInt64/3; ms *= 3 {
		topic := settings{"search.enable": "true", "retention.ms": strconv.FormatInt(ms, 10)}
		r := ResolveTopic(topic, Layers{})
		if got, want := r.Millis("segment.ms"), min(max(r.Millis("retention.ms")/4, 5*time.Minute), week); got != want.Truncate(time.Millisecond) {
			t.Errorf("retention.ms=%d: segments of %v, want %v", ms, got, want)
		}
	}
	for _, other := range []settings{{"search.enable": "false"}, {"retention.ms": "-1"}, {"cleanup.policy": "compact"}, {"segment.ms": weekInMs}} {
		topic := settings{"search.enable": "true", "retention.ms": "1000"}
		maps.Copy(topic, other)
		if got := ResolveTopic(topic, Layers{}).Millis("segment.ms"); got != week {
			t.Errorf("%v: segments of %v", topic, got)
		}
	}
	operator := Layers{DynamicDefault: settings{"log.roll.ms": weekInMs}}
	if got := ResolveTopic(settings{"search.enable": "true", "retention.ms": "1000"}, operator).Millis("segment.ms"); got != week {
		t.Errorf("with log.roll.ms: segments of %v", got)
	}
}

func TestBrokerConfig(t *testing.T) {
	want := BrokerConfig{
		NumPartitions: 1, DefaultReplicationFactor: 1, AutoCreateTopics: true, DeleteTopics: true,
		FetchMaxBytes: 57671680, FetchSessionSlots: 1000, MetricsMaxGroups: 1000, SocketRequestMaxBytes: 104857600,
		ConnectionsMaxIdle: 10 * time.Minute, MaxConnections: math.MaxInt32, MaxConnectionsPerIP: math.MaxInt32,
		ReplicaLagTimeMax: 7 * time.Second, ReplicaFetchMaxBytes: 1 << 20, ReplicaFetchResponseMaxBytes: 10 << 20, ReplicaFetchWait: 500 * time.Millisecond, FollowerThrottle: math.MaxInt64, LeaderThrottle: math.MaxInt64,
		LeaderRebalance: true, LeaderRebalanceInterval: 5 * time.Second, UncleanRecoveryTimeout: 30 * time.Second,
		RetentionCheckInterval: 5 * time.Minute, CleanerEnable: true, CleanerBackoff: 15 * time.Second, ScrubBytesPerSecond: 8 << 20, JournalBytes: 16 << 20, SnapshotEntries: 16384,

		CheckpointInterval: 5 * time.Second, ProducerIDExpiration: 24 * time.Hour,
		GroupInitialRebalanceDelay: 3 * time.Second, GroupMinSessionTimeout: 6 * time.Second, GroupMaxSessionTimeout: 30 * time.Minute,
		ConsumerGroup: ConsumerGroup{45 * time.Second, 5 * time.Second, time.Second, []string{"uniform", "range"}, 1<<31 - 1, true, true},
		ShareGroup: ShareGroup{
			Membership:   ConsumerGroup{45 * time.Second, 5 * time.Second, time.Second, []string{"simple"}, 200, false, false},
			LockDuration: 30 * time.Second, DeliveryLimit: 5, RecordLocks: 2000, StartAge: StartLatest, Renew: true, MaxBackoff: 15 * time.Minute, MaxSessions: 2000,
		},
		GroupMaxSize: math.MaxInt32, OffsetMetadataMaxBytes: 4096, OffsetsRetention: 7 * 24 * time.Hour, OffsetsRetentionCheckInterval: 10 * time.Minute,
		Tokens: TokenConfig{Claim: "sub", Skew: 30 * time.Second}, Security: SecurityOpen, PrincipalRules: "DEFAULT",
		Delegation:   DelegationConfig{MaxLife: 7 * 24 * time.Hour, RenewLife: 24 * time.Hour, CheckInterval: time.Hour},
		Transactions: TransactionConfig{MaxTimeout: 15 * time.Minute, IDExpiration: 7 * 24 * time.Hour},
	}
	if diff := cmp.Diff(want, ResolveBroker(Layers{}).Broker()); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
	got := ResolveBroker(Layers{Static: settings{"num.partitions": "3", "connections.max.idle.ms": "-1", "offsets.retention.minutes": maxInt}}).Broker()
	want.NumPartitions, want.ConnectionsMaxIdle, want.OffsetsRetention = 3, NoLimit, time.Duration(math.MaxInt64)
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
}

func TestValueThatKafkaCannotCarryIsHidden(t *testing.T) {
	for _, size := range []int{maxString, maxString + 1} {
		fields := strings.Repeat("a", size-len(":text")) + ":text"
		v := Value{Key: &Key{}, Value: fields, Synonyms: []Setting{{Value: fields}}}
		want := size > maxString
		if v.Hidden() != want || (v.Shown() == nil) != want || (v.Synonyms[0].Shown() == nil) != want {
			t.Errorf("a value of %d bytes: hidden is not %v everywhere", size, want)
		}
	}
}
