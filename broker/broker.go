package broker

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"

	"github.com/chronik-stream/chronik/broker/internal/bundle"
	"github.com/chronik-stream/chronik/cluster"
	"github.com/chronik-stream/chronik/cluster/fanout"
	"github.com/chronik-stream/chronik/cluster/liveconfig"
	"github.com/chronik-stream/chronik/cluster/placement"
	"github.com/chronik-stream/chronik/cluster/storeowner"
	"github.com/chronik-stream/chronik/groups"
	"github.com/chronik-stream/chronik/internal/api/apikey"
	"github.com/chronik-stream/chronik/internal/api/console"
	"github.com/chronik-stream/chronik/internal/api/httpserver"
	"github.com/chronik-stream/chronik/internal/api/kafka"
	"github.com/chronik-stream/chronik/internal/api/rest"
	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/internal/base/finding"
	"github.com/chronik-stream/chronik/internal/base/loglevel"
	"github.com/chronik-stream/chronik/internal/base/lograte"
	"github.com/chronik-stream/chronik/internal/base/objstore"
	"github.com/chronik-stream/chronik/internal/base/platform"
	"github.com/chronik-stream/chronik/internal/base/principal"
	"github.com/chronik-stream/chronik/internal/base/tasks"
	"github.com/chronik-stream/chronik/internal/base/tlsport"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/internal/base/vfs"
	"github.com/chronik-stream/chronik/internal/security/audit"
	"github.com/chronik-stream/chronik/internal/security/authn"
	"github.com/chronik-stream/chronik/internal/security/authz"
	"github.com/chronik-stream/chronik/internal/security/quota"
	"github.com/chronik-stream/chronik/internal/service/backup"
	"github.com/chronik-stream/chronik/internal/service/leaderstats"
	"github.com/chronik-stream/chronik/internal/service/mirror"
	"github.com/chronik-stream/chronik/internal/service/notify"
	"github.com/chronik-stream/chronik/internal/service/schemaregistry"
	"github.com/chronik-stream/chronik/internal/service/search"
	"github.com/chronik-stream/chronik/internal/service/status"
	"github.com/chronik-stream/chronik/internal/service/tenants"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/partition/manager"
	"github.com/chronik-stream/chronik/partition/tier"
	"github.com/chronik-stream/chronik/partition/txn"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire"
)

