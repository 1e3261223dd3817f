// Package notify keeps the state of alerts, and sends each change to a target: a webhook that the operator has defined.
//
// The alerts of one saved search are a group, and so are the cluster's problems for one target. One node at a time owns a
// group. It compares what it observes with the group's state, and queues a message for each difference. The state and the queue
// are in the metadata, and are stored before a message is sent and again after it has arrived. So the next owner sends what is
// left, and repeats only the message that was under way. Invariants:
//
//   - Only the operator's files name an address. Nothing of a URL or a header gets into an error.
//   - The metadata has no lines of records. They are read when a message is sent.
//   - An owner that cannot store the state still sends, because a full disk is among the things that it must report.
//   - Each target has its own goroutine, so a slow one delays no other.
package notify

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"net"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/chronik-stream/chronik/internal/security/audit"
	"github.com/chronik-stream/chronik/internal/service/apitypes"
	"github.com/chronik-stream/chronik/raftmeta"
)

// Options are what a Service needs of its node.
type Options struct {
	NodeID int32
	Dir    string // of the targets; with "" the node has none
	Meta   *raftmeta.Node
	// ConsoleURL is where links lead unless a target has another address, such as http://n1:6092. With "" there are no links.
	ConsoleURL string
	// Controller returns the id of the controller, or -1 if this node is not in contact with one.
	Controller func() int32
	Cluster    func() apitypes.Cluster
	// Dial opens the connections to targets. Default a net.Dialer.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)

	Now        func() time.Time
	Logger     *slog.Logger
	Audit      *audit.Log // may be nil
	Registerer prometheus.Registerer
}

// Service is a node's part in notifications.
type Service struct {
	o       Options
	metrics *metrics

	reloading sync.Mutex // held while the files are read

	mu      sync.Mutex // guards the fields below, and the views of the groups
	targets targets
	groups  map[Key]*group
	lanes   map[string]*lane // by target
}

// New returns a Service. Run sends its messages.
func New(o Options) *Service {
	s := &Service{o: o, groups: map[Key]*group{}, lanes: map[string]*lane{}}
	s.metrics = newMetrics(s)
	s.reload()
	return s
}

// Key names a group of alerts.
type Key struct{ Tenant, Name string }

func (k Key) String() string { return path.Join(k.Tenant, k.Name) }

func (k Key) compare(other Key) int { return strings.Compare(k.String(), other.String()) }

// ConfigPrefix begins the name of the config that has a group's state. Its type is raftmeta.SearchResource, so backups,
// tenant deletion and the limits of the metadata cover it.
const ConfigPrefix = "alerts/"

const (
	stateKey  = "state"
	storeWait = 5 * time.Second
	// checkpointInterval is how often a state is stored of which only the time has changed.
	checkpointInterval = 10 * time.Minute
)

func (k Key) config() raftmeta.ConfigKey {
	return raftmeta.ConfigKey{Type: raftmeta.SearchResource, Tenant: k.Tenant, Name: ConfigPrefix + k.Name}
}

// Watch says what a group's alerts are about, and where their messages go.
type Watch struct {
	// Subject identifies what is watched. If it or Target changes, the alerts end. The zero Subject watches nothing.
	Subject       string
	Target        string // "" sends no messages
	SilencedUntil time.Time
	Principal     string // whose permissions Evidence uses, for the audit log

	// Owned reports whether this node still owns the group. It must not block.
	Owned func() bool
	// Evidence returns the lines for a message about Subject, and a path in the console. It may be nil.
	Evidence func(context.Context, *Message) Evidence

	ofCluster bool // the target's file asks for these messages, whichever tenants it lists
	local     bool // the group is about this node, and is not stored
}

// Evidence is what a message shows of the records behind it.
type Evidence struct {
	Lines []string
	Note  string // such as why there are no lines
	Path  string // such as search?topic=logs
}

// group is the state of a group on its owner.
type group struct {
	key Key

	mu       sync.Mutex // guards the fields below; held while the state is stored; comes before Service.mu
	state    State
	stored   string // the text in the metadata that state derives from
	proposed string // the text of a proposal whose outcome is unknown

	// The view is what other goroutines read without waiting for the metadata. Service.mu guards it.
	watch Watch
	view  State
	err   error // of the last attempt to send one of its messages
}

