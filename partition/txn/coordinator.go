package txn

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/chronik-stream/chronik/cluster"
	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/base/fair"
	"github.com/chronik-stream/chronik/internal/base/tasks"
	"github.com/chronik-stream/chronik/partition/manager"
	"github.com/chronik-stream/chronik/raftmeta"
)

// Options holds the dependencies of a Coordinator.
type Options struct {
	NodeID int32
	Meta   *raftmeta.Node
	Host   *manager.Host
	Call   func(ctx context.Context, address string, method cluster.Method, body []byte) ([]byte, error)
	Config func() config.TransactionConfig
	Tasks  *tasks.Group

	Now        func() time.Time
	ClockAhead func() time.Duration // of Now over the cluster's time, by which transactional ids expire later; may be nil
	Logger     *slog.Logger
	Registerer prometheus.Registerer
}

// Coordinator is this node's part in transactions. Its methods may be called from any goroutine. Their errors are a raftmeta.Rejection
// or ErrUnavailable.
type Coordinator struct {
	o       Options
	life    context.Context
	metrics *metrics
	rounds  *budget.Pool // limits the rounds of markers in flight
	appends *fair.Pool   // one slot per core; see markersPerTurn

	mu      sync.Mutex // guards the fields below; never held while waiting
	endings map[Key]*ending
}

// ErrUnavailable means that the metadata log or the coordinator did not respond. The request may still take effect, and
// is safe to retry.
var ErrUnavailable = errors.New("the coordinator of the transaction is not available")

// New returns a node's coordinator. The metadata log must be open. No marker is sent after life ends.
func New(life context.Context, o Options) *Coordinator {
	c := &Coordinator{o: o, life: life, endings: map[Key]*ending{}}
	c.rounds, c.appends = budget.NewPool("marker_rounds", maxRounds), fair.NewPool(int64(runtime.GOMAXPROCS(0)))
	c.metrics = newMetrics(o.Registerer, c)
	return c
}

// Init gives a producer ID to a new producer instance, which passes raftmeta.NoProducer, or a new epoch to the producer
// that has the ID. When it returns, any open transaction has been aborted in all partitions.
func (c *Coordinator) Init(ctx context.Context, key Key, p raftmeta.Producer, timeout time.Duration) (raftmeta.Producer, error) {
	for range 2 {
		cmd := &raftmeta.InitTxn{Timeout: int32(timeout.Milliseconds())}
		t, err := c.propose(ctx, key, p, &cmd.TxnRequest, cmd)
		if err != nil {
			return raftmeta.NoProducer, err
		}
		if !t.Decided() {
			return t.Producer, nil
		}
	}
	return raftmeta.NoProducer, raftmeta.ErrTxnEnding
}

// Enrol adds partitions and groups to a producer's transaction, and begins one if none is open.
func (c *Coordinator) Enrol(ctx context.Context, key Key, p raftmeta.Producer, partitions []raftmeta.TopicPartition, groups []string) error {
	cmd := &raftmeta.EnrolTxn{Partitions: partitions, Groups: groups}
	_, err := c.propose(ctx, key, p, &cmd.TxnRequest, cmd)
	return err
}

// End commits or aborts a transaction, and returns the producer's new ID and epoch. It returns once the outcome is
// decided, before the markers are written.
func (c *Coordinator) End(ctx context.Context, w Writer, commit bool) (raftmeta.Producer, error) {
	cmd := &raftmeta.EndTxn{Commit: commit, NewEpoch: w.Implicit}
	t, err := c.propose(ctx, w.Key, w.Producer, &cmd.TxnRequest, cmd)
	if err != nil {
		return raftmeta.NoProducer, err
	}
	return t.Producer, nil
}

// propose fills in head, which is part of cmd, and proposes cmd. It first waits for the markers of the previous
// transaction. Kafka rejects the request instead, which makes the producer back off for 20 ms or more.
func (c *Coordinator) propose(ctx context.Context, key Key, p raftmeta.Producer, head *raftmeta.TxnRequest, cmd raftmeta.Command) (*raftmeta.Transaction, error) {
	img := c.o.Meta.Image()
	shard, before := key.Shard(img), img.Transaction(key.Tenant, key.ID)
	if shard.Owner != c.o.NodeID {
		return nil, raftmeta.ErrStaleCoordinator
	}
	*head = raftmeta.TxnRequest{CoordEpoch: shard.Epoch, Tenant: key.Tenant, ID: key.ID, Producer: p}
	if before != nil && before.Decided() {
		if !c.awaitMarkers(ctx, before) {
			return nil, raftmeta.ErrTxnEnding
		}
		head.Marked = before.Begun
	}
	head.Now = c.o.Now().UnixMilli()
	result, err := c.o.Meta.Propose(ctx, cmd)
	if err != nil {
		return nil, unlessRefused(err)
	}
	c.metrics.count(before, result.Txn)
	if result.Txn.Decided() {
		c.mark(result.Txn)
	}
	return result.Txn, nil
}

// unlessRefused converts an error that is not a verdict on the request to ErrUnavailable.
func unlessRefused(err error) error {
	var rejection raftmeta.Rejection
	if err == nil || errors.Is(err, raftmeta.ErrTooLarge) || errors.As(err, &rejection) && rejection != raftmeta.ErrSuperseded {
		return err
	}
	return fmt.Errorf("%w: %v", ErrUnavailable, err)
}

// Current returns t as its coordinator sees it: complete as soon as its markers are, which the metadata image reflects
// a little later.
func (c *Coordinator) Current(t *raftmeta.Transaction) *raftmeta.Transaction {
	if t.Decided() && c.isMarked(t) {
		return t.Completed(t.Begun)
	}
	return t
}

// call sends a request to another broker.
func (c *Coordinator) call(ctx context.Context, broker int32, method cluster.Method, body []byte) ([]byte, error) {
	to, ok := c.o.Meta.Image().Broker(broker)
	if !ok {
		return nil, errors.New("no broker is in charge at the moment")
	}
	return c.o.Call(ctx, to.PeerAddress, method, body)
}
