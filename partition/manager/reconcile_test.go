package manager

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/chronik-stream/chronik/cluster"
	"github.com/chronik-stream/chronik/cluster/liveconfig"
	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/internal/base/tasks"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/internal/testkit/memfs"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/raftmeta"
)

// rig is the Host of broker 1, with its logs in memory. Broker 2 exists only in the metadata, without an address. The
// reconciler runs only when a test calls it.
type rig struct {
	*Host
	t       *testing.T
	epochs  map[int32]int64
	ownRun  int64 // the epoch that the Host believes is its own
	dropped []Key // indexes
}

func (r *rig) Look()        {}
func (r *rig) Release(Key)  {}
func (r *rig) Drop(key Key) { r.dropped = append(r.dropped, key) }

// newStartingRig returns a rig whose Host has not begun, and whose metadata has no brokers.
func newStartingRig(t *testing.T) *rig {
	meta, err := raftmeta.Open(raftmeta.Options{
		Dir: t.TempDir(), ServerID: "1-test", Bootstrap: []raftmeta.Server{{ID: "1-test"}},
	})
	testutil.Must(t, err)
	t.Cleanup(func() { testutil.Must(t, meta.Close()) })
	testutil.Must(t, meta.Ready(t.Context()))
	disk, logger := memfs.New(), slog.New(slog.DiscardHandler)
	testutil.Must(t, disk.MkdirAll("/data/log"))
	logs, err := log.OpenDir(log.DirOptions{Path: "/data/log", FS: disk})
	testutil.Must(t, err)
	losses, err := OpenLosses(disk, "/data", logger)
	testutil.Must(t, err)
	config := liveconfig.New(1, nil)
	config.Follow(meta.Image)

	r, work := &rig{t: t, epochs: map[int32]int64{}}, new(tasks.Group)
	life, end := context.WithCancel(t.Context())
	r.Host = New(life, Options{
		NodeID: 1, Epoch: func() int64 { return r.ownRun }, Meta: meta, Settings: config, LogDir: "/data/log", Logs: logs,
		Losses: losses, Deadlines: deadline.New(), Tasks: work, Now: time.Now, Logger: logger,
		Registerer: prometheus.NewRegistry(),
	})
	t.Cleanup(func() {
		end()
		r.fetchers.wait()
		work.Stop(r.Close)
		testutil.Must(t, logs.Close())
	})
	r.commit(&raftmeta.InitCluster{ClusterID: uuid.ID{1}})
	return r
}

func newRig(t *testing.T) *rig {
	r := newStartingRig(t)
	r.Begin(r)
	r.registerBrokers()
	r.ownRun = r.epochs[1]
	return r
}

func (r *rig) registerBrokers() {
	for id := int32(1); id <= 2; id++ {
		r.epochs[id] = r.commit(&raftmeta.RegisterBroker{
			ID: id, Incarnation: uuid.ID{byte(id)}, StorageIDs: []uuid.ID{{byte(id)}}, KafkaHost: "host", KafkaPort: id,
			Levels: raftmeta.SupportedLevels,
		}).BrokerEpoch
		r.commit(&raftmeta.ActivateBroker{ID: id, Epoch: r.epochs[id]})
	}
}

func (r *rig) commit(cmd raftmeta.Command) raftmeta.Result {
	r.t.Helper()
	result, err := r.meta.Propose(r.t.Context(), cmd)
	if err != nil {
		r.t.Fatalf("%T: %v", cmd, err)
	}
	return result
}

// create makes the topic t with one partition, and an id that state shows as the given number.
func (r *rig) create(id byte, replicas ...int32) {
	r.commit(&raftmeta.CreateTopic{ID: uuid.ID{id}, Name: "t", Assignments: [][]int32{replicas}})
}

func (r *rig) fence(broker int32) {
	r.commit(&raftmeta.FenceBroker{ID: broker, Epoch: r.epochs[broker]})
}

// state lists the role of each replica, the logs on disk, and the indexes that were dropped.
func (r *rig) state() string {
	var facts []string
	for _, h := range r.All() {
		role := "idle"
		if _, leads := h.Replica.Leading(); leads {
			role = "leader"
		}
		if key, follows := r.fetchers.of[h.Replica]; follows {
			role = fmt.Sprintf("follower of %d, in sync %t", key.leader, !key.catchUp)
		}
		facts = append(facts, fmt.Sprintf("%d: %s", h.Key.Topic[0], role))
	}
	for _, id := range r.logs.Logs() {
		facts = append(facts, fmt.Sprint("log ", id.TopicID[0]))
	}
	for _, key := range r.dropped {
		facts = append(facts, fmt.Sprint("no index ", key.Topic[0]))
	}
	slices.Sort(facts)
	return strings.Join(facts, "; ")
}

