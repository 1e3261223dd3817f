package sasl

import (
	"encoding/base64"
	"strings"
	"testing"

	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

func TestParseKey(t *testing.T) {
	for header, want := range map[string]string{
		"ApiKey " + base64.StdEncoding.EncodeToString([]byte("id:secret")): "id", "apikey aWQ6c2VjcmV0": "id",
		"ApiKey aWQ6": "", "ApiKey OnNlY3JldA==": "", "ApiKey id:secret": "", "Basic aWQ6c2VjcmV0": "", "ApiKey": "", "": "",
	} {
		if id, secret, ok := ParseKey(header); ok != (want != "") || ok && (id != want || string(secret) != "secret") {
			t.Errorf("%q is %q, %v", header, id, ok)
		}
	}
}

// FuzzParseKey checks that a parsed key encodes to the same header again.
func FuzzParseKey(f *testing.F) {
	for _, seed := range []string{"ApiKey aWQ6c2VjcmV0", "ApiKey ", "ApiKey aWQ6Og==", "Bearer x", " ", "ApiKey \x00"} {
		f.Add(seed)
	}
	testutil.Fuzz(f, func(t *testing.T, header string) {
		id, secret, ok := ParseKey(header)
		if !ok {
			return
		}
		_, encoded, _ := strings.Cut(header, " ")
		text, err := base64.StdEncoding.DecodeString(strings.TrimSpace(encoded))
		if err != nil || string(text) != id+":"+string(secret) || strings.Contains(id, ":") {
			t.Fatalf("%q is %q and a secret", header, id)
		}
	})
}
