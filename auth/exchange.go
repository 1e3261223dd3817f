package auth

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"
)

// Users is what is known of the users at one moment.
type Users interface {
	// Verifier is what is kept of a user's password for a SCRAM mechanism.
	Verifier(name string, m Mechanism) (Verifier, bool)
	// Token is what is kept of a delegation token.
	Token(id string, m Mechanism) (Token, bool)
	// Canonical is the one name of a user for whom there are several.
	Canonical(name string) string
	// DecoyKey is secret, and the same on all nodes of a cluster that has users.
	DecoyKey() []byte
}

// Token is a secret in place of a password: it logs in its owner, for some time.
type Token struct {
	Verifier
	Owner string
	Until time.Time
}

// Exchange is one attempt to log in. The client speaks first. The exchanges of Begin also have a method
// Reason() string, which explains ErrFailed. The reason is for the node's log, never for the client.
type Exchange interface {
	// Step takes the client's next token and returns the answer to it. With done the client is User; any error is
	// ErrFailed or that of ctx, and ends the exchange.
	Step(ctx context.Context, token []byte) (answer []byte, done bool, err error)
	// User is whom the client calls itself, "" as long as it has not said so.
	User() string
	// Until is when what the client has shown ends to count; the zero time: never.
	Until() time.Time
	// Token is the id of the delegation token that the client logs in by, "" if by none.
	Token() string
}

// Means is what logins are judged by. A mechanism needs some of it.
type Means struct {
	Users     Users
	Nonce     func() string // draws a random text without commas
	Passwords *Passwords    // checks those that PLAIN sends
	Tokens    *Tokens       // nil: OAUTHBEARER is not to be had
}

// Begin starts an exchange, nil if the mechanism is unknown.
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

// find is the verifier of a user, or a decoy.
func find(users Users, name string, m Mechanism) (v Verifier, real bool) {
	if v, ok := users.Verifier(name, m); ok {
		return v, true
	}
	return m.decoy(users.DecoyKey(), users.Canonical(name)), false
}

// plainExchange is PLAIN (RFC 4616): one token with the password in it.
type plainExchange struct {
	noToken
	failure
	users     Users
	passwords *Passwords
	name      string
	over      bool
}

func (x *plainExchange) User() string     { return x.name }
func (x *plainExchange) Until() time.Time { return time.Time{} } // it counts for ever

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

// splitPlain takes a token of PLAIN apart: on whose behalf, who, the password.
func splitPlain(token []byte) (as, name string, password Secret, err error) {
	parts := strings.Split(string(token), "\x00")
	if len(parts) != 3 || parts[1] == "" || parts[2] == "" {
		return "", "", "", errors.New("a token of PLAIN has three parts")
	}
	return parts[0], parts[1], Secret(parts[2]), nil
}
