package kafka

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire"
)

// InitProducerId (22), v0-v5. KIP-98, 360, 588, 890.
//
// Without a transactional ID, every call gets a new producer ID with epoch 0. With one, the call fences the previous
// producer with that transactional ID.
func (a *API) initProducerID(r *wire.Request) {
	req := r.Body.(*kmsg.InitProducerIDRequest)
	resp := kmsg.NewInitProducerIDResponse()
	ctx, cancel := a.coordinating(r)
	defer cancel()
	p, err := a.initProducer(ctx, a.caller(r), req)
	if err != nil {
		p = raftmeta.NoProducer
	}
	resp.ErrorCode, resp.ProducerID, resp.ProducerEpoch = a.codeOf(errorForVersion(r, err)), p.ID, p.Epoch
	r.Reply(&resp)
}

func (a *API) initProducer(ctx context.Context, who caller, req *kmsg.InitProducerIDRequest) (p raftmeta.Producer, err error) {
	if (req.ProducerID == -1) != (req.ProducerEpoch == -1) {
		return p, refuse(kerr.InvalidRequest, "producer id and epoch go together")
	}
	if req.TransactionalID != nil {
		w, err := a.writer(who, *req.TransactionalID, raftmeta.Producer{ID: req.ProducerID, Epoch: req.ProducerEpoch})
		if err != nil {
			return p, err
		}
		timeout := time.Duration(req.TransactionTimeoutMillis) * time.Millisecond
		if timeout <= 0 || timeout > a.settings.Broker().Transactions.MaxTimeout {
			return p, kerr.InvalidTransactionTimeout
		}
		return a.txns.Init(ctx, w.Key, w.Producer, timeout)
	}
	if !who.HasSome(acl.Write, acl.Topic) {
		if err := who.onCluster(acl.IdempotentWrite); err != nil {
			return p, err
		}
	}
	p.ID, err = a.producerIDs.next(ctx)
	return p, err
}

// producerIDs hands out IDs from a block that the metadata log reserved for this broker. IDs left in a block when the
// process ends are never used (I37).
type producerIDs struct {
	reserve func(ctx context.Context) (raftmeta.ProducerIDBlock, error)

	turn  chan struct{} // holds one token; its holder may use block, even while reserving a new one
	block raftmeta.ProducerIDBlock
}

func newProducerIDs(reserve func(context.Context) (raftmeta.ProducerIDBlock, error)) *producerIDs {
	p := &producerIDs{reserve: reserve, turn: make(chan struct{}, 1)}
	p.turn <- struct{}{}
	return p
}

// producerIDBlock is how many ids are reserved at a time, as Kafka does.
const producerIDBlock = 1000

func (p *producerIDs) next(ctx context.Context) (int64, error) {
	select {
	case <-p.turn:
		defer func() { p.turn <- struct{}{} }()
	case <-ctx.Done():
		return 0, ctx.Err()
	}
	if p.block.Count == 0 {
		block, err := p.reserve(ctx)
		if err != nil {
			return 0, err
		}
		p.block = block
	}
	id := p.block.First
	p.block.First++
	p.block.Count--
	return id, nil
}

// reserveProducerIDs asks the metadata log for a block.
func (a *API) reserveProducerIDs(ctx context.Context) (raftmeta.ProducerIDBlock, error) {
	result, err := a.meta.Propose(ctx, &raftmeta.AllocateProducerIDs{
		BrokerID: a.nodeID, BrokerEpoch: a.epoch(), Count: producerIDBlock,
	})
	return result.ProducerIDs, err
}
