package plan

import (
	"cmp"
	"strings"
	"testing"
)

// TestSizesThatStorageCannotProvide covers claims that the API server has accepted and the storage driver has not.
func TestSizesThatStorageCannotProvide(t *testing.T) {
	const failed = "quota exceeded"
	for name, c := range map[string]struct {
		claim Claim
		want  int64
		stuck bool
		does  string // a part of what the operator waits for; "resize" or "" for nothing
	}{
		"expansion in progress": {Claim{Bound: true, Requested: 100, Capacity: 20}, 100, false, "to be expanded"},
		"expansion fails":       {Claim{Bound: true, Requested: 100, Capacity: 20, ResizeError: failed}, 100, false, failed},
		"size is corrected":     {Claim{Bound: true, Requested: 100, Capacity: 20, ResizeError: failed}, 30, false, "resize"},
		"size is taken back":    {Claim{Bound: true, Requested: 100, Capacity: 20, ResizeError: failed}, 20, false, ""},
		"expanded by hand":      {Claim{Bound: true, Requested: 100, Capacity: 100}, 20, false, ""},
		"unbound, as specified": {Claim{Requested: 20}, 20, true, ""},
		"unbound for a moment":  {Claim{Requested: 100}, 20, false, ""},
		"unbound, earlier size": {Claim{Requested: 100}, 20, true, "delete it and pod c-0"},
		"unbound, inherited":    {Claim{Requested: 20, Inherited: true}, 20, true, "delete it and pod c-0"},
	} {
		t.Run(name, func(t *testing.T) {
			p := &planner{want: Wanted{Nodes: 1, VolumeBytes: c.want}, nodes: 1, Observed: &Observed{
				Name: "c", Set: &Set{Replicas: 1, VolumeBytes: c.want}, Claims: []Claim{c.claim}, Pods: []Pod{{Stuck: c.stuck}},
			}}
			got := ""
			if a := cmp.Or(p.growVolumes(), p.finishResize()); a != nil && a.Kind == GrowClaim {
				got = "resize"
			} else if a != nil {
				got = a.WaitingFor
			}
			if !strings.Contains(got, c.does) || c.does == "" && got != "" {
				t.Errorf("got %q, want %q", got, c.does)
			}
		})
	}
}