// TestReconciler creates a topic, reconciles, changes the metadata, and reconciles again: by the change stream, or by
// comparing everything. Both must reach the same state, and a repetition must change nothing.
func TestReconciler(t *testing.T) {
	const id = 7
	reassign := func(to ...int32) func(*rig) {
		return func(r *rig) { r.commit(&raftmeta.Reassign{TopicID: uuid.ID{id}, Replicas: to}) }
	}
	remove := func(r *rig) { r.commit(&raftmeta.DeleteTopic{ID: uuid.ID{id}}) }
	for name, c := range map[string]struct {
		replicas []int32
		change   func(*rig)
		want     string
	}{
		"leads":              {[]int32{1, 2}, nil, "7: leader; log 7"},
		"follows":            {[]int32{2, 1}, nil, "7: follower of 2, in sync true; log 7"},
		"assigned elsewhere": {[]int32{2}, nil, ""},
		"takes over":         {[]int32{2, 1}, func(r *rig) { r.fence(2) }, "7: leader; log 7"},
		"is fenced":          {[]int32{1, 2}, func(r *rig) { r.fence(1) }, "7: follower of 2, in sync false; log 7"},
		"has no leader":      {[]int32{1}, func(r *rig) { r.fence(1) }, "7: idle; log 7"},
		"is added":           {[]int32{2}, reassign(2, 1), "7: follower of 2, in sync false; log 7"},
		"is removed":         {[]int32{2, 1}, reassign(2), "no index 7"},
		"deleted":            {[]int32{1}, remove, "no index 7"},
		"recreated":          {[]int32{1}, func(r *rig) { remove(r); r.create(8, 1) }, "8: leader; log 8; no index 7"},
		"not registered yet": {[]int32{2}, func(r *rig) { remove(r); r.create(8, 1); r.ownRun = 0 }, "8: idle; log 8"},
	} {
		for way, reconcile := range map[string]func(*Host){"changes": (*Host).CatchUp, "everything": (*Host).Registered} {
			t.Run(name+"/"+way, func(t *testing.T) {
				t.Parallel()
				r := newRig(t)
				r.create(id, c.replicas...)
				reconcile(r.Host)
				if c.change != nil {
					c.change(r)
				}
				for range 2 {
					reconcile(r.Host)
					if r.state() != c.want {
						t.Fatalf("%q, want %q", r.state(), c.want)
					}
				}
			})
		}
	}
}

func TestReconcilerAppliesConfigs(t *testing.T) {
	r := newRig(t)
	r.create(7, 1)
	r.CatchUp()
	change := func(kind raftmeta.ConfigOpKind, key, value string) raftmeta.ConfigChange {
		return raftmeta.ConfigChange{Ops: []raftmeta.ConfigOp{{Kind: kind, Key: key, Value: value}}}
	}
	topic, brokers := uuid.ID{7}, raftmeta.BrokerResource
	for _, step := range []struct {
		cmd  raftmeta.Command
		want int
	}{
		{&raftmeta.SetConfig{Type: brokers, Change: change(raftmeta.ConfigSet, "message.max.bytes", "1000")}, 1000},
		{&raftmeta.SetTopicConfig{ID: topic, Change: change(raftmeta.ConfigSet, "max.message.bytes", "2000")}, 2000},
		{&raftmeta.SetConfig{Type: brokers, Name: "1", Change: change(raftmeta.ConfigSet, "message.max.bytes", "3000")}, 2000},
		{&raftmeta.SetTopicConfig{ID: topic, Change: change(raftmeta.ConfigDelete, "max.message.bytes", "")}, 3000},
	} {
		r.commit(step.cmd)
		r.CatchUp()
		if got := int(r.Get(Key{Topic: topic}).Config().MaxMessageBytes); got != step.want {
			t.Errorf("after %+v: %d, want %d", step.cmd, got, step.want)
		}
	}
}

func TestReconcilerConfirmsADeletion(t *testing.T) {
	r := newRig(t)
	r.create(7, 1, 2)
	r.CatchUp()
	r.commit(&raftmeta.DeleteTopic{ID: uuid.ID{7}})
	r.CatchUp()
	testutil.Eventually(t, 20*time.Second, "the deletion still waits for this broker", func() bool {
		tombstone, ok := r.meta.Image().Tombstone(uuid.ID{7})
		return ok && slices.Equal(tombstone.Pending, []int32{2})
	})
}

func TestConfigChangeTakesEffect(t *testing.T) {
	for name, reconcile := range map[string]func(*Host){"CatchUp": (*Host).CatchUp, "Registered": (*Host).Registered} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			op := raftmeta.ConfigOp{Kind: raftmeta.ConfigSet, Key: "default.replication.factor", Value: "3"}
			r.commit(&raftmeta.SetConfig{
				Type: raftmeta.BrokerResource, Name: liveconfig.Bootstrap, Change: raftmeta.ConfigChange{Ops: []raftmeta.ConfigOp{op}},
			})
			reconcile(r.Host)
			if got := r.settings.Broker().DefaultReplicationFactor; got != 3 {
				t.Errorf("default.replication.factor = %d, want 3", got)
			}
		})
	}
}

// A node that has restarted is still active in the metadata, so the controller may ask for its logs at any time.
func TestRequestsBeforeBeginOpenNoReplica(t *testing.T) {
	r := newStartingRig(t)
	r.registerBrokers()
	r.create(7, 1, 2)
	key := Key{Topic: uuid.ID{7}}
	request, err := json.Marshal(cluster.LogExtentsRequest{Partitions: []raftmeta.TopicPartition{{TopicID: key.Topic}}})
	testutil.Must(t, err)

	extents, err := r.LogExtents(t.Context(), request)
	testutil.Must(t, err)
	r.ComesToLead(t.Context(), key, time.Now())
	if string(extents) != "[null]" || r.state() != "" {
		t.Errorf("before Begin, the logs are %s and the state is %q", extents, r.state())
	}

	r.Begin(r)
	if got, want := r.state(), "7: idle; log 7"; got != want {
		t.Errorf("after Begin, the state is %q, want %q", got, want)
	}
}
