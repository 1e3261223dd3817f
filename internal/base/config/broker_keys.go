package config

import (
	"strings"
	"time"

	"github.com/chronik-stream/chronik/internal/base/jwks"
	"github.com/chronik-stream/chronik/internal/base/principal"
)

const (
	withRetention = "expired producers are removed at every retention check"
	oneCheckpoint = "all checkpoints are written together, every replica.high.watermark.checkpoint.interval.ms"
	ownThreads    = "the Go runtime schedules connections and requests itself"
	noTxnTopic    = "transactions are kept in the metadata log, not in a topic"
	ownRights     = "chronik.security turns ACLs on"
	ownSecurity   = "--kafka-tls and --kafka-auth set the security protocol"
	metadataLog   = "group offsets are kept in the metadata log, not in a topic"
	oneDirectory  = "a broker has one log directory"
	oneVersion    = "all brokers of a cluster use one protocol version"
	bothRoles     = "every node is a broker and can be a controller"
)

// brokerKeys returns the configs that Kafka's tools read, Chronik's own tuning configs, and the defaults of topic
// configs. The topic defaults take their type, range and default value from the topic table unless they are listed here.
func brokerKeys(topic *Schema) []*Key {
	keys := append(topicFamilyKeys(), logKeys()...)
	keys = append(keys, requestKeys()...)
	keys = append(keys, replicationKeys()...)
	keys = append(keys, groupCoordinatorKeys()...)
	keys = append(keys, consumerGroupKeys()...)
	keys = append(keys, shareGroupKeys()...)
	keys = append(keys, searchBrokerKeys()...)
	keys = append(keys, ingestKeys()...)
	keys = append(keys, backupKeys()...)
	keys = append(keys, mirrorBrokerKeys()...)
	keys = append(keys, schemaBrokerKeys()...)
	keys = append(keys, tierBrokerKeys()...)
	keys = append(keys, securityKeys()...)
	keys = append(keys, identityKeys()...)
	keys = append(keys, absentFeatureKeys()...)
	listed := map[string]bool{}
	for _, k := range keys {
		listed[k.Name] = true
	}
	for _, t := range topic.order {
		for _, s := range t.Synonyms {
			if !listed[s.Name] {
				keys = append(keys, topicDefault(t, s.Name))
			}
		}
	}
	return keys
}

// topicDefault is the broker key that sets the default of topic config t. All of them can be altered
// while the broker runs, as in Kafka.
func topicDefault(t *Key, name string) *Key {
	k := *t
	k.Name, k.Synonyms = name, nil
	k.Doc = "Default of the topic config " + t.Name + ". " + t.Doc
	return &k
}

// topicFamilyKeys returns the topic defaults that can be set by several keys in different units.
func topicFamilyKeys() []*Key {
	// Kafka rejects 0 here, though not for a topic, because all topics would lose all records at once.
	retention := accepts("[-1, 1,...]", func(v value) bool { return v.i == -1 || v.i >= 1 })
	return []*Key{
		nullable("log.retention.ms", TypeLong, "Default of retention.ms. If unset, log.retention.minutes applies.",
			retention, fromUnit("log.retention.minutes", time.Minute), fromUnit("log.retention.hours", time.Hour)),
		nullable("log.retention.minutes", TypeInt, "Default of retention.ms, in minutes. If unset, log.retention.hours applies.", retention, readOnly),
		key("log.retention.hours", TypeInt, "168", "Default of retention.ms, in hours, if neither log.retention.ms nor .minutes is set.", retention, readOnly),
		nullable("log.roll.ms", TypeLong, "Default of segment.ms. If unset, log.roll.hours applies.",
			atLeast(1), fromUnit("log.roll.hours", time.Hour)),
		key("log.roll.hours", TypeInt, "168", "Default of segment.ms, in hours, if log.roll.ms is not set.", atLeast(1), readOnly),
		nullable("log.roll.jitter.ms", TypeLong, "Default of segment.jitter.ms. If unset, log.roll.jitter.hours applies.",
			atLeast(0), fromUnit("log.roll.jitter.hours", time.Hour)),
		key("log.roll.jitter.hours", TypeInt, "0", "Default of segment.jitter.ms, in hours, if log.roll.jitter.ms is not set.", atLeast(0), readOnly),
		nullable("log.flush.interval.ms", TypeLong, "Default of flush.ms. If unset, log.flush.scheduler.interval.ms applies.",
			atLeast(0), from("log.flush.scheduler.interval.ms")),
		key("log.flush.scheduler.interval.ms", TypeLong, maxLong, "Default of flush.ms if log.flush.interval.ms is not set.", atLeast(0), readOnly),
	}
}

