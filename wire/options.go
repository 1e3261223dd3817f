package wire

import (
	"context"
	"log/slog"
	"math"
	"net"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/chronik-stream/chronik/internal/base/budget"
)

// Options configures a Server. A zero field means its default, except Registry, which is required.
type Options struct {
	// Registry holds the served APIs.
	Registry *Registry
	// Listener names the Kafka listener, for Session.Listener and the metrics. Default "PLAINTEXT".
	Listener string

	// MaxConnections and MaxConnectionsPerIP limit the connections in total and per address. They are called for each
	// new connection, so the limits may change; existing connections stay open. By default there is no limit.
	MaxConnections, MaxConnectionsPerIP func() int

	// Connections gives each address a share of the descriptors for connections. Default no limit.
	Connections *budget.Pool
	// Admit, if set, returns the limit that forbids another connection from an address now, or "" if there is none.
	Admit func(remote net.Addr) (refused string)

	// Secure, if set, is called first for each new connection, on the connection's goroutine. It returns the connection
	// to use, such as a TLS one, and the peer's identity. It must return soon after ctx ends.
	Secure func(ctx context.Context, nc net.Conn) (secured net.Conn, peer Peer, err error)
	// LoginFirst requires authentication. Until a handler sets Session.Principal, only ApiVersions, SaslHandshake and
	// SaslAuthenticate are served, with small frames and for at most 30 s.
	LoginFirst bool

	// MaxInFlight bounds a connection's requests that have been read but have no response yet. At the limit, reading
	// stops. More pipelining costs memory. Default 100.
	MaxInFlight int
	// MaxInFlightBytes bounds the bytes of those requests and of their waiting replies. One request may
	// exceed it. Default 64 MiB.
	MaxInFlightBytes int64

	// FirstRequestBytes bounds any frame except a Produce until the connection has sent one valid request. It is for
	// listeners that have not yet identified the client. Default MaxRequestBytes.
	FirstRequestBytes int
	// MaxRequestBytes bounds every later frame (socket.request.max.bytes). Default 100 MiB.
	MaxRequestBytes int
	// RequestMemory bounds the bytes of request buffers of all connections together. A connection that
	// finds its tenant's share exhausted waits up to FrameTimeout and is closed then. Default 512 MiB; raised to
	// four times MaxRequestBytes if it is less.
	RequestMemory int64
	// Budget is that of the node. Requests reserve from its memory while they are in progress. It lowers RequestMemory
	// to an eighth of the scalable memory, and MaxRequestBytes to a third of that. Default no limit.
	Budget *budget.Node

	// IdleTimeout closes a connection on which nothing was read or written for so long while no request
	// was outstanding (connections.max.idle.ms). Default 10 minutes.
	IdleTimeout time.Duration
	// FrameTimeout closes a connection that stopped within a frame for so long. Default 30 s.
	FrameTimeout time.Duration
	// WriteTimeout closes a connection whose peer took no byte of a reply for so long. Default 30 s.
	WriteTimeout time.Duration

	// Logger defaults to none.
	Logger *slog.Logger
	// Registerer gets the metrics, with the label listener. Default none.
	Registerer prometheus.Registerer
	// HitBug is set when a handler panics, or responds twice. It may be nil.
	HitBug *atomic.Bool

	// Strict is for tests. A handler that responds to a request twice panics instead of being logged, and request
	// buffers are overwritten on release, to expose any use after release.
	Strict bool
}

// Peer is the client identity that Options.Secure established. The zero value means unknown.
type Peer struct {
	Tenant, Principal string      // its authenticated identity
	Terms             any         // for Session.Terms
	LoginFirst        bool        // as Options.LoginFirst, for this connection
	Ended             func() bool // for Session.PeerEnded; may be nil
	Gone              func()      // called when the connection has closed; may be nil
}

// Port holds the per-listener settings of Options, for a server with several listeners.
type Port struct {
	Listener   string
	Secure     func(ctx context.Context, nc net.Conn) (secured net.Conn, peer Peer, err error)
	LoginFirst bool
}

func (o Options) withDefaults() Options {
	unlimited := func() int { return math.MaxInt }
	if o.MaxConnections == nil {
		o.MaxConnections = unlimited
	}
	if o.MaxConnectionsPerIP == nil {
		o.MaxConnectionsPerIP = unlimited
	}
	setDefault(&o.Listener, "PLAINTEXT")
	setDefault(&o.MaxInFlight, 100)
	setDefault(&o.MaxInFlightBytes, 64<<20)
	setDefault(&o.MaxRequestBytes, 100<<20)
	setDefault(&o.FirstRequestBytes, o.MaxRequestBytes)
	setDefault(&o.RequestMemory, 512<<20)
	setDefault(&o.IdleTimeout, 10*time.Minute)
	setDefault(&o.FrameTimeout, 30*time.Second)
	setDefault(&o.WriteTimeout, 30*time.Second)
	// While a buffer grows, both copies exist, and each can be twice the size of its frame.
	o.RequestMemory = max(o.RequestMemory, 4*int64(max(o.MaxRequestBytes, readSize)))
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Budget != nil {
		o.RequestMemory = min(o.RequestMemory, o.Budget.Process.ScalableBytes()/8)
		if most := int(o.RequestMemory / 3); most < o.MaxRequestBytes {
			o.Logger.Info("the process's memory allows smaller requests than socket.request.max.bytes", "max_bytes", most)
			o.MaxRequestBytes = most
		}
	}
	o.FirstRequestBytes = min(o.FirstRequestBytes, o.MaxRequestBytes)
	return o
}

func setDefault[T comparable](field *T, value T) {
	var zero T
	if *field == zero {
		*field = value
	}
}
