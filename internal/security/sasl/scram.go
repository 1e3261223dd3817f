package sasl

import (
	"context"
	"crypto/subtle"
	"encoding/base64"
	"fmt"
	"slices"
	"strings"
	"time"
)

// scramExchange is the server's part of SCRAM (RFC 5802), without channel binding:
//
//	client  n,,n=alice,r=CLIENT                      the user name and a nonce
//	server  r=CLIENTSERVER,s=SALT,i=4096             both nonces, and how the password was derived
//	client  c=biws,r=CLIENTSERVER,p=PROOF            proves that the client knows the password
//	server  v=SIGNATURE                              proves that the server has the verifier
//
// With the extension tokenauth=true, which is Kafka's, the name is the id of a delegation token, and the password its key.
type scramExchange struct {
	failure
	mechanism Mechanism
	users     Users
	draw      func() string // returns a nonce

	name     string // the user name
	verifier Verifier
	real     bool      // the user or token exists, and the client does not ask to act as another user
	token    string    // the id of the delegation token, if the client uses one
	until    time.Time // when the token expires

	header      string // the GS2 header, which the proof does not cover
	clientNonce string
	nonce       string // the client's nonce followed by the server's
	covered     string // the messages so far, as the proof covers them
	over        bool
}

func (x *scramExchange) User() string     { return x.name }
func (x *scramExchange) Until() time.Time { return x.until }
func (x *scramExchange) Token() string    { return x.token }

func (x *scramExchange) Step(_ context.Context, token []byte) (answer []byte, done bool, err error) {
	said, ok := "", !x.over
	x.over = x.covered != "" // the client sends only two messages
	if ok && !x.over {
		said, ok = x.first(string(token))
	} else if ok {
		said, ok = x.final(string(token))
	}
	if !ok {
		x.over = true
		return nil, false, ErrFailed
	}
	return []byte(said), x.over, nil
}

func (x *scramExchange) first(text string) (answer string, ok bool) {
	parts := strings.SplitN(text, ",", 3)
	if len(parts) < 3 || parts[0] != "n" && parts[0] != "y" {
		return "", false
	}
	bare := parts[2]
	x.header = parts[0] + "," + parts[1] + ","
	attributes := strings.Split(bare, ",")
	if len(attributes) < 2 {
		return "", false
	}
	as, asGood := saslName(parts[1], "a=")
	name, nameGood := saslName(attributes[0], "n=")
	nonce, hasNonce := strings.CutPrefix(attributes[1], "r=")
	if parts[1] != "" && !asGood || !nameGood || name == "" || !hasNonce || nonce == "" {
		return "", false
	}
	x.name, x.clientNonce = name, nonce
	if slices.Contains(attributes[2:], "tokenauth=true") {
		x.showToken(name)
	} else {
		x.verifier, x.real = find(x.users, name, x.mechanism)
	}
	switch {
	case !x.real && x.token != "":
		x.reason = "unknown or expired delegation token"
	case !x.real:
		x.reason = "unknown user, or the user has no credential for this mechanism"
	case as != "" && as != name:
		x.real, x.reason = false, otherAuthzid
	}
	x.nonce = nonce + x.draw()
	answer = fmt.Sprintf("r=%s,s=%s,i=%d", x.nonce, base64.StdEncoding.EncodeToString(x.verifier.Salt), x.verifier.Iterations)
	x.covered = bare + "," + answer
	return answer, true
}

// showToken begins an authentication with a delegation token.
func (x *scramExchange) showToken(id string) {
	x.token = id
	t, ok := x.users.Token(id, x.mechanism)
	if !ok {
		x.verifier = x.mechanism.decoy(x.users.DecoyKey(), id)
		return
	}
	x.name, x.until, x.verifier, x.real = t.Owner, t.Until, t.Verifier, true
}

// saslName undoes the escapes of a name: =2C is a comma, =3D an equals sign.
func saslName(attribute, prefix string) (name string, ok bool) {
	escaped, ok := strings.CutPrefix(attribute, prefix)
	name = strings.NewReplacer("=2C", ",", "=3D", "=").Replace(escaped)
	return name, ok && strings.Count(escaped, "=") == strings.Count(escaped, "=2C")+strings.Count(escaped, "=3D")
}

func (x *scramExchange) final(text string) (answer string, ok bool) {
	end := strings.LastIndex(text, ",p=")
	if end < 0 {
		return "", false
	}
	covered := x.covered + "," + text[:end]
	proof, err := base64.StdEncoding.DecodeString(text[end+len(",p="):])
	attributes := strings.Split(text[:end], ",")
	if err != nil || len(attributes) < 2 || !x.isHeader(attributes[0]) || !x.isNonce(attributes[1]) {
		return "", false
	}
	for v := &x.verifier; v != nil; v = v.Older {
		if x.proves(proof, v, covered) && x.real {
			return "v=" + base64.StdEncoding.EncodeToString(x.mechanism.mac(v.ServerKey, covered)), true
		}
	}
	if x.real {
		x.reason = wrongPassword
	}
	return "", false
}

// isHeader checks the client's copy of its GS2 header. franz-go omits the authorization id from the copy, and Kafka
// accepts that. It is safe here, because the id can only be the user's own name, which the proof covers.
func (x *scramExchange) isHeader(attribute string) bool {
	encoded := func(header string) string { return "c=" + base64.StdEncoding.EncodeToString([]byte(header)) }
	return attribute == encoded(x.header) || attribute == encoded(x.header[:1]+",,")
}

// proves reports whether a client proof matches a verifier.
func (x *scramExchange) proves(proof []byte, v *Verifier, covered string) bool {
	signature := x.mechanism.mac(v.StoredKey, covered)
	if len(proof) != len(signature) {
		return false
	}
	key := make([]byte, len(proof))
	subtle.XORBytes(key, proof, signature)
	stored := x.mechanism.hash()()
	stored.Write(key)
	return subtle.ConstantTimeCompare(stored.Sum(nil), v.StoredKey) == 1
}

// isNonce checks the nonce of this exchange. Older versions of librdkafka repeat the client's nonce in front of it,
// which Kafka accepted for years. That is safe, because the proof covers the server's own message with the nonce.
func (x *scramExchange) isNonce(attribute string) bool {
	return attribute == "r="+x.nonce || attribute == "r="+x.clientNonce+x.nonce
}
