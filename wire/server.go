package wire

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/base/budget"
)

// Backoff after a failed accept. Running out of descriptors ends only when connections close.
const (
	minAcceptBackoff = 5 * time.Millisecond
	maxAcceptBackoff = time.Second
)

// connIDs numbers the connections of the process.
var connIDs atomic.Uint64

// Server serves one Kafka listener. Its goroutines are the callers of Serve, and one or two for each
// connection, for which Shutdown waits.
type Server struct {
	o        Options
	apis     [kmsg.MaxKey + 1]*servedAPI
	budget   *budget.Pool    // of request buffers
	spare    *budget.Pool    // for small request buffers beyond budget; nil without a memory limit
	memory   *budget.Pool    // for requests in progress; nil for no limit
	turns    *budget.Turns   // time slices for large requests; nil without a memory limit
	metrics  *metrics        // of Options.Listener
	ctx      context.Context // of all connections
	cancel   context.CancelFunc
	stopping chan struct{} // closed by Shutdown
	logs     struct{ refused, accept, unserved, closed logLimit }

	running sync.WaitGroup // Serve calls and connections; added to under mu while not stopped

	mu        sync.Mutex // guards the fields below
	stopped   bool
	listeners map[net.Listener]struct{}
	conns     map[*conn]struct{}
	perIP     map[string]int
	guests    map[*conn]struct{} // the conns that have not authenticated yet

	descriptors map[string]*budget.Reservation // of Options.Connections, by address
}

// servedAPI is an API with the server's state for it.
type servedAPI struct {
	API
	replySize atomic.Int32 // of the last kmsg reply, to choose the buffer of the next
}

// NewServer makes a server; it does nothing until Serve. It panics without a Registry.
func NewServer(o Options) *Server {
	if o.Registry == nil {
		panic("wire: Options.Registry is required")
	}
	o = o.withDefaults()
	s := &Server{
		o:         o,
		stopping:  make(chan struct{}),
		listeners: map[net.Listener]struct{}{},
		conns:     map[*conn]struct{}{},
		perIP:     map[string]int{},
		guests:    map[*conn]struct{}{},

		descriptors: map[string]*budget.Reservation{},
	}
	if o.Budget != nil {
		s.budget, s.memory = o.Budget.NewPool("request_buffer_bytes", o.RequestMemory), o.Budget.Memory
		s.spare, s.turns = o.Budget.NewPool("spare_request_buffer_bytes", o.RequestMemory/8), o.Budget.Turns
	} else {
		s.budget = budget.NewPool("request_buffer_bytes", o.RequestMemory)
	}
	s.metrics = newMetrics(o.Registerer, o.Listener, o.Registry.apis)
	watchMemory(o.Registerer, o.Listener, s.budget)
	for _, a := range o.Registry.apis {
		s.apis[a.Key] = &servedAPI{API: a}
	}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	return s
}

func (s *Server) lookup(key int16) *servedAPI {
	if key < 0 || int(key) >= len(s.apis) {
		return nil
	}
	return s.apis[key]
}

// Serve accepts connections from ln until ctx ends, Shutdown is called or the listener is closed, and closes ln. It
// returns nil in the first two cases. Connections stay open until Shutdown, which the caller must always call. Other
// accept errors are retried after a delay.
func (s *Server) Serve(ctx context.Context, ln net.Listener) error {
	return s.serve(ctx, ln, &servedPort{Port{s.o.Listener, s.o.Secure, s.o.LoginFirst}, s.metrics})
}

// ServePort is the version of Serve for an additional named listener with its own rules and metrics. Call it once for each
// name. All listeners share the server's limits.
func (s *Server) ServePort(ctx context.Context, ln net.Listener, p Port) error {
	return s.serve(ctx, ln, &servedPort{p, newMetrics(s.o.Registerer, p.Listener, s.o.Registry.apis)})
}

// servedPort is a Port with its metrics.
type servedPort struct {
	Port
	metrics *metrics
}

