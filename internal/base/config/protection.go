package config

import (
	"slices"
	"strconv"
	"strings"
)

// Protection is a startup setting that protects data: a flag of `chronik serve`, or a broker config. Two rules apply to it.
//
// Omission never lowers it. A node remembers the value of its last start, and keeps it if the default protects less.
//
// Nodes agree on it, as far as its Scope says. Each node publishes its values in the metadata; see Published.
type Protection struct {
	Name    string
	Default string
	Scope   Scope

	// safer returns a value that protects at least as well as both. It is nil if values have no order, as with paths.
	safer func(a, b string) string
}

// Scope says what follows if nodes have different values of a Protection.
type Scope int

const (
	// OfNode means that nodes may differ.
	OfNode Scope = iota
	// Compared means that each node uses its own value, because it could not use another's, and that status names the difference.
	Compared
	// Shared means that all nodes use the safest value, and that status names the difference.
	Shared
)

// The names of protections that are not broker configs.
const (
	KafkaAuth       = "kafka-auth"
	AnonymousSearch = "anonymous-search"
	// HTTPAuth has no flag. It is required if any Kafka port of a node requires authentication.
	HTTPAuth = "http-auth"
)

// Required is the safe value of the settings for authentication and TLS.
const Required = "required"

// BackupInterval schedules backups.
const BackupInterval = "backup.interval.ms"

// Protections lists all settings that protect data. Do not modify it.
var Protections = []Protection{
	{KafkaAuth, "optional", Shared, rising("optional", Required)},
	{HTTPAuth, "optional", Shared, rising("optional", Required)},
	{AnonymousSearch, "false", Shared, rising("true", "false")},
	{"kafka-tls", "off", Compared, rising("off", "optional", Required)},
	{"http-tls", "optional", Compared, rising("optional", Required)},
	{"tls-cert", "", OfNode, nil},
	{"tls-key", "", OfNode, nil},
	{"tls-client-ca", "", OfNode, nil},
	{"peer-tls-cert", "", OfNode, nil},
	{"peer-tls-key", "", OfNode, nil},
	{"peer-tls-ca", "", OfNode, nil},
	{"console", "auto", OfNode, rising("on", "auto", "read", "off")},
	{"audit-log", "", OfNode, nil},
	{"object-store", "", Compared, nil}, // only whether it is given, because nodes may reach one store in different ways
	{"backup-store", "", Compared, nil},

	protective(Security, Shared, rising(SecurityOpen, SecurityObserving, SecurityEnforcing)),
	protective(SuperUsers, Shared, common(Principals, ";")),
	protective(EveryoneIfNoACL, Shared, rising("true", "false")),
	protective(principalRules, Compared, nil),
	protective("sasl.oauthbearer.sub.claim.name", Compared, nil),
	protective("sasl.oauthbearer.tenant.claim.name", Compared, nil),
	protective("connections.max.reauth.ms", Shared, shorter),
	protective("http.ingest.enable", Shared, rising("true", "false")),

	{"log.retention.ms", weekInMs, Shared, longer},
	protective("log.retention.bytes", Shared, longer),
	protective("log.message.timestamp.type", Shared, rising("CreateTime", "LogAppendTime")), // retention goes by it
	protective("log.cleanup.policy", Shared, common(SplitList, ",")),
	protective("log.cleaner.enable", Shared, rising("true", "false")),
	protective("log.cleaner.delete.retention.ms", Shared, longer),
	protective("log.cleaner.min.compaction.lag.ms", Shared, longer),
	protective("log.cleaner.max.compaction.lag.ms", Shared, shorter), // `topic erase` promises a date by it
	protective("offsets.retention.minutes", Shared, longer),
	protective("transactional.id.expiration.ms", Shared, longer),
	protective("producer.id.expiration.ms", Shared, longer),
	protective("delete.topic.enable", Shared, rising("true", "false")),
	protective("unclean.recovery.strategy", Shared, rising("Balanced", "None")),
	protective("backup.retention.ms", Shared, longer),
	protective(BackupInterval, Shared, shorter),
	protective("min.insync.replicas", OfNode, longer), // one node's higher value must not stop writes on all
}

func protective(name string, scope Scope, safer func(a, b string) string) Protection {
	return Protection{name, Broker.keys[name].Default, scope, safer}
}

// rising orders values from the least to the most safe.
func rising(values ...string) func(a, b string) string {
	return func(a, b string) string {
		if slices.Index(values, b) > slices.Index(values, a) {
			return b
		}
		return a
	}
}

// longer prefers the larger limit. A negative number is no limit.
func longer(a, b string) string {
	x, _ := strconv.ParseInt(a, 10, 64)
	y, _ := strconv.ParseInt(b, 10, 64)
	if x >= 0 && (y < 0 || y > x) {
		return b
	}
	return a
}

// shorter prefers the smaller interval. 0 is never.
func shorter(a, b string) string {
	if a == "0" || b != "0" && longer(a, b) == a {
		return b
	}
	return a
}

// common prefers the elements that both lists have.
func common(split func(string) []string, separator string) func(a, b string) string {
	return func(a, b string) string {
		other := split(b)
		return strings.Join(slices.DeleteFunc(split(a), func(e string) bool { return !slices.Contains(other, e) }), separator)
	}
}

// ListenerAuth returns the name of the protection that says whether an additional listener requires authentication.
func ListenerAuth(listener string) string { return "listener." + listener + ".auth" }

// ListenerRules returns the name under which nodes compare the other restrictions of an additional listener.
func ListenerRules(listener string) string { return "listener." + listener + ".rules" }

// ProtectionOf finds a protection by its name, or by that of a synonym.
func ProtectionOf(name string) (Protection, bool) {
	if strings.HasPrefix(name, "listener.") && strings.HasSuffix(name, ".auth") {
		p, _ := ProtectionOf(KafkaAuth)
		p.Name = name
		return p, true
	}
	if strings.HasPrefix(name, "listener.") && strings.HasSuffix(name, ".rules") {
		return Protection{Name: name, Scope: Compared}, true
	}
	main := Synonyms(name)[0].Name
	i := slices.IndexFunc(Protections, func(p Protection) bool { return p.Name == main })
	if i < 0 {
		return Protection{}, false
	}
	return Protections[i], true
}

// Synonyms returns the broker configs that set the same value as the named one, from most to least specific. The list
// includes the name itself.
func Synonyms(name string) []Synonym {
	for _, k := range Topic.order {
		if slices.ContainsFunc(k.Synonyms, func(s Synonym) bool { return s.Name == name }) {
			return k.Synonyms
		}
	}
	return []Synonym{{Name: name}}
}

// In returns the value that startup settings give the protection, in a form that can be compared. It is the default if they
// give none.
func (p Protection) In(settings map[string]string) (value string, given bool) {
	for _, s := range Synonyms(p.Name) {
		raw, ok := settings[s.Name]
		if !ok {
			continue
		}
		k := Broker.keys[s.Name]
		if k == nil {
			return raw, true
		}
		v, _ := k.parse(raw) // an invalid value stops the start
		switch {
		case p.Name == SuperUsers:
			return strings.Join(slices.Compact(slices.Sorted(slices.Values(Principals(raw)))), ";"), true
		case k.Type == TypeList:
			return strings.Join(slices.Compact(slices.Sorted(slices.Values(v.list))), ","), true
		}
		return s.convert(v), true
	}
	return p.Default, false
}

// ExceedsDefault reports whether omitting a value would lower the protection.
func (p Protection) ExceedsDefault(value string) bool {
	if p.safer == nil {
		return value != p.Default
	}
	return p.safer(p.Default, value) != p.Default
}
