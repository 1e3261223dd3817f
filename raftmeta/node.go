package raftmeta

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/raftmeta/raftstore"
)

// Node is one server of the metadata's Raft group. It holds the image and the log, and proposes changes. Its methods are
// safe for concurrent use.
type Node struct {
	id        raft.ServerID
	raft      *raft.Raft
	snapshots raft.SnapshotStore
	store     *raftstore.Guarded
	transport transport
	inbox     *inbox
	feed      *feed
	machine   *fsm
	proposals *proposals
	catchUps  *catchUps
	forward   Forward          // nil in a cluster of one
	outcomes  *outcomes        // nil without forward
	committed chan committedBy // entries that the leader has committed for this server; see tellAll
	metrics   *metrics
	log       *slog.Logger

	life context.Context // ends when Close begins
	end  context.CancelFunc

	waits    sync.WaitGroup // of goroutines that wait for the library; see await
	dead     chan struct{}  // closed when the library has ended
	closed   chan struct{}  // closed when Close begins
	closing  sync.Once
	closeErr error // result of closing

	mu     sync.RWMutex // held while adding to waits, so that Close can wait for all of them
	ending bool         // set by Close; rejects new callers
}

// transportTimeout is the timeout of an RPC between servers. For a snapshot, it grows with the size.
const transportTimeout = 5 * time.Second

// closeGrace is how long Close lets entries in flight finish, so that their proposers get an answer.
const closeGrace = 5 * time.Second

// Open starts the node from what its directory holds. It does not wait for a leader: see Ready. Until
// then the image is that of the newest snapshot.
func Open(o Options) (*Node, error) {
	if err := o.Validate(); err != nil {
		return nil, err
	}
	o = o.withDefaults()
	var ballast *budget.Ballast
	if o.Budget != nil {
		ballast = o.Budget.Ballast
	}
	var inner raftstore.Store
	err := ballast.WriteMetadata(0, func() (err error) {
		inner, err = raftstore.Open(o.Dir)
		return err
	})
	if err != nil {
		return nil, err
	}
	n := &Node{
		id:       raft.ServerID(o.ServerID),
		forward:  o.Forward,
		feed:     newFeed(),
		catchUps: newCatchUps(),
		metrics:  newMetrics(o.Registerer),
		log:      o.Logger,
		dead:     make(chan struct{}),
		closed:   make(chan struct{}),
	}
	n.life, n.end = context.WithCancel(context.Background())
	if o.Forward != nil {
		n.outcomes, n.committed = newOutcomes(), make(chan committedBy, maxCommitted)
	}
	disk := newDiskSpace(o.diskUsage, n.Image, o.Budget)
	if disk != nil {
		inner = raftstore.Trim(inner, o.Dir, disk.backlogLimit, o.Logger)
		inner = raftstore.WithBallast(inner, ballast)
	}
	if o.wrapStore != nil {
		inner = o.wrapStore(inner)
	}
	n.store = raftstore.Guard(inner, o.Fatal)
	if err := n.startRaft(&o, disk); err != nil {
		n.end()
		return nil, errors.Join(err, closeTransport(n.transport), inner.Close())
	}
	if o.Forward != nil {
		n.waits.Go(n.tellAll)
	}
	n.proposals = newProposals(n.Image, n.commit, n.appliedHere, n.metrics, o.inFlight)
	n.proposals.admission, n.proposals.disk = newAdmission(n.Image, o.Budget), disk
	return n, nil
}

func (n *Node) startRaft(o *Options, disk *diskSpace) error {
	config := o.raftConfig()
	verified, err := raftstore.OpenSnapshots(o.Dir, config.Logger)
	if err != nil {
		return err
	}
	if err := verified.Repair(n.store, o.Logger); err != nil {
		return err
	}
	verified.Fatal = o.Fatal
	snapshots, err := meterSnapshots(verified, o.Dir, disk)
	if err != nil {
		return err
	}
	n.snapshots = snapshots
	n.transport = openTransport(o, config)
	if err := n.bootstrap(o, config, snapshots); err != nil {
		return err
	}
	compact := newCompactor(o.logBytes, o.TrailingLogs, disk)
	base := &logBase{SnapshotStore: snapshots, log: n.store}
	n.inbox = newInbox(n.transport, base)
	n.inbox.announcer.after = o.announceAfter
	compact.reconfigure = n.inbox.reconfigure
	n.machine = &fsm{feed: n.feed, metrics: n.metrics, fatal: o.Fatal, recent: n.outcomes, compact: compact, base: base}
	err = raftstore.Contained(func() (err error) {
		n.raft, err = raft.NewRaft(config, n.machine, n.store, n.store, base, n.inbox)
		return err
	})
	if err != nil {
		return cmp.Or(n.machine.newer, raftstore.Damaged(o.Dir, err))
	}
	n.inbox.start(n.raft, config)
	n.waits.Go(func() { n.snapshotWhenDue(compact) })
	n.standIfAlone(config)
	return nil
}

