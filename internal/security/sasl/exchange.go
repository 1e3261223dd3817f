package sasl

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"
)

// Users is a snapshot of the stored credentials.
type Users interface {
	// Verifier returns a user's stored credential for a SCRAM mechanism.
	Verifier(name string, m Mechanism) (Verifier, bool)
	// Token returns the stored credential of a delegation token.
	Token(id string, m Mechanism) (Token, bool)
	// Canonical maps all login names of a user to one.
	Canonical(name string) string
	// DecoyKey is secret, and the same on all nodes of a cluster that has users.
	DecoyKey() []byte
}

// Token is a delegation token. It authenticates its owner in place of a password until it expires.
type Token struct {
	Verifier
	Owner string
	Until time.Time
}

// Exchange is one authentication attempt. The client sends the first message. The exchanges of Begin also have a method
// Reason() string, which explains ErrFailed. The reason is for the node's log, never for the client.
type Exchange interface {
	// Step takes the client's next message and returns the response. If done is true, the client is authenticated as
	// User. An error is ErrFailed or that of ctx, and ends the exchange.
	Step(ctx context.Context, token []byte) (answer []byte, done bool, err error)
	// User returns the name that the client has given, or "" if it has given none yet.
	User() string
	// Until returns when the client's credentials expire, or the zero time if they do not.
	Until() time.Time
	// Token returns the id of the delegation token that the client uses, or "".
	Token() string
}

// Means holds the dependencies of an exchange. Each mechanism uses some of them.
type Means struct {
	Users     Users
	Nonce     func() string // returns random text without commas
	Passwords *Passwords    // verifies PLAIN passwords
	Tokens    *Tokens       // nil disables OAUTHBEARER
}

// Begin starts an exchange. It returns nil for an unknown mechanism.
func Begin(m Mechanism, by Means) Exchange {
	switch m {
	case SCRAM256, SCRAM512:
		return &scramExchange{mechanism: m, users: by.Users, draw: by.Nonce}
	case Plain:
		return &plainExchange{users: by.Users, passwords: by.Passwords}
	case Bearer:
		return &bearerExchange{tokens: by.Tokens}
	}
	return nil
}

// noToken is for exchanges without delegation tokens.
type noToken struct{}

func (noToken) Token() string { return "" }

// failure remembers why an exchange failed.
type failure struct{ reason string }

// Reason explains ErrFailed; see Exchange. It contains no secret.
func (f *failure) Reason() string { return cmp.Or(f.reason, "malformed SASL message") }

func (f *failure) fail(reason string) (answer []byte, done bool, err error) {
	f.reason = reason
	return nil, false, ErrFailed
}

const (
	wrongPassword = "wrong password"
	otherAuthzid  = "the authorization id (authzid) differs from the authenticated user"
)

// find returns the verifier of a user, or a decoy if the user does not exist.
func find(users Users, name string, m Mechanism) (v Verifier, real bool) {
	if v, ok := users.Verifier(name, m); ok {
		return v, true
	}
	return m.decoy(users.DecoyKey(), users.Canonical(name)), false
}

// plainExchange implements PLAIN (RFC 4616): one message that contains the password.
type plainExchange struct {
	noToken
	failure
	users     Users
	passwords *Passwords
	name      string
	over      bool
}

func (x *plainExchange) User() string     { return x.name }
func (x *plainExchange) Until() time.Time { return time.Time{} } // it never expires

func (x *plainExchange) Step(ctx context.Context, token []byte) (answer []byte, done bool, err error) {
	as, name, password, err := splitPlain(token)
	if x.over || err != nil {
		return nil, false, ErrFailed
	}
	x.over, x.name = true, name
	m := SCRAM256
	v, real := find(x.users, name, m)
	if !real {
		if other, ok := x.users.Verifier(name, SCRAM512); ok {
			m, v, real = SCRAM512, other, true
		}
	}
	right, err := x.passwords.Match(ctx, m, v, password)
	switch {
	case err != nil:
		return nil, false, err
	case !real:
		return x.fail("unknown user")
	case !right:
		return x.fail(wrongPassword)
	case as != "" && as != name:
		return x.fail(otherAuthzid)
	}
	return []byte{}, true, nil
}

// splitPlain splits a PLAIN message into the authorization id, the user name and the password.
func splitPlain(token []byte) (as, name string, password Secret, err error) {
	parts := strings.Split(string(token), "\x00")
	if len(parts) != 3 || parts[1] == "" || parts[2] == "" {
		return "", "", "", errors.New("a token of PLAIN has three parts")
	}
	return parts[0], parts[1], Secret(parts[2]), nil
}
