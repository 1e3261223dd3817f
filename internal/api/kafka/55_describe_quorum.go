package kafka

import (
	"net"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/cluster"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire"
)

// peerListener is the listener name that the response uses for the port between the servers of the metadata log.
const peerListener = "PEER"

// DescribeQuorum (55), v0-v2. KIP-595, 836, 853. It describes the metadata log's Raft group as the only partition of
// the topic MetadataLog. Any node can serve it, by asking all servers for their progress.
func (a *API) describeQuorum(r *wire.Request) {
	req := r.Body.(*kmsg.DescribeQuorumRequest)
	resp := kmsg.NewDescribeQuorumResponse()
	resp.Topics, resp.Nodes = []kmsg.DescribeQuorumResponseTopic{}, []kmsg.DescribeQuorumResponseNode{}
	described := false
	for _, asked := range req.Topics {
		t := kmsg.DescribeQuorumResponseTopic{Topic: asked.Topic, Partitions: []kmsg.DescribeQuorumResponseTopicPartition{}}
		for _, p := range asked.Partitions {
			state := kmsg.NewDescribeQuorumResponseTopicPartition()
			state.Partition = p.Partition
			err := errUnknownPartition
			if asked.Topic == MetadataLog && p.Partition == 0 {
				err, described = a.describeRaft(r, &state), true
			}
			state.ErrorCode, state.ErrorMessage = a.codeOf(err), messageOf(err)
			t.Partitions = append(t.Partitions, state)
		}
		resp.Topics = append(resp.Topics, t)
	}
	if described {
		resp.Nodes = quorumNodes(a.meta.Image())
	}
	r.Reply(&resp)
}

// describeRaft converts Raft's indexes to Kafka's offsets. An end offset is that of the next entry, whereas Raft's index
// is that of the last.
func (a *API) describeRaft(r *wire.Request, state *kmsg.DescribeQuorumResponseTopicPartition) error {
	ctx, cancel := a.bounded(r, 0)
	defer cancel()
	raft := a.meta.Stats()
	state.LeaderID, state.LeaderEpoch, state.HighWatermark = a.cluster.Controller(), int32(raft.Term), int64(raft.CommitIndex)+1
	servers, err := a.cluster.Quorum(ctx)
	if err != nil {
		return err
	}
	state.CurrentVoters, state.Observers = []kmsg.DescribeQuorumResponseTopicPartitionReplicaState{}, []kmsg.DescribeQuorumResponseTopicPartitionReplicaState{}
	for _, s := range servers {
		replica := quorumReplica(&s, s.Broker == state.LeaderID, state.HighWatermark, a.now())
		if s.Voter {
			state.CurrentVoters = append(state.CurrentVoters, replica)
		} else {
			state.Observers = append(state.Observers, replica)
		}
	}
	return nil
}

// quorumReplica describes a server, whether or not it responded.
func quorumReplica(s *cluster.QuorumServer, leads bool, committed int64, now time.Time) kmsg.DescribeQuorumResponseTopicPartitionReplicaState {
	replica := kmsg.NewDescribeQuorumResponseTopicPartitionReplicaState()
	replica.ReplicaID, replica.ReplicaDirectoryID, replica.LogEndOffset = s.Broker, s.Directory, -1
	if s.LastIndex < 0 {
		return replica
	}
	replica.LogEndOffset = s.LastIndex + 1
	replica.LastFetchTimestamp = now.UnixMilli()
	if leads || replica.LogEndOffset >= committed {
		replica.LastCaughtUpTimestamp = now.UnixMilli()
	}
	return replica
}

func quorumNodes(img *raftmeta.Image) []kmsg.DescribeQuorumResponseNode {
	nodes := []kmsg.DescribeQuorumResponseNode{}
	for broker := range img.Brokers() {
		node := kmsg.DescribeQuorumResponseNode{NodeID: broker.ID, Listeners: []kmsg.DescribeQuorumResponseNodeListener{}}
		if host, port, err := net.SplitHostPort(broker.PeerAddress); err == nil {
			if number, err := strconv.ParseUint(port, 10, 16); err == nil {
				node.Listeners = append(node.Listeners, kmsg.DescribeQuorumResponseNodeListener{Name: peerListener, Host: host, Port: uint16(number)})
			}
		}
		nodes = append(nodes, node)
	}
	return nodes
}