func logKeys() []*Key {
	return []*Key{
		key("log.retention.check.interval.ms", TypeLong, "300000", "How often segments are checked against retention, in ms.", atLeast(1), readOnly),
		key("log.cleaner.enable", TypeBoolean, "true", "Whether topics with cleanup.policy=compact are compacted at all.", readOnly),
		key("log.cleaner.backoff.ms", TypeLong, "15000", "How long the log cleaner waits between checks for logs to compact, in ms; at least 100.", atLeast(0)),
		key("log.journal.bytes", TypeLong, "16777216", "Size of each of the two files of the commit journal, which lets many partitions with flush.mode=sync share one sync. They are created on first use, if they take at most 1/16 of the free space. 0 disables the journal.", between(0, 1<<30), readOnly),
		// This covers 1 TB in a day and a half, and a laptop's 10 GB in 20 minutes a week.
		key("metadata.snapshot.entries", TypeInt, "16384", "Number of metadata log entries between snapshots. A lower value speeds up startup and causes more writes.", atLeast(1), readOnly),
		key("log.scrub.bytes.per.second", TypeLong, "8388608", "Rate at which closed segments are checked for corruption, in bytes per second. Each is checked once a week if the rate allows. 0 disables the check.", atLeast(0), readOnly),
		key("log.flush.offset.checkpoint.interval.ms", TypeInt, "60000", "How often the recovery points are written to disk, in ms.", only(oneCheckpoint), readOnly),
		key("log.flush.start.offset.checkpoint.interval.ms", TypeInt, "60000", "How often the log start offsets are written to disk, in ms.", only(oneCheckpoint), readOnly),
		key("replica.high.watermark.checkpoint.interval.ms", TypeLong, "5000", "How often high watermarks, recovery points and log starts are written to disk, in ms.", atLeast(1), readOnly),
		key("transaction.max.timeout.ms", TypeInt, "900000", "Longest transaction timeout a producer may ask for, in ms.", atLeast(1)),
		key("transactional.id.expiration.ms", TypeInt, weekInMs, "How long an unused transactional id is kept, in ms.", atLeast(1)),
		key("producer.id.expiration.ms", TypeInt, "86400000", "How long a partition keeps the state of an inactive idempotent producer, in ms.", atLeast(1)),
		key("producer.id.expiration.check.interval.ms", TypeInt, "600000", "How often expired producers are removed, in ms.", only(withRetention), readOnly),
	}
}

func requestKeys() []*Key {
	return []*Key{
		key("num.partitions", TypeInt, "1", "Default number of partitions of a new topic.", atLeast(1), readOnly),
		key("default.replication.factor", TypeInt, "1", "Replication factor of a topic that is created without one. The default is 3 in a cluster that was bootstrapped by three or more nodes.", between(1, 32767), readOnly),
		key("auto.create.topics.enable", TypeBoolean, "true", "Whether a metadata request for a missing topic creates it.", readOnly),
		key("delete.topic.enable", TypeBoolean, "true", "Whether topics can be deleted.", readOnly),
		key("fetch.max.bytes", TypeInt, "57671680", "Maximum size of a fetch response, in bytes. A larger first batch is still sent.", atLeast(1024), readOnly),
		key("max.incremental.fetch.session.cache.slots", TypeInt, "1000", "How many incremental fetch sessions are kept.", atLeast(0), readOnly),
		key("metrics.max.groups", TypeInt, "1000", "Maximum number of series in a node's lag metrics. Smaller lags beyond that are summed in one series. 0 disables these metrics.", atLeast(0)),
		key("socket.request.max.bytes", TypeInt, "104857600", "Maximum size of a Kafka request, in bytes.", atLeast(1), readOnly),
		key("queued.max.requests", TypeInt, "500", "How many requests may wait before connections are no longer read.", only(ownThreads), readOnly),
		key("connections.max.idle.ms", TypeLong, "600000", "How long an idle connection stays open, in ms. -1: forever.", atLeast(-1), readOnly),
		key("max.connections", TypeInt, maxInt, "Maximum number of connections.", atLeast(1)),
		key("max.connections.per.ip", TypeInt, maxInt, "Maximum number of connections from one IP address.", atLeast(1)),
	}
}

