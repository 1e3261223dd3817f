package tlsport

import (
	"bytes"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"
)

// checkServerChain returns why every client would reject a chain, whichever CAs it trusts. text is its PEM file.
func checkServerChain(chain []*x509.Certificate, text []byte, now time.Time) error {
	leaf := chain[0]
	serves := func(u x509.ExtKeyUsage) bool { return u == x509.ExtKeyUsageServerAuth || u == x509.ExtKeyUsageAny }
	issuers := slices.DeleteFunc(slices.Clone(chain[1:]), func(c *x509.Certificate) bool { return leaf.CheckSignatureFrom(c) != nil })
	switch {
	case bytes.Count(text, []byte("-----BEGIN CERTIFICATE-----")) > len(chain):
		return errors.New("a certificate in the file is truncated or corrupt")
	case now.Before(leaf.NotBefore):
		return fmt.Errorf("the certificate is not valid before %s", leaf.NotBefore.Format(time.DateTime))
	case len(leaf.ExtKeyUsage) > 0 && !slices.ContainsFunc(leaf.ExtKeyUsage, serves):
		return errors.New("the certificate's extended key usage lacks serverAuth")
	case len(issuers) > 0 && !slices.ContainsFunc(issuers, func(c *x509.Certificate) bool { return now.Before(c.NotAfter) }):
		return fmt.Errorf("its issuer %s expired on %s", issuers[0].Subject, issuers[0].NotAfter.Format(time.DateTime))
	}
	return nil
}
