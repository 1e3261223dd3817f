package controller

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/chronik-stream/chronik/deploy/operator/internal/admin"
)

// The configs that say whether a topic is a mirror topic, and whether its retention is local.
const (
	mirrorSourceKey = "mirror.source"
	mirrorKeepKey   = "mirror.keep"
)

// The configs that a mirror topic takes from its source. A test compares them with the broker's lists.
var (
	mirroredRetention = []string{"retention.ms", "retention.bytes"}
	mirroredAlways    = []string{
		"cleanup.policy", "delete.retention.ms", "min.compaction.lag.ms", "max.compaction.lag.ms",
		"min.cleanable.dirty.ratio", "max.message.bytes",
		"message.timestamp.type", "message.timestamp.before.max.ms", "message.timestamp.after.max.ms",
	}
)

// belongsToMirror reports whether the mirror, not the operator, sets a config of a topic with these overrides.
func belongsToMirror(overrides map[string]string, key string) bool {
	return strings.HasPrefix(key, "mirror.") || slices.Contains(mirroredAlways, key) ||
		slices.Contains(mirroredRetention, key) && overrides[mirrorKeepKey] != "true"
}

// yieldToMirror removes the configs from a change that a mirror topic takes from its source. It returns blocked if the
// spec contradicts one of them, or the partition count. It does nothing for an ordinary topic.
func yieldToMirror(overrides map[string]string, change admin.ConfigChange, partitions, wantedPartitions int) error {
	source := overrides[mirrorSourceKey]
	if source == "" {
		return nil
	}
	contradicts := func(field string, value any) error {
		return blocked(fmt.Sprintf("%s to be %v, or the topic to be promoted: it is a mirror topic, and follows source %s",
			field, value, source))
	}
	if wantedPartitions != 0 && wantedPartitions != partitions {
		return contradicts("spec.partitions", partitions)
	}
	for _, key := range slices.Sorted(maps.Keys(change)) {
		if !belongsToMirror(overrides, key) {
			continue
		}
		if wanted := change[key]; wanted != nil && normal(*wanted) != normal(overrides[key]) {
			return contradicts(key+" in spec.config", fmt.Sprintf("%q", overrides[key]))
		}
		delete(change, key)
	}
	return nil
}
