package broker

import "time"

// maxClockLead is how far a node's clock may be ahead of the controller's without a correction.
const maxClockLead = time.Minute

// checkClock compares this node's clock with the controller's, which has just appended the registration. Retention ignores
// a clock that jumps while the node runs. One that is wrong from the start would delete the records of all replicas.
func (b *Broker) checkClock() {
	appended := b.meta.LastAppended()
	ahead := b.now().Sub(appended)
	if appended.IsZero() || b.meta.IsLeader() || ahead < maxClockLead {
		return
	}
	b.clockAhead.Store(int64(ahead))
	b.logger.Error("this node's clock is ahead of the controller's; retention uses the earlier one until a restart: synchronize the clocks",
		"ahead", ahead.Round(time.Second))
}

// clockExcess is how far this node's clock is ahead of the time by which data expires. As in the log's retention, that excludes
// the lead that the clock had at the start, and any jump since.
func (b *Broker) clockExcess() time.Duration {
	now := b.now()
	jumped := now.Round(0).Sub(b.started.Round(0)) - now.Sub(b.started)
	return max(0, jumped+b.clockLead()).Round(time.Second)
}

// clockLead is what retention subtracts. checkClock cannot judge the controller, so that compares its clock with the others'.
func (b *Broker) clockLead() time.Duration {
	ahead := time.Duration(b.clockAhead.Load())
	if b.cluster == nil { // the logs open first
		return ahead
	}
	return max(ahead, b.cluster.ClockLead())
}
