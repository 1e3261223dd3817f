package config

import (
	"net/url"
	"strings"
)

// The subject name strategies, by the last part of the names of Confluent's classes.
const (
	TopicNameStrategy       = "TopicNameStrategy"
	RecordNameStrategy      = "RecordNameStrategy"
	TopicRecordNameStrategy = "TopicRecordNameStrategy"

	strategyPackage = "io.confluent.kafka.serializers.subject."
)

// SchemaValidation is the validation that a topic requires of produced records. The zero value requires none.
type SchemaValidation struct {
	Key, Value string // the subject name strategy; empty if that part is not validated
	Payload    bool
}

// On reports whether any validation is enabled.
func (v SchemaValidation) On() bool { return v.Key != "" || v.Value != "" }

func (r *Resolved) schemaValidation() SchemaValidation {
	strategy := func(enable, name string) string {
		if !r.Bool(enable) {
			return ""
		}
		return strings.TrimPrefix(r.value(name).text, strategyPackage)
	}
	return SchemaValidation{
		Key:     strategy("confluent.key.schema.validation", "confluent.key.subject.name.strategy"),
		Value:   strategy("confluent.value.schema.validation", "confluent.value.subject.name.strategy"),
		Payload: r.Bool("schema.validation.payload"),
	}
}

func schemaTopicKeys() []*Key {
	strategies := accepts("[TopicNameStrategy, RecordNameStrategy, TopicRecordNameStrategy]", func(v value) bool {
		name := strings.TrimPrefix(v.text, strategyPackage)
		return name == TopicNameStrategy || name == RecordNameStrategy || name == TopicRecordNameStrategy
	})
	keys := []*Key{key("schema.validation.payload", TypeBoolean, "false",
		"Whether a key or value that is validated must also match its schema, and not only have a registered id.")}
	for _, part := range []string{"key", "value"} {
		keys = append(keys,
			key("confluent."+part+".schema.validation", TypeBoolean, "false",
				"Whether each produced "+part+" must be null, or have a schema id that is registered under its subject."),
			key("confluent."+part+".subject.name.strategy", TypeString, strategyPackage+TopicNameStrategy,
				"How validation derives the subject of a "+part+". The class name may be given without its package.",
				strategies))
	}
	return keys
}

// SchemaRegistryConfig configures the built-in registry and an external one.
type SchemaRegistryConfig struct {
	GUIDs                 bool
	URL, UserInfo, CAFile string
}

// SchemaRegistry parses a result of ResolveBroker.
func (r *Resolved) SchemaRegistry() SchemaRegistryConfig {
	return SchemaRegistryConfig{
		GUIDs: r.Bool("schema.registry.guid.enable"), URL: r.value("schema.registry.url").text,
		UserInfo: r.value("schema.registry.basic.auth.user.info").text,
		CAFile:   r.value("schema.registry.ssl.ca.location").text,
	}
}

func schemaBrokerKeys() []*Key {
	plainURL := accepts("[http://HOST:PORT/PATH, https://HOST:PORT/PATH], without credentials", func(v value) bool {
		u, err := url.Parse(v.text)
		return err == nil && (u.Scheme == "http" || u.Scheme == "https") && u.Host != "" && u.User == nil &&
			!strings.ContainsAny(v.text, ",?#")
	})
	return []*Key{
		key("schema.registry.guid.enable", TypeBoolean, "true",
			"Whether responses of the schema registry include GUIDs. Confluent's Java clients before 6.2 reject them."),
		nullable("schema.registry.url", TypeString,
			"An external schema registry that decodes the default tenant's records instead of the built-in one. Set the "+
				"same on all nodes.", plainURL, readOnly),
		nullable("schema.registry.basic.auth.user.info", TypePassword, "USER:PASSWORD for schema.registry.url.",
			readOnly, func(k *Key) { k.Sensitive = true }),
		nullable("schema.registry.ssl.ca.location", TypeString,
			"CA bundle (PEM) that verifies schema.registry.url. Default: the system's CAs.", readOnly),
	}
}
