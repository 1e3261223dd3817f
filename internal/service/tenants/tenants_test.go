package tenants

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/chronik-stream/chronik/cluster/fanout"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
	"github.com/chronik-stream/chronik/raftmeta"
)

// threeNodes returns Keepers that know the tenant acme and can ask each other, but do not poll.
func threeNodes(t *testing.T, limits map[string]int64) []*Keeper {
	img := raftmeta.NewImage()
	apply := func(cmd raftmeta.Command) (result raftmeta.Result) {
		var err error
		img, result, err = raftmeta.Apply(img, img.Index()+1, 1, cmd)
		testutil.Must(t, err)
		return result
	}
	apply(&raftmeta.PutTenant{Tenant: raftmeta.Tenant{Name: "acme", Limits: limits}})
	byAddress := map[string]*Keeper{}
	nodes := make([]*Keeper, 3)
	for i := range nodes {
		k := &Keeper{image: func() *raftmeta.Image { return img }, connections: map[string]int64{}}
		k.measured, k.markMeasured = context.WithCancel(t.Context())
		k.markMeasured()
		k.stored.Store(&map[string]int64{})
		k.others.Store(&map[string]Usage{})
		id := int32(i + 1)
		address := fmt.Sprint("node-", id)
		registered := apply(&raftmeta.RegisterBroker{
			ID: id, Incarnation: uuid.ID{byte(id)}, StorageIDs: []uuid.ID{{byte(id)}}, KafkaHost: "host", KafkaPort: id,
			PeerAddress: address, Levels: raftmeta.SupportedLevels,
		})
		apply(&raftmeta.ActivateBroker{ID: id, Epoch: registered.BrokerEpoch})
		k.peers = fanout.Peers{NodeID: id, Image: k.image, Call: func(ctx context.Context, to string, body []byte) ([]byte, error) {
			return byAddress[to].ServeUsage(ctx, body)
		}}
		byAddress[address] = k
		nodes[i] = k
	}
	return nodes
}

func TestConnectionLimitIsForAllNodes(t *testing.T) {
	for _, limit := range []int64{0, 1, 5, 30} {
		nodes := threeNodes(t, map[string]int64{raftmeta.LimitConnections: limit})
		var admitted atomic.Int64
		connect := func(i int) {
			if _, err := nodes[i%3].Enter("acme"); err == nil {
				admitted.Add(1)
			}
		}
		var clients sync.WaitGroup
		for i := range 30 {
			clients.Go(func() { connect(i) })
		}
		clients.Wait()
		for i := range 30 { // simultaneous connections can reject each other, and retry
			connect(i)
		}
		if admitted.Load() != limit {
			t.Errorf("connections=%d admits %d", limit, admitted.Load())
		}
	}
}

func TestAClosedConnectionFreesItsPlaceOnce(t *testing.T) {
	nodes := threeNodes(t, map[string]int64{raftmeta.LimitConnections: 1})
	leave, err := nodes[0].Enter("acme")
	if err != nil {
		t.Fatal(err)
	}
	leave()
	leave()
	if _, err := nodes[1].Enter("acme"); err != nil {
		t.Error(err)
	}
	if _, err := nodes[0].Enter("acme"); err == nil {
		t.Error("a second connection is admitted")
	}
}

func TestStorageLimit(t *testing.T) {
	limited := map[string]int64{raftmeta.LimitStorageBytes: 100}
	for _, c := range []struct {
		limits          map[string]int64
		here, elsewhere int64
		may             bool
	}{
		{nil, 1 << 40, 0, true},
		{limited, 50, 49, true},
		{limited, 50, 50, false},
		{limited, 0, 100, false},
		{map[string]int64{raftmeta.LimitStorageBytes: 0}, 0, 0, false},
	} {
		k := threeNodes(t, c.limits)[0]
		k.stored.Store(&map[string]int64{"acme": c.here, "other": 1 << 40})
		k.others.Store(&map[string]Usage{"acme": {StorageBytes: c.elsewhere}})
		if err := k.MayStore("acme"); (err == nil) != c.may {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