// standIfAlone makes the only voter of a group start its election at once, instead of waiting for a heartbeat timeout.
// It sends itself the message that a leader sends to its successor in a transfer.
func (n *Node) standIfAlone(config *raft.Config) {
	transport, ok := n.transport.(namedTransport)
	if !ok {
		return
	}
	servers := n.raft.GetConfiguration().Configuration().Servers
	if len(servers) != 1 || servers[0].ID != n.id || servers[0].Suffrage != raft.Voter {
		return
	}
	self := transport.LocalAddr()
	n.waits.Go(func() {
		request := &raft.TimeoutNowRequest{RPCHeader: raft.RPCHeader{
			ProtocolVersion: config.ProtocolVersion, ID: []byte(n.id), Addr: transport.EncodePeer(n.id, self),
		}}
		if err := transport.TimeoutNow(n.id, self, request, &raft.TimeoutNowResponse{}); err != nil {
			n.log.Debug("the election of a cluster of one waits for its timeout", "err", err)
		}
	})
}

func openTransport(o *Options, config *raft.Config) transport {
	switch {
	case o.transport != nil:
		return o.transport
	case o.Stream != nil:
		return namedTransport{raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
			Stream: o.Stream, MaxPool: 3, Timeout: transportTimeout, Logger: config.Logger,
		})}
	}
	_, alone := raft.NewInmemTransport(raft.ServerAddress(o.ServerID))
	return alone
}

func closeTransport(t raft.Transport) error {
	if network, ok := t.(namedTransport); ok {
		network.CloseStreams() // Close leaves the pooled connections open
	}
	if c, ok := t.(io.Closer); ok {
		return c.Close()
	}
	return nil
}

// bootstrap writes the first configuration into an empty store.
func (n *Node) bootstrap(o *Options, config *raft.Config, snapshots raft.SnapshotStore) error {
	exists, err := raft.HasExistingState(n.store, n.store, snapshots)
	if err != nil {
		return fmt.Errorf("look for Raft state: %w", err)
	}
	if exists || len(o.Bootstrap) == 0 {
		return nil
	}
	var initial raft.Configuration
	for _, s := range o.Bootstrap {
		address := raft.ServerAddress(s.Address)
		if s.ID == o.ServerID && address == "" {
			address = n.transport.LocalAddr()
		}
		initial.Servers = append(initial.Servers, raft.Server{
			Suffrage: raft.Voter, ID: raft.ServerID(s.ID), Address: address,
		})
	}
	if err := raft.BootstrapCluster(config, n.store, n.store, snapshots, n.transport, initial); err != nil {
		return fmt.Errorf("bootstrap Raft: %w", err)
	}
	return nil
}

// Image returns the metadata that this node has applied. It takes no lock.
func (n *Node) Image() *Image { return n.feed.image.Load() }

// Subscribe starts a stream of changes; the caller closes it.
func (n *Node) Subscribe() *Subscription { return n.feed.subscribe() }

// Propose asks the Raft group to commit cmd and returns its result once this node has applied it, so that the caller
// then reads its own write. cmd must not be modified meanwhile. Concurrent proposals share Raft entries (replication.md
// 4.11). The error is
//
//   - nil, or a Rejection: the command was applied, or exceeded a limit (ErrLimitExceeded);
//   - ErrNotLeader, ErrTooLarge, ErrLevelTooLow, ErrClosed, or that of ctx alone: nothing was proposed;
//   - ErrOutcomeUnknown, together with its cause: it may have been, or may yet be, committed.
func (n *Node) Propose(ctx context.Context, cmd Command) (Result, error) {
	return n.proposals.proposeInParts(ctx, cmd)
}

// Barrier returns once this node has applied everything that was committed before the call. It fails
// with ErrNotLeader elsewhere than on the Raft leader.
func (n *Node) Barrier(ctx context.Context) error {
	err := n.ask(ctx, func() raft.Future { return n.raft.Barrier(0) })
	if errors.Is(err, raft.ErrNotLeader) || errors.Is(err, raft.ErrLeadershipLost) {
		return fmt.Errorf("barrier: %w: %w", ErrNotLeader, err)
	}
	if err != nil {
		return fmt.Errorf("barrier: %w", err)
	}
	return nil
}

