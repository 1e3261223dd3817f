package config

import (
	"slices"
	"time"
)

// The flush modes, which determine how durable an acknowledged record is (replication.md 14.2). FlushInterval with the
// default FlushMs and FlushMessages is the same as FlushOS.
const (
	FlushSync     = "sync"
	FlushInterval = "interval"
	FlushOS       = "os"
)

// The values of unclean.recovery.strategy (KIP-966, replication.md 11.4).
const (
	RecoveryBalanced = "Balanced"
	RecoveryNone     = "None"
)

// TopicConfig is a topic's parsed configuration. Durations are capped at 292 years, which then stands for Kafka's
// "never".
type TopicConfig struct {
	CleanupDelete, CleanupCompact bool

	Retention      time.Duration // NoLimit: forever
	RetentionBytes int64         // per partition; negative: no limit

	Tier       TierConfig
	Searchable bool // search.enable
	Latest     bool // search.latest

	SegmentBytes int64
	//lint:ignore ST1011 the key is segment.ms; SegmentBytes stands beside it
	SegmentMs          time.Duration
	SegmentJitter      time.Duration
	SegmentIndexBytes  int64
	IndexIntervalBytes int64
	Preallocate        bool
	FileDeleteDelay    time.Duration

	MaxMessageBytes       int64 // whole batch as stored
	MinInsyncReplicas     int
	CompressionType       string // "producer", "uncompressed" or a codec's name
	GzipLevel             int    // -1: the codec's default
	LZ4Level              int
	ZstdLevel             int
	LogAppendTime         bool // else CreateTime
	TimestampBeforeMax    time.Duration
	TimestampAfterMax     time.Duration
	MessageDownconversion bool

	DeleteRetention        time.Duration
	MinCompactionLag       time.Duration
	MaxCompactionLag       time.Duration
	MinCleanableDirtyRatio float64

	FlushMode     string // FlushSync, FlushInterval or FlushOS
	FlushMessages int64
	//lint:ignore ST1011 the key is flush.ms; FlushMessages stands beside it
	FlushMs time.Duration

	UncleanLeaderElection bool
	UncleanRecovery       string // RecoveryBalanced or RecoveryNone

	LeaderThrottled, FollowerThrottled ReplicaList // for leader. and follower.replication.throttled.rate

	Schemas SchemaValidation

	TakesDeadLetters bool
}

// Topic parses a result of ResolveTopic. It panics for any other Resolved.
func (r *Resolved) Topic() TopicConfig {
	policy := r.value("cleanup.policy").list
	return TopicConfig{
		CleanupDelete:          slices.Contains(policy, "delete"),
		CleanupCompact:         slices.Contains(policy, "compact"),
		Retention:              r.Millis("retention.ms"),
		RetentionBytes:         r.value("retention.bytes").i,
		Tier:                   r.tier(),
		Searchable:             r.value("search.enable").b,
		Latest:                 r.value(SearchLatest).b,
		SegmentBytes:           r.value("segment.bytes").i,
		SegmentMs:              r.Millis("segment.ms"),
		SegmentJitter:          r.Millis("segment.jitter.ms"),
		SegmentIndexBytes:      r.value("segment.index.bytes").i,
		IndexIntervalBytes:     r.value("index.interval.bytes").i,
		Preallocate:            r.value("preallocate").b,
		FileDeleteDelay:        r.Millis("file.delete.delay.ms"),
		MaxMessageBytes:        r.value("max.message.bytes").i,
		MinInsyncReplicas:      r.Int("min.insync.replicas"),
		CompressionType:        r.value("compression.type").text,
		GzipLevel:              r.Int("compression.gzip.level"),
		LZ4Level:               r.Int("compression.lz4.level"),
		ZstdLevel:              r.Int("compression.zstd.level"),
		LogAppendTime:          r.value("message.timestamp.type").text == "LogAppendTime",
		TimestampBeforeMax:     r.Millis("message.timestamp.before.max.ms"),
		TimestampAfterMax:      r.Millis("message.timestamp.after.max.ms"),
		MessageDownconversion:  r.value("message.downconversion.enable").b,
		DeleteRetention:        r.Millis("delete.retention.ms"),
		MinCompactionLag:       r.Millis("min.compaction.lag.ms"),
		MaxCompactionLag:       r.Millis("max.compaction.lag.ms"),
		MinCleanableDirtyRatio: r.value("min.cleanable.dirty.ratio").f,
		FlushMode:              r.value("flush.mode").text,
		FlushMessages:          r.value("flush.messages").i,
		FlushMs:                r.Millis("flush.ms"),
		UncleanLeaderElection:  r.value("unclean.leader.election.enable").b,
		UncleanRecovery:        r.value("unclean.recovery.strategy").text,
		LeaderThrottled:        ReplicaList(r.value("leader.replication.throttled.replicas").text),
		FollowerThrottled:      ReplicaList(r.value("follower.replication.throttled.replicas").text),
		Schemas:                r.schemaValidation(),
		TakesDeadLetters:       r.value(DeadLetterTarget).b,
	}
}

