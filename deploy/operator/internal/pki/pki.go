// Package pki creates certificate authorities and certificates, and decides when a certificate must be replaced.
package pki

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"net"
	"slices"
	"time"
)

const (
	caLifetime = 10 * 365 * 24 * time.Hour
	// clockSkew is how far the clock of a node or client may be behind the operator's.
	clockSkew = time.Hour
)

// Pair is a certificate and its private key in PEM. The key is PKCS #8, the only form that Java reads.
type Pair struct{ Cert, Key []byte }

// Parse fails unless the key belongs to the certificate. Its errors do not quote the key.
func (p Pair) Parse() (tls.Certificate, error) { return tls.X509KeyPair(p.Cert, p.Key) }

// NewCA returns a self-signed CA. Its subject is unique, so that a bundle can hold it beside the one it replaces.
func NewCA(name string, now time.Time) (Pair, error) {
	return sign(&x509.Certificate{
		Subject:   pkix.Name{CommonName: name, SerialNumber: rand.Text()},
		NotBefore: now.Add(-clockSkew), NotAfter: now.Add(caLifetime),
		KeyUsage: x509.KeyUsageCertSign, IsCA: true, BasicConstraintsValid: true, MaxPathLenZero: true,
	}, nil)
}

// Old reports whether a CA has reached the last third of its life.
func Old(ca *x509.Certificate, now time.Time) bool { return ca.NotAfter.Sub(now) < caLifetime/3 }

// Request describes a certificate.
type Request struct {
	CommonName string
	Hosts      []string // names and IP addresses; with any, the certificate is for a server
	Client     bool
	Lifetime   time.Duration
}

// Issue returns a new certificate.
func (r Request) Issue(ca tls.Certificate, now time.Time) (Pair, error) {
	c := &x509.Certificate{
		Subject:   pkix.Name{CommonName: r.CommonName},
		NotBefore: now.Add(-clockSkew), NotAfter: now.Add(r.Lifetime),
		KeyUsage: x509.KeyUsageDigitalSignature, BasicConstraintsValid: true,
	}
	for _, host := range r.Hosts {
		if ip := net.ParseIP(host); ip != nil {
			c.IPAddresses = append(c.IPAddresses, ip)
		} else if !slices.Contains(c.DNSNames, host) {
			c.DNSNames = append(c.DNSNames, host)
		}
	}
	if len(r.Hosts) > 0 {
		c.ExtKeyUsage = append(c.ExtKeyUsage, x509.ExtKeyUsageServerAuth)
	}
	if r.Client {
		c.ExtKeyUsage = append(c.ExtKeyUsage, x509.ExtKeyUsageClientAuth)
	}
	return sign(c, &ca)
}

// Renew returns the current pair if it meets the request and has a third of its life left, and otherwise a new one.
func (r Request) Renew(current Pair, ca tls.Certificate, now time.Time) (Pair, error) {
	parsed, err := current.Parse()
	if err != nil {
		return r.Issue(ca, now)
	}
	c := parsed.Leaf
	left := c.NotAfter.Sub(now)
	lacks := func(host string) bool { return !slices.Contains(c.DNSNames, host) && c.VerifyHostname(host) != nil }
	if left < r.Lifetime/3 || left > r.Lifetime+time.Minute || c.Subject.CommonName != r.CommonName ||
		slices.ContainsFunc(r.Hosts, lacks) || c.CheckSignatureFrom(ca.Leaf) != nil {
		return r.Issue(ca, now)
	}
	return current, nil
}

func sign(c *x509.Certificate, ca *tls.Certificate) (Pair, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return Pair{}, err
	}
	if ca == nil {
		ca = &tls.Certificate{Leaf: c, PrivateKey: key}
	}
	cert, err := x509.CreateCertificate(rand.Reader, c, ca.Leaf, key.Public(), ca.PrivateKey)
	if err != nil {
		return Pair{}, err
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	return Pair{
		Cert: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}),
		Key:  pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}),
	}, err
}
