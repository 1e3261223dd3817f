package kafka

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/cluster"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/raftmeta"
)

// MetadataLog is Kafka's name for the metadata log, which has one partition. No topic can have this name.
const MetadataLog = "__cluster_metadata"

// ControllerTag is the tagged field of an ElectLeaders request (KIP-482) that names the broker to become the controller,
// as an int32. Without it, the voter with the longest log is chosen. Kafka ignores it.
const ControllerTag = 10_000

// electController transfers leadership of the metadata log to another voter. Only the Raft leader can do that, so other
// brokers return NOT_CONTROLLER, and the caller goes to the controller that Metadata names.
func (a *API) electController(ctx context.Context, number int32, req *kmsg.ElectLeadersRequest) error {
	switch {
	case number != 0:
		return errUnknownPartition
	case req.ElectionType == electUnclean:
		return refuse(kerr.InvalidRequest, "the metadata log has no unclean elections: see `chronik cluster recover`")
	}
	to, err := a.wantedController(req)
	if err != nil {
		return err
	}
	err = a.meta.TransferLeadership(ctx, to)
	switch {
	case err == nil:
		a.logger.Info("the controller has handed over on request")
		return nil
	case errors.Is(err, raftmeta.ErrNotLeader):
		return refuse(kerr.NotController, fmt.Sprintf("the controller is broker %d: ask it", a.cluster.Controller()))
	case ctx.Err() != nil:
		return err
	}
	return refuse(kerr.PreferredLeaderNotAvailable, "no other voter could take over: "+err.Error())
}

// wantedController returns the server that a request names, or nil for any.
func (a *API) wantedController(req *kmsg.ElectLeadersRequest) (*raftmeta.Server, error) {
	var tag []byte
	given := false
	req.UnknownTags.Each(func(key uint32, value []byte) {
		if key == ControllerTag {
			tag, given = value, true
		}
	})
	if !given {
		return nil, nil
	}
	if len(tag) != 4 {
		return nil, refuse(kerr.InvalidRequest, "the wanted controller is not an int32")
	}
	id := int32(binary.BigEndian.Uint32(tag))
	broker, ok := a.meta.Image().Broker(id)
	if !ok {
		return nil, refuse(kerr.BrokerIDNotRegistered, fmt.Sprintf("broker %d is not registered", id))
	}
	if id == a.nodeID && a.meta.IsLeader() {
		return nil, refuse(kerr.ElectionNotNeeded, fmt.Sprintf("broker %d is the controller", id))
	}
	if broker.State == raftmeta.Fenced { // repeated attempts would block all metadata changes (replication.md 4.13)
		return nil, refuse(kerr.PreferredLeaderNotAvailable, fmt.Sprintf("broker %d is fenced: choose an active one", id))
	}
	members, err := a.meta.Members()
	if err != nil {
		return nil, err
	}
	at := slices.IndexFunc(members, func(m raftmeta.Member) bool {
		return m.Voter && slices.ContainsFunc(broker.StorageIDs, func(dir uuid.ID) bool { return m.ID == cluster.ServerID(id, dir) })
	})
	if at < 0 {
		return nil, refuse(kerr.PreferredLeaderNotAvailable, fmt.Sprintf("broker %d is no voter of the metadata log", id))
	}
	return &members[at].Server, nil
}