// CompressionLevel is the level to compress with when the broker chooses the codec. Codecs without
// levels have 0.
func (c TopicConfig) CompressionLevel() int {
	switch c.CompressionType {
	case "gzip":
		return c.GzipLevel
	case "lz4":
		return c.LZ4Level
	case "zstd":
		return c.ZstdLevel
	}
	return 0
}

// TransactionConfig configures the transaction coordinator.
type TransactionConfig struct {
	MaxTimeout   time.Duration
	IDExpiration time.Duration
}

// TokenConfig configures OAUTHBEARER authentication.
type TokenConfig struct {
	Keys        string // the address of the key set; "" disables OAUTHBEARER
	Issuer      string
	Audience    []string
	Claim       string
	TenantClaim string
	Skew        time.Duration
}

// DelegationConfig bounds the life of delegation tokens.
type DelegationConfig struct {
	MaxLife       time.Duration
	RenewLife     time.Duration // unless it is renewed
	CheckInterval time.Duration
}

// BrokerConfig is the broker's parsed configuration. It omits topic defaults, which ResolveTopic reads.
type BrokerConfig struct {
	NumPartitions            int32
	DefaultReplicationFactor int16
	AutoCreateTopics         bool
	DeleteTopics             bool

	FetchMaxBytes         int
	FetchSessionSlots     int // max.incremental.fetch.session.cache.slots
	MetricsMaxGroups      int
	SocketRequestMaxBytes int
	ConnectionsMaxIdle    time.Duration // NoLimit: forever
	MaxConnections        int
	MaxConnectionsPerIP   int

	ReplicaLagTimeMax            time.Duration
	ReplicaFetchMaxBytes         int32
	ReplicaFetchResponseMaxBytes int32
	ReplicaFetchWait             time.Duration
	FollowerThrottle             int64 // bytes per second for replicas that are catching up; math.MaxInt64: no limit
	LeaderThrottle               int64 // bytes per second sent to such replicas; math.MaxInt64: no limit
	RackAwareFetch               bool  // replica.selector.class
	LeaderRebalance              bool
	LeaderRebalanceInterval      time.Duration
	UncleanRecoveryTimeout       time.Duration

	RetentionCheckInterval time.Duration
	CleanerEnable          bool
	CleanerBackoff         time.Duration
	SnapshotEntries        int64 // of the metadata log
	ScrubBytesPerSecond    int64 // 0: closed segments are not scrubbed
	JournalBytes           int64 // 0: there is no commit journal
	CheckpointInterval     time.Duration
	ProducerIDExpiration   time.Duration

	GroupInitialRebalanceDelay    time.Duration
	GroupMinSessionTimeout        time.Duration
	GroupMaxSessionTimeout        time.Duration
	ConsumerGroup                 ConsumerGroup
	ShareGroup                    ShareGroup
	GroupMaxSize                  int
	OffsetMetadataMaxBytes        int
	OffsetsRetention              time.Duration
	OffsetsRetentionCheckInterval time.Duration

	LoginLife time.Duration // 0: a session lasts as long as its connection
	Tokens    TokenConfig

	Delegation DelegationConfig

	Transactions TransactionConfig

	Security        string // SecurityOpen, SecurityObserving or SecurityEnforcing
	EveryoneIfNoACL bool
	PrincipalRules  string // ssl.principal.mapping.rules
	QuotasShared    bool   // byte rate quotas apply to the whole cluster

	// Package liveconfig fills these in from the metadata.
	Published     Published
	Safest        map[string]string // Published.Safest
	LoginRequired bool              // some node requires authentication, so the HTTP ports of all do
}

