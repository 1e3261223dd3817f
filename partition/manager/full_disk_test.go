package manager

import (
	"slices"
	"testing"

	"github.com/chronik-stream/chronik/cluster/placement"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
	"github.com/chronik-stream/chronik/raftmeta"
)

func TestFullNodeLeavesWhereOthersCanGoOn(t *testing.T) {
	for name, c := range map[string]struct {
		replicas  []int32
		minISR    string
		otherFull bool
		leader    int32
		isr       []int32
		staysOut  bool
	}{
		"leader":                {replicas: []int32{1, 2}, minISR: "1", leader: 2, isr: []int32{2}, staysOut: true},
		"follower":              {replicas: []int32{2, 1}, minISR: "1", leader: 2, isr: []int32{2}, staysOut: true},
		"leader needed for min": {replicas: []int32{1, 2}, minISR: "2", leader: 2, isr: []int32{2}},
		"follower needed":       {replicas: []int32{2, 1}, minISR: "2", leader: 2, isr: []int32{2, 1}},
		"only replica":          {replicas: []int32{1}, minISR: "1", leader: 1, isr: []int32{1}},
		"all are full":          {replicas: []int32{1, 2}, minISR: "1", otherFull: true, leader: 1, isr: []int32{1, 2}},
	} {
		t.Run(name, func(t *testing.T) {
			r, key := newRig(t), Key{Topic: uuid.ID{7}}
			r.commit(&raftmeta.CreateTopic{ID: key.Topic, Name: "t", Assignments: [][]int32{c.replicas}, Config: map[string]string{"min.insync.replicas": c.minISR}})
			r.commit(&raftmeta.RaiseFeatureLevel{Level: raftmeta.MinLevel})
			r.commit(placement.AnnounceDisk(2, c.otherFull))
			for range 3 {
				testutil.Must(t, r.reconciler.followSpace(t.Context(), true))
			}
			p := partitionIn(r.meta.Image(), key)
			if out := staysOutOfISR(r.meta.Image(), key, 1); p.Leader != c.leader || !slices.Equal(p.ISR, c.isr) || out != c.staysOut {
				t.Errorf("%+v, stays out: %v", p, out)
			}
			testutil.Must(t, r.reconciler.followSpace(t.Context(), false))
			if staysOutOfISR(r.meta.Image(), key, 1) {
				t.Error("the node may not join although it has room")
			}
		})
	}
}

func TestFullLeaderStaysEligible(t *testing.T) {
	r, key := newRig(t), Key{Topic: uuid.ID{7}}
	r.commit(&raftmeta.CreateTopic{ID: key.Topic, Name: "t", Assignments: [][]int32{{1, 2}}, Config: map[string]string{"min.insync.replicas": "2"}})
	r.commit(&raftmeta.RaiseFeatureLevel{Level: raftmeta.SafeDefaultsLevel})
	for range 3 {
		testutil.Must(t, r.reconciler.followSpace(t.Context(), true))
	}
	other, _ := r.meta.Image().Broker(2)
	r.commit(&raftmeta.FenceBroker{ID: 2, Epoch: other.Epoch})
	if p := partitionIn(r.meta.Image(), key); p.Leader != 1 || p.Recovering {
		t.Errorf("after the loss of the other replica: %+v", p)
	}
}
