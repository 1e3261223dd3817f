package kafka

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/partition/txn"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire"
)

var (
	errTxnForbidden = refuse(kerr.TransactionalIDAuthorizationFailed, "not authorized for this operation on the transactional id")
	errNamelessTxn  = refuse(kerr.InvalidRequest, "the transactional id is empty")
)

func (c caller) onTxn(o acl.Operation, id string) error {
	if !c.May(o, acl.TransactionalID, id) {
		return &denial{errTxnForbidden, Right{o, acl.TransactionalID}}
	}
	return nil
}

// writer returns the producer that a request names, after checking the caller's permission on the transactional ID.
func (a *API) writer(who caller, id string, p raftmeta.Producer) (txn.Writer, error) {
	w := txn.Writer{Key: txn.Key{Tenant: who.tenant, ID: id}, Producer: p}
	if err := who.onTxn(acl.Write, id); err != nil {
		return w, err
	}
	return w, a.awaitCoordinator(w.Key)
}

// awaitCoordinator returns when this node knows whether it coordinates an id. Ids lie in the same shards as groups.
func (a *API) awaitCoordinator(key txn.Key) error {
	if key.ID == "" {
		return errNamelessTxn
	}
	a.owners.AwaitOwner(key.Tenant, key.ID)
	if key.Shard(a.meta.Image()).Owner != a.nodeID {
		return raftmeta.ErrStaleCoordinator
	}
	return nil
}

// The first versions that support PRODUCER_FENCED (KIP-588) and TRANSACTION_ABORTABLE (KIP-890). APIs that are not
// listed never do.
var (
	knowsFenced    = map[kmsg.Key]int16{kmsg.InitProducerID: 4, kmsg.AddPartitionsToTxn: 2, kmsg.AddOffsetsToTxn: 2, kmsg.EndTxn: 2}
	knowsAbortable = map[kmsg.Key]int16{kmsg.Produce: 11, kmsg.AddPartitionsToTxn: 5, kmsg.TxnOffsetCommit: 4}
)

// errorForVersion translates a transaction error to a code that the request's version supports.
func errorForVersion(r *wire.Request, err error) error {
	key := kmsg.Key(r.Key)
	knows := func(since map[kmsg.Key]int16) bool {
		first, ever := since[key]
		return ever && r.Version >= first
	}
	var code *kerr.Error
	switch {
	case errors.Is(err, raftmeta.ErrProducerFenced) && !knows(knowsFenced):
		code = kerr.InvalidProducerEpoch
	case errors.Is(err, raftmeta.ErrNotEnrolled) && !knows(knowsAbortable):
		code = kerr.InvalidTxnState
	case key == kmsg.Produce && errors.Is(err, txn.ErrUnavailable):
		code = kerr.NotEnoughReplicas // all producers retry this without looking up the coordinator
	case key == kmsg.TxnOffsetCommit && r.Version < 6 && (errors.Is(err, kerr.StaleMemberEpoch) || errors.Is(err, kerr.GroupIDNotFound)):
		code = kerr.IllegalGeneration
	case key == kmsg.TxnOffsetCommit && r.Version < 2 && errors.Is(err, kerr.CoordinatorLoadInProgress):
		code = kerr.CoordinatorNotAvailable
	default:
		return err
	}
	return refuse(code, err.Error())
}
