// Package status is the read-only Source of package rest, for one tenant at a time. It also exports the metrics of the
// cluster's partitions and of consumer lag.
package status

import (
	"context"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/chronik-stream/chronik/cluster"
	"github.com/chronik-stream/chronik/cluster/fanout"
	"github.com/chronik-stream/chronik/groups"
	"github.com/chronik-stream/chronik/internal/base/finding"
	"github.com/chronik-stream/chronik/internal/service/apitypes"
	"github.com/chronik-stream/chronik/partition/lag"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/partition/manager"
	"github.com/chronik-stream/chronik/partition/txn"
	"github.com/chronik-stream/chronik/raftmeta"
)

// Options are the dependencies of a Node.
type Options struct {
	NodeID      int32
	Meta        *raftmeta.Node
	Cluster     *cluster.Node
	Host        *manager.Host
	Groups      *groups.Coordinator
	Txns        *txn.Coordinator
	Now         func() time.Time
	Index       func(manager.Key) *apitypes.Index // how far a partition's index is on this node; nil if there is none
	MaxGroups   func() int                        // metrics.max.groups
	StoreHealth func() finding.Stores             // of the whole cluster; may be nil
	Registerer  prometheus.Registerer
	Logger      *slog.Logger

	StartupWarnings func() []string // of the whole cluster; may be nil

	Logs *log.Dir // Run needs it
	// Inspect lets each service add what it finds wrong with itself. It must not wait for another node.
	Inspect []func(finding.Report)
}

// Node reports the status of a node as one tenant sees it. It implements rest.Source.
type Node struct {
	tenant  string
	nodeID  int32
	meta    *raftmeta.Node
	cluster *cluster.Node
	host    *manager.Host
	groups  *groups.Coordinator
	txns    *txn.Coordinator
	now     func() time.Time
	index   func(manager.Key) *apitypes.Index
	store   func() finding.Stores
	startup func() []string

	logger    *slog.Logger
	inspector *inspector
	skips     *skips

	askBounds func(ctx context.Context, tenant string, topics []string) lag.Bounds // nil until SetBounds
}

// New makes the Node of o, and registers its metrics.
func New(o Options) *Node {
	s := &Node{nodeID: o.NodeID, meta: o.Meta, cluster: o.Cluster, host: o.Host, groups: o.Groups, txns: o.Txns, now: o.Now, index: o.Index, store: o.StoreHealth}
	s.startup = o.StartupWarnings
	s.inspector = &inspector{logs: o.Logs, services: append([]func(finding.Report){s.inspectGroups}, o.Inspect...)}
	s.logger = o.Logger
	s.skips = &skips{unstored: map[string]string{}, total: promauto.With(o.Registerer).NewCounter(prometheus.CounterOpts{
		Name: "chronik_group_skipped_records_total", Help: "Deleted records that commits have passed unread, in the partitions that this node leads.",
	})}
	o.Registerer.MustRegister(partitionMetrics{o.NodeID, o.Meta}, lagMetrics{s, o.MaxGroups})
	return s
}

// SetBounds says how to ask the leaders of topics for their offsets. Without it, a group's lag comes from this node's
// replicas. It must be called before the first request.
func (s *Node) SetBounds(ask func(ctx context.Context, tenant string, topics []string) lag.Bounds) {
	s.askBounds = ask
}

func (s *Node) peers(method cluster.Method) fanout.Peers {
	return fanout.New(s.nodeID, s.meta.Image, s.cluster.Call, method)
}

// In returns the view of the node for a tenant.
func (s *Node) In(tenant string) *Node {
	of := *s
	of.tenant = tenant
	return &of
}
