package broker

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/chronik-stream/chronik/cluster"
	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/internal/base/tlsport"
	"github.com/chronik-stream/chronik/raftmeta"
)

// PeerSecurity configures mutual TLS between nodes. The zero value is plaintext.
type PeerSecurity struct {
	// CertFile and KeyFile are this node's certificate and key, CAFile the CAs of all nodes, each a PEM file.
	CertFile, KeyFile, CAFile string
	// Mode reports whether nodes without TLS are accepted: never with "required", always with "optional". The default,
	// "auto", accepts them only if this node last ran without TLS, and only until every broker has TLS.
	Mode string
}

// Check validates the values. Its errors use the names of the flags.
func (s *PeerSecurity) Check() error {
	switch {
	case (s.CertFile == "") != (s.KeyFile == "") || (s.CertFile == "") != (s.CAFile == ""):
		return errors.New("--peer-tls-cert, --peer-tls-key and --peer-tls-ca go together: set all three or none")
	case s.Mode != "" && s.Mode != "auto" && s.Mode != "optional" && s.Mode != "required":
		return fmt.Errorf("--peer-tls %s: want auto, optional or required", s.Mode)
	case s.CertFile == "" && s.Mode != "" && s.Mode != "auto":
		return fmt.Errorf("--peer-tls %s needs --peer-tls-cert, --peer-tls-key and --peer-tls-ca", s.Mode)
	}
	return nil
}

// plaintextMarker is an empty file in the data directory of a node that has run without peer TLS and has not required
// it since. Only its presence permits plaintext, so a new node, a lost file and a cluster that an older release ran
// with TLS all require TLS from the first connection.
const plaintextMarker = "peer-plaintext"

// probeEvery is how often a migrating node checks whether all others have TLS.
const probeEvery = time.Second

// peerTLS is the state of TLS on the peer port.
type peerTLS struct {
	config    *tls.Config   // at startup; nil without TLS
	port      *tlsport.Port // nil unless the configuration comes from files
	expires   time.Time     // of Options.PeerTLS; otherwise zero
	plaintext atomic.Bool   // whether plaintext is accepted as well as TLS
}

func (b *Broker) openPeerTLS() (err error) {
	s, state := &b.options.PeerSecurity, &b.peerTLS
	state.config = b.options.PeerTLS
	switch {
	case state.config != nil && s.CertFile != "":
		return errors.New("options PeerTLS and PeerSecurity exclude each other")
	case state.config != nil:
		if expires, ok := tlsport.Expiry(state.config, b.now()); ok {
			state.expires = expires
			tlsport.WatchExpiry(b.options.Registry, peerListener, func() time.Duration { return expires.Sub(b.now()) })
		}
		return b.markPlaintext(false)
	case s.CertFile == "":
		if err := b.markPlaintext(true); err != nil { // a full disk must not prevent the start
			b.logger.Warn("enabling peer TLS on this node will need --peer-tls optional", "err", err)
		}
		return nil
	}
	state.port, err = b.openPort(tlsport.Options{
		Cert: s.CertFile, Key: s.KeyFile, ClientCA: s.CAFile, Mutual: true, Listener: peerListener,
		Replaced: func(config *tls.Config) { b.cluster.Peers().SetTLS(config) },
	})
	if err != nil {
		return fmt.Errorf("peer TLS: %w", err)
	}
	state.config = state.port.Config()
	promauto.With(b.options.Registry).NewGaugeFunc(prometheus.GaugeOpts{
		Name: "chronik_peer_plaintext_allowed",
		Help: "1 while the peer port accepts plaintext although it has a certificate: the migration to TLS is unfinished.",
	}, func() float64 {
		if state.plaintext.Load() {
			return 1
		}
		return 0
	})
	_, err = os.Stat(filepath.Join(b.options.DataDir, plaintextMarker))
	switch marked := err == nil; {
	case s.Mode == "optional":
		b.logger.Warn("the peer port accepts plaintext; remove --peer-tls optional once all nodes have certificates")
	case s.Mode != "required" && marked:
		b.logger.Warn("migrating to peer TLS: the peer port accepts plaintext until all brokers have certificates")
	default:
		return b.markPlaintext(false)
	}
	state.plaintext.Store(true)
	return nil
}

