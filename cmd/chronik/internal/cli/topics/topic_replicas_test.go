package topics

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/chronik-stream/chronik/cluster/placement"
)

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
