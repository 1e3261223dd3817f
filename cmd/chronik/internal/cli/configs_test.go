package cli

import (
	"fmt"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/chronik-stream/chronik/cluster/placement"
)

func TestBrokerAndTopicConfigs(t *testing.T) {
	_, flags := node(t)
	with := func(args ...string) []string { return append(args, flags...) }
	shows := func(pattern string, args ...string) {
		t.Helper()
		if got := ok(t, "", with(args...)...); !regexp.MustCompile(pattern).MatchString(got) {
			t.Errorf("%v: %s, want %s", args, got, pattern)
		}
	}
	ok(t, "", with("topic", "create", "t")...)
	ok(t, "", with("cluster", "config", "set", "log.retention.ms=2d")...)
	shows(`log.retention.ms\s+172800000`, "cluster", "config", "get", "log.retention.ms")
	shows(`\nretention.ms\s+172800000`, "topic", "describe", "t", "--configs")
	ok(t, "", with("cluster", "config", "delete", "log.retention.ms")...)
	shows(`\nretention.ms\s+604800000`, "topic", "describe", "t", "--configs")
	fails(t, 1, "no.such", with("cluster", "config", "get", "no.such")...)
	fails(t, 1, "number of brokers", with("topic", "alter", "t", "--replication-factor", "2")...)
}

func TestPlanReplicas(t *testing.T) {
	brokers := []placement.Broker{{ID: 1, Rack: "a"}, {ID: 2, Rack: "a"}, {ID: 3, Rack: "b"}, {ID: 4, Rack: "b"}}
	on := func(number, leader int32, replicas, isr []int32) kadm.PartitionDetail {
		return kadm.PartitionDetail{Partition: number, Leader: leader, Replicas: replicas, ISR: isr}
	}
	got, err := planReplicas(placement.New(brokers), []kadm.PartitionDetail{
		on(0, 1, []int32{1}, []int32{1}),
		on(1, 1, []int32{1}, []int32{1}),
		on(2, 4, []int32{2, 3, 4}, []int32{2, 4}),
		on(3, 2, []int32{2, 1}, []int32{2, 1}),
	}, nil, 2)
	if want := (map[int32][]int32{0: {1, 3}, 1: {1, 4}, 2: {2, 4}}); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%v, %v, want %v", got, err, want)
	}

	brokers[2].Draining = true
	plan := func(factor int, replicas ...int32) string {
		placer := placement.New(brokers)
		placer.SetDisk(4, 99, 1000)
		return fmt.Sprint(planReplicas(placer, []kadm.PartitionDetail{on(0, 1, replicas, replicas)}, map[int32]int64{0: 100}, factor))
	}
	for got, want := range map[string]string{
		plan(2, 1): "[1 2]", plan(3, 1): "do not fit", plan(4, 1, 2, 4): "not draining", plan(3, 1, 2, 3, 4): "[1 2 4]",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("%s, want %s", got, want)
		}
	}
}
