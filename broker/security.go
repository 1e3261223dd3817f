package broker

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"sync"
	"time"

	"github.com/chronik-stream/chronik/cluster"
	"github.com/chronik-stream/chronik/internal/api/console"
	"github.com/chronik-stream/chronik/internal/api/kafka"
	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/internal/base/localsocket"
	"github.com/chronik-stream/chronik/internal/base/principal"
	"github.com/chronik-stream/chronik/internal/base/tlsport"
	"github.com/chronik-stream/chronik/internal/security/authz"
	"github.com/chronik-stream/chronik/wire"
)

// Security configures how clients connect to this node, and whether Kafka clients must authenticate. The zero value is
// plaintext TCP without authentication.
type Security struct {
	// CertFile and KeyFile are PEM files of this node's certificate. They are read again when their content changes. With them the HTTP
	// port serves HTTPS, too.
	CertFile, KeyFile string
	// ClientCAFile holds the CAs that sign client certificates. Without it, the node does not request client
	// certificates.
	ClientCAFile string
	// KafkaTLS is "off", "optional" or "required". Default: "optional" with a certificate, else "off".
	KafkaTLS string
	// ClientCert is "off", "optional" or "required". Default: "optional" with a ClientCAFile, else "off".
	ClientCert string
	// KafkaAuth is "optional" or "required", which serves only authenticated clients. If one node requires authentication,
	// all do. The default is "optional", unless the cluster requires it already.
	KafkaAuth string
	// HTTPTLS is "optional" or "required": then only /healthz and /readyz answer over plain HTTP. Default "optional".
	// It has no meaning for a Listener.
	HTTPTLS string
	// AnonymousSearch lets HTTP clients search without credentials although the node requires authentication. Enforced
	// ACLs still apply, to User:ANONYMOUS. It has no meaning for a Listener.
	AnonymousSearch bool
}

// maxLengthBesideTLS is the smallest frame length whose first byte looks like a TLS handshake.
const maxLengthBesideTLS = 0x16000000

// Check validates the values. Its errors use the names of the flags.
func (s *Security) Check() error {
	switch {
	case (s.CertFile == "") != (s.KeyFile == ""):
		return errors.New("--tls-cert and --tls-key must be used together")
	case s.HTTPTLS != "" && s.HTTPTLS != "optional" && s.HTTPTLS != "required":
		return fmt.Errorf("--http-tls %s: want optional or required", s.HTTPTLS)
	case s.HTTPTLS == "required" && s.CertFile == "":
		return errors.New("--http-tls required needs --tls-cert and --tls-key")
	case s.KafkaTLS != "" && s.KafkaTLS != "off" && s.KafkaTLS != "optional" && s.KafkaTLS != "required":
		return fmt.Errorf("--kafka-tls %s: want off, optional or required", s.KafkaTLS)
	case s.KafkaAuth != "" && s.KafkaAuth != "optional" && s.KafkaAuth != "required":
		return fmt.Errorf("--kafka-auth %s: want optional or required", s.KafkaAuth)
	case s.ClientCert != "" && s.ClientCert != "off" && s.ClientCert != "optional" && s.ClientCert != "required":
		return fmt.Errorf("client-cert %s: want off, optional or required", s.ClientCert)
	case s.ClientCert == "required" && s.KafkaTLS != "required":
		return errors.New("client-cert=required needs tls=required: a plaintext client has no certificate")
	case (s.ClientCert == "required" || s.ClientCert == "optional") && s.ClientCAFile == "":
		return errors.New("client certificates need the CA that signs them: --tls-client-ca")
	case s.CertFile == "" && (s.KafkaTLS == "optional" || s.KafkaTLS == "required"):
		return fmt.Errorf("--kafka-tls %s needs --tls-cert and --tls-key", s.KafkaTLS)
	case !s.usesTLS() && s.ClientCAFile != "":
		return errors.New("--tls-client-ca needs TLS: --tls-cert, --tls-key, and --kafka-tls other than off")
	}
	return nil
}

func (s *Security) usesTLS() bool { return s.CertFile != "" && s.KafkaTLS != "off" }

func (s *Security) tlsMode() string {
	if !s.usesTLS() {
		return "off"
	}
	return cmp.Or(s.KafkaTLS, "optional")
}

