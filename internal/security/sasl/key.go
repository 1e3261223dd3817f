package sasl

import (
	"crypto/sha256"
	"encoding/base64"
	"strings"
)

// Hash returns the stored form of an unguessable secret, such as 32 random bytes. Use a Verifier for a password.
func (s Secret) Hash() [sha256.Size]byte { return sha256.Sum256([]byte(s)) }

// ParseKey parses the Authorization header of an API key: "ApiKey" and the base64 form of ID:SECRET.
func ParseKey(header string) (id string, secret Secret, ok bool) {
	scheme, encoded, _ := strings.Cut(header, " ")
	if !strings.EqualFold(scheme, "ApiKey") {
		return "", "", false
	}
	text, err := base64.StdEncoding.DecodeString(strings.TrimSpace(encoded))
	id, rest, found := strings.Cut(string(text), ":")
	return id, Secret(rest), err == nil && found && id != "" && rest != ""
}
