package manager

import (
	"math"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/partition/log"
)

func TestFlushing(t *testing.T) {
	const never = math.MaxInt64
	for _, c := range []struct {
		mode     string
		messages int64
		ms       time.Duration
		want     log.FlushMode
		count    int64
		interval time.Duration
	}{
		{config.FlushSync, never, never, log.Sync, 0, never},
		{config.FlushOS, never, never, log.OS, 0, never},
		{config.FlushOS, never, time.Second, log.Interval, 0, time.Second},
		{config.FlushOS, 100, never, log.Interval, 100, never},
		{config.FlushOS, 1, never, log.Sync, 1, never}, // Kafka's way to say sync
		{config.FlushInterval, never, never, log.Interval, 0, time.Second},
		{config.FlushInterval, 100, never, log.Interval, 100, never},
	} {
		mode, count, interval := flushing(&config.TopicConfig{FlushMode: c.mode, FlushMessages: c.messages, FlushMs: c.ms})
		if mode != c.want || count != c.count || interval != c.interval {
			t.Errorf("flush.mode=%s flush.messages=%d flush.ms=%v: %v, %d, %v", c.mode, c.messages, c.ms, mode, count, interval)
		}
	}
}

// TestSegmentAge checks that rolling segments by age respects the configs that affect it.
func TestSegmentAge(t *testing.T) {
	for _, c := range []struct {
		name        string
		config      config.TopicConfig
		age, jitter time.Duration
	}{
		{"alone", config.TopicConfig{SegmentMs: 10, SegmentJitter: 3, MaxCompactionLag: 5}, 10, 3},
		{"a compacted topic must be open to compaction in time", config.TopicConfig{CleanupCompact: true, SegmentMs: 10, MaxCompactionLag: 5}, 5, 0},
		{"a longer lag changes nothing", config.TopicConfig{CleanupCompact: true, SegmentMs: 10, MaxCompactionLag: math.MaxInt64}, 10, 0},
		{"more jitter than age", config.TopicConfig{SegmentMs: 10, SegmentJitter: 24}, 10, 10},
		{"more jitter than lag", config.TopicConfig{CleanupCompact: true, SegmentMs: 10, SegmentJitter: 8, MaxCompactionLag: 5}, 5, 5},
	} {
		if age, jitter := segmentAge(&c.config); age != c.age || jitter != c.jitter {
			t.Errorf("%s: %v with a jitter of %v, want %v and %v", c.name, age, jitter, c.age, c.jitter)
		}
	}
}

// TestZeroIsNoDefault checks that a config set to zero is not treated as unset.
func TestZeroIsNoDefault(t *testing.T) {
	zero := map[string]string{"index.interval.bytes": "0", "file.delete.delay.ms": "0", "min.cleanable.dirty.ratio": "0", "flush.ms": "0", "flush.mode": "interval"}
	if err := config.Topic.ValidateAll(zero); err != nil {
		t.Fatal(err)
	}
	topic, broker := config.ResolveTopic(zero, config.Layers{}).Topic(), config.ResolveBroker(config.Layers{}).Broker()
	got := logConfig(&topic, &broker)
	if got.IndexIntervalBytes != 1 || got.FileDeleteDelay != 1 || got.MinCleanableRatio <= 0 || got.MinCleanableRatio > 1e-9 || got.FlushInterval != time.Millisecond {
		t.Errorf("%+v", got)
	}
}
