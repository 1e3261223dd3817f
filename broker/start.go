package broker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"sync"
	"time"

	"github.com/chronik-stream/chronik/cluster"
	"github.com/chronik-stream/chronik/cluster/liveconfig"
	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/internal/base/vfs"
	"github.com/chronik-stream/chronik/internal/security/audit"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/partition/manager"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/raftmeta/raftstore"
	"github.com/chronik-stream/chronik/wire"
)

// lockFile keeps a second process out of the data directory.
const lockFile = ".lock"

// formLogInterval is how often a node logs that it is still waiting for other nodes.
const formLogInterval = 10 * time.Second

// run owns everything that is open while the node runs. Each resource is closed by a defer next to where it is opened,
// so a failed start leaks nothing.
func (b *Broker) run(ctx context.Context, ready func(*Broker)) (err error) {
	letClientsWait := b.turnClientsAway()
	defer letClientsWait()
	if err := makeDurable(b.options.FS, b.options.DataDir, b.logDirPath); err != nil {
		return fmt.Errorf("create data directory: %w", err)
	}
	lock, err := b.options.FS.Lock(filepath.Join(b.options.DataDir, lockFile))
	if err != nil {
		return fmt.Errorf("lock data directory %s: %w", b.options.DataDir, err)
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	if _, real := b.options.FS.(vfs.OS); real {
		b.pinned, err = vfs.Pin(b.options.DataDir, b.logDirPath)
		if err != nil {
			return err
		}
		b.options.FS = b.pinned
		b.budget.Ballast = budget.OpenBallast(b.pinned, filepath.Join(b.options.DataDir, "ballast"))
		defer func() { err = errors.Join(cmp.Or(b.pinned.Check(), err), b.pinned.Close()) }() // other errors only follow from that
	}
	b.disk = &vfs.Watched{FS: b.options.FS}
	b.options.FS = b.disk
	ctx, b.abort = context.WithCancel(ctx)
	defer b.abort()
	identity, err := b.findIdentity(b.wantedID())
	if err != nil {
		return err
	}
	b.nodeID = identity.nodeID
	b.settings = liveconfig.New(b.nodeID, b.staticConfig())
	if err := b.openTLS(); err != nil {
		return err
	}
	if b.options.AuditLog != "" {
		b.audit, err = audit.New(b.options.AuditLog, b.nodeID, b.now, b.logger, b.options.Registry)
		if err != nil {
			return err
		}
	}
	b.openClock()
	b.registerMetrics()
	stopHTTP := b.startHTTP()
	defer func() { err = errors.Join(err, stopHTTP()) }()

	source, err := b.findRestoreSource(ctx, identity)
	if err != nil {
		return err
	}
	defer func() {
		if b.logs != nil {
			err = errors.Join(err, b.logs.Close())
		}
	}()
	if source.store == nil { // a restore fills the logs first
		if err := b.openLogs(); err != nil {
			return err
		}
	}
	b.losses, err = manager.OpenLosses(b.options.FS, b.options.DataDir, b.logger)
	if err != nil {
		return err
	}

	b.noteLastRun()
	stopPeers, err := b.openCluster(&identity, source)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, stopPeers()) }()
	if err := b.openMeta(ctx, &identity, source); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, b.meta.Close()) }()

	// Background tasks use this context, which ends after the requests have finished.
	background, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	work, err := b.startServices(background)
	if err != nil {
		return err
	}
	if err := b.joinCluster(ctx, &identity, letClientsWait); err != nil {
		stop()
		return errors.Join(err, work.Wait())
	}
	b.logger.Info("node is ready", "node", b.nodeID, "cluster", identity.clusterID, "partitions", len(b.host.All()), "start", b.now().Sub(b.started))
	b.health.logs, b.health.excluded = b.logs, b.cluster.Excluded
	work.Go(b.health.settle(background, b.nodeID, b.meta.Image))
	b.health.serving.Store(true)
	b.local = b.listenLocally()
	if ready != nil {
		ready(b)
	}
	err = b.serve(ctx)
	b.health.serving.Store(false)
	b.endRequests()
	stop()
	return errors.Join(err, work.Wait())
}

// openLogs does nothing if they are open.
func (b *Broker) openLogs() (err error) {
	if b.logs == nil {
		b.logs, err = log.OpenDir(b.dirOptions())
	}
	return wrap("open logs", err)
}

