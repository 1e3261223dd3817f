package cluster

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/chronik-stream/chronik/internal/base/lograte"
	"github.com/chronik-stream/chronik/internal/base/uuid"
)

// The kinds of connection on the peer port, identified by a connection's first byte.
const (
	kindRaft  byte = 'R' // the Raft library's own protocol
	kindKafka byte = 'K' // Kafka's protocol, with the APIs that brokers use among themselves
	kindRelay byte = 'L' // Kafka's protocol, from a client of the other node's local socket
)

const (
	helloTimeout = 5 * time.Second
	dialTimeout  = 2 * time.Second
	// maxGreeting bounds the connections that have not yet sent a hello.
	maxGreeting = 256
)

// Peers is a node's peer port: one listener for Raft and for the inter-broker Kafka protocol, plus the dialer for other
// nodes' peer ports. Nodes of different clusters reject each other (replication.md 4.8).
type Peers struct {
	listener   net.Listener
	advertise  string
	self       identity
	locate     func(identity) (address string, ok bool) // looks a node up in gossip; may be nil
	keys       *keyring
	security   atomic.Pointer[tls.Config] // nil is plain TCP
	mixed      atomic.Bool                // plaintext is allowed beside TLS
	noTLSLog   lograte.Gate               // during a migration, every connection first tries TLS
	noProofLog lograte.Gate               // a node with another key calls several times a second
	connect    func(ctx context.Context, network, address string) (net.Conn, error)
	dialFailed func(address string)
	logger     *slog.Logger
	clusterID  atomic.Pointer[uuid.ID]           // zero before the node has one
	claimed    atomic.Pointer[func(hello, bool)] // see Node.claimed; may be nil
	ownCalls   atomic.Int64                      // hellos with this node's own identity

	raft, kafka, relayed *acceptQueue
	library              connSet // Raft's connections
	plaintext            connSet // plaintext connections that were accepted while mixed was set
	secured              connSet // the connections below TLS
	greeting             pendingConns
	maxGreeting          atomic.Int32
	running              sync.WaitGroup
	closed               chan struct{}
	closing              sync.Once
}

// newPeers takes over a listener and serves it until Close. advertise is where other nodes connect; locate finds them
// by gossip, and may be nil.
func newPeers(
	listener net.Listener, advertise string, security *tls.Config, keys *keyring, logger *slog.Logger,
	self identity, locate func(identity) (string, bool),
) *Peers {
	if advertise == "" {
		advertise = listener.Addr().String()
	}
	p := &Peers{
		listener: listener, advertise: advertise, logger: logger, self: self, locate: locate,
		keys: keys, closed: make(chan struct{}), dialFailed: func(string) {},
	}
	p.security.Store(security)
	p.maxGreeting.Store(maxGreeting)
	p.connect = dialFrom(listener.Addr(), net.DefaultResolver)
	p.raft, p.kafka = newAcceptQueue(listener.Addr(), p.closed), newAcceptQueue(listener.Addr(), p.closed)
	p.relayed = newAcceptQueue(listener.Addr(), p.closed)
	p.SetClusterID(uuid.ID{})
	p.running.Go(p.accept)
	return p
}

// SetClusterID sets the cluster that the node belongs to, once that is known.
func (p *Peers) SetClusterID(id uuid.ID) { p.clusterID.Store(&id) }

// Address is where other nodes connect.
func (p *Peers) Address() string { return p.advertise }

// Kafka is the listener of the connections that speak Kafka's protocol.
func (p *Peers) Kafka() net.Listener { return p.kafka }

// Close closes the port and Raft's connections. Other connections must be closed by their owners.
func (p *Peers) Close() error {
	var err error
	p.closing.Do(func() {
		close(p.closed)
		err = p.listener.Close()
		p.running.Wait()
		p.library.close()
	})
	return err
}

func (p *Peers) accept() {
	for {
		conn, err := p.listener.Accept()
		if err != nil {
			select {
			case <-p.closed:
				return
			case <-time.After(50 * time.Millisecond): // out of descriptors, for instance
				continue
			}
		}
		p.greeting.add(conn, int(p.maxGreeting.Load()))
		p.running.Go(func() { p.greet(conn) })
	}
}

// greet reads a connection's hello, and passes the connection to the listener for its kind.
func (p *Peers) greet(accepted net.Conn) {
	var kind byte
	var proved peerKey
	conn, err := p.secure(accepted)
	if err == nil {
		kind, proved, err = p.hello(conn)
	}
	p.greeting.remove(accepted)
	if err != nil {
		p.logRejection(conn, err)
		_ = conn.Close()
		return
	}
	conn = p.keys.track(conn, proved)
	queue := p.kafka
	switch kind {
	case kindRaft:
		queue, conn = p.raft, p.library.add(conn)
	case kindRelay:
		queue, conn = p.relayed, relayedConn{conn}
	}
	if !queue.offer(conn) {
		_ = conn.Close()
	}
}

func (p *Peers) logRejection(conn net.Conn, err error) {
	var gate *lograte.Gate
	switch {
	case errors.Is(err, errNoPeerTLS):
		gate = &p.noTLSLog
	case errors.Is(err, errNoProof):
		gate = &p.noProofLog
	default:
		p.logger.Warn("rejected a peer connection", "remote", conn.RemoteAddr(), "err", err)
		return
	}
	if suppressed, ok := gate.Allow(time.Now(), time.Minute); ok {
		p.logger.Warn("rejected a peer connection", "remote", conn.RemoteAddr(), "err", err, "suppressed", suppressed)
	}
}

