package tlsport

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"slices"
	"time"
)

var anyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageAny}

// KeyPair is tls.X509KeyPair with errors that name the usual mistakes.
func KeyPair(cert, key []byte) (tls.Certificate, error) {
	pair, err := tls.X509KeyPair(cert, key)
	switch {
	case err == nil:
	case bytes.Contains(key, []byte("BEGIN ENCRYPTED PRIVATE KEY")), bytes.Contains(key, []byte("Proc-Type: 4,ENCRYPTED")):
		err = errors.New("the private key is encrypted with a passphrase, which is not supported: " +
			"decrypt it with `openssl pkey -in KEY -out NEW-KEY`")
	case !bytes.Contains(cert, []byte("-----BEGIN")), !bytes.Contains(key, []byte("-----BEGIN")):
		err = errors.New("the certificate and the key must be PEM files: convert DER, PKCS #12 and JKS files first")
	}
	return pair, err
}

// chainOf parses a certificate and its intermediates, as far as they are readable. Handshakes report the rest.
func chainOf(pair tls.Certificate) (chain []*x509.Certificate) {
	for _, der := range pair.Certificate {
		c, err := x509.ParseCertificate(der)
		if err != nil {
			break
		}
		chain = append(chain, c)
	}
	return chain
}

func poolOf(certificates []*x509.Certificate) *x509.CertPool {
	pool := x509.NewCertPool()
	for _, c := range certificates {
		pool.AddCert(c)
	}
	return pool
}

// verifyPeer checks a chain as the other end of a peer connection does, in both roles.
func verifyPeer(chain []*x509.Certificate, roots *x509.CertPool, now time.Time) error {
	o := x509.VerifyOptions{Roots: roots, Intermediates: poolOf(chain[1:]), CurrentTime: now}
	for _, usage := range []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth} {
		o.KeyUsages = []x509.ExtKeyUsage{usage}
		if _, err := chain[0].Verify(o); err != nil {
			return err
		}
	}
	return nil
}

// Expiry is Port.Expires for a fixed configuration. ok is false if it has no readable certificate.
func Expiry(config *tls.Config, now time.Time) (expires time.Time, ok bool) {
	if len(config.Certificates) == 0 {
		return expires, false
	}
	chain := chainOf(config.Certificates[0])
	if len(chain) == 0 {
		return expires, false
	}
	// Only a verification can get the CAs out of a pool. If it fails, each handshake reports why.
	o := x509.VerifyOptions{Roots: config.RootCAs, Intermediates: poolOf(chain[1:]), CurrentTime: now, KeyUsages: anyUsage}
	verified, _ := chain[0].Verify(o)
	return pathExpiry(chain[0], slices.Concat(append(verified, chain[1:])...)), true
}

// pathExpiry is when the longest-lived path from c through issuers expires. Certificates that are on no path, such as
// the old CA during a rotation, do not count.
func pathExpiry(c *x509.Certificate, issuers []*x509.Certificate) time.Time {
	var best time.Time
	for _, issuer := range issuers {
		if bytes.Equal(c.RawIssuer, c.RawSubject) && bytes.Equal(c.RawSubjectPublicKeyInfo, issuer.RawSubjectPublicKeyInfo) {
			continue // another copy of a root
		}
		if !bytes.Equal(c.RawIssuer, issuer.RawSubject) || c.CheckSignatureFrom(issuer) != nil {
			continue
		}
		rest := slices.DeleteFunc(slices.Clone(issuers), issuer.Equal)
		if expires := pathExpiry(issuer, rest); expires.After(best) {
			best = expires
		}
	}
	if best.IsZero() {
		return c.NotAfter
	}
	return earlier(c.NotAfter, best)
}

// bundleExpiry is when the first CA of a bundle expires; any of them may have signed a client's certificate. One that
// was renewed with the same key does not count, nor one that has expired already, unless all have.
func bundleExpiry(cas []*x509.Certificate, now time.Time) time.Time {
	first := slices.MaxFunc(cas, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) }).NotAfter
	for _, c := range cas {
		renewed := slices.ContainsFunc(cas, func(other *x509.Certificate) bool {
			return other.NotAfter.After(c.NotAfter) && bytes.Equal(other.RawSubject, c.RawSubject) &&
				bytes.Equal(other.RawSubjectPublicKeyInfo, c.RawSubjectPublicKeyInfo)
		})
		if !renewed && c.NotAfter.After(now) {
			first = earlier(first, c.NotAfter)
		}
	}
	return first
}

func earlier(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}
