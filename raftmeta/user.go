package raftmeta

import (
	"bytes"
	"cmp"
	"slices"
)

// User is an account that authenticates with a password. A user without credentials does not exist.
type User struct {
	Tenant, Name string
	Credentials  []Credential // by mechanism, ascending
	// Older holds the credentials of the previous password, which is valid until OlderUntil, in ms since 1970. They use
	// the same salt as the new ones, because SCRAM sends the salt before it knows which password the client has.
	Older      []Credential
	OlderUntil int64
	// LoginsEnded is the index of the last command that revoked all of the user's sessions.
	LoginsEnded uint64
}

// Credential is the salted hash of a password for one mechanism. It cannot be used to authenticate.
type Credential struct {
	Mechanism  ScramMechanism
	Iterations int32
	Salt       []byte
	StoredKey  []byte
	ServerKey  []byte
}

// ScramMechanism is numbered as in Kafka's protocol.
type ScramMechanism byte

// The mechanisms of credentials.
const (
	ScramSHA256 ScramMechanism = 1
	ScramSHA512 ScramMechanism = 2
)

// DecoyKey generates the salts of users that do not exist, so that an authentication attempt does not reveal which
// users exist. The first user command sets it, and it never changes: with a new key the fake salts would change while
// the real ones would not.
type DecoyKey [32]byte

func (k DecoyKey) isZero() bool { return k == DecoyKey{} }

// maxSecretPart bounds salts and keys.
const maxSecretPart = 1024

// Credential returns the stored credential for a mechanism.
func (u *User) Credential(m ScramMechanism) (Credential, bool) {
	return findCredential(u.Credentials, m)
}

// OlderCredential returns the credential of the previous password, if that is still valid.
func (u *User) OlderCredential(m ScramMechanism, now int64) (Credential, bool) {
	if now >= u.OlderUntil {
		return Credential{}, false
	}
	return findCredential(u.Older, m)
}

func findCredential(all []Credential, m ScramMechanism) (Credential, bool) {
	for _, c := range all {
		if c.Mechanism == m {
			return c, true
		}
	}
	return Credential{}, false
}

func userFields(c *coder, u *User) {
	c.string(&u.Tenant, maxTenant)
	c.name(&u.Name)
	sortedCredentials(c, &u.Credentials)
	sortedCredentials(c, &u.Older)
	c.int64(&u.OlderUntil)
	c.uint64(&u.LoginsEnded)
}

func sortedCredentials(c *coder, all *[]Credential) {
	list(c, all, 5, credentialFields)
	if !c.decoding || c.err != nil {
		return
	}
	for i := 1; i < len(*all); i++ {
		if (*all)[i-1].Mechanism >= (*all)[i].Mechanism {
			c.corrupt("credentials out of order")
		}
	}
}

func credentialFields(c *coder, x *Credential) {
	mechanismFields(c, &x.Mechanism)
	c.int32(&x.Iterations)
	c.bytes(&x.Salt)
	c.bytes(&x.StoredKey)
	c.bytes(&x.ServerKey)
}

func mechanismFields(c *coder, m *ScramMechanism) {
	b := byte(*m)
	c.byte(&b)
	if c.decoding { // an object that is being encoded is shared with readers, so it must not be written
		*m = ScramMechanism(b)
	}
}

// decoyKeyFields walks the decoy key. A zero key is omitted.
func decoyKeyFields(c *coder, k *DecoyKey) {
	c.fixed(k[:])
	if c.decoding && c.err == nil && k.isZero() {
		c.corrupt("empty key")
	}
}

// AlterUser sets or removes a user's credentials, by mechanism. Removing a missing one fails with ErrUnknownCredential.
// The first credential creates the user. Removing the last one deletes the user and its tokens.
type AlterUser struct {
	Tenant, Name string
	Put          []Credential
	Remove       []ScramMechanism
	DecoyKey     DecoyKey // random; used only if the cluster has none yet
	// KeepOldUntil keeps the replaced credentials valid until that time, in ms since 1970. With 0, they are revoked at
	// once.
	KeepOldUntil int64
	// EndLogins revokes the connections, tokens and API keys that may have been obtained with the old password.
	EndLogins bool
	Intent    UserIntent
}

// UserIntent tells the creation of a user from a change. Kafka's API does not.
type UserIntent byte

// The intents.
const (
	CreateOrChangeUser UserIntent = iota
	CreateUser                    // it fails with ErrUserExists
	ChangeUser                    // it fails with ErrUnknownCredential
)

// Check returns the error of the intent for a user who exists or not.
func (i UserIntent) Check(exists bool) error {
	switch {
	case i > ChangeUser:
		return ErrInvalidRequest
	case i == CreateUser && exists:
		return ErrUserExists
	case i == ChangeUser && !exists:
		return ErrUnknownCredential
	}
	return nil
}

