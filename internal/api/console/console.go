// Package console serves the web console: the built files of the app in web, and the routes under /console/api that
// only this app uses. Invariants:
//
//   - The console has the permissions of its user and no others. It changes the cluster and reads records by sending
//     Kafka requests in the user's name, so the handlers of the Kafka port apply ACLs, quotas and tenant limits, and
//     write the audit log. What it reads from the metadata directly, it filters by the same ACLs.
//   - A page of another origin can neither read nor change anything, even if its name resolves to this node.
//   - A figure that depends on a broker that did not respond is null, never too small.
//   - Until the console is first used, it has no timer and holds no data.
package console

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/chronik-stream/chronik/cluster/fanout"
	"github.com/chronik-stream/chronik/cluster/liveconfig"
	"github.com/chronik-stream/chronik/internal/api/elastic"
	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/base/fresh"
	"github.com/chronik-stream/chronik/internal/base/tasks"
	"github.com/chronik-stream/chronik/internal/security/audit"
	"github.com/chronik-stream/chronik/internal/security/authn"
	"github.com/chronik-stream/chronik/internal/security/authz"
	"github.com/chronik-stream/chronik/internal/service/apitypes"
	"github.com/chronik-stream/chronik/internal/service/leaderstats"
	"github.com/chronik-stream/chronik/internal/service/mirror"
	"github.com/chronik-stream/chronik/partition/lag"
	"github.com/chronik-stream/chronik/partition/manager"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire/serde"
)

// Client is the part of kafka.Producer that a request uses. That type documents the methods.
type Client interface {
	ThrottleRequests(ctx context.Context) (retryAfter time.Duration)
	Throttle(ctx context.Context) (retryAfter time.Duration)
	Charge(bytes int, work time.Duration)
	Produce(ctx context.Context, t *raftmeta.Topic, partition int32, batches [][]byte) (bases []int64, errs []error)
}

// Options are the dependencies of a Console. All are required, except Mode, Hosts, Mirrors and Audit.
type Options struct {
	// Mode is "on", "read", "off", or "auto", the default: on, but read-only for anonymous users unless Loopback.
	Mode string
	// Loopback means that only this machine can reach the HTTP port.
	Loopback bool
	// Hosts are the names under which browsers may reach the node without TLS, besides localhost and IP addresses.
	Hosts []string
	// LoginRequired rejects anonymous users whatever the ACLs say, as a Kafka port of the node does.
	LoginRequired bool

	NodeID       int32
	Version      string
	KafkaAddress string // that this node advertises

	// Encrypted reports whether a request came over TLS.
	Encrypted func(*http.Request) bool
	// Login checks the Authorization header. An error is status 401, or 503 if it is Temporary.
	Login func(*http.Request) (authn.Login, error)
	// Account is like Login, for managing a user's API keys.
	Account func(*http.Request) (elastic.Account, error)
	Client  func(who authz.Caller, clientID string) Client
	// Port serves the HTTP port, for the routes that the console shares with other clients.
	Port http.Handler
	// Call invokes ServePeer on the node at a peer address.
	Call func(ctx context.Context, address string, body []byte) ([]byte, error)
	// Cluster returns what GET /v1/cluster does.
	Cluster func() apitypes.Cluster
	// Mirrors returns the status of mirror topics.
	Mirrors func(context.Context, []*raftmeta.Topic) []mirror.Topic

	Meta     *raftmeta.Node
	Host     *manager.Host
	Rights   *authz.Judge
	Settings *liveconfig.Settings
	Isolated func() bool // the metadata of this node, and so its ACLs, may be stale
	Budget   *budget.Node
	Tasks    *tasks.Group
	Schemas  func(tenant string) serde.Registry // decodes records

	Now    func() time.Time
	Logger *slog.Logger
	Audit  *audit.Log
}

// CheckMode returns an error unless mode is valid for Options.Mode.
func CheckMode(mode string) error {
	switch mode {
	case "", "auto", "on", "read", "off":
		return nil
	}
	return fmt.Errorf("--console %s: want auto, on, read or off", mode)
}

// Console is a node's part of the web console. A node with the mode "off" still responds to the consoles of others.
type Console struct {
	o       Options
	life    context.Context
	turns   *budget.Pool
	opening chan struct{} // has a token while an unusually large batch is decompressed
	pipes   *pipeListener
	history *history
	fresh   *fresh.Metadata
	leaders leaderstats.Node
	mux     func() *http.ServeMux // built on first use
}

// New returns the console of a node. Requests end with life.
func New(life context.Context, o Options) *Console {
	c := &Console{
		o: o, life: life, turns: budget.NewPool("console_requests", maxRequests), opening: make(chan struct{}, 1),
		pipes:   newPipeListener(),
		fresh:   fresh.New(life, o.Tasks, o.Meta.CatchUp),
		history: newHistory(min(maxHistoryBytes, o.Budget.Process.ScalableBytes()/64)),
		leaders: leaderstats.Node{
			Peers: fanout.Peers{NodeID: o.NodeID, Image: o.Meta.Image, Call: o.Call},
			Host:  o.Host, Isolated: o.Isolated, Memory: o.Budget.Memory, Logger: o.Logger,
		},
	}
	c.mux = sync.OnceValue(c.newMux)
	return c
}

// Bounds asks the leaders of some topics for their offsets, also if the console is turned off. The caller applies the
// ACLs.
func (c *Console) Bounds(ctx context.Context, tenant string, topics []string) lag.Bounds {
	return c.leaders.Bounds(ctx, tenant, topics)
}

const (
	root      = "/console/"
	apiPrefix = root + "api/"
	// clientID is that of the console's Kafka requests, for quotas and the audit log.
	clientID = "console"
)

// Serves reports whether a request is for the console. A topic may be called console, and keeps all of its routes in
// the search and ingest APIs.
func (c *Console) Serves(r *http.Request) bool {
	if c.o.Mode == "off" {
		return false
	}
	path, accept := r.URL.Path, r.Header.Get("Accept")
	if rest, ok := strings.CutPrefix(path, apiPrefix); ok {
		return rest != "" && !strings.HasPrefix(rest, "_")
	}
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		return false
	}
	switch path {
	case "/", "/console":
		// Browsers list this type when they navigate. text/html would not do: Java's HTTP client sends it by default.
		return strings.Contains(accept, "application/xhtml+xml")
	case root:
		return !strings.Contains(accept, "json")
	}
	return strings.HasPrefix(path, root) && !strings.HasPrefix(path, root+"_")
}

// ServeHTTP serves a request that Serves has accepted.
func (c *Console) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	restrictBrowser(w.Header())
	if err := c.checkHost(r); err != nil {
		sendError(w, err)
		return
	}
	switch path := r.URL.Path; {
	case strings.HasPrefix(path, apiPrefix):
		c.mux().ServeHTTP(w, r)
	case strings.HasPrefix(path, root):
		serveFile(w, r)
	default:
		http.Redirect(w, r, root, http.StatusFound)
	}
}
