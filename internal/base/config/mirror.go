package config

import (
	"errors"
	"maps"
	"slices"
)

// The state of a mirror topic, which it keeps among its overrides. These keys are not in the schema Topic, so clients
// cannot set them.
const (
	MirrorSource    = "mirror.source"
	MirrorClusterID = "mirror.source.cluster.id"
	MirrorTopicID   = "mirror.source.topic.id"
	MirrorStarts    = "mirror.source.start.offsets"
	MirrorSkipped   = "mirror.skipped"
	MirrorKeep      = "mirror.keep"
	MirrorCaughtUp  = "mirror.caught.up.ms"
	MirrorStale     = "mirror.stale"
	MirrorDiverged  = "mirror.diverged"
	MirrorDamaged   = "mirror.damaged"
	MirrorUnchecked = "mirror.unchecked"
	MirrorMoved     = "mirror.moved.groups"

	// A promoted topic has these, and the source's topic id, until the source has been checked for late writes. It keeps
	// the cluster id.
	MirrorPromotedFrom = "mirror.promoted.from"
	MirrorPromotedEnds = "mirror.promoted.end.offsets"
)

// Mirror is the schema of that state.
var Mirror = newSchema("mirror", []*Key{
	nullable(MirrorSource, TypeString, "Name of the source that the topic is copied from.", readOnly),
	nullable(MirrorClusterID, TypeString, "Cluster id of the source.", readOnly),
	nullable(MirrorTopicID, TypeString, "Id of the topic at the source.", readOnly),
	nullable(MirrorStarts, TypeList, "Log start offsets at the source when the topic was added, as PARTITION:OFFSET.", readOnly),
	nullable(MirrorSkipped, TypeList, "What the source deleted before it was copied, as PARTITION:COUNT:END_OFFSET:TIME_MS.", readOnly),
	nullable(MirrorKeep, TypeBoolean, "Whether the topic keeps records that the source has deleted.", readOnly),
	nullable(MirrorCaughtUp, TypeLong, "Not used. Topics that release 0.5 or older has added have it.", readOnly),
	nullable(MirrorStale, TypeString, "Why the source may have removed tombstones before they were copied.", readOnly),
	nullable(MirrorDiverged, TypeList, "Partitions that have stopped because their log differs from the source's.", readOnly),
	nullable(MirrorDamaged, TypeList, "Partitions that have lost copied records, which no replica could repair.", readOnly),
	nullable(MirrorUnchecked, TypeList, "Partitions that are still to be checked for missed tombstones.", readOnly),
	nullable(MirrorMoved, TypeList, "Hashes of the groups and the offsets that move-group has copied, or that a promotion has checked.", readOnly),
	nullable(MirrorPromotedFrom, TypeString, "Name of the source that the topic was copied from.", readOnly),
	nullable(MirrorPromotedEnds, TypeList, "End offsets at the source when the topic was promoted, as PARTITION:OFFSET.", readOnly),
})

// ErrMirrorTopic rejects a change to the records or partitions of a mirror topic.
var ErrMirrorTopic = errors.New("a mirror topic is read-only: write to its source, or make it writable with `chronik mirror promote`")

// IsMirror reports whether a topic's overrides are those of a mirror topic.
func IsMirror(overrides map[string]string) bool { return overrides[MirrorSource] != "" }

// IsCopied reports whether a topic is a mirror topic, a promoted one, or a restored copy of either.
func IsCopied(overrides map[string]string) bool { return overrides[MirrorClusterID] != "" }

// The configs that a mirror topic takes from its source.
var (
	mirroredRetention = []string{"retention.ms", "retention.bytes"}
	mirroredAlways    = []string{
		"cleanup.policy", "delete.retention.ms", "min.compaction.lag.ms", "max.compaction.lag.ms", "min.cleanable.dirty.ratio",
		"max.message.bytes", "message.timestamp.type", "message.timestamp.before.max.ms", "message.timestamp.after.max.ms",
	}
)

// Followed returns the configs that a mirror topic without mirror.keep takes from its source.
func Followed() []string { return slices.Concat(mirroredAlways, mirroredRetention) }

// FollowsSource reports whether a mirror topic with these overrides takes a config from its source.
func FollowsSource(overrides map[string]string, name string) bool {
	return slices.Contains(mirroredAlways, name) || slices.Contains(mirroredRetention, name) && overrides[MirrorKeep] != "true"
}

// WithoutMirror returns a copy of a topic's overrides without the keys of Mirror.
func WithoutMirror(overrides map[string]string) map[string]string {
	rest := maps.Clone(overrides)
	maps.DeleteFunc(rest, func(name, _ string) bool { return Mirror.keys[name] != nil })
	return rest
}

// MirrorValues returns the keys of Mirror that a topic has set.
func MirrorValues(overrides map[string]string) []Value {
	if !IsMirror(overrides) {
		return nil
	}
	return slices.DeleteFunc(resolveOverridden(Mirror, SourceTopic, overrides, Layers{}).values, func(v Value) bool { return v.Null })
}

func mirrorBrokerKeys() []*Key {
	return []*Key{
		key("mirror.max.bytes.per.second", TypeLong, maxLong,
			"Most bytes per second that a node exchanges with the sources of mirror topics.", atLeast(1)),
		key("mirror.sync.interval.ms", TypeLong, "10000",
			"How often mirror topics take the partition count and the configs of their source, in ms.", between(100, 3_600_000)),
		key("mirror.promote.quiet.ms", TypeLong, "10000",
			"How long the source must have had no writes before a mirror topic is promoted, in ms.", between(0, 20_000)),
	}
}
