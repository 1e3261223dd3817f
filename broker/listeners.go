package broker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/chronik-stream/chronik/internal/api/kafka"
	"github.com/chronik-stream/chronik/internal/base/tlsport"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire"
)

// Listener is an additional port for Kafka clients, besides Options.Kafka, which is the listener PLAINTEXT. A client
// that connects through it receives each broker's address for the listener of the same name, and does not see brokers
// that lack one.
type Listener struct {
	// Name identifies the listener on all nodes. It consists of capitals, digits, - and _.
	Name string
	// Port is where it listens; the node closes it.
	Port net.Listener
	// AdvertiseHost and AdvertisePort are where its clients are told to connect. Empty and 0 mean the address of Port.
	AdvertiseHost string
	AdvertisePort int
	// Security configures this listener. Files that it leaves empty come from Options.Security.
	Security Security
	// Mechanisms restricts the SASL mechanisms that it offers. Empty means all.
	Mechanisms []string
	// Tenant, if set, requires clients to authenticate in this tenant. Client certificates are accepted only if Security
	// has its own ClientCAFile.
	Tenant string
	// TenantDomain lets clients select their tenant with the TLS server name: acme.DOMAIN. AdvertiseHost must then begin
	// with "{tenant}.", so that later connections select the same tenant. Names under the rest of AdvertiseHost also
	// select a tenant.
	TenantDomain string
}

var listenerName = regexp.MustCompile(`^[A-Z0-9_-]{1,64}$`)

// checkListeners validates the additional listeners.
func (o *Options) checkListeners() error {
	seen := map[string]bool{kafka.MainListener: true, peerListener: true}
	for i := range o.Listeners {
		l := &o.Listeners[i]
		switch {
		case !listenerName.MatchString(l.Name):
			return fmt.Errorf("listener %q: a name has capitals, digits, - and _", l.Name)
		case seen[l.Name]:
			return fmt.Errorf("listener %s: the name is taken", l.Name)
		case l.Port == nil:
			return fmt.Errorf("listener %s has no port", l.Name)
		}
		seen[l.Name] = true
		secured := l.Security.within(&o.Security)
		if err := errors.Join(secured.Check(), l.checkTerms(&secured)); err != nil {
			return fmt.Errorf("listener %s: %w", l.Name, err)
		}
	}
	return nil
}

// peerListener is the listener name of the peer port in responses.
const peerListener = "PEER"

// within fills in the files that s leaves empty from the node's settings.
func (s Security) within(all *Security) Security {
	if s.CertFile == "" && s.KeyFile == "" {
		s.CertFile, s.KeyFile = all.CertFile, all.KeyFile
	}
	if s.ClientCAFile == "" && s.usesTLS() {
		s.ClientCAFile = all.ClientCAFile
	}
	return s
}

// clientPort is an open listener for Kafka clients.
type clientPort struct {
	name     string
	listener net.Listener
	host     string // the advertised host; "" if it must come from the advertise file
	port     int32
	security Security
	terms    portTerms
	tls      *tlsport.Port // nil for a plaintext listener
}

func newPort(l *Listener, security Security) *clientPort {
	p := &clientPort{name: l.Name, listener: l.Port, host: l.AdvertiseHost, port: int32(l.AdvertisePort), security: security, terms: l.terms()}
	if addr, ok := l.Port.Addr().(*net.TCPAddr); ok {
		p.host, p.port = cmp.Or(p.host, addr.IP.String()), cmp.Or(p.port, int32(addr.Port))
	}
	return p
}

// ports returns the main listener, followed by the others.
func (o *Options) ports() []*clientPort {
	all := []*clientPort{newPort(&Listener{Name: kafka.MainListener, Port: o.Kafka, AdvertiseHost: o.AdvertiseHost, AdvertisePort: o.AdvertisePort}, o.Security)}
	for i := range o.Listeners {
		l := &o.Listeners[i]
		p := newPort(l, l.Security.within(&o.Security))
		if o.AdvertiseFile != "" && net.ParseIP(p.host).IsUnspecified() {
			p.host = ""
		}
		all = append(all, p)
	}
	return all
}

// protocol returns the Kafka security protocol that the listener accepts.
func (p *clientPort) protocol() string {
	protocol := "PLAINTEXT"
	if p.security.usesTLS() && p.security.KafkaTLS == "required" {
		protocol = "SSL"
	}
	if (p.security.KafkaAuth == "required" || p.terms.Tenant != "") && (p.security.ClientCert != "required" || p.terms.certifies != p.terms.Tenant) {
		protocol = "SASL_" + protocol
	}
	return protocol
}

// describeListeners returns the listeners as the configs that Kafka's tools read.
func describeListeners(ports []*clientPort) map[string]string {
	var listen, advertise, protocols []string
	for _, p := range ports {
		listen = append(listen, p.name+"://"+p.listener.Addr().String())
		if p.host != "" {
			advertise = append(advertise, p.name+"://"+net.JoinHostPort(p.host, strconv.Itoa(int(p.port))))
		}
		protocols = append(protocols, p.name+":"+p.protocol())
	}
	return map[string]string{
		"listeners": strings.Join(listen, ","), "advertised.listeners": strings.Join(advertise, ","), "listener.security.protocol.map": strings.Join(protocols, ","),
	}
}

// setEndpoints publishes the addresses of this incarnation's listeners, except the main listener, which is part of the
// broker's registration.
func (b *Broker) setEndpoints(ctx context.Context) error {
	img := b.meta.Image()
	cmd := &raftmeta.SetEndpoints{Broker: b.nodeID, BrokerEpoch: b.brokerEpoch.Load(), Endpoints: b.endpoints()}
	self, registered := img.Broker(b.nodeID)
	if len(cmd.Endpoints) == 0 || registered && self.Epoch == cmd.BrokerEpoch && slices.Equal(self.Endpoints, cmd.Endpoints) {
		return nil
	}
	return b.propose(ctx, "tell where the listeners are", cmd)
}

// serveBeside serves an additional listener once the cluster knows its address, which cannot be advertised before then.
// Clients that connect earlier wait.
func (b *Broker) serveBeside(ctx context.Context, p *clientPort) error {
	defer p.listener.Close() // the server may have closed it already
	changes := b.meta.Subscribe()
	defer changes.Close()
	var self *raftmeta.Broker // with this listener's address
	for said := false; ; {
		_, img, err := changes.Wait(ctx)
		if err != nil {
			return nil // the node stops
		}
		registered, ok := img.Broker(b.nodeID)
		if ok {
			self, ok = registered.At(p.name)
		}
		if ok {
			break
		}
		err = b.setEndpoints(ctx)
		if _, read := b.advertise.addresses.Load(p.name); err == nil && p.host == "" && !read {
			err = fmt.Errorf("%s has no address for it", b.options.AdvertiseFile)
		}
		if err != nil && !said {
			said = true
			b.logger.Warn("a listener is not open yet", "listener", p.name, "err", err)
		}
	}
	b.logger.Info("listener is open", "listener", p.name, "address", p.listener.Addr(),
		"advertised", net.JoinHostPort(self.KafkaHost, strconv.Itoa(int(self.KafkaPort))), "protocol", p.protocol())
	return b.server.ServePort(ctx, p.listener, b.wirePort(p))
}

func (b *Broker) wirePort(p *clientPort) wire.Port {
	secure := func(ctx context.Context, nc net.Conn) (net.Conn, wire.Peer, error) { return b.meet(ctx, p, nc) }
	return wire.Port{Listener: p.name, Secure: secure, LoginFirst: p.security.KafkaAuth == "required"}
}
