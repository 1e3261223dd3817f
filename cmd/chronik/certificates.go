// Some CAs have negative serial numbers, which RFC 5280 asks to tolerate.
//go:debug x509negativeserial=1

package main

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"

	"github.com/chronik-stream/chronik/internal/security/tlsport"
	"github.com/chronik-stream/chronik/internal/textfile"
)

// readKeyPair is like tls.LoadX509KeyPair, but accepts the encodings that editors save.
func readKeyPair(certFile, keyFile string) (tls.Certificate, error) {
	cert, err := textfile.Read(certFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	key, err := textfile.Read(keyFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	return tlsport.KeyPair(textfile.PEM(cert), textfile.PEM(key))
}

func readAuthorities(file string) (*x509.CertPool, error) {
	text, err := textfile.Read(file)
	if err != nil {
		return nil, err
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(textfile.PEM(text)) {
		return nil, fmt.Errorf("%s: no PEM certificate found", file)
	}
	return pool, nil
}
