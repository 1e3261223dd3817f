package authn

import (
	"context"
	"crypto/rand"
	"time"

	"github.com/chronik-stream/chronik/internal/security/sasl"
	"github.com/chronik-stream/chronik/raftmeta"
)

// scramNumbers are the mechanisms of credentials in the metadata log.
var scramNumbers = map[sasl.Mechanism]raftmeta.ScramMechanism{
	sasl.SCRAM256: raftmeta.ScramSHA256,
	sasl.SCRAM512: raftmeta.ScramSHA512,
}

// MechanismOf returns the SASL name of a stored credential's mechanism, or "" for an unknown number.
func MechanismOf(number raftmeta.ScramMechanism) sasl.Mechanism {
	for name, n := range scramNumbers {
		if n == number {
			return name
		}
	}
	return ""
}

// TokenCredentials derives the SCRAM credentials of a delegation token from its secret.
func (a *Authenticator) TokenCredentials(ctx context.Context, secret sasl.Secret) ([]raftmeta.Credential, error) {
	var credentials []raftmeta.Credential
	for _, m := range []sasl.Mechanism{sasl.SCRAM256, sasl.SCRAM512} {
		salt := make([]byte, sasl.SaltBytes)
		_, _ = rand.Read(salt) // it never fails
		v, err := a.passwords.Derive(ctx, m, secret, salt, sasl.LeastIterations)
		if err != nil {
			return nil, err
		}
		credentials = append(credentials, raftmeta.Credential{
			Mechanism: scramNumbers[m], Iterations: int32(v.Iterations),
			Salt: v.Salt, StoredKey: v.StoredKey, ServerKey: v.ServerKey,
		})
	}
	return credentials, nil
}

// begin starts an exchange against the users and tokens in the metadata. tenant qualifies names that have none.
func (a *Authenticator) begin(m sasl.Mechanism, tenant string) sasl.Exchange {
	users := knownUsers{image: a.o.Image, decoys: a.decoys, now: a.o.Now(), tenant: tenant}
	return sasl.Begin(m, sasl.Means{Users: users, Nonce: rand.Text, Passwords: a.passwords, Tokens: a.tokens})
}

// knownUsers finds users by their login names; see identity. It holds no image, which a client could keep alive by
// never finishing its login.
type knownUsers struct {
	image  func() *raftmeta.Image
	decoys []byte // for a cluster without a key, which has no users to hide
	now    time.Time
	tenant string
}

func (u knownUsers) Verifier(name string, m sasl.Mechanism) (v sasl.Verifier, ok bool) {
	id := identify(qualify(u.tenant, name))
	user, ok := u.image().User(id.home(), id.user)
	if !ok || id.isLocal() {
		return v, false
	}
	c, ok := user.Credential(scramNumbers[m])
	v = verifierOf(c)
	if older, valid := user.OlderCredential(scramNumbers[m], u.now.UnixMilli()); valid {
		v.Older = new(verifierOf(older))
	}
	return v, ok
}

// Token finds a delegation token by its login name: ID, or acme/ID.
func (u knownUsers) Token(name string, m sasl.Mechanism) (t sasl.Token, ok bool) {
	id := identify(qualify(u.tenant, name))
	if id.operates {
		return t, false
	}
	kept, ok := u.image().Token(id.tenant, id.user)
	if !ok || kept.Expired(u.now.UnixMilli()) {
		return t, false
	}
	c, ok := kept.Credential(scramNumbers[m])
	return sasl.Token{Verifier: verifierOf(c), Owner: userOf(kept.Owner), Until: time.UnixMilli(kept.ExpiresAt)}, ok
}

func verifierOf(c raftmeta.Credential) sasl.Verifier {
	return sasl.Verifier{Salt: c.Salt, Iterations: int(c.Iterations), StoredKey: c.StoredKey, ServerKey: c.ServerKey}
}

// Canonical gives acme/@alice the same decoy salt as alice, because both have the same real salt if alice exists.
func (u knownUsers) Canonical(name string) string {
	name = qualify(u.tenant, name)
	if id := identify(name); id.operates && !id.isLocal() {
		return id.user
	}
	return name
}

func (u knownUsers) DecoyKey() []byte {
	if key := u.image().DecoyKey(); key != (raftmeta.DecoyKey{}) {
		return key[:]
	}
	return u.decoys
}
