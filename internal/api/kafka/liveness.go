package kafka

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/cluster"
	"github.com/chronik-stream/chronik/internal/base/tasks"
	"github.com/chronik-stream/chronik/raftmeta"
)

// livenessProbes checks that other brokers are alive before this broker advertises them as leaders.
//
// This matters because of how clients find a new leader. A client whose connection breaks asks another broker for
// metadata within a millisecond. If the response still names the dead broker, many clients do not ask again for a
// while: franz-go for 5 s, librdkafka for 1 s. So the response waits until the metadata log shows the broker's fate,
// which takes a few milliseconds, or an election if it was the controller. In a healthy cluster this costs one round
// trip, which concurrent requests share.
type livenessProbes struct {
	nodeID int32
	meta   *raftmeta.Node
	link   func(address string) *cluster.Link
	tasks  *tasks.Group    // runs the examine goroutines
	life   context.Context // ends all probes

	contact     func() context.Context      // see manager.Host.Contact
	unreachable func(*raftmeta.Broker) bool // see cluster.Node.Unreachable

	mu sync.Mutex // guards the fields below
	of map[int32]*livenessProbe
}

// livenessProbe is the probe state of another broker.
type livenessProbe struct {
	link *cluster.Link // belongs to the one goroutine that runs examine

	examined bool          // an examine goroutine is running
	next     chan struct{} // closed when the next probe finishes; nil while there are no waiters
}

const (
	// suspectFor is how long one probe delays responses at most. It is about two sessions: one for a controller election,
	// and one for the broker's session. By then the broker is fenced or counts as unreachable. If it is still active, only
	// this node cannot reach it, and the metadata stands.
	suspectFor = 2400 * time.Millisecond
	// unreachablePoll is how often a probe checks whether its broker has come to count as unreachable.
	unreachablePoll = 100 * time.Millisecond
	// signPause is the delay between a failed probe and the next.
	signPause = 20 * time.Millisecond
)

// close closes the connections. Call it after life has ended and all probes have stopped.
func (v *livenessProbes) close() {
	for _, one := range v.of {
		if one.link != nil {
			one.link.Close()
		}
	}
}

// await waits until every active broker has responded to a probe since the call, is no longer active, or counts as
// unreachable. It also returns when ctx ends, or when this broker turns out to be the partitioned one.
func (v *livenessProbes) await(ctx context.Context) {
	var outcomes []<-chan struct{}
	for other := range v.meta.Image().Brokers() {
		if other.State == raftmeta.Active && other.ID != v.nodeID && !v.unreachable(other) {
			outcomes = append(outcomes, v.ask(other.ID))
		}
	}
	brokers, lost := len(outcomes)+1, v.contact().Done()
	for len(outcomes) > 0 {
		select {
		case <-outcomes[0]:
			outcomes = outcomes[1:]
		case <-lost:
			outcomes = slices.DeleteFunc(outcomes, isClosed)
			if 2*len(outcomes) >= brokers {
				return
			}
			lost = nil // most brokers respond, so the election is only slow
		case <-ctx.Done():
			return
		}
	}
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// ask requests a probe of a broker. The returned channel is closed when the probe has an outcome.
func (v *livenessProbes) ask(broker int32) <-chan struct{} {
	v.mu.Lock()
	defer v.mu.Unlock()
	one := v.of[broker]
	if one == nil {
		one = &livenessProbe{}
		v.of[broker] = one
	}
	if one.next == nil {
		one.next = make(chan struct{})
	}
	if !one.examined {
		one.examined = true
		v.tasks.Go(func() { v.examine(broker, one) })
	}
	return one.next
}

// examine sends probes until no caller is waiting for a result.
func (v *livenessProbes) examine(broker int32, one *livenessProbe) {
	for {
		v.mu.Lock()
		outcome := one.next
		one.next = nil
		one.examined = outcome != nil
		v.mu.Unlock()
		if outcome == nil {
			return
		}
		v.question(broker, one)
		close(outcome)
	}
}

// question probes a broker until it responds or probing has become pointless.
func (v *livenessProbes) question(broker int32, one *livenessProbe) {
	known, active := v.active(broker)
	if !active || v.unreachable(known) {
		return
	}
	ctx, cancel := context.WithTimeout(v.life, suspectFor)
	var watching sync.WaitGroup
	watching.Go(func() { v.watch(ctx, cancel, known) })
	defer watching.Wait()
	defer cancel()
	for ctx.Err() == nil && !v.answers(ctx, one, known.PeerAddress) {
		select {
		case <-ctx.Done():
		case <-time.After(signPause):
		}
	}
}

func (v *livenessProbes) active(broker int32) (*raftmeta.Broker, bool) {
	known, ok := v.meta.Image().Broker(broker)
	return known, ok && known.State == raftmeta.Active
}

// watch calls cancel when a broker's incarnation is no longer active, or counts as unreachable.
func (v *livenessProbes) watch(ctx context.Context, cancel context.CancelFunc, of *raftmeta.Broker) {
	changes := v.meta.Subscribe()
	defer changes.Close()
	for {
		select {
		case <-ctx.Done():
			return
		case <-changes.Changed():
			changes.Take()
		case <-time.After(unreachablePoll):
		}
		if now, active := v.active(of.ID); !active || now.Epoch != of.Epoch || v.unreachable(of) {
			cancel()
			return
		}
	}
}

// answers sends one probe, and a second one if an earlier connection turns out to be closed.
func (v *livenessProbes) answers(ctx context.Context, one *livenessProbe, address string) bool {
	if one.link != nil && one.link.Address() != address {
		one.link.Close()
		one.link = nil
	}
	if one.link == nil {
		one.link = v.link(address)
	}
	for range 2 {
		reused := one.link.Connected()
		_, err := one.link.Do(ctx, kmsg.NewPtrApiVersionsRequest())
		if err == nil || !reused {
			return err == nil
		}
	}
	return false
}
