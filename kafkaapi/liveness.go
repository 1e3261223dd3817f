package kafkaapi

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/cluster"
	"github.com/chronik-stream/chronik/internal/tasks"
	"github.com/chronik-stream/chronik/raftmeta"
)

// livenessProbes asks the other brokers for a sign of life before this one tells a client that they lead.
//
// It matters because of how clients look for a new leader. One whose connection breaks asks any other broker for
// metadata, within a millisecond. If the answer still names the dead broker, many do not ask again for a while:
// franz-go for 5 s, librdkafka for 1 s. So the answer waits for the metadata log to say what has become of the
// broker, which takes some milliseconds, or an election if it was the controller. It costs the answers of a healthy
// cluster one round trip, which all share that are asked for at the same time.
type livenessProbes struct {
	nodeID int32
	meta   *raftmeta.Node
	link   func(address string) *cluster.Link
	tasks  *tasks.Group // of the examiners
	now    func() time.Time
	life   context.Context // ends all questions

	contact func() context.Context // see hosting.Host.Contact

	mu sync.Mutex // guards the fields below
	of map[int32]*livenessProbe
}

// livenessProbe is one other broker. Its first two fields are the examiner's, of which there is at most one.
type livenessProbe struct {
	link      *cluster.Link
	suspicion suspicion

	examined bool          // an examiner is at work
	next     chan struct{} // closed by the outcome of the question that is put next; nil while nobody wants one
}

// suspicion is of one run of a broker, which has not answered since. It ends with the outage that explains it: when
// that broker is fenced, or this one regains contact. Otherwise responses would not wait during the next outage.
type suspicion struct {
	run     int64 // its broker epoch
	contact context.Context
	since   time.Time
}

const (
	// suspectFor is how long a silent broker delays answers: about two sessions, for an election of the controller
	// and then for the broker's. One that the controller still finds alive after that, this node is alone in not
	// reaching, and what the metadata say of it stands.
	suspectFor = 2400 * time.Millisecond
	// signPause is how long after a question that failed the next one comes.
	signPause = 20 * time.Millisecond
)

// close ends the connections, after life has ended and every examiner with it.
func (v *livenessProbes) close() {
	for _, one := range v.of {
		if one.link != nil {
			one.link.Close()
		}
	}
}

// await returns when every broker that is active has given a sign of life since the call, is active no more, or has
// been silent for too long to be waited for. It ends with ctx, and when this broker turns out to be the partitioned one.
func (v *livenessProbes) await(ctx context.Context) {
	var outcomes []<-chan struct{}
	for other := range v.meta.Image().Brokers() {
		if other.State == raftmeta.Active && other.ID != v.nodeID {
			outcomes = append(outcomes, v.ask(other.ID))
		}
	}
	brokers, lost := len(outcomes)+1, v.contact().Done()
	for len(outcomes) > 0 {
		select {
		case <-outcomes[0]:
			outcomes = outcomes[1:]
		case <-lost:
			if outcomes = slices.DeleteFunc(outcomes, isClosed); 2*len(outcomes) >= brokers {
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

// ask has a question put to a broker. What it returns is closed by the outcome.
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

// examine puts questions until nobody wants to know any more.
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
		v.question(broker, one, sync.OnceFunc(func() { close(outcome) }))
	}
}

// question puts one, again until there is an answer or it has become pointless, and calls heard at the latest when
// it returns.
func (v *livenessProbes) question(broker int32, one *livenessProbe, heard func()) {
	defer heard()
	now := v.now()
	known, active := v.active(broker)
	if !active {
		return
	}
	if contact := v.contact(); one.suspicion.run != known.Epoch || one.suspicion.contact != contact {
		one.suspicion = suspicion{known.Epoch, contact, now}
	}
	left := suspectFor - now.Sub(one.suspicion.since)
	if left <= 0 {
		heard() // the question is put all the same: the answer would end the doubt
		left = suspectFor
	}
	ctx, cancel := context.WithTimeout(v.life, left)
	defer cancel()
	var watching sync.WaitGroup
	watching.Go(func() { v.watch(ctx, cancel, known) })
	defer watching.Wait()
	defer cancel()
	for ctx.Err() == nil {
		if v.answers(ctx, one, known.PeerAddress) {
			one.suspicion = suspicion{}
			return
		}
		select {
		case <-ctx.Done():
		case <-time.After(signPause):
		}
	}
	if _, active := v.active(broker); !active {
		one.suspicion = suspicion{}
	}
}

func (v *livenessProbes) active(broker int32) (*raftmeta.Broker, bool) {
	known, ok := v.meta.Image().Broker(broker)
	return known, ok && known.State == raftmeta.Active
}

// watch cancels when a run of a broker is active no more.
func (v *livenessProbes) watch(ctx context.Context, cancel context.CancelFunc, of *raftmeta.Broker) {
	changes := v.meta.Subscribe()
	defer changes.Close()
	for {
		select {
		case <-ctx.Done():
			return
		case <-changes.Changed():
			changes.Take()
		}
		if now, active := v.active(of.ID); !active || now.Epoch != of.Epoch {
			cancel()
			return
		}
	}
}

// answers asks once, and once more if a connection of earlier turns out to be gone.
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
