package raftmeta

import (
	"fmt"
	"testing"
)

func TestRestoredReplicas(t *testing.T) {
	for _, c := range []struct {
		old, fresh []int32
		partition  Partition
		want       string
	}{
		{[]int32{1, 2, 3}, []int32{1, 2, 3}, Partition{Replicas: []int32{3, 1}}, "[3 1]"},
		{[]int32{1, 2, 3}, []int32{2, 7, 8}, Partition{Replicas: []int32{3, 2, 1}}, "[8 2 7]"},
		{[]int32{1, 2, 3}, []int32{9}, Partition{Replicas: []int32{2, 3, 1}}, "[9]"},
		{[]int32{1, 2, 3, 4, 5}, []int32{1, 2, 3}, Partition{Replicas: []int32{4, 5, 1}}, "[1 2 3]"},
		{[]int32{1}, []int32{1, 2, 3}, Partition{Replicas: []int32{1}}, "[1]"},
		{[]int32{1, 2, 3}, []int32{1, 2, 3}, Partition{Replicas: []int32{3, 1}, Adding: []int32{3}, Removing: []int32{1}}, "[3]"},
	} {
		if got := fmt.Sprint(c.partition.restoredReplicas(successorsOf(c.old, c.fresh), c.fresh)); got != c.want {
			t.Errorf("%v of %v on %v: %s, want %s", c.partition.Replicas, c.old, c.fresh, got, c.want)
		}
	}
}
