// Package kafka serves the requests of Kafka clients and the fetches of other brokers. Each API has one numbered
// file, so the directory listing shows the coverage. Handlers are thin: they decode, look up, call and encode, and
// leave decisions to other packages.
//
// To add an API, write its numbered file and its lines in List and in footprints.
//
// A handler blocks its connection until it returns. One that waits for an event, such as a fetch or a join, registers a
// waiter and returns. One that waits for the disk declares that in List. Each API is authorized in one place, which
// List names: before the handler, or in the handler for each resource of the request.
//
// errors.go maps all errors to Kafka's codes.
package kafka

import (
	"context"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"

	"github.com/chronik-stream/chronik/cluster"
	"github.com/chronik-stream/chronik/cluster/fanout"
	"github.com/chronik-stream/chronik/cluster/liveconfig"
	"github.com/chronik-stream/chronik/groups"
	"github.com/chronik-stream/chronik/groups/share"
	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/internal/base/loglevel"
	"github.com/chronik-stream/chronik/internal/base/rate"
	"github.com/chronik-stream/chronik/internal/base/tasks"
	"github.com/chronik-stream/chronik/internal/security/audit"
	"github.com/chronik-stream/chronik/internal/security/authn"
	"github.com/chronik-stream/chronik/internal/security/authz"
	"github.com/chronik-stream/chronik/internal/security/quota"
	"github.com/chronik-stream/chronik/internal/service/admin"
	"github.com/chronik-stream/chronik/internal/service/leaderstats"
	"github.com/chronik-stream/chronik/internal/service/schemaregistry"
	"github.com/chronik-stream/chronik/partition/lag"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/partition/manager"
	"github.com/chronik-stream/chronik/partition/tier"
	"github.com/chronik-stream/chronik/partition/txn"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire"
)

// Options holds the dependencies of the handlers.
type Options struct {
	NodeID   int32
	Epoch    func() int64 // the current broker epoch
	Rack     string
	Levels   raftmeta.Levels // the feature levels that this release supports
	Settings *liveconfig.Settings
	Rights   *authz.Judge
	Authn    *authn.Authenticator
	Quotas   *quota.Keeper
	Tenants  Tenants
	// HTTPAddress is where the HTTP port listens, or empty. DescribeCluster passes it to clients.
	HTTPAddress string

	Meta    *raftmeta.Node
	Cluster *cluster.Node
	Host    *manager.Host
	LogDir  string // the path of Logs
	Logs    *log.Dir
	Tier    *tier.Node
	Groups  *groups.Coordinator
	Owners  *groups.Ownership // knows whether Groups coordinates a group
	Txns    *txn.Coordinator

	// Budget is the node's budget, used for responses, decompression and fetch sessions. Nil sets no limit.
	Budget *budget.Node
	// Schemas validates the records of topics that ask for it. Nil validates nothing.
	Schemas *schemaregistry.Registry

	Deadlines *deadline.Queue // of requests that wait, other than fetches
	Tasks     *tasks.Group

	Now        func() time.Time
	ClockAhead func() time.Duration // of Now over the cluster's time, by which expired tokens are removed later; may be nil
	Logger     *slog.Logger
	LogLevels  *loglevel.Levels
	Audit      *audit.Log
	Registerer prometheus.Registerer
}

// Tenants enforces the limits of tenants other than the default one.
type Tenants interface {
	// Enter counts a connection until leave is called. Its errors, like those of MayStore, are shown to users.
	Enter(tenant string) (leave func(), err error)
	// MayStore returns an error if the tenant's records must be rejected.
	MayStore(tenant string) error
}

// API serves Kafka requests. Its handlers are in the numbered files.
type API struct {
	nodeID   int32
	epoch    func() int64
	rack     string
	levels   raftmeta.Levels
	served   []wire.Range // what ApiVersions lists
	settings *liveconfig.Settings
	rights   *authz.Judge
	authn    *authn.Authenticator
	quotas   *quota.Keeper
	tenants  Tenants
	admin    *admin.Service
	http     string // Options.HTTPAddress

	meta    *raftmeta.Node
	cluster *cluster.Node
	host    *manager.Host
	logDir  string
	logs    *log.Dir
	tier    *tier.Node
	groups  *groups.Coordinator
	owners  *groups.Ownership
	txns    *txn.Coordinator

	askBounds func(ctx context.Context, tenant string, topics []string) lag.Bounds

	memory         *budget.Pool // nil for no limit
	schemas        *schemaregistry.Registry
	sessions       *fetchSessions
	peerSessions   *fetchSessions
	shares         *share.Node
	sending        rate.Bucket // limits the bytes sent from here to throttled replicas
	producerIDs    *producerIDs
	idleProducers  idleProducers
	livenessProbes *livenessProbes // of the other brokers
	polls          *deadline.Queue // of parked fetches
	deadlines      *deadline.Queue
	tasks          *tasks.Group

	now       func() time.Time
	ahead     func() time.Duration
	logger    *slog.Logger
	logLevels *loglevel.Levels
	audit     *audit.Log
	commits   *recentCommits
	metrics   *metrics
}