// makeDurable creates the data directory, its log directory and any missing parents, and syncs their names. Otherwise a
// power loss right after the first start could remove the directory, and the node would lose its identity.
func makeDurable(fsys vfs.FS, dataDir, logDir string) error {
	above := filepath.Dir(filepath.Clean(dataDir))
	changed := []string{dataDir, above}
	for ; vfs.Missing(fsys, above); above = filepath.Dir(above) {
		changed = append(changed, filepath.Dir(above))
	}
	if err := fsys.MkdirAll(logDir); err != nil {
		return err
	}
	for _, d := range changed {
		if err := fsys.SyncDir(d); err != nil {
			return err
		}
	}
	return nil
}

// wantedID returns the configured node id. Cluster nodes without one choose a random id, because two nodes with the
// default id would reject each other.
func (b *Broker) wantedID() int32 {
	alone := len(b.options.Join) == 0 && b.options.BootstrapExpect <= 1
	if b.options.NodeID != 0 || alone || hasIdentity(b.options.FS, b.options.DataDir) {
		return b.options.NodeID
	}
	return firstDrawnID + rand.Int32N(drawnIDs)
}

// Random node ids are above the range that operators usually assign.
const (
	firstDrawnID = 1_000
	drawnIDs     = 1_000_000
)

// openCluster opens the peer port and discovery. The returned function closes both.
func (b *Broker) openCluster(identity *identity, source restoreSource) (stop func() error, _ error) {
	hasState, err := raftstore.HasState(b.raftDir())
	if err != nil {
		return nil, err
	}
	if b.exposesPeerPort() {
		return nil, errors.New(b.exposedPeerPort())
	}
	if err := b.checkForgottenKey(); err != nil {
		return nil, err
	}
	if !hasState {
		if err := b.renewDirectoryID(identity); err != nil {
			return nil, err
		}
	}
	fixed := b.settings.Broker()
	b.cluster, err = cluster.Open(cluster.Options{
		NodeID: b.nodeID, DirectoryID: identity.directoryID, ClusterID: identity.clusterID, HasState: hasState,
		DataDir: b.options.DataDir, FS: b.options.FS,
		PeerListener: b.options.Peer, PeerListen: b.options.PeerListen, PeerAdvertise: b.options.PeerAdvertise, MaxGreeting: max(b.files.peers/2, leastConnections),
		GossipListen: b.gossipListen(), GossipAdvertise: b.options.GossipAdvertise, GossipKey: b.options.GossipKey,
		Dial: b.options.dial, GossipTransport: b.options.gossip,
		TLS: b.peerTLS.config, AllowPlaintext: b.peerTLS.plaintext.Load(),
		Join: b.options.Join, BootstrapExpect: max(b.options.BootstrapExpect, 1), RestorePoint: source.point,
		JoinOnly:        source.err != nil,
		BalanceInterval: fixed.LeaderRebalanceInterval, KeepLeaders: !fixed.LeaderRebalance, OperatorElects: b.operatorElects,
		ComparisonTimeout: fixed.UncleanRecoveryTimeout,
		Now:               b.now, Logger: b.logger, Registerer: b.options.Registry,
	})
	if err != nil {
		return nil, fmt.Errorf("open the peer port and discovery: %w", err)
	}
	b.answerNodes()
	registry, err := wire.NewRegistry(b.peerAPIs())
	if err != nil {
		return nil, errors.Join(err, b.cluster.Close())
	}
	b.peerServer = wire.NewServer(wire.Options{
		Registry: registry, Listener: "PEER", Logger: b.logger, Registerer: b.options.Registry, Strict: b.options.strictWire,
		HitBug: &b.health.hitBug,
	})
	served := make(chan error, 1)
	go func() { served <- b.peerServer.Serve(context.Background(), b.cluster.Peers().Kafka()) }()
	return func() error {
		bounded, cancel := context.WithTimeout(context.Background(), stopWait)
		defer cancel()
		err := b.peerServer.Shutdown(bounded) // a no-op after a complete start, which has already shut it down
		return errors.Join(err, b.cluster.Close(), <-served)
	}, nil
}

func (b *Broker) gossipListen() string {
	if b.options.Gossip == "" {
		return "127.0.0.1:0"
	}
	return b.options.Gossip
}

func (b *Broker) raftDir() string { return filepath.Join(b.options.DataDir, "raft") }

