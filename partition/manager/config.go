package manager

import (
	"math"
	"time"

	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/partition/log"
)

// logConfig converts a topic's config to a log.Config. There, zero means the default. So where Kafka's config is zero,
// it uses the smallest positive value, which has the same effect.
func logConfig(c *config.TopicConfig, broker *config.BrokerConfig) log.Config {
	mode, flushMessages, flushInterval := flushing(c)
	age, jitter := segmentAge(c)
	return log.Config{
		SegmentBytes: c.SegmentBytes, SegmentMs: age, SegmentJitter: jitter,
		IndexIntervalBytes: max(c.IndexIntervalBytes, 1), SegmentIndexBytes: c.SegmentIndexBytes,
		Retention: c.Retention, RetentionBytes: c.RetentionBytes, Delete: c.CleanupDelete, Compact: c.CleanupCompact && broker.CleanerEnable,
		MinCompactionLag: c.MinCompactionLag, MaxCompactionLag: c.MaxCompactionLag, DeleteRetention: c.DeleteRetention,
		MinCleanableRatio: max(c.MinCleanableDirtyRatio, math.SmallestNonzeroFloat64),
		FlushMode:         mode, FlushMessages: flushMessages, FlushInterval: flushInterval,
		Preallocate: c.Preallocate, FileDeleteDelay: max(c.FileDeleteDelay, 1),
		ProducerExpiration: broker.ProducerIDExpiration,
	}
}

// segmentAge returns the age at which segments are closed, and its maximum jitter. The age is at most
// max.compaction.lag.ms, because only closed segments are compacted. The jitter is capped too, or every append would
// roll a segment.
func segmentAge(c *config.TopicConfig) (age, jitter time.Duration) {
	age = c.SegmentMs
	if c.CleanupCompact && c.MaxCompactionLag > 0 {
		age = min(age, c.MaxCompactionLag)
	}
	return age, min(c.SegmentJitter, age)
}

// defaultFlushInterval is flush.ms in mode interval where neither it nor flush.messages is set.
const defaultFlushInterval = time.Second

// flushing translates flush.mode, flush.messages and flush.ms. With mode os, the last two work as in Kafka: either one
// enables background syncs, and flush.messages=1 syncs before each acknowledgment.
func flushing(c *config.TopicConfig) (mode log.FlushMode, messages int64, interval time.Duration) {
	messages, interval = c.FlushMessages, max(c.FlushMs, time.Millisecond)
	byMessages, byTime := messages < math.MaxInt64, interval < math.MaxInt64
	if !byMessages {
		messages = 0 // no limit on the number of records
	}
	switch {
	case c.FlushMode == config.FlushSync || messages == 1:
		return log.Sync, messages, interval
	case c.FlushMode == config.FlushInterval && !byMessages && !byTime:
		return log.Interval, messages, defaultFlushInterval
	case byMessages || byTime:
		return log.Interval, messages, interval
	}
	return log.OS, messages, interval
}