const (
	// defaultWait bounds a request that waits for a commit and carries no timeout of its own.
	defaultWait = 30 * time.Second
	// maxPeerSessions is how many brokers can fetch from here in sessions of their own.
	maxPeerSessions = 1000
)

// New returns the API of a node whose metadata log is open. It sends no requests to other brokers after life ends.
func New(life context.Context, o Options) *API {
	a := &API{
		nodeID: o.NodeID, epoch: o.Epoch, rack: o.Rack, levels: o.Levels, served: advertised(), settings: o.Settings, rights: o.Rights, quotas: o.Quotas, tenants: o.Tenants,
		meta: o.Meta, cluster: o.Cluster, host: o.Host, logDir: o.LogDir, logs: o.Logs, groups: o.Groups, owners: o.Owners, txns: o.Txns,
		polls: deadline.New(), deadlines: o.Deadlines, tasks: o.Tasks, now: o.Now, ahead: o.ClockAhead, logger: o.Logger, logLevels: o.LogLevels, audit: o.Audit,
		tier: o.Tier, http: o.HTTPAddress, authn: o.Authn, commits: new(recentCommits),
	}
	a.admin = admin.New(admin.Options{
		NodeID: o.NodeID, Meta: o.Meta, Settings: o.Settings,
		Reconcile:    o.Host.CatchUp,
		LimitReached: o.Quotas.Rejected, CheckStore: o.Tier.CheckStore, IgnoreCase: o.Logs.IgnoresCase(), Logger: o.Logger,
	})
	a.sessions = newFetchSessions(a.now, func() int { return a.settings.Broker().FetchSessionSlots }, a.idleRefresh)
	a.peerSessions = newFetchSessions(a.now, func() int { return maxPeerSessions }, a.idleRefresh)
	a.schemas = o.Schemas
	if o.Budget != nil {
		a.memory = o.Budget.Memory
		a.sessions.memory = o.Budget.NewPool("fetch_session_bytes", o.Budget.Process.ScalableBytes()/32)
	}
	a.askBounds = leaderstats.Node{
		Peers: fanout.New(o.NodeID, o.Meta.Image, o.Cluster.Call, cluster.MethodConsole),
		Host:  o.Host, Isolated: o.Cluster.Isolated, Memory: a.memory, Logger: o.Logger,
	}.Bounds
	a.shares = a.newShares(life, o)
	a.producerIDs = newProducerIDs(a.reserveProducerIDs)
	a.livenessProbes = &livenessProbes{
		nodeID: o.NodeID, meta: o.Meta, link: o.Cluster.Peers().Link, tasks: o.Tasks, life: life,
		contact: o.Host.Contact, unreachable: o.Cluster.Unreachable, of: map[int32]*livenessProbe{},
	}
	a.metrics = newMetrics(o.Registerer, a)
	return a
}

// Run serves the deadlines of fetches, follows the share-partitions, and removes expired tokens, until ctx ends.
func (a *API) Run(ctx context.Context) error {
	var work errgroup.Group
	work.Go(func() error { return a.polls.Run(ctx) })
	work.Go(func() error { return a.removeExpired(ctx) })
	work.Go(func() error { return a.shares.Run(ctx) })
	return work.Wait()
}

// EndPolls completes all fetches that are waiting for data. Later fetches still wait.
func (a *API) EndPolls() { a.polls.Expire() }

// Close ends the connections to other brokers, after life and all tasks have ended.
func (a *API) Close() { a.livenessProbes.close() }

// bounded returns the context for a request that waits. It ends with the connection, after timeoutMillis if that is
// positive, and after defaultWait at the latest.
func (a *API) bounded(r *wire.Request, timeoutMillis int32) (context.Context, context.CancelFunc) {
	wait := defaultWait
	if timeoutMillis > 0 {
		wait = min(wait, time.Duration(timeoutMillis)*time.Millisecond)
	}
	return context.WithTimeout(r.Context(), wait)
}