// openMeta determines the node's Raft group and opens its metadata log.
func (b *Broker) openMeta(ctx context.Context, identity *identity, source restoreSource) error {
	formed := time.AfterFunc(formLogInterval, func() {
		b.logger.Warn("still waiting to form or find a cluster", "expect", b.options.BootstrapExpect, "join", b.options.Join)
	})
	formation, err := b.form(ctx, source)
	formed.Stop()
	if errors.Is(err, cluster.ErrLogLost) {
		return fmt.Errorf("%s is missing or empty: %w", filepath.Join(b.raftDir(), "raft.db"), err)
	}
	if err != nil && err == source.err {
		return err
	}
	if err != nil {
		return fmt.Errorf("form or find a cluster: %w", err)
	}
	if formation.Restore.Point != "" {
		if err := b.restore(ctx, source, formation); err != nil {
			return err
		}
		b.restored = true
	}
	if err := b.openLogs(); err != nil {
		return err
	}
	b.founders = formation.Founders
	if len(b.founders) == 0 {
		if err := identity.join(formation.ClusterID, b.options.FS, b.options.DataDir); err != nil {
			return err
		}
	}
	meta, err := raftmeta.Open(raftmeta.Options{
		Dir: b.raftDir(), ServerID: cluster.ServerID(b.nodeID, identity.directoryID),
		Stream: b.cluster.Peers().Stream(), Forward: b.cluster.Forward, Bootstrap: formation.Founders,
		SnapshotThreshold: uint64(b.settings.Broker().SnapshotEntries), Fatal: b.stopFor, Logger: b.logger, Registerer: b.options.Registry,
		Budget: b.budget, Timeouts: b.options.elections,
	})
	if err != nil {
		return fmt.Errorf("open metadata log: %w", err)
	}
	b.meta = meta
	if len(b.founders) > 0 { // only now, because an id without a log means that the log was lost
		if err := identity.join(formation.ClusterID, b.options.FS, b.options.DataDir); err != nil {
			return errors.Join(err, meta.Close())
		}
	}
	b.cluster.Attach(meta)
	b.settings.Follow(meta.Image)
	b.warnOfFiles()
	return nil
}

// joinCluster takes the node from an open metadata log to serving. It catches up with the log, opens its replicas,
// registers, takes its roles and waits to be activated (replication.md 5.1 to 5.3). It calls loaded before other brokers
// can send clients here.
func (b *Broker) joinCluster(ctx context.Context, identity *identity, loaded func()) error {
	if err := b.cluster.Join(ctx); err != nil {
		return fmt.Errorf("join the Raft group: %w", err)
	}
	var staying sync.WaitGroup
	defer staying.Wait()
	starting, started := context.WithCancel(ctx)
	defer started()
	staying.Go(func() { b.cluster.StayJoined(starting) })
	if err := b.meta.Ready(ctx); err != nil {
		return fmt.Errorf("catch up with the metadata log: %w", err)
	}
	if err := b.nameCluster(ctx, identity); err != nil {
		return err
	}
	if err := b.checkRestored(identity); err != nil {
		return err
	}
	if err := b.beginBootstrap(ctx); err != nil {
		return err
	}
	b.settings.Reload()
	if err := b.checkOmitted(); err != nil {
		return err
	}
	b.host.Begin(b.searching)
	if err := b.checkUnrecorded(); err != nil {
		return err
	}
	if err := b.register(ctx, identity); err != nil {
		return err
	}
	b.meta.SetProposer(b.nodeID, b.brokerEpoch.Load())
	b.cluster.SetBroker(b.brokerEpoch.Load())
	if err := b.finishBootstrap(ctx); err != nil {
		return err
	}
	if err := b.noteCopy(ctx); err != nil {
		return err
	}
	if err := b.publishProtections(ctx); err != nil {
		return err
	}
	if err := b.reachMinLevel(ctx); err != nil {
		return err
	}
	b.readAdvertiseFile()
	if err := b.setEndpoints(ctx); err != nil {
		return err
	}
	b.host.Registered()
	b.cluster.AwaitSeat(ctx)
	loaded()
	b.cluster.SetLoaded()
	if err := b.awaitActive(ctx); err != nil {
		return fmt.Errorf("wait to be activated: %w", err)
	}
	b.owners.CatchUp()
	b.host.CatchUp()
	return nil
}