func (s *Server) serve(ctx context.Context, ln net.Listener, p *servedPort) error {
	defer ln.Close()
	if !s.addListener(ln) {
		return nil
	}
	defer s.removeListener(ln)
	stop := context.AfterFunc(ctx, func() { ln.Close() })
	defer stop()
	backoff := minAcceptBackoff
	for {
		nc, err := ln.Accept()
		switch {
		case err == nil:
			backoff = minAcceptBackoff
			s.accept(nc, p)
		case ctx.Err() != nil || s.isStopped():
			return nil
		case errors.Is(err, net.ErrClosed):
			return err
		default:
			p.metrics.acceptErrors.Inc()
			s.logs.accept.warn(s.o.Logger, "accept failed", "listener", p.Listener, "err", err, "retry_in", backoff)
			s.pause(ctx, backoff)
			backoff = min(2*backoff, maxAcceptBackoff)
		}
	}
}

func (s *Server) pause(ctx context.Context, d time.Duration) {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
	case <-ctx.Done():
	case <-s.stopping:
	}
}

func (s *Server) addListener(ln net.Listener) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopped {
		return false
	}
	s.listeners[ln] = struct{}{}
	s.running.Add(1)
	return true
}

func (s *Server) removeListener(ln net.Listener) {
	s.mu.Lock()
	delete(s.listeners, ln)
	s.mu.Unlock()
	s.running.Done()
}

func (s *Server) isStopped() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.stopped
}

// accept starts serving a connection, or resets it if a connection limit is reached.
func (s *Server) accept(nc net.Conn, p *servedPort) {
	ip := ipOf(nc.RemoteAddr())
	c := newConn(s, nc, ip, connIDs.Add(1), p)
	refused := ""
	if s.o.Admit != nil {
		refused = s.o.Admit(nc.RemoteAddr())
	}
	if refused == "" {
		refused = s.addConn(c)
	}
	if refused != "" {
		c.cancel()
		p.metrics.refused.WithLabelValues(refused).Inc()
		reset(nc)
		nc.Close()
		s.logs.refused.warn(s.o.Logger, "connection refused", "listener", p.Listener, "remote", nc.RemoteAddr(), "reason", refused)
		return
	}
	p.metrics.accepted.Inc()
	p.metrics.connections.Inc()
	go func() {
		defer s.removeConn(c)
		c.run()
	}()
}

// addConn returns the limit that forbids the connection, if one does.
func (s *Server) addConn(c *conn) (refused string) {
	s.mu.Lock()
	refused, replaced := s.admitLocked(c)
	if refused == "" {
		s.conns[c] = struct{}{}
		s.perIP[c.ip]++
		s.running.Add(1)
	}
	s.mu.Unlock()
	if replaced != nil {
		replaced.abort(closing(closedNoLogin, "%s has its share of connections, and this one has not authenticated", c.ip))
	}
	return refused
}

func (s *Server) removeConn(c *conn) {
	c.port.metrics.connections.Dec()
	s.mu.Lock()
	delete(s.conns, c)
	s.perIP[c.ip]--
	if s.perIP[c.ip] == 0 {
		delete(s.perIP, c.ip)
	}
	s.releaseLocked(c.ip)
	s.mu.Unlock()
	s.running.Done()
}

func ipOf(a net.Addr) string {
	if tcp, ok := a.(*net.TCPAddr); ok {
		return tcp.IP.String()
	}
	return a.String()
}

// Shutdown stops accepting and reading, lets the replies already owed go out until ctx ends, and
// closes the connections. When it returns no goroutine of the server is left, provided that every
// handler returns once its request's Context has ended. It returns ctx's error if replies were dropped.
func (s *Server) Shutdown(ctx context.Context) error {
	s.stop()
	done := make(chan struct{})
	go func() {
		defer close(done)
		s.running.Wait()
	}()
	var err error
	select {
	case <-done:
	case <-ctx.Done():
		err = ctx.Err()
		s.eachConn(func(c *conn) { c.abort(&closeError{closedShutdown, ErrServerClosed}) })
		<-done
	}
	s.cancel()
	return err
}

func (s *Server) stop() {
	s.mu.Lock()
	if !s.stopped {
		s.stopped = true
		close(s.stopping)
		for ln := range s.listeners {
			ln.Close()
		}
	}
	s.mu.Unlock()
	s.eachConn(func(c *conn) { c.stopReading(&closeError{closedShutdown, ErrServerClosed}) })
}

// eachConn calls fn without holding the server's lock, because closing a connection takes that lock.
func (s *Server) eachConn(fn func(*conn)) {
	s.mu.Lock()
	conns := make([]*conn, 0, len(s.conns))
	for c := range s.conns {
		conns = append(conns, c)
	}
	s.mu.Unlock()
	for _, c := range conns {
		fn(c)
	}
}
