// Package tlsport secures a port: the first byte of a connection tells whether it speaks TLS or plainly, so one port can serve
// both. The certificate is looked at again every ten seconds, by its content: what replaces it in a container swaps a link, which
// nothing reports. A new one that is of no use is reported, and the old one stays. Connections that are there live on.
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
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/chronik-stream/chronik/internal/regular"
	"github.com/chronik-stream/chronik/internal/textfile"
)

// LookEvery is how often the files are read again.
const LookEvery = 10 * time.Second

// Options configures a Port.
type Options struct {
	// Cert and Key are PEM files of this node's certificate, with those between it and its authority behind it, and of its key.
	Cert, Key string
	// ClientCA is a PEM file of the authorities whose certificates prove who a client is. Without it clients are not asked for any.
	ClientCA string
	// Demand refuses clients without a certificate. It needs a ClientCA.
	Demand bool
	// NotFrom are authorities that ClientCA must not hold, nor one that they have certified. It may be nil.
	NotFrom *x509.CertPool
	// Plain lets those in who do not speak TLS.
	Plain bool

	Listener   string // its name, for the metrics
	Now        func() time.Time
	Logger     *slog.Logger
	Registerer prometheus.Registerer
}

// Port secures the connections of a listener.
type Port struct {
	o      Options
	loaded atomic.Pointer[loaded]
	turns  chan struct{} // holds one token for each handshake that computes
	errors prometheus.Counter
}

// loaded is what the files held together.
type loaded struct {
	config  *tls.Config
	expires time.Time
	digest  [sha256.Size]byte // of their content
}

// Open reads the files. They must be of use.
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
	labels := prometheus.Labels{"listener": o.Listener}
	p.errors = promauto.With(o.Registerer).NewCounter(prometheus.CounterOpts{
		Name: "chronik_tls_reload_errors_total", ConstLabels: labels,
		Help: "How often the files of the certificate were of no use when they were looked at again. Rising: the certificate in use will expire.",
	})
	WatchExpiry(o.Registerer, o.Listener, func() time.Duration { return p.Expires().Sub(o.Now()) })
	return p, nil
}

// WatchExpiry makes a metric of the time that the certificate of a listener has left.
func WatchExpiry(reg prometheus.Registerer, listener string, left func() time.Duration) {
	promauto.With(reg).NewGaugeFunc(prometheus.GaugeOpts{
		Name: "chronik_tls_expiry_seconds", ConstLabels: prometheus.Labels{"listener": listener},
		Help: "Time until the certificate in use expires. Below some days: replace its files.",
	}, func() float64 { return left().Seconds() })
}

// Expires is when the certificate in use does.
func (p *Port) Expires() time.Time { return p.loaded.Load().expires }

// Run looks at the files of some ports every ten seconds, and whenever now has something, until ctx ends.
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

// Look takes over what the files hold now, if it is new and of use. It returns the digest of what is not, which it reports unless it is
// that of the last time.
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
	if err != nil {
		p.errors.Inc()
		if found.digest != last {
			p.o.Logger.Error("the new certificate is of no use, the old one stays", "listener", p.o.Listener, "expires", p.Expires(), "err", err)
		}
		return found.digest
	}
	p.loaded.Store(found.loaded)
	p.o.Logger.Info("the certificate was replaced", "listener", p.o.Listener, "expires", found.expires)
	return refused
}

// finding is what the files hold, or why that is of no use.
type finding struct {
	*loaded
	digest [sha256.Size]byte
	err    error
}

func (p *Port) read() (f finding, err error) {
	var all [3][]byte
	for i, file := range []string{p.o.Cert, p.o.Key, p.o.ClientCA} {
		if file == "" {
			continue
		}
		if all[i], err = readPEM(file); err != nil {
			return f, fmt.Errorf("read the certificate: %w", err)
		}
	}
	f.digest = sha256.Sum256(bytes.Join(all[:], []byte{0}))
	f.loaded, f.err = p.load(all[0], all[1], all[2])
	if f.err == nil {
		f.loaded.digest = f.digest
	}
	return f, nil
}

func readPEM(path string) ([]byte, error) {
	file, err := regular.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	text, err := textfile.ReadAll(file)
	return textfile.PEM(text), err
}

func (p *Port) load(cert, key, clientCA []byte) (*loaded, error) {
	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		return nil, fmt.Errorf("%s and %s: %w", p.o.Cert, p.o.Key, err)
	}
	if expires := pair.Leaf.NotAfter; !p.o.Now().Before(expires) {
		return nil, fmt.Errorf("%s has expired on %s", p.o.Cert, expires.Format(time.DateTime))
	}
	config := &tls.Config{
		Certificates: []tls.Certificate{pair}, MinVersion: tls.VersionTLS12,
		SessionTicketsDisabled: true, // a ticket would outlive the authority that let its owner in
	}
	if p.o.ClientCA != "" {
		if config.ClientCAs, err = p.authorities(clientCA); err != nil {
			return nil, fmt.Errorf("%s: %w", p.o.ClientCA, err)
		}
		if config.ClientAuth = tls.VerifyClientCertIfGiven; p.o.Demand {
			config.ClientAuth = tls.RequireAndVerifyClientCert
		}
	}
	return &loaded{config: config, expires: pair.Leaf.NotAfter}, nil
}

// authorities reads those of clients.
func (p *Port) authorities(text []byte) (*x509.CertPool, error) {
	pool := x509.NewCertPool()
	certificates, err := parseCertificates(text)
	if err != nil {
		return nil, err
	}
	for _, c := range certificates {
		if p.o.NotFrom != nil {
			_, err := c.Verify(x509.VerifyOptions{Roots: p.o.NotFrom, CurrentTime: c.NotBefore.Add(time.Second), KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny}})
			if err == nil {
				return nil, fmt.Errorf("%s is an authority of the nodes: any client could speak as one. Clients need another", c.Subject)
			}
		}
		pool.AddCert(c)
	}
	return pool, nil
}

var errNoCertificate = errors.New("holds no certificate")
