package client

import (
	"strings"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cmdline"
	"github.com/chronik-stream/chronik/internal/service/schemaregistry/confluent"
)

// Registry returns a client of the node's schema registry.
func (f *Flags) Registry() *confluent.Client {
	url := strings.TrimSuffix(f.HTTP, "/") + "/registry"
	return &confluent.Client{URL: url, Do: f.do, Timeout: f.Timeout, MaxBytes: maxHTTP, BuiltIn: true}
}

// OtherRegistry returns a client of the registry at a URL, which may have USER:PASSWORD@.
func (f *Flags) OtherRegistry(url, caFile string) (*confluent.Client, error) {
	if !IsURL(url) {
		return nil, cmdline.WrongUse("the URL of a registry begins with http:// or https://")
	}
	do, err := confluent.Transport("", caFile)
	return &confluent.Client{URL: url, Do: do, Timeout: f.Timeout, MaxBytes: maxHTTP}, err
}

// IsURL reports whether text begins like an HTTP or HTTPS URL.
func IsURL(text string) bool {
	return strings.HasPrefix(text, "http://") || strings.HasPrefix(text, "https://")
}
