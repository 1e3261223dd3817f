package cluster

import (
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// maxClockLead is how far the controller's clock may be ahead of the other brokers' without a correction.
const maxClockLead = time.Minute

// ClockLead returns how far this node's clock was ahead of most other brokers' when it started, or 0. Only the controller
// receives their clocks, so other nodes keep the value of their last term.
func (n *Node) ClockLead() time.Duration { return time.Duration(n.controller.clockLead.Load()) }

// compareClocksLocked reads the sender's clock from a heartbeat. The controller's own time is its start plus the monotonic
// time since, which is what retention uses.
func (c *controller) compareClocksLocked(req *kmsg.BrokerHeartbeatRequest) {
	own := c.started.Add(c.n.o.Now().Sub(c.started))
	req.UnknownTags.Each(func(tag uint32, value []byte) {
		if tag == clockTag && len(value) == 8 {
			ms, _, _ := readUint64(value)
			c.leads[req.BrokerID] = own.Sub(time.UnixMilli(int64(ms)))
		}
	})
	lead := majorityLead(c.leads)
	before := c.clockLead.Swap(int64(lead))
	if before == 0 && lead > 0 {
		c.n.log.Error("this node's clock is ahead of the other brokers'; retention uses the earlier one: synchronize the clocks", "ahead", lead.Round(time.Second))
	}
}

// majorityLead returns the median of the leads over the other clocks and over the node's own. In a tie the larger lead
// wins, because deleting late is safe.
func majorityLead(others map[int32]time.Duration) time.Duration {
	leads := slices.AppendSeq([]time.Duration{0}, maps.Values(others))
	slices.Sort(leads)
	if lead := leads[len(leads)/2]; lead >= maxClockLead {
		return lead
	}
	return 0
}