// Options configures a node. Run validates them.
type Options struct {
	// DataDir holds everything durable. One process at a time may use it.
	DataDir string
	// NodeID is the Kafka broker id, at least 1. 0 takes the id that DataDir remembers, or 1 in a new one.
	NodeID int32
	// Kafka and HTTP are the listeners for clients, Peer that for other nodes; the node closes them. HTTP
	// may be nil.
	Kafka, Peer, HTTP net.Listener
	// SchemaRegistry serves only the schema registry's API, which HTTP has under /registry. It may be nil.
	SchemaRegistry net.Listener
	// AdvertiseHost and AdvertisePort are where clients are told to connect. Empty and 0 mean the
	// address of Kafka.
	AdvertiseHost string
	AdvertisePort int
	// Listeners are more ports for Kafka clients, which open once the cluster is at feature level 2.
	Listeners []Listener
	// AdvertiseFile has lines NAME=HOST:PORT that override where clients of Listeners are told to connect. It is read
	// every second and may be missing. With it, a listener on a wildcard address stays closed until it has an address.
	AdvertiseFile string
	// PeerAdvertise is where other nodes connect, host:port. Empty means the address of Peer.
	PeerAdvertise string
	// PeerListen is the address with which Peer was opened. If its port is 0, the node ignores other clusters that look for a
	// member there. Empty means that the port is 0 if that of Gossip is.
	PeerListen string
	// Gossip is the address that discovery listens on, TCP and UDP; port 0 picks a free one. Empty means
	// 127.0.0.1:0. GossipAdvertise is where other nodes find it, by default there.
	Gossip, GossipAdvertise string
	// GossipKey encrypts discovery, and authenticates peer connections without TLS: 16, 24 or 32 bytes, or none.
	GossipKey []byte
	// RemoveGossipKey lets a node that had a GossipKey start without one.
	RemoveGossipKey bool
	// PeerTLS secures the peer port in both directions; nil is plain TCP.
	PeerTLS *tls.Config
	// PeerSecurity does the same with files, which are reloaded when they change. It cannot be combined with PeerTLS.
	PeerSecurity PeerSecurity
	// Security configures TLS and authentication on the Kafka and HTTP ports.
	Security Security
	// Reload triggers a reload of the certificate files with each value. They are also checked every ten seconds. It may
	// be nil, and must not be closed.
	Reload <-chan struct{}
	// Join lists the gossip addresses of existing members. One reachable address is enough.
	Join []string
	// BootstrapExpect is how many new nodes must discover each other before they form a cluster. Default 1.
	BootstrapExpect int
	// AuditLog is the path of a file that gets one JSON line for each authentication by password or token, each
	// metadata change that a client requests, and each operation that ACLs deny. "stderr" means standard error. Empty
	// disables the audit log.
	AuditLog string
	// TurnWait is how long the node keeps serving after Run's context ends, while stopping would take partitions or the
	// quorum offline. With 0 it stops without checking.
	TurnWait time.Duration
	// Hurry ends that wait when it is closed. It may be nil.
	Hurry <-chan struct{}
	// Console is "on", "read" (it changes nothing), "off", or "auto", the default: on, but read-only for anonymous
	// users if other machines can reach HTTP.
	Console string
	// ConsoleHosts are names under which browsers may open the console without TLS, besides localhost, IP addresses and
	// the advertised hosts.
	ConsoleHosts []string
	// ObjectStore is where backups and tiered storage go: s3://BUCKET/PREFIX?endpoint=URL or a directory,
	// the same on all nodes. Default "objects" in DataDir.
	ObjectStore string
	// BackupStore, unless it is empty, is where backups go instead, with a copy of the tiered records.
	BackupStore string
	// MirrorSources is a directory with a file NAME.yaml for each cluster that topics may be mirrored from.
	MirrorSources string
	// NotifyTargets is a directory with a file NAME.yaml for each webhook that alerts may be sent to.
	NotifyTargets string
	// Restore applies while the node belongs to no cluster.
	Restore Restore
	// Rack is this node's failure domain.
	Rack string
	// Config holds Kafka broker configs by their Kafka names (--set).
	Config map[string]string
	// Kept names the settings that the operator omitted and the caller has kept from an earlier start. Status warns of them.
	Kept []string
	// Unset names the entries of Config that hold their default only so that the node does not take the value of other nodes.
	Unset []string
	// Copied means that DataDir is a copy of the directory that the last start used. The cluster then does not write to a store
	// that Kept names, until an operator adopts it.
	Copied bool

	// Version is the program's version, which clients can request.
	Version string
	// FS holds the logs. Default the operating system.
	FS vfs.FS
	// Now is the clock. Default time.Now.
	Now func() time.Time
	// Logger defaults to none. It also receives lines below its own level while an operator has lowered a logger's
	// level.
	Logger *slog.Logger
	// Registry gets the node's metrics, and is what /metrics serves. Default a new one.
	Registry *prometheus.Registry

	// The remaining fields are for tests.
	strictWire bool                                                                 // see wire.Options.Strict
	dial       func(ctx context.Context, network, address string) (net.Conn, error) // see cluster.Options
	gossip     cluster.GossipTransport                                              // see cluster.Options
	bootID     string                                                               // default the kernel's
	levels     raftmeta.Levels                                                      // default those of this release
	elections  raftmeta.Timeouts                                                    // default those of raftmeta
	exit       func(error)                                                          // default ends the process; see stopFor
	process    budget.Process                                                       // default the limits of this process
}

const (
	// defaultWait bounds the wait for the result of a metadata proposal.
	defaultWait = 30 * time.Second
	// stopWait bounds each step of a shutdown.
	stopWait = 10 * time.Second
)

