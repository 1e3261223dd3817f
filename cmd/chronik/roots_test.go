package main

import (
	"crypto/x509"
	"encoding/pem"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
)

func TestCAsAreBundled(t *testing.T) {
	if bundledCAs().Equal(x509.NewCertPool()) {
		t.Error("the binary has no CAs")
	}
}

func TestAPrivateCAAddsToTheBundledOnes(t *testing.T) {
	server := httptest.NewTLSServer(nil)
	defer server.Close()
	file := filepath.Join(t.TempDir(), "ca.crt")
	if err := os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("SSL_CERT_FILE", file)
	want := bundledCAs()
	want.AddCert(server.Certificate())
	if !takeCertFile(bundledCAs()).Equal(want) || os.Getenv("SSL_CERT_FILE") != "" {
		t.Error("the node would not trust both")
	}
}
