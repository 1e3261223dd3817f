package tlsport

import (
	"bytes"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"
)

// An operator revokes a certificate by removing its CA from the bundle, or by appending a CRL that lists it. The bundle is trusted
// as a whole, so a CRL in it counts whatever its signature and its dates.

// revoked holds the certificates that the CRLs of a bundle list.
type revoked map[certificateID]bool

type certificateID struct{ issuer, serial string }

func parseCRLs(bundle []byte) (revoked, error) {
	// Package pem skips what it cannot read, which would leave a revoked certificate valid. DER and UTF-16 have such bytes.
	if slices.ContainsFunc(bundle, func(b byte) bool { return b < '\t' }) {
		return nil, errors.New("a part of the file is not PEM text. Convert a CRL in DER with `openssl crl -inform DER`, and one in UTF-16 to UTF-8")
	}
	all := revoked{}
	unread := max(bytes.Count(bundle, []byte("BEGIN X509 CRL")), bytes.Count(bundle, []byte("END X509 CRL")))
	for block, rest := pem.Decode(bundle); block != nil; block, rest = pem.Decode(rest) {
		if block.Type != "X509 CRL" {
			continue
		}
		list, err := x509.ParseRevocationList(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("read a CRL, which must be of version 2: %w", err)
		}
		unread--
		for _, entry := range list.RevokedCertificateEntries {
			all[certificateID{string(list.RawIssuer), entry.SerialNumber.String()}] = true
		}
	}
	if unread > 0 {
		return nil, errors.New("a CRL is not valid PEM. Check that it is complete, and that its BEGIN and END lines each start a line")
	}
	return all, nil
}

// revoke adds certificates to those that the files in use revoke. A revocation must not wait for the repair of another file.
func (p *Port) revoke(more revoked) {
	next := *p.loaded.Load()
	next.digest = [sha256.Size]byte{} // no files have this content, so the next valid ones replace it
	maps.Copy(more, next.revoked)
	next.revoked = more
	next.config = next.config.Clone()
	next.config.VerifyConnection = more.check
	p.use(&next)
}

// check is tls.Config.VerifyConnection.
func (r revoked) check(state tls.ConnectionState) error {
	for _, c := range slices.Concat(state.VerifiedChains...) {
		if r[certificateID{string(c.RawIssuer), c.SerialNumber.String()}] {
			return fmt.Errorf("the certificate %s is revoked", c.Subject)
		}
	}
	return nil
}

// Verify checks the certificates that the other end of a connection has shown, as a handshake with config would at that time.
// It returns when they expire.
func Verify(config *tls.Config, shown []*x509.Certificate, at time.Time) (expires time.Time, _ error) {
	o := x509.VerifyOptions{Roots: config.ClientCAs, Intermediates: poolOf(shown[1:]), CurrentTime: at, KeyUsages: anyUsage}
	chains, err := shown[0].Verify(o)
	if err == nil && config.VerifyConnection != nil {
		err = config.VerifyConnection(tls.ConnectionState{VerifiedChains: chains})
	}
	if err != nil {
		return expires, err
	}
	return slices.MinFunc(chains[0], func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) }).NotAfter, nil
}

// Distrusts returns a function that reports whether a client's certificate has been revoked or has expired since its handshake.
// It may be called from any goroutine, and verifies only after a reload or an expiry.
func (p *Port) Distrusts(shown []*x509.Certificate) func() bool {
	type verdict struct {
		by    *loaded
		until time.Time
	}
	var last atomic.Pointer[verdict]
	last.Store(&verdict{})
	return func() bool {
		files, now := p.loaded.Load(), time.Now() // handshakes use the real time too
		if v := last.Load(); v.by == files && !now.After(v.until) {
			return false
		}
		until, err := Verify(files.config, shown, now)
		if err == nil {
			last.Store(&verdict{files, until})
		}
		return err != nil
	}
}