// Observe updates a group with what observe has found at a time, and returns the new state. The caller owns the
// group, and must call Observe regularly: that also sends the repetitions, and stores what could not be stored before.
func (s *Service) Observe(ctx context.Context, key Key, at time.Time, w Watch, observe func(State) Observation) State {
	s.mu.Lock()
	g := s.groups[key]
	if g == nil {
		g = &group{key: key}
		s.groups[key] = g
	}
	g.watch = w
	repeat := s.targets.repeatOf(w.Target)
	s.mu.Unlock()
	return s.update(ctx, g, w.local, func(old State) State {
		now := at.UTC().Truncate(time.Millisecond)
		state := old.watching(w, now)
		if w.Subject != "" {
			state = state.after(observe(state), now, repeat, now.Before(w.SilencedUntil))
		}
		return state.bounded()
	})
}

// update changes the state of a group. change must not modify the slices of its argument.
func (s *Service) update(ctx context.Context, g *group, local bool, change func(State) State) State {
	g.mu.Lock()
	defer g.mu.Unlock()
	if local {
		g.state = change(g.state)
	} else {
		s.loadLocked(g)
		g.state = change(g.state)
		s.storeLocked(ctx, g)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	g.view = g.state
	return g.state
}

// loadLocked takes the state from the metadata if another node has changed it there.
func (s *Service) loadLocked(g *group) {
	text := s.o.Meta.Image().ConfigOf(g.key.config())[stateKey]
	if text != g.stored && (text != g.proposed || text == "") {
		g.state = State{}
		_ = json.Unmarshal([]byte(text), &g.state) // storeLocked wrote it, or it is empty
	}
	g.stored = text
}

func (g *group) isStoredLocked() bool {
	var stored State
	_ = json.Unmarshal([]byte(g.stored), &stored) // storeLocked wrote it, or it is empty
	state := g.state
	if state.Evaluated.Sub(stored.Evaluated).Abs() < checkpointInterval {
		state.Evaluated = stored.Evaluated
	}
	return state.encode() == g.stored
}

func (s *Service) storeLocked(ctx context.Context, g *group) {
	if g.isStoredLocked() {
		return
	}
	text := g.state.encode()
	key := g.key.config()
	cmd := &raftmeta.SetConfig{Type: key.Type, Name: key.Name, Tenant: key.Tenant}
	cmd.Change = raftmeta.ConfigChange{Replace: true, Ops: []raftmeta.ConfigOp{{Kind: raftmeta.ConfigExpect, Key: stateKey, Value: g.stored}}}
	if text != "" {
		cmd.Change.Ops = append(cmd.Change.Ops, raftmeta.ConfigOp{Key: stateKey, Value: text})
	}
	bounded, cancel := context.WithTimeout(ctx, storeWait)
	defer cancel()
	_, err := s.o.Meta.Propose(bounded, cmd)
	switch {
	case err == nil:
		g.stored = text
		g.proposed = ""
	case errors.Is(err, raftmeta.ErrConfigChanged): // by the previous owner, or by the next
		s.loadLocked(g)
	case ctx.Err() == nil:
		g.proposed = text
		s.o.Logger.Warn("failed to store the state of alerts, so a failover may repeat their messages; will retry",
			"tenant", g.key.Tenant, "alerts", g.key.Name, "err", err)
	}
}

// Groups returns the names of a tenant's groups that begin with prefix and have a state, in the metadata or on this node.
func (s *Service) Groups(img *raftmeta.Image, tenant, prefix string) (names []string) {
	for _, name := range img.ConfigNames(tenant, raftmeta.SearchResource) {
		if strings.HasPrefix(name, ConfigPrefix+prefix) {
			names = append(names, strings.TrimPrefix(name, ConfigPrefix))
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for key := range s.groups {
		if key.Tenant == tenant && strings.HasPrefix(key.Name, prefix) {
			names = append(names, key.Name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Delivery says how the messages of a group fare.
type Delivery struct {
	Queued int    `json:"queued"`
	Error  string `json:"error,omitempty"`
}

// DeliveryOf returns the state of the messages of a group that this node owns.
func (s *Service) DeliveryOf(key Key) (d Delivery) {
	s.mu.Lock()
	defer s.mu.Unlock()
	g := s.groups[key]
	if g == nil || g.watch.Target == "" {
		return d
	}
	d.Queued = len(g.view.Queue)
	if _, err := s.targets.find(key.Tenant, g.watch.Target); err != nil {
		d.Error = err.Error()
	} else if err := s.obstacleLocked(g); err != nil {
		d.Error = err.Error()
	}
	return d
}

// obstacleLocked returns why the oldest message of a group waits, or nil. Its target may accept those of other groups.
func (s *Service) obstacleLocked(g *group) error {
	m := g.view.next(g.watch.Target)
	if m == nil {
		return nil
	}
	if l := s.lanes[m.Target]; g.err == nil && l != nil {
		return l.err
	}
	return g.err
}
