package tlsport

import (
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/internal/testkit/testca"
)

func writeBundle(t *testing.T, path string, all ...*testca.Certificate) {
	t.Helper()
	var text []byte
	for _, c := range all {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw})...)
	}
	if err := os.WriteFile(path, text, 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestExpiryIsTheEarliestThatAHandshakeNeeds(t *testing.T) {
	ca, other := testca.Authority(t, "ca"), testca.Authority(t, "other") // both expire in an hour
	leaf := ca.Issue(t, pkix.Name{CommonName: "node"}, time.Now().Add(48*time.Hour))
	type list = []*testca.Certificate
	for name, c := range map[string]struct {
		chain, cas list
		mutual     bool
		want       *testca.Certificate
	}{
		"the leaf alone":                {list{leaf}, nil, false, leaf},
		"an issuer in the chain":        {list{leaf, ca}, nil, false, ca},
		"an unrelated certificate":      {list{leaf, other}, nil, false, leaf},
		"the CA of clients":             {list{leaf}, list{other}, false, other},
		"the CA of peers":               {list{leaf}, list{other, ca}, true, ca},
		"a peer CA that signed nothing": {list{leaf}, list{other}, true, leaf},
	} {
		o := testOptions(t, io.Discard)
		leaf.Write(t, "", o.Key)
		writeBundle(t, o.Cert, c.chain...)
		o.Mutual = c.mutual
		if c.cas != nil {
			o.ClientCA = o.Cert + ".ca"
			writeBundle(t, o.ClientCA, c.cas...)
		}
		p, err := Open(o)
		if err != nil {
			t.Fatal(err)
		}
		if !p.Expires().Equal(c.want.NotAfter) {
			t.Errorf("%s: expires %v, want %v", name, p.Expires(), c.want.NotAfter)
		}
	}
	fixed := &tls.Config{Certificates: []tls.Certificate{leaf.TLS()}, RootCAs: ca.Pool()}
	if got, ok := Expiry(fixed, time.Now()); !ok || !got.Equal(ca.NotAfter) {
		t.Errorf("a fixed configuration expires %v, want %v", got, ca.NotAfter)
	}
}

func TestKeyPairNamesTheCause(t *testing.T) {
	cert := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: testca.Authority(t, "ca").Raw})
	legacy := &pem.Block{Type: "RSA PRIVATE KEY", Headers: map[string]string{"Proc-Type": "4,ENCRYPTED"}, Bytes: []byte{1}}
	for key, want := range map[string]string{
		string(pem.EncodeToMemory(&pem.Block{Type: "ENCRYPTED PRIVATE KEY", Bytes: []byte{1}})): "passphrase",
		string(pem.EncodeToMemory(legacy)): "passphrase",
		"\x30\x82":                         "must be PEM",
	} {
		if _, err := KeyPair(cert, []byte(key)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v", key, err)
		}
	}
}

// The peer port accepts new certificate files only if they keep this node in the cluster and clients out of it.
func TestPeerRotation(t *testing.T) {
	old, next, clients := testca.Authority(t, "old"), testca.Authority(t, "next"), testca.Authority(t, "clients")
	open := func(o *Options, trusted *testca.Certificate) *Port {
		o.ClientCA = o.Cert + ".ca"
		old.Node(t).Write(t, o.Cert, o.Key)
		writeBundle(t, o.ClientCA, trusted)
		p, err := Open(*o)
		if err != nil {
			t.Fatal(err)
		}
		return p
	}
	replaced := false
	peerFiles, clientFiles := testOptions(t, io.Discard), testOptions(t, io.Discard)
	peerFiles.Mutual, peerFiles.Replaced = true, func(*tls.Config) { replaced = true }
	peers := open(&peerFiles, old)
	clientFiles.Peers = peers
	forClients := open(&clientFiles, clients)
	type list = []*testca.Certificate
	for _, step := range []struct {
		name   string
		signer *testca.Certificate
		cas    list
		taken  bool
	}{
		{"the certificate before its CA", next, list{old}, false},
		{"the CA of clients", old, list{old, clients}, false},
		{"both CAs", old, list{old, next}, true},
		{"the old CA removed too early", old, list{next}, false},
		{"the new certificate", next, list{old, next}, true},
		{"the old CA removed", next, list{next}, true},
	} {
		step.signer.Node(t).Write(t, peerFiles.Cert, peerFiles.Key)
		writeBundle(t, peerFiles.ClientCA, step.cas...)
		replaced = false
		peers.Look([sha256.Size]byte{})
		if replaced != step.taken {
			t.Errorf("%s: taken %v", step.name, replaced)
		}
	}
	writeBundle(t, clientFiles.ClientCA, next)
	if forClients.Look([sha256.Size]byte{}) == ([sha256.Size]byte{}) {
		t.Error("the new peer CA was accepted as a client CA")
	}
}

func TestChainsThatEveryClientRejects(t *testing.T) {
	ca, now := testca.Authority(t, "ca"), time.Now()
	leaf := ca.Issue(t, pkix.Name{CommonName: "node"}, now.Add(24*time.Hour)).Certificate
	client := *leaf
	client.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
	for want, err := range map[string]error{
		"<nil>":            checkServerChain([]*x509.Certificate{leaf, ca.Certificate}, nil, now),
		"not valid before": checkServerChain([]*x509.Certificate{leaf}, nil, now.Add(-3*time.Hour)),
		"issuer CN=ca":     checkServerChain([]*x509.Certificate{leaf, ca.Certificate}, nil, now.Add(2*time.Hour)),
		"serverAuth":       checkServerChain([]*x509.Certificate{&client}, nil, now),
	} {
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%v, want %s", err, want)
		}
	}
}
