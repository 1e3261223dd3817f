package main

import (
	"crypto/x509"
	"os"

	"golang.org/x/crypto/x509roots/fallback/bundle"
)

// trustBundledCAs lets a node in the container image, which has no files but the binary, verify an identity provider or a webhook.
// Go uses these CAs only if the system has none. Parsing them takes milliseconds, so other machines skip it.
func trustBundledCAs() {
	if _, err := os.Stat("/etc/ssl"); err != nil {
		x509.SetFallbackRoots(takeCertFile(bundledCAs()))
	}
}

// takeCertFile moves the CAs of SSL_CERT_FILE into pool. Go would take that file for all of the system's CAs, so a private CA for
// the object store would replace the public ones. On Linux with /etc/ssl, it adds to them.
func takeCertFile(pool *x509.CertPool) *x509.CertPool {
	if file, err := os.ReadFile(os.Getenv("SSL_CERT_FILE")); err == nil && pool.AppendCertsFromPEM(file) {
		_ = os.Unsetenv("SSL_CERT_FILE") // it cannot fail on Unix
	}
	return pool
}

func bundledCAs() *x509.CertPool {
	pool := x509.NewCertPool()
	for root := range bundle.Roots() {
		if cert, err := x509.ParseCertificate(root.Certificate); err == nil {
			pool.AddCertWithConstraint(cert, root.Constraint)
		}
	}
	return pool
}
