package kafka

import (
	"errors"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/partition"
	"github.com/chronik-stream/chronik/partition/core"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire"
)

// firstPeerFetch is the oldest Fetch that carries a follower's broker epoch (KIP-903).
const firstPeerFetch = 15

// notOpen is the code for a peer's request that is not allowed, or not yet.
var notOpen = kerr.InvalidRequest.Code

// follower is the broker whose replicas a Fetch on the peer port is for.
type follower struct {
	id    int32
	epoch int64 // the follower's broker epoch
}

// peerFetch serves Fetch on the peer port. The request, the waiting and the bytes are the same as for a consumer, but
// it reads up to the log end, and the fetch offset reports the follower's progress (replication.md 10.2).
func (a *API) peerFetch(r *wire.Request) {
	req := r.Body.(*kmsg.FetchRequest)
	f := &follower{id: req.ReplicaState.ID, epoch: req.ReplicaState.Epoch}
	if f.id < 0 {
		r.Reply(wire.ErrorResponse(req, notOpen))
		return
	}
	if err := a.checkRun(f); err != nil {
		resp := kmsg.NewFetchResponse()
		resp.ErrorCode = a.codeOf(err)
		r.Reply(&resp)
		return
	}
	a.startFetch(r, a.peerSessions, nil, f)
}

// checkRun rejects a broker incarnation that is older than the registered one (I11). One that is newer than this node
// knows is accepted, because the metadata log, which has the registration, validates its entry into the ISR.
func (a *API) checkRun(f *follower) error {
	if known, ok := a.meta.Image().Broker(f.id); ok && core.BrokerEpoch(f.epoch).Precedes(core.BrokerEpoch(known.Epoch)) {
		return raftmeta.ErrStaleBrokerEpoch
	}
	return nil
}

// read serves a follower's fetch of one partition. A throttled fetch still reports the follower's progress, but gets no
// records while it exceeds the rate.
func (f *follower) read(a *API, p *fetchedPartition, maxBytes int, atLeastOne bool, now time.Time) (partition.ReadResult, error) {
	limit := a.settings.Broker().LeaderThrottle
	throttled := limit != math.MaxInt64 && !slices.Contains(p.leader.ISR, f.id) && p.host.Config().LeaderThrottled.Has(p.want.number, a.nodeID)
	if throttled && a.sending.Pause(limit, now) > 0 {
		maxBytes, atLeastOne = 0, false
	}
	result, err := p.host.Replica.ReadForFollower(partition.FollowerRead{
		Fetch: core.Fetch{
			Replica: f.id, BrokerEpoch: core.BrokerEpoch(f.epoch), From: p.want.Offset, Now: now,
			CurrentEpoch: core.LeaderEpoch(p.want.CurrentEpoch), LastFetchedEpoch: core.LeaderEpoch(p.want.LastFetchedEpoch),
		},
		Start: p.want.LogStart, MaxBytes: maxBytes, AtLeastOne: atLeastOne,
	})
	if errors.Is(err, core.ErrNotReplica) {
		err = refuse(kerr.UnknownLeaderEpoch, "this leader does not know of that replica yet")
	}
	if throttled {
		a.sending.Take(int64(result.View.Size()), limit, now)
	}
	return result, err
}