func (*AlterUser) kind() kind { return kindAlterUser }

func (x *AlterUser) level() uint16 {
	if x.Intent != CreateOrChangeUser {
		return ResilienceLevel
	}
	return FirstLevel
}

func (x *AlterUser) fields(c *coder) {
	c.string(&x.Tenant, maxTenant)
	c.name(&x.Name)
	list(c, &x.Put, 5, credentialFields)
	list(c, &x.Remove, 1, mechanismFields)
	c.fixed(x.DecoyKey[:])
	c.int64(&x.KeepOldUntil)
	c.bool(&x.EndLogins)
	if c.version >= 2 {
		c.byte((*byte)(&x.Intent))
		if c.decoding && c.err == nil && x.Intent == CreateOrChangeUser {
			c.corrupt("version 2 without an intent")
		}
	}
}

func (x *AlterUser) apply(e *edit) (Result, error) {
	if !validTenant(x.Tenant) || x.Name == "" || x.DecoyKey.isZero() || slices.ContainsFunc(x.Put, func(c Credential) bool { return !c.valid() }) {
		return Result{}, ErrInvalidRequest
	}
	if err := e.checkTenant(x.Tenant); err != nil {
		return Result{}, err
	}
	next := &User{Tenant: x.Tenant, Name: x.Name}
	old, exists := e.user(x.Tenant, x.Name)
	if err := x.Intent.Check(exists); err != nil {
		return Result{}, err
	}
	if exists {
		next.Credentials, next.LoginsEnded = slices.Clone(old.Credentials), old.LoginsEnded
	}
	for _, m := range x.Remove {
		at, ok := slices.BinarySearchFunc(next.Credentials, m, compareMechanism)
		if !ok {
			return Result{}, ErrUnknownCredential
		}
		next.Credentials = slices.Delete(next.Credentials, at, at+1)
	}
	for _, c := range x.Put {
		at, ok := slices.BinarySearchFunc(next.Credentials, c.Mechanism, compareMechanism)
		if ok {
			next.Credentials[at] = c
		} else {
			next.Credentials = slices.Insert(next.Credentials, at, c)
		}
	}
	if exists && x.KeepOldUntil > 0 && !next.keep(old.Credentials, x.KeepOldUntil) {
		return Result{}, ErrDerivedOtherwise
	}
	if e.base.decoyKey.isZero() {
		e.base.decoyKey = x.DecoyKey
	}
	if x.EndLogins {
		next.LoginsEnded = e.base.index
	}
	if len(next.Credentials) > 0 {
		e.putUser(next)
	} else if exists {
		e.removeUser(old)
	}
	if exists && (x.EndLogins || len(next.Credentials) == 0) {
		e.removeTokensOf(x.Tenant, x.Name)
	}
	return Result{}, nil
}

// keep keeps the replaced credentials valid until the given time. It fails if a new one has a different salt or
// iteration count.
func (u *User) keep(old []Credential, until int64) bool {
	for _, was := range old {
		is, ok := u.Credential(was.Mechanism)
		if !ok || bytes.Equal(is.StoredKey, was.StoredKey) {
			continue
		}
		if is.Iterations != was.Iterations || !bytes.Equal(is.Salt, was.Salt) {
			return false
		}
		u.Older, u.OlderUntil = append(u.Older, was), until
	}
	return true
}

func compareMechanism(c Credential, m ScramMechanism) int { return cmp.Compare(c.Mechanism, m) }

func (c *Credential) valid() bool {
	size := map[ScramMechanism]int{ScramSHA256: 32, ScramSHA512: 64}[c.Mechanism]
	return size > 0 && len(c.StoredKey) == size && len(c.ServerKey) == size && len(c.Salt) <= maxSecretPart && c.Iterations > 0
}

func (e *edit) user(tenant, name string) (*User, bool) {
	var buf [keyBuffer]byte
	return e.users.get(appendNameKey(buf[:0], tenant, name))
}

func (e *edit) encodedUser(u *User) []byte {
	return e.encoded(recordUser, func(c *coder) { userFields(c, u) })
}

// putUser does not notify reconcilers, because authentication reads the image directly.
func (e *edit) putUser(u *User) {
	old, ok := e.users.set(appendNameKey(nil, u.Tenant, u.Name), u)
	if ok {
		e.base.sum.subtract(e.encodedUser(old))
	}
	e.charge(u.Tenant, u.usage().minus(old.usage()))
	e.base.sum.add(e.encodedUser(u))
}

func (e *edit) removeUser(u *User) {
	e.users.remove(appendNameKey(nil, u.Tenant, u.Name))
	e.refund(u.Tenant, u.usage())
	e.base.sum.subtract(e.encodedUser(u))
}