// openTLS checks the startup configs about principals, and loads the certificates of the client ports that have TLS.
func (b *Broker) openTLS() (err error) {
	b.principals, err = principal.Parse(b.settings.Broker().PrincipalRules)
	if err != nil {
		return err
	}
	for _, name := range config.Principals(b.settings.Layers().Static[config.SuperUsers]) {
		if err := principal.CheckNew(name); err != nil {
			return fmt.Errorf("%s: %w", config.SuperUsers, err)
		}
	}
	if err := b.openPeerTLS(); err != nil {
		return err
	}
	if s := &b.options.Security; s.CertFile != "" {
		b.httpTLS, err = b.openPort(tlsport.Options{Cert: s.CertFile, Key: s.KeyFile, Plain: true, Listener: "HTTP", Hello: b.http2.NoteHello})
		if err != nil {
			return err
		}
	}
	limit := b.settings.Broker().SocketRequestMaxBytes
	for _, p := range b.ports {
		s := &p.security
		if !s.usesTLS() {
			continue
		}
		plain := s.KafkaTLS != "required"
		if plain && limit >= maxLengthBesideTLS {
			return fmt.Errorf("socket.request.max.bytes is %d, and a request of %d bytes or more looks like TLS: "+
				"lower it, or use --kafka-tls required", limit, maxLengthBesideTLS)
		}
		files := tlsport.Options{Cert: s.CertFile, Key: s.KeyFile, ClientCA: s.ClientCAFile, Demand: s.ClientCert == "required", Plain: plain, Listener: p.name}
		if s.ClientCert == "off" {
			files.ClientCA = ""
		}
		p.tls, err = b.openPort(files)
		if err != nil {
			return err
		}
	}
	return nil
}

func (b *Broker) openPort(o tlsport.Options) (*tlsport.Port, error) {
	if b.options.PeerTLS != nil {
		o.NotFrom = b.options.PeerTLS.ClientCAs
	}
	o.Peers = b.peerTLS.port
	o.Now, o.Logger, o.Registerer = b.now, b.logger, b.options.Registry
	port, err := tlsport.Open(o)
	if err == nil {
		b.certificates = append(b.certificates, port)
	}
	return port, err
}

// LocalSocket is the name of a Unix socket in the data directory. It serves the same APIs as the Kafka port to the
// directory's owner, without authentication, so there is always a way to create users.
const LocalSocket = "admin.sock"

// listenLocally opens the local socket. The node starts even if the socket cannot be created.
func (b *Broker) listenLocally() net.Listener {
	if b.pinned == nil {
		return nil
	}
	path := filepath.Join(b.options.DataDir, LocalSocket)
	ln, err := localsocket.Listen(path)
	if err != nil {
		b.logger.Info("cannot create admin.sock; to recover from lost passwords, restart all nodes with --kafka-auth optional",
			"path", path, "err", err)
		return nil
	}
	return ln
}

// secure authenticates a new connection to the main port, to the local socket, from another node's local socket, or
// from the console.
func (b *Broker) secure(ctx, serving context.Context, nc net.Conn) (net.Conn, wire.Peer, error) {
	if _, local := nc.(*net.UnixConn); local {
		return nc, wire.Peer{Principal: authz.Local}, b.serveLocally(ctx, serving, nc)
	}
	if cluster.IsRelayed(nc) {
		return nc, wire.Peer{Principal: authz.Local}, nil
	}
	if who, ok := console.CallerOf(nc); ok {
		peer, err := b.api.Receive(kafka.Terms{Tenant: who.Tenant}, who.Principal)
		return nc, peer, err
	}
	return b.meet(ctx, b.ports[0], nc)
}

// meet runs the TLS handshake, if any, of a new Kafka connection and sets up its authentication.
func (b *Broker) meet(ctx context.Context, p *clientPort, nc net.Conn) (secured net.Conn, peer wire.Peer, err error) {
	if p.tls != nil {
		nc, err = p.tls.Secure(ctx, nc)
		if err != nil {
			return nil, peer, err
		}
	}
	var shown tls.ConnectionState
	if conn, ok := nc.(*tls.Conn); ok {
		shown = conn.ConnectionState()
	}
	terms, who, err := p.terms.of(&shown, b.principals)
	if err != nil {
		return nil, peer, err
	}
	if who == "" && lacksSubject(&shown) {
		if suppressed, ok := b.noSubjectLog.Allow(b.now(), time.Minute); ok {
			b.logger.Warn("a client certificate has no subject, so it does not authenticate the client; "+
				"issue one with a subject such as CN=alice, or use SASL", "listener", p.name, "remote", nc.RemoteAddr(), "suppressed", suppressed)
		}
	}
	peer, err = b.api.Receive(terms, who)
	if len(shown.VerifiedChains) > 0 {
		peer.Ended = p.tls.Distrusts(shown.PeerCertificates)
	}
	if b.settings.Broker().Safest[p.authSetting()] == config.Required { // on another node
		peer.LoginFirst = true
	}
	return nc, peer, err
}

// closeEnded closes the connections whose credentials were revoked or have expired, until ctx ends.
func (b *Broker) closeEnded(ctx context.Context) {
	for deadline.Sleep(ctx, time.Second) == nil {
		b.server.CloseEnded()
	}
}

// runTLS reloads changed certificates until ctx ends.
func (b *Broker) runTLS(ctx context.Context) error {
	var migration sync.WaitGroup
	migration.Go(func() { b.migratePeers(ctx) })
	tlsport.Run(ctx, b.certificates, b.options.Reload)
	migration.Wait()
	return nil
}
