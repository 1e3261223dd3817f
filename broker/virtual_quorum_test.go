package broker

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// TestVirtualQuorum checks that every node reports the members of the Raft group, its leader, and each member's
// progress.
func TestVirtualQuorum(t *testing.T) {
	virtually(t, func(t *testing.T, c *virtualCluster) {
		req := kmsg.NewPtrDescribeQuorumRequest()
		req.Topics = []kmsg.DescribeQuorumRequestTopic{{Topic: MetadataLog, Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}}}
		ask := func(id int32) (kmsg.DescribeQuorumResponseTopicPartition, []kmsg.DescribeQuorumResponseNode) {
			t.Helper()
			resp, err := c.ask(id, req, 2, 5*time.Second)
			if err != nil {
				t.Fatal(err)
			}
			answer := resp.(*kmsg.DescribeQuorumResponse)
			return answer.Topics[0].Partitions[0], answer.Nodes
		}
		leader := c.controller()
		for _, n := range c.nodes {
			c.eventually(10*time.Second, "not every server has a vote", func() bool {
				p, _ := ask(n.id)
				return len(p.CurrentVoters) == 3
			})
			p, nodes := ask(n.id)
			if p.ErrorCode != 0 || p.LeaderID != leader || p.LeaderEpoch < 1 || p.HighWatermark < 2 || len(nodes) != 3 || len(nodes[0].Listeners) != 1 {
				t.Errorf("node %d says %+v, %+v", n.id, p, nodes)
			}
			for _, voter := range p.CurrentVoters {
				if voter.LogEndOffset < p.HighWatermark-10 || voter.LastCaughtUpTimestamp > time.Now().UnixMilli() || voter.ReplicaDirectoryID == [16]byte{} {
					t.Errorf("node %d says of a voter: %+v", n.id, voter)
				}
			}
		}
		dead := c.node(leader%3 + 1)
		dead.crash()
		p, _ := ask(leader)
		for _, voter := range p.CurrentVoters {
			if (voter.ReplicaID == dead.id) != (voter.LogEndOffset < 0) {
				t.Errorf("with node %d dead: %+v", dead.id, voter)
			}
		}
	})
}
