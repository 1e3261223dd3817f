package tlsport

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"

	"github.com/chronik-stream/chronik/internal/base/textfile"
)

// SystemCAs stands for the certificate authorities of the operating system, in place of a file.
const SystemCAs = "system"

// Client returns the configuration of a TLS client, from PEM files that read returns. certFile may be empty. An error
// begins with the name of its setting: tls-ca or tls-cert.
func Client(read func(path string) ([]byte, error), caFile, certFile, keyFile string) (*tls.Config, error) {
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if caFile != SystemCAs {
		text, err := read(caFile)
		if err != nil {
			return nil, fmt.Errorf("tls-ca: %w", err)
		}
		config.RootCAs = x509.NewCertPool()
		if !config.RootCAs.AppendCertsFromPEM(textfile.PEM(text)) {
			return nil, fmt.Errorf("tls-ca: %s: no PEM certificate found", caFile)
		}
	}
	if certFile == "" {
		return config, nil
	}
	pair, err := readKeyPair(read, certFile, keyFile)
	if err != nil {
		return nil, err
	}
	// With Certificates, Go would omit one whose CA the server does not name, and the client would be anonymous.
	config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil }
	return config, nil
}

// readKeyPair is like tls.LoadX509KeyPair, but accepts the encodings that editors save.
func readKeyPair(read func(path string) ([]byte, error), certFile, keyFile string) (tls.Certificate, error) {
	cert, err := read(certFile)
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("tls-cert: %w", err)
	}
	key, err := read(keyFile)
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("tls-key: %w", err)
	}
	pair, err := KeyPair(textfile.PEM(cert), textfile.PEM(key))
	if err != nil {
		return pair, fmt.Errorf("tls-cert and tls-key: %w", err)
	}
	return pair, nil
}
