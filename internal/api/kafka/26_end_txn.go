package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire"
)

// EndTxn (26), v0-v5. KIP-98, 588, 890.
//
// The response is sent when the outcome is durable. Readers see the outcome once the markers have been written. From v5
// on, the response has the producer's next epoch.
func (a *API) endTxn(r *wire.Request) {
	req := r.Body.(*kmsg.EndTxnRequest)
	resp, next := kmsg.NewEndTxnResponse(), raftmeta.NoProducer
	ctx, cancel := a.coordinating(r)
	defer cancel()
	w, err := a.writer(a.caller(r), req.TransactionalID, raftmeta.Producer{ID: req.ProducerID, Epoch: req.ProducerEpoch})
	if err == nil {
		w.Implicit = req.Version >= 5
		next, err = a.txns.End(ctx, w, req.Commit)
	}
	resp.ErrorCode, resp.ProducerID, resp.ProducerEpoch = a.codeOf(errorForVersion(r, err)), next.ID, next.Epoch
	r.Reply(&resp)
}