// awaitActive waits until the controller activates this broker after a healthy heartbeat. If the broker activated
// itself, the controller could fence it again because of an older heartbeat.
func (b *Broker) awaitActive(ctx context.Context) error {
	changes := b.meta.Subscribe()
	defer changes.Close()
	for {
		_, img, err := changes.Wait(ctx)
		if err != nil {
			return err
		}
		if self, ok := img.Broker(b.nodeID); ok && self.Epoch == b.brokerEpoch.Load() && self.State == raftmeta.Active {
			return nil
		}
	}
}

// propose commits a startup command, which must be idempotent. It retries until the result is definite.
func (b *Broker) propose(ctx context.Context, what string, cmd raftmeta.Command) error {
	_, err := b.proposeUntil(ctx, what, cmd)
	return err
}

func (b *Broker) proposeUntil(ctx context.Context, what string, cmd raftmeta.Command) (raftmeta.Result, error) {
	for {
		bounded, cancel := context.WithTimeout(ctx, defaultWait)
		result, err := b.meta.Propose(bounded, cmd)
		cancel()
		b.logger.Debug("proposed a metadata change", "what", what, "err", err)
		var rejected raftmeta.Rejection
		if err == nil || ctx.Err() != nil || errors.As(err, &rejected) || errors.Is(err, raftmeta.ErrClosed) {
			return result, wrap(what, err)
		}
		b.logger.Warn("the metadata log did not respond; retrying. If most nodes run, check the firewall and the MTU of this node's peer port",
			"what", what, "err", err)
		select {
		case <-ctx.Done():
			return result, wrap(what, ctx.Err())
		case <-time.After(retryRegister):
		}
	}
}

func wrap(what string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", what, err)
}

// retryRegister is the delay before a registration is retried while an earlier run is still registered.
const retryRegister = 200 * time.Millisecond

// register registers this run of the broker. It lists the replicas that may have lost acknowledged records, so that they
// stop being eligible leaders (replication.md 14.4).
func (b *Broker) register(ctx context.Context, identity *identity) error {
	incarnation, err := uuid.New(nil)
	if err != nil {
		return err
	}
	allSuspect, suspects, err := b.host.Suspects()
	if err != nil {
		return err
	}
	cmd := &raftmeta.RegisterBroker{
		ID: b.nodeID, Incarnation: incarnation, StorageIDs: []uuid.ID{identity.directoryID, b.logs.ID()}, Suspect: allSuspect, SuspectPartitions: suspects,
		KafkaHost: b.ports[0].host, KafkaPort: b.ports[0].port, Rack: b.options.Rack, PeerAddress: b.cluster.Peers().Address(),
		Levels: b.options.levels,
	}
	var last uuid.ID
	if previous, ok := b.meta.Image().Broker(b.nodeID); ok {
		last = previous.Incarnation
	} else if !b.logs.Unused() {
		b.logger.Warn("this node was removed from the cluster, and now joins it again as a new broker without replicas. "+
			"If that is a mistake, stop it, disable its service, and run `chronik cluster remove` again", "node", b.nodeID)
	}
	if err := b.logs.BeginRun(incarnation, last); err != nil {
		return err
	}
	for {
		cmd.Previous = 0
		if previous, ok := b.meta.Image().Broker(b.nodeID); ok {
			cmd.Previous = previous.Epoch
		}
		var registration raftmeta.Command = cmd
		// The level is raised only after the registration, so a node that cannot apply RegisterAfterCrash may still run.
		if !b.logs.PreviousStop().Clean && b.meta.Image().FeatureLevel() >= raftmeta.ComparisonLevel {
			registration = &raftmeta.RegisterAfterCrash{RegisterBroker: *cmd}
		}
		registered, err := b.proposeUntil(ctx, "register broker", registration)
		if errors.Is(err, raftmeta.ErrUnsupportedLevel) {
			return fmt.Errorf("%w: the cluster is at %d, this release knows %d to %d: install another",
				err, b.meta.Image().FeatureLevel(), cmd.Levels.Min, cmd.Levels.Max)
		}
		if !errors.Is(err, raftmeta.ErrDuplicateBroker) && !errors.Is(err, raftmeta.ErrStaleBrokerEpoch) {
			if err == nil {
				b.checkClock()
				err = b.logs.Registered() // before a replica gets its role
			}
			b.brokerEpoch.Store(registered.BrokerEpoch)
			return err
		}
		select {
		case <-ctx.Done():
			return wrap("register broker", ctx.Err())
		case <-time.After(retryRegister): // the controller has yet to find the earlier run dead
		}
	}
}