// dial opens a connection of the given kind to another node's peer port. It succeeds only if the intended node
// responds; the zero identity accepts any node.
func (p *Peers) dial(ctx context.Context, kind byte, address string, to identity) (_ net.Conn, _ introduction, err error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	defer func() {
		if err != nil {
			p.dialFailed(address)
		}
	}()
	conn, err := p.open(ctx, address)
	if err != nil {
		return nil, introduction{}, err
	}
	stop := context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })
	defer stop()
	deadline, _ := ctx.Deadline()
	met, err := p.sayHello(conn, deadline, kind, to)
	if err != nil {
		return nil, met, errors.Join(fmt.Errorf("peer %s: %w", address, err), conn.Close())
	}
	if !stop() {
		return nil, met, errors.Join(ctx.Err(), conn.Close())
	}
	return p.keys.track(conn, met.proved), met, nil
}

// dialFrom returns a dialer that uses the listen address as its source, unless that is a wildcard. So a host with
// several addresses connects from the one that other nodes know.
//
// Each call does its own name lookup. A shared net.Resolver would make it wait for a lookup in progress, and one that
// began while the node's container was down goes to an external server, which may take seconds or never respond.
func dialFrom(listening net.Addr, like *net.Resolver) func(ctx context.Context, network, address string) (net.Conn, error) {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		dialer := net.Dialer{Resolver: &net.Resolver{PreferGo: like.PreferGo, StrictErrors: like.StrictErrors, Dial: like.Dial}}
		if at, ok := listening.(*net.TCPAddr); ok && !at.IP.IsUnspecified() {
			dialer.LocalAddr = &net.TCPAddr{IP: at.IP, Zone: at.Zone}
		}
		return dialer.DialContext(ctx, network, address)
	}
}

// introduce identifies the node at an address. It returns what it learned even if the hello is rejected.
func (p *Peers) introduce(ctx context.Context, address string) (introduction, error) {
	conn, met, err := p.dial(ctx, kindKafka, address, identity{})
	if err != nil {
		return met, err
	}
	return met, conn.Close()
}

// Stream returns the peer port as a raft.StreamLayer.
func (p *Peers) Stream() raft.StreamLayer { return stream{p.raft, p} }

type stream struct {
	*acceptQueue
	p *Peers
}

// Addr is where other nodes connect; the library passes it on to them as this server's address.
func (s stream) Addr() net.Addr { return advertised(s.p.advertise) }

type advertised string

func (advertised) Network() string  { return "tcp" }
func (a advertised) String() string { return string(a) }

// Dial implements raft.StreamLayer. raftmeta passes HOST:PORT/SERVER-ID. Dial uses the server's last known address,
// because its committed address may be that of an earlier incarnation.
func (s stream) Dial(target raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	address, server, _ := strings.Cut(string(target), "/")
	to, err := parseServerID(server)
	if err != nil {
		return nil, err
	}
	if s.p.locate != nil {
		if heard, ok := s.p.locate(to); ok {
			address = heard
		}
	}
	conn, _, err := s.p.dial(ctx, kindRaft, address, to)
	if err != nil {
		return nil, err
	}
	return s.p.library.add(conn), nil
}

// connSet tracks connections so that they can be closed. Raft's transport closes neither its pooled connections nor the
// ones that it reads from.
type connSet struct {
	mu     sync.Mutex // guards the fields below
	open   map[*ownedConn]struct{}
	closed bool
}

type ownedConn struct {
	net.Conn
	set *connSet
	// These are set only in Peers.secured.
	secured *tls.Conn
	opened  time.Time
}

func (s *connSet) add(conn net.Conn) net.Conn {
	owned := &ownedConn{Conn: conn, set: s}
	s.insert(owned)
	return owned
}

func (s *connSet) all() []*ownedConn {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Keys(s.open))
}

func (s *connSet) insert(owned *ownedConn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		_ = owned.Conn.Close()
	}
	if s.open == nil {
		s.open = map[*ownedConn]struct{}{}
	}
	s.open[owned] = struct{}{}
}

// Read reports a connection that this side closed as a normal end of input, which the library does not treat as an
// error.
func (c *ownedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if errors.Is(err, net.ErrClosed) {
		err = io.EOF
	}
	return n, err
}

func (c *ownedConn) Close() error {
	c.set.mu.Lock()
	delete(c.set.open, c)
	c.set.mu.Unlock()
	return c.Conn.Close()
}

func (s *connSet) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	for conn := range s.open {
		_ = conn.Conn.Close()
	}
	s.open = nil
}

// acceptQueue is the part of a shared listener that takes connections of one kind.
type acceptQueue struct {
	addr   net.Addr
	conns  chan net.Conn
	shared <-chan struct{} // closed with the whole port
	closed chan struct{}
	once   sync.Once
}

func newAcceptQueue(addr net.Addr, shared <-chan struct{}) *acceptQueue {
	return &acceptQueue{addr: addr, conns: make(chan net.Conn), shared: shared, closed: make(chan struct{})}
}

// offer hands a connection to Accept, and reports false if it is not accepted in time.
func (q *acceptQueue) offer(conn net.Conn) bool {
	timer := time.NewTimer(helloTimeout)
	defer timer.Stop()
	select {
	case q.conns <- conn:
		return true
	case <-q.closed:
	case <-q.shared:
	case <-timer.C:
	}
	return false
}

// Accept implements net.Listener.
func (q *acceptQueue) Accept() (net.Conn, error) {
	select {
	case conn := <-q.conns:
		return conn, nil
	case <-q.closed:
	case <-q.shared:
	}
	return nil, net.ErrClosed
}

// Close implements net.Listener; the port stays open for other kinds.
func (q *acceptQueue) Close() error {
	q.once.Do(func() { close(q.closed) })
	return nil
}

// Addr implements net.Listener.
func (q *acceptQueue) Addr() net.Addr { return q.addr }
