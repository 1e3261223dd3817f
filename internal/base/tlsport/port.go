// Package tlsport adds TLS to a port. It detects TLS from the first byte of a connection, so one port can serve both TLS
// and plaintext.
//
// The certificate files are compared by content every ten seconds, because containers replace them by swapping a link,
// which raises no file event. An invalid new certificate is logged, and the old one stays in use. Existing connections
// stay, unless the new files revoke the other end's certificate.
package tlsport

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/chronik-stream/chronik/internal/base/textfile"
)

// LookEvery is how often the files are read again.
const LookEvery = 10 * time.Second

// Options configures a Port.
type Options struct {
	// Cert is a PEM file with this node's certificate followed by its intermediates. Key is a PEM file with its key.
	Cert, Key string
	// ClientCA is a PEM file with the CAs that sign client certificates. Without it, client certificates are not
	// requested.
	ClientCA string
	// Demand rejects clients without a certificate. It needs a ClientCA.
	Demand bool
	// NotFrom lists CAs that ClientCA must not contain, directly or as the issuer of one of its CAs. It may be nil.
	NotFrom *x509.CertPool
	// Plain also accepts plaintext clients.
	Plain bool
	// Mutual makes this the peer port: ClientCA verifies both ends of a connection, and both must have a certificate.
	Mutual bool
	// Peers is the peer port, if it is a Port. Its current CAs are NotFrom, and it rejects new ones that would violate
	// that rule. The two ports must be opened and reloaded by one goroutine at a time.
	Peers *Port
	// Replaced is called with each configuration after the first. It may be nil.
	Replaced func(*tls.Config)
	// Hello is called with the first message of each client. It may be nil.
	Hello func(*tls.ClientHelloInfo)

	Listener   string // its name, for the metrics
	Now        func() time.Time
	Logger     *slog.Logger
	Registerer prometheus.Registerer
}

// Port secures the connections of a listener.
type Port struct {
	o      Options
	loaded atomic.Pointer[loaded]
	turns  chan struct{} // holds one token for each handshake that is using the CPU
	errors prometheus.Counter
	others []*Port // the ports that have this port as Peers
}

// loaded is one consistent version of the files.
type loaded struct {
	config    *tls.Config
	expires   time.Time
	cas       []*x509.Certificate
	revoked   revoked
	untrusted error             // why the other end of a connection would reject this certificate
	digest    [sha256.Size]byte // of their content
}

// Open reads the files, and fails if they are invalid.
func Open(o Options) (*Port, error) {
	p := &Port{o: o, turns: newTurns()}
	first, err := p.read()
	if err == nil {
		err = first.err
	}
	if err != nil {
		return nil, err
	}
	p.loaded.Store(first.loaded)
	if first.untrusted != nil {
		who := "clients will probably reject this node's certificate"
		if o.Mutual {
			who = "other nodes will probably reject this node's peer certificate"
		}
		o.Logger.Warn(who, "err", first.untrusted)
	}
	if o.Peers != nil {
		o.Peers.others = append(o.Peers.others, p)
	}
	labels := prometheus.Labels{"listener": o.Listener}
	p.errors = promauto.With(o.Registerer).NewCounter(prometheus.CounterOpts{
		Name: "chronik_tls_reload_errors_total", ConstLabels: labels,
		Help: "Failed reloads of the certificate files. Rising: the node still uses the old certificate, which will expire.",
	})
	WatchExpiry(o.Registerer, o.Listener, func() time.Duration { return p.Expires().Sub(o.Now()) })
	return p, nil
}

// WatchExpiry registers a metric for the remaining lifetime of a listener's certificate.
func WatchExpiry(reg prometheus.Registerer, listener string, left func() time.Duration) {
	promauto.With(reg).NewGaugeFunc(prometheus.GaugeOpts{
		Name: "chronik_tls_expiry_seconds", ConstLabels: prometheus.Labels{"listener": listener},
		Help: "Time until the first certificate that a handshake needs expires: the node's, an intermediate or a CA.",
	}, func() float64 { return left().Seconds() })
}

// Config is the configuration in use.
func (p *Port) Config() *tls.Config { return p.loaded.Load().config }

// Expires is when the first certificate that a handshake needs expires.
func (p *Port) Expires() time.Time { return p.loaded.Load().expires }

// Run reloads the files of some ports every ten seconds, and on each value from now, until ctx ends.
func Run(ctx context.Context, ports []*Port, now <-chan struct{}) {
	tick := time.NewTicker(LookEvery)
	defer tick.Stop()
	refused := make([][sha256.Size]byte, len(ports))
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		case <-now:
		}
		for i, p := range ports {
			refused[i] = p.Look(refused[i])
		}
	}
}