// Broker parses a result of ResolveBroker. It panics for any other Resolved.
func (r *Resolved) Broker() BrokerConfig {
	return BrokerConfig{
		NumPartitions:                 int32(r.value("num.partitions").i),
		DefaultReplicationFactor:      int16(r.value("default.replication.factor").i),
		AutoCreateTopics:              r.value("auto.create.topics.enable").b,
		DeleteTopics:                  r.value("delete.topic.enable").b,
		FetchMaxBytes:                 r.Int("fetch.max.bytes"),
		FetchSessionSlots:             r.Int("max.incremental.fetch.session.cache.slots"),
		MetricsMaxGroups:              r.Int("metrics.max.groups"),
		SocketRequestMaxBytes:         r.Int("socket.request.max.bytes"),
		ConnectionsMaxIdle:            r.Millis("connections.max.idle.ms"),
		MaxConnections:                r.Int("max.connections"),
		MaxConnectionsPerIP:           r.Int("max.connections.per.ip"),
		ReplicaLagTimeMax:             r.Millis("replica.lag.time.max.ms"),
		ReplicaFetchMaxBytes:          int32(r.value("replica.fetch.max.bytes").i),
		ReplicaFetchResponseMaxBytes:  int32(r.value("replica.fetch.response.max.bytes").i),
		ReplicaFetchWait:              r.Millis("replica.fetch.wait.max.ms"),
		FollowerThrottle:              r.value("follower.replication.throttled.rate").i,
		LeaderThrottle:                r.value("leader.replication.throttled.rate").i,
		LeaderRebalance:               r.value("auto.leader.rebalance.enable").b,
		LeaderRebalanceInterval:       time.Duration(r.value("leader.imbalance.check.interval.seconds").i) * time.Second,
		UncleanRecoveryTimeout:        r.Millis("unclean.recovery.timeout.ms"),
		RackAwareFetch:                r.value("replica.selector.class").text == rackSelector,
		RetentionCheckInterval:        r.Millis("log.retention.check.interval.ms"),
		CleanerEnable:                 r.value("log.cleaner.enable").b,
		CleanerBackoff:                r.Millis("log.cleaner.backoff.ms"),
		SnapshotEntries:               r.value("metadata.snapshot.entries").i,
		ScrubBytesPerSecond:           r.value("log.scrub.bytes.per.second").i,
		JournalBytes:                  r.value("log.journal.bytes").i,
		CheckpointInterval:            r.Millis("replica.high.watermark.checkpoint.interval.ms"),
		ProducerIDExpiration:          r.Millis("producer.id.expiration.ms"),
		GroupInitialRebalanceDelay:    r.Millis("group.initial.rebalance.delay.ms"),
		GroupMinSessionTimeout:        r.Millis("group.min.session.timeout.ms"),
		GroupMaxSessionTimeout:        r.Millis("group.max.session.timeout.ms"),
		ConsumerGroup:                 r.consumerGroup(),
		ShareGroup:                    r.shareGroup(),
		GroupMaxSize:                  r.Int("group.max.size"),
		OffsetMetadataMaxBytes:        r.Int("offset.metadata.max.bytes"),
		OffsetsRetention:              millis(r.value("offsets.retention.minutes").i * time.Minute.Milliseconds()),
		OffsetsRetentionCheckInterval: r.Millis("offsets.retention.check.interval.ms"),
		LoginLife:                     r.Millis("connections.max.reauth.ms"),
		Delegation: DelegationConfig{
			MaxLife: r.Millis("delegation.token.max.lifetime.ms"), RenewLife: r.Millis("delegation.token.expiry.time.ms"),
			CheckInterval: r.Millis("delegation.token.expiry.check.interval.ms"),
		},
		Transactions: TransactionConfig{MaxTimeout: r.Millis("transaction.max.timeout.ms"), IDExpiration: r.Millis("transactional.id.expiration.ms")},
		Tokens: TokenConfig{
			Keys: r.value(TokenKeys).text, Issuer: r.value(tokenIssuer).text, Audience: r.value(tokenAudience).list,
			Claim: r.value("sasl.oauthbearer.sub.claim.name").text, TenantClaim: r.value("sasl.oauthbearer.tenant.claim.name").text,
			Skew: time.Duration(r.value("sasl.oauthbearer.clock.skew.seconds").i) * time.Second,
		},
		Security:        r.value(Security).text,
		PrincipalRules:  r.value(principalRules).text,
		EveryoneIfNoACL: r.value(EveryoneIfNoACL).b,
		QuotasShared:    r.value(quotaScope).text == scopeCluster,
	}
}

func (r *Resolved) value(name string) value {
	i, ok := r.schema.index[name]
	if !ok {
		panic("config: a " + r.schema.kind + " has no config " + name)
	}
	return r.values[i].parsed
}

// Int is the value of a config that is a number. It panics if there is no such config.
func (r *Resolved) Int(name string) int { return int(r.value(name).i) }

// Long returns a config of type long.
func (r *Resolved) Long(name string) int64 { return r.value(name).i }

// Millis returns a config in milliseconds as a Duration, or NoLimit if it is negative.
func (r *Resolved) Millis(name string) time.Duration { return millis(r.value(name).i) }

// Searchable reads only search.enable from a topic's overrides. It must be cheap, because it is called for all topics
// whenever one changes.
func Searchable(overrides map[string]string) bool {
	v, err := parse(TypeBoolean, overrides["search.enable"])
	return err == nil && v.b
}
