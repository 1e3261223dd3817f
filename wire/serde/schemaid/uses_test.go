package schemaid

import (
	"encoding/json"
	"testing"
)

type registry struct {
	state State
	sums  map[Ref]Sum
}

func (r *registry) State() State             { return r.state }
func (r *registry) Peek(ref Ref) (Sum, bool) { return r.sums[ref], true }

// usesOf looks up the ids in [from, end) and a GUID.
func (r *registry) usesOf(from, end int32) (u Uses) {
	u.Add(Ref{GUID: GUID{1}}, Missing, r.state)
	for id := from; id < end; id++ {
		u.Add(Ref{ID: id}, r.sums[Ref{ID: id}], r.state)
	}
	return u
}

func TestUsesBecomeStale(t *testing.T) {
	for name, c := range map[string]struct {
		end    int32
		change func(*registry)
		stale  bool
	}{
		"another schema":           {20, func(r *registry) { r.sums[Ref{ID: 50}], r.state.Generation = 7, 1 }, false},
		"a missing id":             {20, func(r *registry) { r.sums[Ref{ID: 15}] = 7 }, true},
		"a missing GUID":           {20, func(r *registry) { r.sums[Ref{GUID: GUID{1}}] = 7 }, true},
		"many ids, a lower one":    {1000, func(r *registry) { r.state.LastID = 9 }, false},
		"many ids, one of them":    {1000, func(r *registry) { r.state.LastID = 10 }, true},
		"many ids, and any import": {1000, func(r *registry) { r.state.Generation++ }, true},
	} {
		r := &registry{sums: map[Ref]Sum{}}
		text, _ := json.Marshal(r.usesOf(10, 12).Union(r.usesOf(11, c.end)))
		var u Uses
		if err := json.Unmarshal(text, &u); err != nil || u.Stale(r) {
			t.Fatalf("%s: stale from the start, %v", name, err)
		}
		c.change(r)
		if u.Stale(r) != c.stale || u.Union(r.usesOf(10, 20)).Stale(r) != c.stale {
			t.Errorf("%s: want stale to be %t, also after another batch", name, c.stale)
		}
	}
}
