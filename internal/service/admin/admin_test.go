package admin

import (
	"context"
	"log/slog"
	"testing"

	"github.com/chronik-stream/chronik/cluster/liveconfig"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/raftmeta"
)

// world is the Service of broker 1 in a cluster of three brokers. The cluster has the topic a.b with two partitions of
// two replicas, and the tenant acme, which may have three partitions.
type world struct {
	*Service
	t         *testing.T
	committed *raftmeta.Image
	seen      *raftmeta.Image // applied by this node; lags committed after a call of elsewhere
	proposals int
	limits    []string // that were reached
}

func newWorld(t *testing.T) *world {
	w := &world{t: t, committed: raftmeta.NewImage()}
	w.elsewhere(&raftmeta.InitCluster{ClusterID: uuid.ID{1}})
	for id := int32(1); id <= 3; id++ {
		w.join(id)
	}
	w.elsewhere(&raftmeta.RaiseFeatureLevel{Level: raftmeta.MinLevel})
	w.elsewhere(&raftmeta.CreateTopic{ID: uuid.ID{2}, Name: "a.b", Assignments: [][]int32{{1, 2}, {2, 3}}})
	limits := map[string]int64{raftmeta.LimitPartitions: 3}
	w.elsewhere(&raftmeta.PutTenant{Tenant: raftmeta.Tenant{Name: "acme", Limits: limits}})
	w.seen = w.committed
	config := liveconfig.New(1, map[string]string{"num.partitions": "2"})
	config.Follow(w.Image)
	w.Service = New(Options{
		NodeID: 1, Meta: w, Settings: config, Reconcile: config.Reload, Logger: slog.New(slog.DiscardHandler),
		LimitReached: func(tenant, limit string) { w.limits = append(w.limits, tenant+" "+limit) },
	})
	return w
}

func (w *world) join(id int32) {
	registered := w.elsewhere(&raftmeta.RegisterBroker{
		ID: id, Incarnation: uuid.ID{byte(id)}, StorageIDs: []uuid.ID{{byte(id)}}, KafkaHost: "host", KafkaPort: id,
		Levels: raftmeta.SupportedLevels,
	})
	w.elsewhere(&raftmeta.ActivateBroker{ID: id, Epoch: registered.BrokerEpoch})
}

// elsewhere commits a command that this node sees only after its next proposal or CatchUp.
func (w *world) elsewhere(cmd raftmeta.Command) raftmeta.Result {
	w.t.Helper()
	result, err := w.commit(cmd)
	if err != nil {
		w.t.Fatalf("%T: %v", cmd, err)
	}
	return result
}

func (w *world) commit(cmd raftmeta.Command) (raftmeta.Result, error) {
	img, result, err := raftmeta.Apply(w.committed, w.committed.Index()+1, 1, cmd)
	if err == nil {
		w.committed = img
	}
	return result, err
}

func (w *world) Image() *raftmeta.Image          { return w.seen }
func (w *world) CheckReplicas(string, int) error { return nil }

func (w *world) CatchUp(context.Context) error {
	w.seen = w.committed
	return nil
}

func (w *world) Propose(_ context.Context, cmd raftmeta.Command) (raftmeta.Result, error) {
	result, err := w.commit(cmd)
	w.seen, w.proposals = w.committed, w.proposals+1
	return result, err
}
