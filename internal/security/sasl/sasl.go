// Package sasl has the algorithms of authentication. It does no I/O: the time, randomness and stored
// credentials are passed in.
//
// Invariants:
//
//   - No password is stored, only verifiers, which cannot be used to authenticate.
//   - All failures look alike. An unknown user gets a salt that is the same each time and on every node, and fails at the
//     same step as a wrong password.
//   - Secrets are compared in constant time, and print as "[secret]".
package sasl

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"unicode/utf8"
)

// ErrFailed is the only error that a client gets for a failed authentication. An unauthenticated client must not learn
// the cause.
var ErrFailed = errors.New("the user name or the password is wrong")

// Mechanism is the name of a SASL mechanism.
type Mechanism string

// The mechanisms.
const (
	SCRAM256 Mechanism = "SCRAM-SHA-256"
	SCRAM512 Mechanism = "SCRAM-SHA-512"
	Plain    Mechanism = "PLAIN"       // sends the password itself, so the connection must be confidential
	Bearer   Mechanism = "OAUTHBEARER" // sends a token, which is as sensitive as a password
)

// CheckName returns an error if name is not a valid user name. Names that begin with @ or contain / are reserved,
// because those characters have a special meaning in principals.
func CheckName(name string) error {
	switch {
	case name == "":
		return errors.New("the user name is empty")
	case len(name) > maxName:
		return fmt.Errorf("the user name is longer than %d bytes", maxName)
	case !utf8.ValidString(name) || strings.ContainsFunc(name, func(r rune) bool { return r < ' ' || r == 0x7f }):
		return errors.New("the user name must be UTF-8 text without control characters")
	case strings.HasPrefix(name, "@") || strings.Contains(name, "/"):
		return errors.New("the user name must not begin with @ or contain /")
	}
	return nil
}

const maxName = 255

// Secret is a password or key. It prints as "[secret]" with every format verb. Use string(s) to get the value.
type Secret string

func (Secret) String() string               { return "[secret]" }
func (Secret) GoString() string             { return "[secret]" }
func (Secret) Format(f fmt.State, _ rune)   { _, _ = f.Write([]byte("[secret]")) }
func (Secret) LogValue() slog.Value         { return slog.StringValue("[secret]") }
func (Secret) MarshalText() ([]byte, error) { return []byte("[secret]"), nil }