// Broker is one node: its components and what they share. Run starts it, serves, and stops it.
type Broker struct {
	options    Options
	logger     *slog.Logger
	logLevels  *loglevel.Levels
	now        func() time.Time
	started    time.Time
	nodeID     int32
	logDirPath string
	budget     *budget.Node
	files      fileShares
	settings   *liveconfig.Settings

	mirrorConnections *budget.Pool // nil without Options.MirrorSources

	store, secondStore     objstore.Store    // see Options.openStores
	tierStore, backupStore *storeowner.Guard // see guardStores

	disk   *vfs.Watched       // Options.FS
	pinned *vfs.Pinned        // below disk, if that is the operating system's; otherwise nil
	abort  context.CancelFunc // ends run

	logs    *log.Dir
	losses  *manager.Losses
	cluster *cluster.Node
	meta    *raftmeta.Node

	// The services that handle requests; see initServices.
	rights    *authz.Judge
	authn     *authn.Authenticator
	quotas    *quota.Keeper
	host      *manager.Host
	groups    *groups.Coordinator
	txns      *txn.Coordinator
	owners    *groups.Ownership
	searching *search.Node
	searchAPI http.Handler
	api       *kafka.API
	schemas   *schemaregistry.Registry
	console   *console.Console
	status    *status.Node
	tenants   *tenants.Keeper
	backups   *backup.Node
	mirrors   *mirror.Node
	notifier  *notify.Service
	tier      *tier.Node
	open      chan struct{} // closed once the services exist; other nodes can send requests earlier

	audit        *audit.Log    // nil if there is none
	ports        []*clientPort // for Kafka clients, the main one first
	http2        *httpserver.HTTP2Log
	httpTLS      *tlsport.Port   // nil if HTTP clients use plaintext
	certificates []*tlsport.Port // of all ports
	advertise    advertiseFile
	peerTLS      peerTLS
	noSubjectLog lograte.Gate     // for client certificates without a subject
	principals   principal.Rules  // for the certificates of clients
	web          *httpserver.Port // serves the HTTP port and the local socket
	local        net.Listener     // the socket in the data directory; nil if it cannot be created
	server       *wire.Server
	peerServer   *wire.Server
	deadlines    *deadline.Queue // for all delayed requests except fetches
	tasks        tasks.Group     // the short-lived goroutines of requests
	ingesting    tasks.Group     // the ingest requests that a shutdown finishes first
	health       health
	lastLines    bundle.Log // the most recent log lines, for debug bundles
	bundling     sync.Mutex // held while a debug bundle is gathered

	clock       expiryClock
	clockAhead  atomic.Int64      // see checkClock
	brokerEpoch atomic.Int64      // from this run's registration; 0 until then
	founders    []raftmeta.Server // the initial voters, if this node forms the cluster in this run
	restored    bool              // from a backup, in this run
	lastRun     time.Time         // when the previous run last wrote metadata; zero if there was none
	mayLackAuth bool              // see checkUnrecorded
	endWaiting  func()            // set by startServices
}

// Run starts a node, calls ready with it, serves until ctx ends, and shuts down gracefully. It returns nil after a clean
// shutdown, which lets the next start skip log recovery.
func Run(ctx context.Context, o Options, ready func(*Broker)) error {
	b, err := newBroker(o)
	if err != nil {
		return err
	}
	return b.withRemedy(b.run(ctx, ready))
}