func replicationKeys() []*Key {
	return []*Key{
		// 10 s, not Kafka's 30: replication.md 20.
		key("replica.lag.time.max.ms", TypeLong, "7000", "How long a follower may lag before it is out of sync, in ms.", atLeast(100), readOnly),
		key("replica.fetch.max.bytes", TypeInt, "1048576", "Maximum bytes that a follower fetches per partition. A larger first batch is still sent.", atLeast(1), readOnly),
		key("replica.fetch.response.max.bytes", TypeInt, "10485760", "Maximum size of a follower's fetch response, in bytes.", atLeast(1024), readOnly),
		key("replica.fetch.wait.max.ms", TypeInt, "500", "How long a follower's fetch waits for new records, in ms.", between(1, 10_000), readOnly),
		key(Draining, TypeBoolean, "false", "Whether the broker is being drained: its leaders, coordinators and replicas move to other brokers, and it gets new ones only if too few others are left. Set it with `chronik cluster drain`.", perBroker),
		key("follower.replication.throttled.rate", TypeLong, maxLong, "Total replication rate of this node's out-of-sync followers, in bytes per second. It applies to the replicas in follower.replication.throttled.replicas, or to all if no topic on this node lists any. In-sync replicas are never throttled.", atLeast(0)),
		key("leader.replication.throttled.rate", TypeLong, maxLong, "Total rate at which this node sends the replicas in leader.replication.throttled.replicas to out-of-sync followers, in bytes per second.", atLeast(0)),
		key("replica.alter.log.dirs.io.max.bytes.per.second", TypeLong, maxLong, "Rate at which replicas move between this node's log directories, in bytes per second.", only(oneDirectory)),
		key("auto.leader.rebalance.enable", TypeBoolean, "true", "Whether leadership returns to the preferred replicas automatically. The controller's setting applies.", readOnly),
		// 5 s, not Kafka's 300: a move costs a few milliseconds here.
		key("leader.imbalance.check.interval.seconds", TypeLong, "5", "How often the controller looks for leaders and coordinators to move back, in s.", between(1, 86_400), readOnly),
		key("unclean.recovery.timeout.ms", TypeLong, "30000", "How long the controller waits for more replicas after a crash before it elects a leader, in ms. The controller's setting applies.", atLeast(1), readOnly),
		nullable("replica.selector.class", TypeString, "Which replica consumers read from. By default, that is the leader. "+rackSelector+" selects a replica in the consumer's client.rack.", oneOf(rackSelector), readOnly),
	}
}

// Draining is the broker key that moves all replicas off a broker. Kafka has no equivalent.
const Draining = "chronik.draining"

// rackSelector is Kafka's name for reading from the closest replica (KIP-392).
const rackSelector = "org.apache.kafka.common.replica.RackAwareReplicaSelector"

