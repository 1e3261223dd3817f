package share

// librdkafka, and Java with share.acquire.mode=record_limit, fetch from one broker at a time. If a broker without records held
// such a consumer for its whole fetch.max.wait.ms, a backlog on another broker would drain by one fetch for each wait.
//
// So before a fetch waits, the broker asks the group's other leaders how many fetches of this member they have served with
// records. If that has changed since it last asked, it responds at once. A member is thus sent on once for each delivery
// that it has had elsewhere, which keeps an idle one, and one that fetches from all brokers at once, from spinning.

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/chronik-stream/chronik/internal/fanout"
	"github.com/chronik-stream/chronik/raftmeta"
)

// askWait bounds the delay that a slow broker adds for a record that arrives meanwhile.
const askWait = 100 * time.Millisecond

// memberName is the request of ServePeer.
type memberName struct{ Tenant, Group, Member string }

// ServePeer returns the number of a member's fetches that have acquired records on this node.
func (n *Node) ServePeer(_ context.Context, body []byte) ([]byte, error) {
	var m memberName
	if err := json.Unmarshal(body, &m); err != nil {
		return nil, err
	}
	var served int64
	n.mu.Lock()
	if s := n.sessions[m.Tenant][sessionKey{m.Group, m.Member}]; s != nil {
		served = s.served.Load()
	}
	n.mu.Unlock()
	return json.Marshal(served)
}

// isBusyElsewhere reports whether the member has acquired records on another broker since the last call.
func (s *Session) isBusyElsewhere(ctx context.Context) bool {
	peers := s.node.o.Peers
	leaders := otherLeaders(s.node.o.Meta.Image(), s.group, s.node.o.NodeID)
	if len(leaders) == 0 {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, askWait)
	defer cancel()
	ask := func(ctx context.Context, broker int32) (int64, error) {
		return fanout.JSON[int64](ctx, peers.Send, broker, memberName{s.group.Tenant, s.group.ID, s.key.member})
	}
	var served int64
	fanout.Ask(ctx, leaders, ask, func(_ int32, n int64) { served += n }) // without a response, the fetch only waits longer
	return s.servedElsewhere.Swap(served) < served
}

// otherLeaders lists the other brokers that lead a partition from which the group has fetched.
func otherLeaders(img *raftmeta.Image, g raftmeta.GroupKey, self int32) (leaders []int32) {
	for state := range img.Shares(g.Tenant, g.ID) {
		t, ok := img.TopicByID(state.TopicID)
		if !ok || !t.Has(state.Partition) {
			continue
		}
		if id := t.Partitions[state.Partition].Leader; id != self && id != raftmeta.NoLeader && !slices.Contains(leaders, id) {
			leaders = append(leaders, id)
		}
	}
	return leaders
}