// markPlaintext creates or removes plaintextMarker. Only the removal has to be durable.
func (b *Broker) markPlaintext(allowed bool) error {
	if b.pinned == nil {
		return nil
	}
	path := filepath.Join(b.options.DataDir, plaintextMarker)
	if allowed {
		return os.WriteFile(path, nil, 0o600)
	}
	if err := os.Remove(path); errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	return b.options.FS.SyncDir(b.options.DataDir)
}

// migratePeers requires TLS as soon as every other broker has it. It returns then, or when ctx ends.
func (b *Broker) migratePeers(ctx context.Context) {
	if !b.peerTLS.plaintext.Load() || b.options.PeerSecurity.Mode == "optional" {
		return
	}
	warned := b.now()
	for deadline.Sleep(ctx, probeEvery) == nil {
		if !b.health.serving.Load() {
			continue // the list of brokers may be out of date
		}
		err := b.probePeers(ctx)
		if err == nil {
			b.cluster.Peers().RequireTLS()
			if err := b.markPlaintext(false); err != nil {
				b.logger.Error("failed to record that peer TLS is required; set --peer-tls required", "err", err)
			}
			b.peerTLS.plaintext.Store(false)
			b.logger.Info("all brokers have peer TLS; the peer port now requires it")
			return
		}
		if b.now().Sub(warned) >= time.Minute {
			warned = b.now()
			b.logger.Warn("the peer port still accepts plaintext, because a broker is down or has no valid certificate",
				"err", err)
		}
	}
}

// probePeers returns nil if all other brokers accept this node's TLS connections.
func (b *Broker) probePeers(ctx context.Context) error {
	for other := range b.meta.Image().Brokers() {
		if other.ID == b.nodeID {
			continue
		}
		if err := b.cluster.Peers().ProbeTLS(ctx, other.PeerAddress); err != nil {
			return fmt.Errorf("broker %d: %w", other.ID, err)
		}
	}
	return nil
}

// exposesPeerPort reports whether other machines could get around the authentication that this node requires of clients.
func (b *Broker) exposesPeerPort() bool {
	required := b.requiresLogin() || b.settings.Broker().LoginRequired
	return required && len(b.options.GossipKey) == 0 && b.peerTLS.config == nil && !isLoopback(b.options.Peer)
}

func (b *Broker) exposedPeerPort() string {
	return fmt.Sprintf("clients must authenticate, but any machine that reaches the peer port %s could read all records. What to do: "+
		"give all nodes the same --gossip-key (make one with `head -c 32 /dev/urandom | base64`), or set --peer-tls-cert, --peer-tls-key "+
		"and --peer-tls-ca, or give --peer-listen a loopback address", b.options.Peer.Addr())
}

// reliesOnGossipKey reports whether the peer port accepts connections without TLS.
func (b *Broker) reliesOnGossipKey() bool {
	return b.peerTLS.config == nil || b.peerTLS.plaintext.Load()
}

// checkForgottenKey keeps a node that is started without its gossip key from opening its peer port to all callers.
func (b *Broker) checkForgottenKey() error {
	o := &b.options
	if len(o.GossipKey) > 0 || o.RemoveGossipKey || !b.reliesOnGossipKey() || !cluster.HadGossipKey(o.FS, o.DataDir) {
		return nil
	}
	return errors.New("the node had a gossip key at its last start, and without it any process that reaches the peer port could join the " +
		"cluster. What to do: set --gossip-key or CHRONIK_GOSSIP_KEY. To remove the key, start each node once with --unset gossip-key")
}

// gossipKeyDifference is empty unless brokers have different gossip keys, and need them on the peer port.
func (b *Broker) gossipKeyDifference() string {
	if !b.reliesOnGossipKey() {
		return ""
	}
	img := b.meta.Image()
	all := config.Published{}
	for broker := range img.Brokers() {
		if broker.Levels.Include(raftmeta.MinLevel) { // the others have yet to be upgraded or restored, perhaps with a new key
			all[broker.ID] = img.Config(raftmeta.BrokerResource, publishedBy(broker.ID))
		}
	}
	return all.GossipKeyDifference()
}

// peerWarnings is for status.
func (b *Broker) peerWarnings() []string {
	list := b.cluster.Warnings()
	if difference := b.gossipKeyDifference(); difference != "" {
		list = append(list, difference)
	}
	if b.exposesPeerPort() {
		list = append(list, fmt.Sprintf("%s. Node %d does not start again without that", b.exposedPeerPort(), b.nodeID))
	}
	return list
}