func groupCoordinatorKeys() []*Key {
	return []*Key{
		key("group.initial.rebalance.delay.ms", TypeInt, "3000", "How long the first rebalance of an empty group waits for more members, in ms.", atLeast(0), readOnly),
		key("group.min.session.timeout.ms", TypeInt, "6000", "Shortest session timeout a member may ask for, in ms.", atLeast(1), readOnly),
		key("group.max.session.timeout.ms", TypeInt, "1800000", "Longest session timeout a member may ask for, in ms.", atLeast(1), readOnly),
		key("group.max.size", TypeInt, maxInt, "Maximum number of members in a group.", atLeast(1), readOnly),
		key("offset.metadata.max.bytes", TypeInt, "4096", "Maximum size of the metadata of a committed offset, in bytes.", atLeast(0), readOnly),
		key("offsets.retention.minutes", TypeInt, "10080", "How long the offsets of an empty group are kept, in minutes.", atLeast(1), readOnly),
		key("offsets.retention.check.interval.ms", TypeLong, "600000", "How often expired offsets are removed, in ms.", atLeast(1), readOnly),
	}
}

// The values of chronik.security.
const (
	SecurityOpen      = "open"
	SecurityObserving = "observing"
	SecurityEnforcing = "enforcing"
)

// The broker keys for authorization. Kafka enables ACLs with an authorizer class name at the start of each broker.
const (
	Security        = "chronik.security"
	SuperUsers      = "super.users"
	EveryoneIfNoACL = "allow.everyone.if.no.acl.found"
)

// Principals splits a value of SuperUsers. As in Kafka, the separator is a semicolon, because certificate names contain
// commas.
func Principals(list string) []string {
	principals := []string{}
	for p := range strings.SplitSeq(list, ";") {
		p = strings.TrimSpace(p)
		if p != "" {
			principals = append(principals, p)
		}
	}
	return principals
}

// TokenKeys turns on OAUTHBEARER.
const (
	TokenKeys     = "sasl.oauthbearer.jwks.endpoint.url"
	tokenIssuer   = "sasl.oauthbearer.expected.issuer"
	tokenAudience = "sasl.oauthbearer.expected.audience"
)

const (
	quotaScope   = "quota.scope"
	scopeCluster = "cluster"
)

const principalRules = "ssl.principal.mapping.rules"

func securityKeys() []*Key {
	return []*Key{
		key(Security, TypeString, SecurityOpen, "ACL mode. open: every operation is allowed. observing: every operation is allowed, and those that ACLs would deny are logged. enforcing: ACLs are enforced. Set it with `chronik security`.",
			oneOf(SecurityOpen, SecurityObserving, SecurityEnforcing)),
		key(SuperUsers, TypeString, "", "Principals to whom ACLs do not apply, separated by semicolons: User:alice;User:CN=bob. Those of the dynamic value apply, and those that the startup values of all nodes have."),
		key(quotaScope, TypeString, "broker", "Scope of byte rate quotas. broker: each broker allows the full rate, as in Kafka. cluster: all brokers share the rate. Set it for the whole cluster.",
			oneOf("broker", scopeCluster)),
		key(EveryoneIfNoACL, TypeBoolean, "false", "Whether all users may access a resource that has no ACL."),
		key("connections.max.reauth.ms", TypeLong, "0", "Lifetime of a SASL session, in ms. A client that has not re-authenticated by then is disconnected at its next request. 0: no limit.", atLeast(0), readOnly),
		key("delegation.token.max.lifetime.ms", TypeLong, weekInMs, "Maximum lifetime of a delegation token, with all renewals, in ms.", atLeast(1), readOnly),
		key("delegation.token.expiry.time.ms", TypeLong, "86400000", "How long a delegation token is valid unless it is renewed, in ms.", atLeast(1), readOnly),
		key("delegation.token.expiry.check.interval.ms", TypeLong, "3600000", "How often expired delegation tokens and API keys are removed from the metadata, in ms. They stop working as soon as they expire.", atLeast(1), readOnly),
		key(principalRules, TypeString, "DEFAULT", "Rules that map the subject of a client certificate to a user name. The first rule that matches the whole subject applies. If none matches, the connection is closed.",
			accepts("DEFAULT or RULE:PATTERN/NAME/[LU], with commas between them; patterns are RE2", func(v value) bool { _, err := principal.Parse(v.text); return err == nil }), readOnly),
		nullable(TokenKeys, TypeString, "URL of the JSON Web Key Set that verifies OAUTHBEARER tokens.", accepts("https://… or file:///…", func(v value) bool { return jwks.Check(v.text) == nil }), readOnly),
		nullable(tokenIssuer, TypeString, "Required value of a token's iss claim.", readOnly),
		key(tokenAudience, TypeList, "", "Accepted values of a token's aud claim.", readOnly),
		key("sasl.oauthbearer.sub.claim.name", TypeString, "sub", "The token claim that contains the user name.", readOnly),
		nullable("sasl.oauthbearer.tenant.claim.name", TypeString, "The token claim that contains the tenant. If this is set, tokens without the claim are rejected.", readOnly),
		key("sasl.oauthbearer.clock.skew.seconds", TypeInt, "30", "Allowed difference between the clocks of the identity provider and the broker, in seconds.", between(0, 3600), readOnly),
	}
}

