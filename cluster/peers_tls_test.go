package cluster

import (
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"os"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/internal/testkit/testca"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

func TestPeersDuringAMigrationToTLS(t *testing.T) {
	ours, foreign := testca.Authority(t, "ours"), testca.Authority(t, "foreign")
	open := func(ca *testca.Certificate, mixed bool) *Peers {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		var config *tls.Config
		if ca != nil {
			config = &tls.Config{
				Certificates: []tls.Certificate{ca.Node(t).TLS()}, RootCAs: ca.Pool(), ClientCAs: ca.Pool(),
				ClientAuth: tls.RequireAndVerifyClientCert,
			}
		}
		p := newPeers(listener, "", config, newKeyring(noKey), slog.New(slog.DiscardHandler), identity{}, nil)
		p.mixed.Store(mixed)
		p.SetClusterID(uuid.ID{1})
		t.Cleanup(func() { _ = p.Close() })
		return p
	}
	plain, mixed, strict, stranger := open(nil, false), open(ours, true), open(ours, false), open(foreign, true)
	for name, c := range map[string]struct {
		from, to *Peers
		want     string
	}{
		"plain to mixed": {plain, mixed, "plaintext"}, "mixed to plain": {mixed, plain, "plaintext"},
		"mixed to mixed": {mixed, mixed, "TLS"}, "mixed to strict": {mixed, strict, "TLS"},
		"strict to mixed": {strict, mixed, "TLS"}, "plain to strict": {plain, strict, "rejected"},
		"strict to plain": {strict, plain, "rejected"}, "mixed to another CA": {mixed, stranger, "rejected"},
	} {
		for _, kind := range []byte{kindRaft, kindKafka, kindRelay} {
			got := "rejected"
			if conn, _, err := c.from.dial(t.Context(), kind, c.to.Address(), identity{}); err == nil {
				got = "plaintext"
				if _, ok := conn.(*tls.Conn); ok {
					got = "TLS"
				}
				_ = conn.Close()
			}
			if got != c.want {
				t.Errorf("%s, kind %c: %s, want %s", name, kind, got, c.want)
			}
		}
	}
	if mixed.ProbeTLS(t.Context(), plain.Address()) == nil || mixed.ProbeTLS(t.Context(), strict.Address()) != nil {
		t.Error("a probe must succeed with TLS, and only with TLS")
	}

	last := open(ours, true)
	conn, err := plain.DialRelay(t.Context(), last.Address())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if _, err := last.Relayed().Accept(); err != nil {
		t.Fatal(err)
	}
	last.RequireTLS()
	_ = conn.SetReadDeadline(time.Now().Add(10 * time.Second))
	if _, err := conn.Read(make([]byte, 1)); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("a plaintext connection outlived the migration: %v", err)
	}
	if _, err := plain.DialRelay(t.Context(), last.Address()); err == nil {
		t.Error("plaintext was accepted after the migration")
	}
}

func TestReloadClosesOnlyDistrustedPeers(t *testing.T) {
	kept, removed := testca.Authority(t, "kept"), testca.Authority(t, "removed")
	both := kept.Pool()
	both.AddCert(removed.Certificate)
	open := func(ca *testca.Certificate) *Peers {
		p := openPeers(t, newKeyring(noKey))
		p.SetTLS(&tls.Config{Certificates: []tls.Certificate{ca.Node(t).TLS()}, RootCAs: both, ClientCAs: both, ClientAuth: tls.RequireAndVerifyClientCert})
		return p
	}
	own := open(kept)
	ends := map[net.Conn]bool{} // this node's, and whether they stay open
	for _, ca := range []*testca.Certificate{kept, removed} {
		other := open(ca)
		for _, pair := range [][2]*Peers{{own, other}, {other, own}} {
			dialed, _, err := pair[0].dial(t.Context(), kindKafka, pair[1].Address(), identity{})
			testutil.Must(t, err)
			accepted, err := pair[1].Kafka().Accept()
			testutil.Must(t, err)
			t.Cleanup(func() { _ = errors.Join(dialed.Close(), accepted.Close()) })
			ends[map[bool]net.Conn{true: dialed, false: accepted}[pair[0] == own]] = ca == kept
		}
	}
	config := own.security.Load().Clone()
	config.ClientCAs = kept.Pool()
	own.SetTLS(config)
	for conn, stays := range ends {
		if _, err := conn.Write([]byte{0}); (err == nil) != stays {
			t.Errorf("a connection that should stay open (%v): %v", stays, err)
		}
	}
}
