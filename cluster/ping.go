package cluster

import (
	"bytes"
	"context"
	"encoding/json"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/raftmeta"
)

// A heartbeat proves only that a small packet reaches the controller. So each node also pings every other broker, with more than
// one packet each way (replication.md 5.7). Both the request and the response say whom their sender cannot reach. That lets a
// node tell a broken link from a sick peer, and from its own isolation.
//
// Waiting is counted in ticks and not in time, so a pause of this process is not held against the others.
const (
	pingTick  = 500 * time.Millisecond
	pingTicks = 2 // from a ping that was answered to the next
	lostTicks = 4 // without a response, until a broker counts as unreachable
	// pingTimeout bounds one attempt. The next one uses a new connection.
	pingTimeout = 2 * time.Second
	pingRetry   = 250 * time.Millisecond // except after the first attempt, whose connection may only have been closed
	// pingFresh is how long a broker's last ping or response describes it.
	pingFresh = 2500 * time.Millisecond

	// pingBytes exceeds Ethernet's MTU. Every jumboEvery-th ping also exceeds a jumbo frame, which would cost too much
	// traffic between zones each second.
	pingBytes      = 2 << 10
	jumboPingBytes = 10 << 10
	jumboEvery     = 5
)

// Condition is what a broker knows of its own state. The zero value is healthy.
type Condition struct {
	Unwell string `json:"unwell,omitempty"` // why it cannot work, as a clause such as "its disk hangs"
	Failed bool   `json:"failed,omitempty"` // only a restart ends that
	Slow   bool   `json:"slow,omitempty"`   // it may be about to become unwell
	// SlowWrites is how many of the last ten checks of its disk, in 5 s, found a slow write of the metadata log.
	SlowWrites int `json:"slow_writes,omitempty"`
	// Stalled means that its process was paused within the time for which late pings are remembered, which explains them. A blocked
	// call on its disk counts too, because the garbage collector waits for a thread in a page fault.
	Stalled bool `json:"stalled,omitempty"`
}

// health is what a broker says about itself in pings and heartbeats, as JSON.
type health struct {
	Condition
	Overdue []overdue `json:"overdue,omitempty"`
}

// overdue is an incarnation of a broker that has not answered a ping.
type overdue struct {
	Broker int32 `json:"broker"`
	Epoch  int64 `json:"epoch"`
	Ticks  wait  `json:"ticks"`
}

// wait is for how many ticks a ping has been unanswered.
type wait int

func (w wait) late() bool { return w > 0 }
func (w wait) lost() bool { return w >= lostTicks }

// waitsFor returns for how long a broker's response is overdue.
func (h *health) waitsFor(broker int32, epoch int64) wait {
	for _, o := range h.Overdue {
		if o.Broker == broker && o.Epoch == epoch {
			return o.Ticks
		}
	}
	return 0
}

// ping is the request and the response of methodPing: JSON, padded with zero bytes.
type ping struct {
	Broker int32  `json:"broker"`
	Epoch  int64  `json:"epoch"`
	Health health `json:"health,omitzero"`
	// Excluded is an index of the metadata log at which the recipient is not active. It is 0 unless the sender is in touch
	// with a controller.
	Excluded uint64 `json:"excluded,omitempty"`
}

// pings holds what this node knows of the other brokers from pinging them.
type pings struct {
	mu    sync.Mutex // guards the map and the mutable fields of its values
	peers map[int32]*pinged
}

// pinged is one incarnation of another broker.
type pinged struct {
	broker  int32
	epoch   int64
	address string
	link    *Link           // used by the one ping in flight
	life    context.Context // ends with the incarnation
	end     context.CancelFunc

	sent     int // pings so far
	inFlight bool
	ticks    int  // since the last ping began
	redial   bool // a new connection has failed, so the next ping must prove that one works
	delays   delays
	health   health
	heard    time.Time // when health arrived

	direct    context.Context // ends when calls begin to go through a third node
	endDirect context.CancelFunc
}

func (p *pinged) late() bool { return p.inFlight && p.ticks > 0 }
func (p *pinged) lost() bool { return p.inFlight && p.ticks >= lostTicks }

// keepPinging pings the other brokers until ctx ends.
func (n *Node) keepPinging(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	for range deadline.Ticks(ctx, pingTick) {
		n.pings.mu.Lock()
		n.followBrokersLocked(ctx)
		suspicious := n.pings.delayedLocked(1) > 0
		for _, p := range n.pings.peers {
			p.ticks++
			p.delays.tick()
			if p.inFlight && p.ticks == lostTicks {
				n.log.Warn("a broker does not respond to pings", "broker", p.broker, "address", p.address)
				n.broker.beatNow()
			}
			closely := suspicious && p.delays.count() < lossyDelays // more and larger pings show packet loss sooner
			if p.inFlight || p.ticks < pingTicks && !p.redial && !closely {
				continue
			}
			size, redial := pingBytes, p.redial
			if p.sent%jumboEvery == 0 || closely {
				size = jumboPingBytes
			}
			p.inFlight, p.ticks, p.sent = true, 0, p.sent+1
			running.Go(func() { n.ping(p, size, redial) })
		}
		n.chooseRoutesLocked()
		n.pings.mu.Unlock()
	}
}