// protocolMap gives the security protocol of each listener.
const protocolMap = "listener.security.protocol.map"

// identityKeys are set by flags. They are reported so that tools can read them.
func identityKeys() []*Key {
	return []*Key{
		key("node.id", TypeInt, "-1", "Id of this node.", atLeast(-1), byFlag("--node-id")),
		key("broker.id", TypeInt, "-1", "Older name of node.id.", atLeast(-1), byFlag("--node-id")),
		nullable("broker.rack", TypeString, "Rack of this node, for placement and for fetching from the closest replica.", byFlag("--rack")),
		key("listeners", TypeList, "PLAINTEXT://:9092", "Where this node listens for clients.", byFlag("--kafka-listen")),
		nullable("advertised.listeners", TypeList, "Where clients are told to find this node.", byFlag("--kafka-advertise")),
		key(protocolMap, TypeString, "PLAINTEXT:PLAINTEXT", "Security protocol of each listener. A port that accepts both TLS and plaintext is reported as plaintext.", byFlag("--kafka-tls")),
		nullable("log.dir", TypeList, "Directory of the partitions.", byFlag("--data-dir")),
		nullable("log.dirs", TypeList, "Directories of the partitions.", byFlag("--data-dir")),
	}
}

// absentFeatureKeys belong to features that Chronik lacks. They exist because clients and tools can fail on a missing
// key, and each accepts only one value. Where Kafka's default would claim a feature (GSSAPI, three replicas of an
// internal topic), the default here describes what Chronik does.
func absentFeatureKeys() []*Key {
	return []*Key{
		key("process.roles", TypeList, "broker,controller", "Roles of this node.", only(bothRoles), readOnly),
		key("inter.broker.protocol.version", TypeString, "4.0-IV3", "Kafka version whose behavior this broker follows.", only(oneVersion), readOnly),
		key("log.message.format.version", TypeString, "3.0-IV1", "Kafka version whose record format is written.", only(oneVersion), readOnly),
		key("offsets.topic.replication.factor", TypeShort, "1", "Replicas of the offsets topic.", only(metadataLog), readOnly),
		key("offsets.topic.num.partitions", TypeInt, "50", "Partitions of the offsets topic.", only(metadataLog), readOnly),
		key("transaction.state.log.replication.factor", TypeShort, "1", "Replicas of the transaction topic.", only(noTxnTopic), readOnly),
		key("transaction.state.log.min.isr", TypeInt, "1", "In-sync replicas the transaction topic needs.", only(noTxnTopic), readOnly),
		key("transaction.state.log.num.partitions", TypeInt, "50", "Partitions of the transaction topic.", only(noTxnTopic), readOnly),
		key("sasl.enabled.mechanisms", TypeList, "", "SASL mechanisms that clients may use.", only(ownSecurity), readOnly),
		key("authorizer.class.name", TypeString, "", "The authorizer.", only(ownRights), readOnly),
		key("num.network.threads", TypeInt, "3", "Threads that read and write connections.", only(ownThreads)),
		key("num.io.threads", TypeInt, "8", "Threads that serve requests.", only(ownThreads)),
	}
}