func newBroker(o Options) (*Broker, error) {
	if o.Kafka == nil || o.Peer == nil || o.DataDir == "" {
		return nil, errors.New("a node needs a data directory, a Kafka listener and a peer listener")
	}
	if o.FS == nil {
		o.FS = vfs.OS{}
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.bootID == "" {
		o.bootID = platform.BootID() // without one, every unclean shutdown is treated as a power loss
	}
	if o.levels == (raftmeta.Levels{}) {
		o.levels = raftmeta.SupportedLevels
	}
	if o.Registry == nil {
		o.Registry = prometheus.NewRegistry()
	}
	if err := config.Broker.ValidateStatic(o.Config); err != nil {
		return nil, fmt.Errorf("broker config: %w", err)
	}
	if err := errors.Join(o.Security.Check(), o.PeerSecurity.Check(), o.checkListeners(), console.CheckMode(o.Console)); err != nil {
		return nil, err
	}
	store, secondStore, err := o.openStores()
	if err != nil {
		return nil, err
	}
	b := &Broker{
		options: o, store: store, secondStore: secondStore, ports: o.ports(), now: o.Now, started: o.Now(),
		logDirPath: filepath.Join(o.DataDir, "log"),
		open:       make(chan struct{}),
		logLevels:  loglevel.New(o.Logger.Handler(), o.Now),
		deadlines:  deadline.New(),
	}
	b.logger = slog.New(slog.NewMultiHandler(b.logLevels.Handler(), slog.NewTextHandler(&b.lastLines, nil)))
	b.budget = budget.New(budget.Options{Process: o.process, Now: o.Now, Logger: b.logger, Registerer: o.Registry})
	b.files = shareFiles(b.budget.Process)
	if o.MirrorSources != "" {
		share := max(b.files.connections/4, leastConnections)
		b.files.connections = max(b.files.connections-share, leastConnections)
		b.mirrorConnections = b.budget.NewPool("mirror_connections", int64(share))
	}
	b.http2 = &httpserver.HTTP2Log{Logger: b.logger}
	b.web = httpserver.New(rest.Options{
		Health: &b.health, Metrics: withTotals(o.Registry), Memory: b.budget.Memory, Bundle: b.bundleOfAll,
		Rebalance: func() any { return placement.PlanFor(b.meta.Image()) },
	})
	return b, nil
}

// initServices creates the services that handle requests, lower layers first. Delayed requests end with the context
// requests, and replication ends with background.
func (b *Broker) initServices(background, requests context.Context) (err error) {
	b.host = manager.New(background, manager.Options{
		NodeID: b.nodeID, Epoch: b.brokerEpoch.Load, Meta: b.meta, Settings: b.settings, LogDir: b.logDirPath, Logs: b.logs, Losses: b.losses,
		Link: b.cluster.Peers().Link, Call: b.cluster.Call, OutOfTouch: b.cluster.OutOfTouch, BrokenLinks: b.cluster.BrokenLinks,
		Deadlines: b.deadlines, Tasks: &b.tasks,
		SharesStore: func(other *raftmeta.Broker) bool { return b.tier.SharesStore(other) },
		Now:         b.now, Logger: b.logger, Registerer: b.options.Registry,
	})
	b.guardStores()
	b.tier, err = b.newTier()
	if err != nil {
		return err
	}
	b.groups, err = groups.New(groups.Options{
		Store: groups.MetadataStore{Meta: b.meta}, TopicName: b.topicName, Config: b.groupConfig, Leased: b.cluster.Leased,
		Admit: b.meta.CheckMember, Memory: b.budget.NewPool("classic_member_bytes", b.budget.Process.ScalableBytes()/8),
		Now: b.now, ClockAhead: b.clockExcess, Logger: b.logger, Registerer: b.options.Registry,
	})
	if err != nil {
		return err
	}
	b.owners = groups.NewOwnership(b.groups, b.meta, b.nodeID, b.brokerEpoch.Load)
	b.txns = txn.New(requests, txn.Options{
		NodeID: b.nodeID, Meta: b.meta, Host: b.host, Call: b.cluster.Call, Tasks: &b.tasks,
		Config: func() config.TransactionConfig { return b.settings.Broker().Transactions },
		Now:    b.now, ClockAhead: b.clockExcess, Logger: b.logger, Registerer: b.options.Registry,
	})
	b.rights = authz.New(authz.Options{
		Image: b.meta.Image, Settings: b.settings, LoginRequired: b.requiresLogin(),
		Now: b.now, Logger: b.logger, Audit: b.audit, Registerer: b.options.Registry,
	})
	b.authn = authn.New(authn.Options{
		Image: b.meta.Image, Rights: b.rights, Tokens: b.settings.Broker().Tokens,
		Now: b.now, Logger: b.logger, Audit: b.audit, Registerer: b.options.Registry,
	})
	gate := &httpserver.Gate{
		Authn: b.authn, Rights: b.rights, Settings: b.settings,
		LoginRequired: b.requiresLogin(), AnonymousSearch: b.options.Security.AnonymousSearch,
	}
	apiKeys := apikey.New(apikey.Options{
		Login: func(r *http.Request) (apikey.Login, error) {
			login, err := gate.User(r)
			return apikey.Login(login), err
		},
		Meta: b.meta, Rights: b.rights, IsSuper: func(principal string) bool { return authz.SuperUsers(b.settings.Layers())[principal] },
		Now: b.now, Audit: b.audit,
	})
	b.quotas = quota.New(quota.Options{
		NodeID: b.nodeID, Image: b.meta.Image, Shared: func() bool { return b.settings.Broker().QuotasShared },
		AskOthers: func(ctx context.Context, take func(broker int32, answer []byte)) {
			b.cluster.AskOthers(ctx, cluster.MethodWants, take)
		}, Logger: b.logger, Registerer: b.options.Registry,
	})
	b.schemas, err = schemaregistry.New(requests, schemaregistry.Options{
		Meta: b.meta, Config: b.settings.Resolved().SchemaRegistry(), Budget: b.budget, Tasks: &b.tasks,
		Logger: b.logger, Registerer: b.options.Registry,
	})
	if err != nil {
		return err
	}
	b.notifier = b.newNotifier()
	indexDir := filepath.Join(b.options.DataDir, "index")
	b.searching, err = search.New(requests, search.Options{
		NodeID: b.nodeID, Dir: indexDir, MaxOpen: b.files.chunks,
		Budget: b.budget, Schemas: b.schemas.Of, Tier: b.tier, Notify: b.notifier,
		Warnings: func(ctx context.Context, tenant string, topics []string) []string {
			return b.mirrors.Warnings(ctx, tenant, topics)
		},
		CheckWindow: func(ctx context.Context, tenant string, topics []string, window time.Duration) error {
			return b.mirrors.CheckWindow(ctx, tenant, topics, window)
		},
		Epoch: b.brokerEpoch.Load, Meta: b.meta, Settings: b.settings, Host: b.host, Ready: b.health.Serving, Call: b.callSearch, Tasks: &b.tasks,
		Stale:    b.cluster.MayBeStale,
		Isolated: b.cluster.Isolated, Who: gate.Searcher, Rights: b.rights, Searching: b.quotas.Searching, Indexing: b.quotas.Indexing,
		Now: b.now, Logger: b.logger, Audit: b.audit, Registerer: b.options.Registry,
	})
	if err != nil {
		return fmt.Errorf("open the search indexes: %w", err)
	}
	b.tenants = tenants.New(tenants.Options{
		NodeID: b.nodeID, Meta: b.meta, Cluster: b.cluster, Host: b.host, Groups: b.groups, Now: b.now, Logger: b.logger, Registerer: b.options.Registry,
		IndexDir: indexDir, Index: b.searching.IndexOf, Budget: b.budget,
	})
	b.api = kafka.New(requests, kafka.Options{
		NodeID: b.nodeID, Epoch: b.brokerEpoch.Load, Rack: b.options.Rack, Levels: b.options.levels, Settings: b.settings, Rights: b.rights, Quotas: b.quotas,
		Tenants: b.shareConnections(b.tenants), HTTPAddress: b.httpAddress(), Authn: b.authn, Schemas: b.schemas,
		Meta: b.meta, Cluster: b.cluster, Host: b.host, LogDir: b.logDirPath, Logs: b.logs, Groups: b.groups, Owners: b.owners, Txns: b.txns,
		Budget: b.budget, Tier: b.tier,
		Deadlines: b.deadlines, Tasks: &b.tasks, Now: b.now, ClockAhead: b.clockExcess, Logger: b.logger, LogLevels: b.logLevels, Audit: b.audit, Registerer: b.options.Registry,
	})
	b.backups = b.newBackups()
	b.mirrors = mirror.New(requests, mirror.Options{
		NodeID: b.nodeID, Sources: b.options.MirrorSources, Meta: b.meta, Host: b.host, Settings: b.settings, Admin: b.newAdmin(),
		Groups: b.groups, Owners: b.owners, MayStore: b.mayMirror, Call: b.cluster.Call, Memory: b.budget.Memory,
		Connections: b.mirrorConnections, Now: b.now, Logger: b.logger, Registerer: b.options.Registry,
	})
	b.status = status.New(status.Options{
		NodeID: b.nodeID, Meta: b.meta, Cluster: b.cluster, Host: b.host, Groups: b.groups, Txns: b.txns, Index: b.searching.IndexOf,
		Logger: b.logger, Logs: b.logs, Inspect: []func(finding.Report){b.inspect, b.inspectClock, b.inspectRetention, b.searching.Inspect, b.api.Inspect, b.mirrors.Inspect, b.notifier.Inspect},
		StartupWarnings: b.startupWarnings, StoreHealth: b.backups.Health, MaxGroups: func() int { return b.settings.Broker().MetricsMaxGroups }, Now: b.now, Registerer: b.options.Registry,
	})
	b.status.SetBounds(leaderstats.Node{
		Peers: fanout.New(b.nodeID, b.meta.Image, b.cluster.Call, cluster.MethodConsole),
		Host:  b.host, Isolated: b.cluster.Isolated, Memory: b.budget.Memory, Logger: b.logger,
	}.Bounds)
	b.openHTTP(requests, gate, apiKeys)
	close(b.open)
	return nil
}

// mayMirror implements mirror.Options.MayStore.
func (b *Broker) mayMirror(tenant string) error {
	if full, _ := b.logs.Full(); full {
		return log.ErrDiskFull
	}
	if tenant != "" && b.tenants.MayStore(tenant) != nil {
		return errors.New("the tenant has reached its limit storage_bytes: raise it, delete a topic, or lower a retention, " +
			"for this topic at the source unless it was added with --keep")
	}
	return nil
}

// isOpen reports whether the services exist. Until then, other nodes can only send requests to form a cluster.
func (b *Broker) isOpen() bool {
	select {
	case <-b.open:
		return true
	default:
		return false
	}
}

// startServices starts the background tasks. The group ends when background does.
func (b *Broker) startServices(background context.Context) (*errgroup.Group, error) {
	// The server's shutdown waits for every outstanding response, so delayed requests, such as group joins and
	// long-polling fetches, are completed first.
	requests, stopRequests := context.WithCancel(background)
	if err := b.initServices(background, requests); err != nil {
		stopRequests()
		return nil, err
	}
	b.endWaiting = func() {
		stopRequests()
		b.api.EndPolls()
	}
	work := new(errgroup.Group)
	for _, run := range []func(context.Context) error{
		b.cluster.Run, b.logs.Run, b.deadlines.Run, b.host.Run, b.owners.Run, b.txns.Run, b.searching.Run, b.api.Run, b.tenants.Run, b.quotas.Run, b.watchDisk, b.runTLS, b.audit.Run,
		b.authn.Run, b.tier.Run, b.tierStore.Run, b.status.Run, b.runClock,
	} {
		work.Go(func() error { return run(background) })
	}
	if b.backupStore != b.tierStore {
		work.Go(func() error { return b.backupStore.Run(background) })
	}
	work.Go(func() error { return b.groups.Run(requests) })
	work.Go(func() error { return b.backups.Run(requests) })
	work.Go(func() error { return b.mirrors.Run(requests) })
	work.Go(func() error { return b.notifier.Run(requests) })
	work.Go(func() error { return b.console.Run(requests) })
	return work, nil
}

func (b *Broker) topicName(tenant string, id uuid.ID) (string, bool) {
	t, ok := b.meta.Image().TopicByID(id)
	if !ok || t.Tenant != tenant {
		return "", false
	}
	return t.Name, true
}

// orForever turns Kafka's -1 into ten years, which can be added to a time without overflow.
func orForever(d time.Duration) time.Duration {
	if d < 0 {
		return 10 * 365 * 24 * time.Hour
	}
	return d
}

// endRequests stops the background work of requests, so that the lower layers can close.
func (b *Broker) endRequests() {
	b.tasks.Stop(b.host.Close)
	b.api.Close()
}

// NodeID is the broker id.
func (b *Broker) NodeID() int32 { return b.nodeID }

// GossipAddress is where discovery listens.
func (b *Broker) GossipAddress() string { return b.cluster.GossipAddress() }

// APIs lists what a broker serves to Kafka clients.
func (b *Broker) APIs() []wire.API { return b.api.List() }

// Chronik's own names for features and configs in the Kafka protocol; see package kafka.
const (
	MetadataLog   = kafka.MetadataLog
	ControllerTag = kafka.ControllerTag
	FeatureLevel  = kafka.FeatureLevel
	VerifierTag   = kafka.VerifierTag
	SaltTag       = kafka.SaltTag
	KeepOldTag    = kafka.KeepOldTag
	EndLoginsTag  = kafka.EndLoginsTag
	LevelsForTag  = kafka.LevelsForTag
)