// Look loads the files if they have changed and are valid. If they are invalid it returns their digest, and logs the
// error unless the digest equals last.
func (p *Port) Look(last [sha256.Size]byte) (refused [sha256.Size]byte) {
	found, err := p.read()
	if err == nil && found.digest == p.loaded.Load().digest {
		return refused
	}
	if err == nil {
		err = found.err
	} else {
		found.digest = sha256.Sum256([]byte(err.Error()))
	}
	if err == nil && p.loaded.Load().untrusted == nil {
		err = found.untrusted // files that were replaced in the wrong order must not cut this node off
	}
	if err != nil {
		p.errors.Inc()
		if found.digest != last {
			p.o.Logger.Error("failed to reload the certificate; keeping the old one", "listener", p.o.Listener, "expires", p.Expires(), "err", err)
			if len(found.crls) > 0 {
				p.revoke(found.crls)
			}
		}
		return found.digest
	}
	p.use(found.loaded)
	p.o.Logger.Info("certificate reloaded", "listener", p.o.Listener, "expires", found.expires)
	return refused
}

func (p *Port) use(l *loaded) {
	p.loaded.Store(l)
	if p.o.Replaced != nil {
		p.o.Replaced(l.config)
	}
}

// finding is the content of the files, or the reason why it is invalid.
type finding struct {
	*loaded
	digest [sha256.Size]byte
	err    error
	crls   revoked // also if another part of the files is invalid
}

func (p *Port) read() (f finding, err error) {
	var all [3][]byte
	for i, file := range []string{p.o.Cert, p.o.Key, p.o.ClientCA} {
		if file == "" {
			continue
		}
		all[i], err = readPEM(file)
		if err != nil {
			return f, fmt.Errorf("read the certificate: %w", err)
		}
	}
	f.digest = sha256.Sum256(bytes.Join(all[:], []byte{0}))
	f.crls, _ = parseCRLs(all[2]) // load reports the error
	f.loaded, f.err = p.load(all[0], all[1], all[2])
	if f.err == nil {
		f.loaded.digest = f.digest
	}
	return f, nil
}

func readPEM(path string) ([]byte, error) {
	text, err := textfile.ReadRegular(path)
	return textfile.PEM(text), err
}

func (p *Port) load(cert, key, clientCA []byte) (*loaded, error) {
	pair, err := KeyPair(cert, key)
	if err != nil {
		return nil, fmt.Errorf("%s and %s: %w", p.o.Cert, p.o.Key, err)
	}
	if expires := pair.Leaf.NotAfter; !p.o.Now().Before(expires) {
		return nil, fmt.Errorf("%s expired on %s", p.o.Cert, expires.Format(time.DateTime))
	}
	config := &tls.Config{
		Certificates: []tls.Certificate{pair}, MinVersion: tls.VersionTLS12,
		SessionTicketsDisabled: true, // a session ticket would stay valid after its client's CA is removed
	}
	if p.o.Hello != nil {
		config.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			p.o.Hello(hello)
			return nil, nil // this one
		}
	}
	l := &loaded{config: config}
	if p.o.ClientCA != "" {
		l.cas, err = parseCertificates(clientCA)
		if err == nil {
			config.ClientCAs = poolOf(l.cas)
			err = p.checkSeparate(l)
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", p.o.ClientCA, err)
		}
		l.revoked, err = parseCRLs(clientCA)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", p.o.ClientCA, err)
		}
		config.VerifyConnection = l.revoked.check
		config.ClientAuth = tls.VerifyClientCertIfGiven
		if p.o.Demand || p.o.Mutual {
			config.ClientAuth = tls.RequireAndVerifyClientCert
		}
	}
	chain := chainOf(pair)
	l.expires = pathExpiry(pair.Leaf, slices.Concat(chain[1:], l.cas))
	if err := checkServerChain(chain, cert, p.o.Now()); err != nil {
		l.untrusted = fmt.Errorf("%s: %w", p.o.Cert, err)
	}
	if p.o.Mutual {
		config.RootCAs, config.MinVersion = config.ClientCAs, tls.VersionTLS13
		if err := verifyPeer(chain, config.RootCAs, p.o.Now()); err != nil {
			l.untrusted = fmt.Errorf("verify %s against %s: %w", p.o.Cert, p.o.ClientCA, err)
		}
	} else if len(l.cas) > 0 {
		l.expires = earlier(l.expires, bundleExpiry(l.cas, p.o.Now()))
	}
	return l, nil
}

// checkSeparate makes sure that no CA of clients is trusted on the peer port, whichever of the two has changed.
func (p *Port) checkSeparate(l *loaded) error {
	for _, other := range p.others {
		if err := checkNotFrom(other.loaded.Load().cas, l.config.ClientCAs); err != nil {
			return err
		}
	}
	if p.o.Peers != nil {
		return checkNotFrom(l.cas, p.o.Peers.Config().ClientCAs)
	}
	return checkNotFrom(l.cas, p.o.NotFrom)
}

func checkNotFrom(clientCAs []*x509.Certificate, peerCAs *x509.CertPool) error {
	if peerCAs == nil {
		return nil
	}
	for _, c := range clientCAs {
		o := x509.VerifyOptions{Roots: peerCAs, CurrentTime: c.NotBefore.Add(time.Second), KeyUsages: anyUsage}
		if _, err := c.Verify(o); err == nil {
			return fmt.Errorf("the client CA %s is also a certificate authority of the nodes, so any client could "+
				"act as a node: use separate CAs", c.Subject)
		}
	}
	return nil
}

var errNoCertificate = errors.New("no PEM certificate found")
