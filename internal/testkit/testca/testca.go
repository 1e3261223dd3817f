// Package testca makes certificates for tests.
package testca

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"net"
	"os"
	"time"
)

// T is what a test has for helpers.
type T interface {
	Helper()
	Fatal(args ...any)
}

// Certificate is one with its key.
type Certificate struct {
	*x509.Certificate
	key *ecdsa.PrivateKey
}

// Authority makes one that can sign others.
func Authority(t T, name string) *Certificate {
	t.Helper()
	return newCertificate(t, nil, &x509.Certificate{Subject: pkix.Name{CommonName: name}, NotAfter: inAnHour(), IsCA: true, KeyUsage: x509.KeyUsageCertSign})
}

// Issue signs a certificate for either end of a connection to 127.0.0.1, .2 or .3, or to some names.
func (a *Certificate) Issue(t T, subject pkix.Name, until time.Time, names ...string) *Certificate {
	t.Helper()
	return newCertificate(t, a, &x509.Certificate{
		Subject: subject, NotAfter: until, DNSNames: names, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1), net.IPv4(127, 0, 0, 2), net.IPv4(127, 0, 0, 3)}, KeyUsage: x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	})
}

// Node is Issue for a node, for an hour.
func (a *Certificate) Node(t T) *Certificate {
	t.Helper()
	return a.Issue(t, pkix.Name{CommonName: "node"}, inAnHour())
}

func inAnHour() time.Time { return time.Now().Add(time.Hour) }

func newCertificate(t T, by *Certificate, template *x509.Certificate) *Certificate {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template.SerialNumber, template.NotBefore, template.BasicConstraintsValid = big.NewInt(time.Now().UnixNano()), time.Now().Add(-2*time.Hour), true
	if by == nil {
		by = &Certificate{template, key}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, by.Certificate, key.Public(), by.key)
	if err != nil {
		t.Fatal(err)
	}
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	return &Certificate{cert, key}
}

// Pool trusts whom c has signed.
func (c *Certificate) Pool() *x509.CertPool {
	pool := x509.NewCertPool()
	pool.AddCert(c.Certificate)
	return pool
}

// TLS is c as package tls has it.
func (c *Certificate) TLS() tls.Certificate {
	return tls.Certificate{Certificate: [][]byte{c.Raw}, PrivateKey: c.key}
}

// Write makes PEM files of c and its key; "" leaves one out.
func (c *Certificate) Write(t T, certFile, keyFile string) {
	t.Helper()
	der, err := x509.MarshalPKCS8PrivateKey(c.key)
	if err != nil {
		t.Fatal(err)
	}
	for path, block := range map[string]*pem.Block{certFile: {Type: "CERTIFICATE", Bytes: c.Raw}, keyFile: {Type: "PRIVATE KEY", Bytes: der}} {
		if path == "" {
			continue
		}
		if err := os.WriteFile(path, pem.EncodeToMemory(block), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}
