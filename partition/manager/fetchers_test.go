package manager

import (
	"maps"
	"slices"
	"testing"

	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/raftmeta"
)

func TestALargeTenantOverflowsIntoAnotherStream(t *testing.T) {
	const each = mainReplicas + 10
	r := newRig(t)
	r.commit(&raftmeta.RaiseFeatureLevel{Level: raftmeta.MinLevel})
	r.commit(&raftmeta.PutTenant{Tenant: raftmeta.Tenant{Name: "acme"}})
	expect := func(want map[streamKey]int) {
		t.Helper()
		r.Registered()
		got := map[streamKey]int{}
		for key, s := range r.fetchers.streams {
			got[key] = s.fetcher.Len()
		}
		if !maps.Equal(got, want) {
			t.Errorf("streams have %v, want %v", got, want)
		}
	}
	for id, tenant := range map[byte]string{6: "", 7: "acme"} {
		r.commit(&raftmeta.CreateTopic{ID: uuid.ID{id}, Tenant: tenant, Name: "t", Assignments: slices.Repeat([][]int32{{2, 1}}, each)})
	}
	for range 2 {
		expect(map[streamKey]int{{leader: 2}: each + mainReplicas, {leader: 2, overflow: true}: 10})
	}
	r.fence(1)
	expect(map[streamKey]int{{leader: 2, catchUp: true}: 2 * each})
	if len(r.fetchers.inMain) != 0 {
		t.Errorf("still counted: %v", r.fetchers.inMain)
	}
}
