package main

import (
	"crypto/x509"
	"testing"
)

func TestCAsAreBundled(t *testing.T) {
	if bundledCAs().Equal(x509.NewCertPool()) {
		t.Error("the binary has no CAs")
	}
}
