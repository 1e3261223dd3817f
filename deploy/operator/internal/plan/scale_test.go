package plan

import "testing"

func TestClusterThatNeverStartedShrinks(t *testing.T) {
	waiting := []Pod{{Node: 0, Running: true}, {Node: 1}, {Node: 2}}
	one, unchanged := Wanted{Nodes: 1}, -1
	for name, c := range map[string]struct {
		observed Observed
		want     Wanted
		scalesTo int
	}{
		"stops all pods":      {Observed{Set: &Set{Replicas: 3}, Pods: waiting}, one, 0},
		"waits for the last":  {Observed{Set: &Set{}, Pods: []Pod{{Node: 2, Terminating: true}}}, one, unchanged},
		"starts again":        {Observed{Set: &Set{}}, one, 1},
		"a smaller restore":   {Observed{Set: &Set{Replicas: 5}, Pods: waiting}, Wanted{Nodes: 3, Restore: true}, 0},
		"the same founders":   {Observed{Set: &Set{Replicas: 3}, Pods: waiting}, Wanted{Nodes: 4}, unchanged},
		"has formed, is down": {Observed{Set: &Set{Replicas: 3}, Pods: waiting, Formed: true}, one, unchanged},
		"has a controller":    {Observed{Set: &Set{Replicas: 3}, Pods: waiting, Cluster: &Cluster{}}, one, unchanged},
		"has a ready pod":     {Observed{Set: &Set{Replicas: 3}, Pods: []Pod{{Running: true, Ready: true}}}, one, unchanged},
	} {
		got := unchanged
		if a := Next(&c.observed, c.want); a.Kind == Scale {
			got = a.Replicas
		}
		if got != c.scalesTo {
			t.Errorf("%s: scales to %d, want %d", name, got, c.scalesTo)
		}
	}
}
