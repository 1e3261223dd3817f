package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire"
)

// AddOffsetsToTxn (25), v0-v4. KIP-98, 588.
func (a *API) addOffsetsToTxn(r *wire.Request) {
	req := r.Body.(*kmsg.AddOffsetsToTxnRequest)
	resp, who := kmsg.NewAddOffsetsToTxnResponse(), a.caller(r)
	ctx, cancel := a.coordinating(r)
	defer cancel()
	w, err := a.writer(who, req.TransactionalID, raftmeta.Producer{ID: req.ProducerID, Epoch: req.ProducerEpoch})
	if err == nil {
		err = who.onGroup(acl.Read, req.Group)
	}
	if err == nil {
		err = a.txns.Enrol(ctx, w.Key, w.Producer, nil, []string{req.Group})
	}
	resp.ErrorCode = a.codeOf(errorForVersion(r, err))
	r.Reply(&resp)
}
