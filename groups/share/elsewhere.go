package share

// librdkafka, and Java with share.acquire.mode=record_limit, fetch from one broker at a time. If a broker without records held
// such a consumer for its whole fetch.max.wait.ms, a backlog on another broker would drain by one fetch for each wait.
//
// So before a fetch waits, the broker asks the group's other leaders whether the member's last fetch there has acquired records.
// If so, it responds almost at once. The member may come back before it fetches there again, as librdkafka does while its
// acknowledgment is in flight. Each such fetch waits for as long as the broker has known of that delivery. The waits thus double,
// and a member that is busy with its records, or that fetches from all brokers at once, does not spin.

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/chronik-stream/chronik/cluster/fanout"
	"github.com/chronik-stream/chronik/raftmeta"
)

const (
	// askWait bounds the delay that a slow broker adds for a record that arrives meanwhile.
	askWait = 100 * time.Millisecond
	// minWait is the first wait for a member that is busy elsewhere.
	minWait = time.Millisecond
)

// memberName is the request of ServePeer.
type memberName struct{ Tenant, Group, Member string }

// ServePeer returns the number of a member's last fetch on this node if that has acquired records, and otherwise 0.
func (n *Node) ServePeer(_ context.Context, body []byte) ([]byte, error) {
	var m memberName
	if err := json.Unmarshal(body, &m); err != nil {
		return nil, err
	}
	turn := 0
	n.mu.Lock()
	if s := n.sessions[m.Tenant][sessionKey{m.Group, m.Member}]; s != nil && s.servedTurn == s.turn {
		turn = s.turn
	}
	n.mu.Unlock()
	return json.Marshal(turn)
}

// busyElsewhere reports whether the member has just acquired records on another broker, and for how long this one has known that.
func (s *Session) busyElsewhere(ctx context.Context) (known time.Duration, busy bool) {
	n := s.node
	leaders := otherLeaders(n.o.Meta.Image(), s.group, n.o.NodeID)
	if len(leaders) == 0 {
		return 0, false
	}
	ctx, cancel := context.WithTimeout(ctx, askWait)
	defer cancel()
	ask := func(ctx context.Context, broker int32) (int, error) {
		return fanout.JSON[int](ctx, n.o.Peers.Send, broker, memberName{s.group.Tenant, s.group.ID, s.key.member})
	}
	turns := 0
	fanout.Ask(ctx, leaders, ask, func(_ int32, turn int) { turns += turn }) // without a response, the fetch only waits longer
	n.mu.Lock()
	defer n.mu.Unlock()
	if turns != s.turnsElsewhere {
		s.turnsElsewhere = turns
		s.elsewhereSince = n.o.Now()
	}
	return n.o.Now().Sub(s.elsewhereSince), turns > 0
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
