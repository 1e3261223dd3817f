package kafka

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/base/re2"
	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/partition/txn"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire"
)

// maxIDPattern bounds the expression that all ids are matched with.
const maxIDPattern = 1 << 10

// ListTransactions (66), v0-v2. KIP-664, 994, 1152. Clients ask every broker, so each lists the ids that it coordinates.
func (a *API) listTransactions(r *wire.Request) {
	req := r.Body.(*kmsg.ListTransactionsRequest)
	resp, who := kmsg.NewListTransactionsResponse(), a.caller(r)
	named, err := idMatcher(deref(req.TransactionalIDPattern))
	resp.ErrorCode = a.codeOf(err)
	if err != nil {
		r.Reply(&resp)
		return
	}
	states := map[string]bool{}
	for _, state := range req.StateFilters {
		states[state] = true
		if !slices.Contains(raftmeta.TxnStateNames[:], state) && state != "PrepareEpochFence" && state != "Dead" { // valid states in Kafka, which no transaction here is ever in
			resp.UnknownStateFilters = append(resp.UnknownStateFilters, state)
		}
	}
	slices.Sort(req.ProducerIDFilters)
	img, now := a.meta.Image(), a.now().UnixMilli()
	for t := range img.Transactions(who.tenant) {
		t = a.txns.Current(t)
		_, wanted := slices.BinarySearch(req.ProducerIDFilters, t.Producer.ID)
		switch {
		case txn.KeyOf(t).Shard(img).Owner != a.nodeID:
		case len(states) > 0 && !states[t.State.String()], len(req.ProducerIDFilters) > 0 && !wanted:
		case req.DurationFilterMillis >= 0 && now-startOf(t) <= req.DurationFilterMillis:
		case who.Sees(acl.TransactionalID, t.ID) && named(t.ID):
			resp.TransactionStates = append(resp.TransactionStates, kmsg.ListTransactionsResponseTransactionState{
				TransactionalID: t.ID, ProducerID: t.Producer.ID, TransactionState: t.State.String(),
			})
		}
	}
	r.Reply(&resp)
}

// idMatcher returns a function that reports whether a whole ID matches pattern. The empty pattern matches all IDs.
func idMatcher(pattern string) (func(string) bool, error) {
	if pattern == "" {
		return func(string) bool { return true }, nil
	}
	if len(pattern) > maxIDPattern {
		return nil, kerr.InvalidRegularExpression
	}
	re, err := re2.Whole(pattern)
	if err != nil {
		return nil, kerr.InvalidRegularExpression
	}
	return re.MatchString, nil
}
