package config

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

func TestShareGroupOverrides(t *testing.T) {
	overrides := map[string]string{
		"share.session.timeout.ms": "50000", "share.heartbeat.interval.ms": "6000", "share.assignment.interval.ms": "7",
		"share.record.lock.duration.ms": "20000", "share.delivery.count.limit": "3", "share.partition.max.record.locks": "100",
		"share.auto.offset.reset": "by_duration:P1DT2H3M4.5S", "share.isolation.level": "read_committed",
		"share.renew.acknowledge.enable": "false", "share.retry.backoff.ms": "8", "share.retry.backoff.max.ms": "9",
		DeadLetterTopic: "dlq.jobs", deadLetterCopy: "true", "consumer.session.timeout.ms": "55000",
	}
	if err := CheckGroup(overrides, Layers{}); err != nil || len(overrides) != len(shareKeys())+1 {
		t.Fatalf("%d configs of %d: %v", len(overrides)-1, len(shareKeys()), err)
	}
	const ms = time.Millisecond
	want := ShareGroup{
		Membership:   ConsumerGroup{50000 * ms, 6000 * ms, 7 * ms, []string{"simple"}, 200, false, false},
		LockDuration: 20000 * ms, DeliveryLimit: 3, RecordLocks: 100, StartAge: 26*time.Hour + 184500*ms, ReadCommitted: true,
		Backoff: 8 * ms, MaxBackoff: 9 * ms, DeadLetterTopic: "dlq.jobs", CopyRecord: true, MaxSessions: 2000,
	}
	if diff := cmp.Diff(want, ResolveBroker(Layers{}).Broker().ShareGroup.With(overrides)); diff != "" {
		t.Error(diff)
	}
}

func TestInvalidShareGroupConfigs(t *testing.T) {
	for name, values := range map[string][]string{
		"share.auto.offset.reset":          {"none", "by_duration:", "by_duration:P", "by_duration:PT", "by_duration:-PT1H", "by_duration:1h"},
		"share.record.lock.duration.ms":    {"14999", "60001"},
		"share.delivery.count.limit":       {"1", "11"},
		"share.partition.max.record.locks": {"99", "4001"},
		"share.retry.backoff.ms":           {"-1"},
		DeadLetterTopic:                    {"jobs"},
	} {
		for _, value := range values {
			if Group.Validate(name, value) == nil && CheckGroup(map[string]string{name: value}, Layers{}) == nil {
				t.Errorf("%s=%s was accepted", name, value)
			}
		}
	}
}
