package main

import (
	"crypto/x509"
	"os"

	"golang.org/x/crypto/x509roots/fallback/bundle"
)

// trustBundledCAs lets a node in the container image, which has no files but the binary, verify an identity provider.
// Go uses these CAs only if the system has none. Parsing them takes milliseconds, so other machines skip it.
func trustBundledCAs() {
	if _, err := os.Stat("/etc/ssl"); err != nil {
		x509.SetFallbackRoots(bundledCAs())
	}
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
