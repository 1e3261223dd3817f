package cluster

import "math/bits"

// A node that loses packets may never miss a whole session, and yet it delays every write. It notices that itself, from pings that
// are answered late by most brokers, and more than once. The controller could not: if it is the one, its terms are too short.
const (
	// delayTicks is for how long a late response is remembered: 10 s.
	delayTicks = 20
	// lossyDelays late responses of one broker in that time are more than one pause of either node explains.
	lossyDelays = 2

	causeLossy = "its pings are late again and again, so it loses packets"
)

// delays has one bit for each of the last delayTicks ticks, which is set if a ping was answered late then.
type delays uint32

func (d *delays) tick() { *d = *d << 1 & (1<<delayTicks - 1) }

// answered records a response after some ticks. One that took much longer ended an outage, which has been dealt with.
func (d *delays) answered(ticks int) {
	if ticks > 0 && ticks < 2*lostTicks {
		*d |= 1
	}
}

func (d delays) count() int { return bits.OnesCount32(uint32(d)) }

// delayedLocked returns how many brokers have recently answered late at least so many times.
func (s *pings) delayedLocked(times int) (brokers int) {
	for _, p := range s.peers {
		if p.delays.count() >= times {
			brokers++
		}
	}
	return brokers
}