// futureOf adapts a function to raft.Future. The function runs when the result is requested.
type futureOf func() error

func (f futureOf) Error() error { return f() }

// ask is await for external callers. It fails once Close has begun.
func (n *Node) ask(ctx context.Context, question func() raft.Future) error {
	n.mu.RLock()
	if n.ending {
		n.mu.RUnlock()
		return ErrClosed
	}
	n.waits.Add(1) // counts this call, so that Close also waits for the goroutine of await
	n.mu.RUnlock()
	defer n.waits.Done()
	return n.await(ctx, question)
}

// await makes a call to the library, which does not support contexts, and waits for its result in a goroutine. The
// library never completes calls that are still queued when it shuts down. Close waits a grace period for those, and then
// abandons their goroutines.
func (n *Node) await(ctx context.Context, question func() raft.Future) error {
	answer := make(chan error, 1)
	n.waits.Go(func() { answer <- question().Error() })
	select {
	case err := <-answer:
		return err
	case <-n.dead:
		return raft.ErrRaftShutdown
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Ready waits until the group has a leader, and if it is this node, until everything of earlier terms is
// applied here (replication.md 4.4).
func (n *Node) Ready(ctx context.Context) error {
	news, stop := n.WatchLeader()
	defer stop()
	for {
		switch _, leader := n.raft.LeaderWithID(); {
		case n.IsLeader():
			if err := n.Barrier(ctx); !errors.Is(err, ErrNotLeader) {
				return err
			}
		case leader != "":
			return nil
		}
		select {
		case <-news:
		case <-n.closed:
			return ErrClosed
		case <-ctx.Done():
			return fmt.Errorf("wait for a Raft leader: %w", ctx.Err())
		}
	}
}

// WatchLeader returns a channel that receives a value after the leader has changed, until stop is called.
func (n *Node) WatchLeader() (changed <-chan struct{}, stop func()) {
	news := make(chan struct{}, 1)
	observer := raft.NewObserver(nil, false, func(o *raft.Observation) bool {
		if _, ok := o.Data.(raft.LeaderObservation); ok {
			select {
			case news <- struct{}{}:
			default:
			}
		}
		return false
	})
	n.raft.RegisterObserver(observer)
	return news, func() { n.raft.DeregisterObserver(observer) }
}

// IsLeader reports whether this node leads the Raft group, as far as it knows.
func (n *Node) IsLeader() bool {
	return n.raft.State() == raft.Leader && !n.inbox.superseded() && !n.inbox.hasResigned(n.raft.CurrentTerm())
}

// Leader is the server that leads the group, as far as this node knows; ok is false if there is none.
func (n *Node) Leader() (s Server, ok bool) {
	if n.inbox.superseded() || n.inbox.hasResigned(n.raft.CurrentTerm()) {
		return Server{}, false
	}
	address, id := n.raft.LeaderWithID()
	return Server{ID: string(id), Address: string(address)}, id != ""
}

// Snapshot writes a snapshot now and compacts the log. It succeeds if there is nothing new to write.
func (n *Node) Snapshot(ctx context.Context) error {
	err := n.ask(ctx, func() raft.Future { return n.raft.Snapshot() })
	if err != nil && !errors.Is(err, raft.ErrNothingNewToSnapshot) {
		return fmt.Errorf("snapshot: %w", err)
	}
	return nil
}

// Close ends the node and waits for everything it started. Proposals that no entry holds yet get
// ErrClosed; those in flight get their answer, or ErrOutcomeUnknown if it takes longer than closeGrace.
// The image stays readable.
func (n *Node) Close() error {
	n.closing.Do(func() { n.closeErr = n.close() })
	return n.closeErr
}

func (n *Node) close() error {
	n.mu.Lock()
	n.ending = true
	n.mu.Unlock()
	close(n.closed)
	n.end()
	n.proposals.close()

	idle := make(chan struct{})
	go func() {
		n.proposals.wait()
		n.waits.Wait()
		close(idle)
	}()
	grace := time.NewTimer(closeGrace)
	defer grace.Stop()
	select {
	case <-idle:
	case <-grace.C:
		n.log.Warn("closing with metadata proposals in flight, their outcome is unknown")
	}
	err := n.raft.Shutdown().Error() // waits for the library's goroutines
	close(n.dead)
	n.proposals.wait()
	n.feed.close()
	return errors.Join(err, closeTransport(n.transport), n.store.Close())
}
