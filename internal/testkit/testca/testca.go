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

// T is the part of testing.TB that this package uses.
type T interface {
	Helper()
	Fatal(args ...any)
}

// Certificate is a certificate with its key.
type Certificate struct {
	*x509.Certificate
	key *ecdsa.PrivateKey
}

// Authority returns a CA certificate.
func Authority(t T, name string) *Certificate {
	t.Helper()
	return newCertificate(t, nil, &x509.Certificate{Subject: pkix.Name{CommonName: name}, NotAfter: inAnHour(), IsCA: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign})
}

// Issue signs a client and server certificate for 127.0.0.1, .2 and .3, or for the given names.
func (a *Certificate) Issue(t T, subject pkix.Name, until time.Time, names ...string) *Certificate {
	t.Helper()
	return newCertificate(t, a, &x509.Certificate{
		Subject: subject, NotAfter: until, DNSNames: names, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1), net.IPv4(127, 0, 0, 2), net.IPv4(127, 0, 0, 3)}, KeyUsage: x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	})
}

// Node issues a node certificate that is valid for an hour.
func (a *Certificate) Node(t T) *Certificate {
	t.Helper()
	return a.Issue(t, pkix.Name{CommonName: "node"}, inAnHour())
}

// BundleRevoking returns a's certificate and a CRL that lists c, in PEM format.
func (a *Certificate) BundleRevoking(t T, c *Certificate) []byte {
	t.Helper()
	der, err := x509.CreateRevocationList(rand.Reader, &x509.RevocationList{
		Number: big.NewInt(1), NextUpdate: inAnHour(),
		RevokedCertificateEntries: []x509.RevocationListEntry{{SerialNumber: c.SerialNumber, RevocationTime: time.Now()}},
	}, a.Certificate, a.key)
	if err != nil {
		t.Fatal(err)
	}
	return append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: a.Raw}), pem.EncodeToMemory(&pem.Block{Type: "X509 CRL", Bytes: der})...)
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

// Pool returns a pool that trusts c.
func (c *Certificate) Pool() *x509.CertPool {
	pool := x509.NewCertPool()
	pool.AddCert(c.Certificate)
	return pool
}

// TLS returns c as a tls.Certificate.
func (c *Certificate) TLS() tls.Certificate {
	return tls.Certificate{Certificate: [][]byte{c.Raw}, PrivateKey: c.key}
}

// Write saves c and its key as PEM files. An empty path skips that file.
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