// followBrokersLocked makes the peers match the registered brokers.
func (n *Node) followBrokersLocked(ctx context.Context) {
	im := n.metadata().Image()
	for id, p := range n.pings.peers {
		if b, ok := im.Broker(id); !ok || b.Epoch != p.epoch {
			p.end()
			delete(n.pings.peers, id)
		} else if b.State != raftmeta.Active {
			p.delays = 0 // they are its fault
		}
	}
	for b := range im.Brokers() {
		if b.ID == n.o.NodeID || n.pings.peers[b.ID] != nil {
			continue
		}
		p := &pinged{broker: b.ID, epoch: b.Epoch, address: b.PeerAddress, link: n.peers.Link(b.PeerAddress), ticks: pingTicks}
		p.life, p.end = context.WithCancel(ctx)
		p.direct, p.endDirect = context.WithCancel(context.Background())
		context.AfterFunc(p.life, p.link.Close)
		n.pings.peers[b.ID] = p
	}
}

// ping repeats one ping until the broker responds, or its incarnation ends. Any response counts, also an error.
func (n *Node) ping(p *pinged, size int, redial bool) {
	if redial && p.link.Connected() {
		p.link.drop()
	}
	for pause := time.Duration(0); ; pause = pingRetry {
		ctx, cancel := context.WithTimeout(p.life, pingTimeout)
		resp, err := p.link.Do(ctx, envelope(methodPing, n.pingFor(p.broker, size)))
		cancel()
		if err == nil {
			if answer, err := readAnswer(resp.(*kmsg.EnvelopeResponse).ResponseData); err == nil {
				n.hearPing(answer)
			}
			break
		}
		if deadline.Sleep(p.life, pause) != nil {
			return
		}
	}
	n.pings.mu.Lock()
	defer n.pings.mu.Unlock()
	if p.lost() {
		n.log.Info("a broker responds to pings again", "broker", p.broker)
		n.broker.beatNow()
	}
	p.delays.answered(p.ticks)
	p.inFlight, p.redial = false, false
}

func (n *Node) servePing(_ context.Context, body []byte) ([]byte, error) {
	if n.metadata() == nil {
		return nil, ErrBusy
	}
	return n.pingFor(n.hearPing(body), len(body)), nil
}

// pingFor encodes what this node tells a broker, in at least size bytes.
func (n *Node) pingFor(broker int32, size int) []byte {
	message := ping{Broker: n.o.NodeID, Epoch: n.broker.currentEpoch(), Health: n.health()}
	im := n.metadata().Image()
	if b, ok := im.Broker(broker); ok && b.State != raftmeta.Active && n.broker.contact.Load() != nil && !n.OutOfTouch() {
		message.Excluded = im.Index()
	}
	text, _ := json.Marshal(message) // it has only strings and numbers
	return append(text, make([]byte, max(size-len(text), 0))...)
}

// hearPing records what another broker has said, and returns its id. It ignores what it cannot decode.
func (n *Node) hearPing(body []byte) (broker int32) {
	text, _, _ := bytes.Cut(body, []byte{0})
	var message ping
	if json.Unmarshal(text, &message) != nil {
		return -1
	}
	if message.Excluded > 0 {
		n.noteExclusion(message.Excluded)
	}
	n.pings.mu.Lock()
	defer n.pings.mu.Unlock()
	if p := n.pings.peers[message.Broker]; p != nil && p.epoch == message.Epoch {
		p.health, p.heard = message.Health, n.o.Now()
	}
	return message.Broker
}

// health returns what this broker says about itself.
func (n *Node) health() health {
	h := health{Condition: n.broker.currentCondition(n.o.Now())}
	n.pings.mu.Lock()
	defer n.pings.mu.Unlock()
	for _, p := range n.pings.peers {
		if p.late() {
			h.Overdue = append(h.Overdue, overdue{p.broker, p.epoch, wait(p.ticks)})
		}
	}
	if brokers := n.pings.delayedLocked(1); brokers >= 2 && 2*brokers > len(n.pings.peers) {
		h.Slow = true
		if h.Unwell == "" && !h.Stalled && n.pings.delayedLocked(lossyDelays) > 0 {
			h.Unwell = causeLossy
		}
	}
	return h
}

// pingedHealth returns what a broker's incarnation has said in a recent ping or response.
func (n *Node) pingedHealth(broker int32, epoch int64) (health, bool) {
	n.pings.mu.Lock()
	defer n.pings.mu.Unlock()
	p := n.pings.peers[broker]
	if p == nil || p.epoch != epoch || !n.isFresh(p) {
		return health{}, false
	}
	return p.health, true
}

func (n *Node) isFresh(p *pinged) bool { return n.o.Now().Sub(p.heard) < pingFresh }

// dialFailed has the next ping open a new connection. A firewall, or a lack of descriptors, may spare the ones that exist, and
// opening one for every ping would be most of an idle node's CPU time.
func (s *pings) dialFailed(address string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range s.peers {
		p.redial = p.redial || p.address == address
	}
}

// Unreachable reports whether a broker has not responded to this node's pings for two seconds.
func (n *Node) Unreachable(b *raftmeta.Broker) bool {
	n.pings.mu.Lock()
	defer n.pings.mu.Unlock()
	p := n.pings.peers[b.ID]
	return p != nil && p.epoch == b.Epoch && p.lost()
}

// CutOff reports whether this node has lost most brokers, or is excluded and gets no more metadata. Waiting for a failover is
// then pointless, because this node would not learn of it.
func (n *Node) CutOff() bool {
	if _, stale := n.exclusion(); stale {
		return true
	}
	n.pings.mu.Lock()
	defer n.pings.mu.Unlock()
	lost := 0
	for _, p := range n.pings.peers {
		if p.lost() {
			lost++
		}
	}
	return 2*lost > len(n.pings.peers)+1
}
