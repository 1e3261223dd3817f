package raftmeta

import (
	"iter"
	"slices"
)

// Token is a credential with which programs authenticate as its owner without a password: a Kafka delegation token or
// an API key. The secret itself is not stored, only the data needed to verify it.
type Token struct {
	Tenant, ID string
	Key        bool     // it is an API key, not a delegation token
	Name       string   // an API key's name, which need not be unique
	Metadata   []byte   // an API key's user-defined metadata, or nil
	Owner      string   // the principal that it authenticates as, such as "User:alice"
	Requester  string   // the principal that created it
	Renewers   []string // a delegation token's renewers; an API key stores its Scope here instead
	IssuedAt   int64    // ms since the epoch, like all times here, by the proposer's clock
	ExpiresAt  int64    // 0 means never
	RenewUntil int64    // it cannot be renewed beyond that
	Hash       [32]byte
	// Credentials are set for a delegation token, which authenticates with SCRAM.
	Credentials []Credential
}

// maxTokens limits the tokens of all tenants together.
const maxTokens = 100_000

// Expired reports whether a token has expired at now, in ms since the epoch.
func (x *Token) Expired(now int64) bool { return x.ExpiresAt != 0 && x.ExpiresAt <= now }

// Scope returns the grants to which an API key is limited; none means no limits.
func (x *Token) Scope() []string {
	if !x.Key {
		return nil
	}
	return x.Renewers
}

// Credential returns the stored credential for a mechanism.
func (x *Token) Credential(m ScramMechanism) (Credential, bool) {
	return findCredential(x.Credentials, m)
}

// QualifiedID is the id as clients have it, with its tenant.
func (x *Token) QualifiedID() string {
	if x.Tenant == "" {
		return x.ID
	}
	return x.Tenant + "/" + x.ID
}

func tokenFields(c *coder, x *Token) {
	c.string(&x.Tenant, maxTenant)
	c.name(&x.ID)
	c.bool(&x.Key)
	c.name(&x.Name)
	c.bytes(&x.Metadata)
	c.name(&x.Owner)
	c.name(&x.Requester)
	list(c, &x.Renewers, 1, (*coder).name)
	c.int64(&x.IssuedAt)
	c.int64(&x.ExpiresAt)
	c.int64(&x.RenewUntil)
	c.fixed(x.Hash[:])
	list(c, &x.Credentials, 5, credentialFields)
}

func (x *Token) valid() bool {
	return validTenant(x.Tenant) && x.ID != "" && x.Owner != "" &&
		!slices.ContainsFunc(x.Credentials, func(c Credential) bool { return !c.valid() })
}

// Token finds a token by its id.
func (im *Image) Token(tenant, id string) (*Token, bool) {
	var buf [keyBuffer]byte
	return im.tokens.Root().Get(appendNameKey(buf[:0], tenant, id))
}

// Tokens iterates over a tenant's tokens by id.
func (im *Image) Tokens(tenant string) iter.Seq[*Token] {
	return values(im.tokens.Root(), appendNameKey(nil, tenant, ""))
}

// AllTokens iterates over the tokens of all tenants.
func (im *Image) AllTokens() iter.Seq[*Token] { return values(im.tokens.Root(), nil) }

// Logins identifies a version of the users and tokens. While it is ==, they have not changed.
type Logins struct{ revision Revision }

// Logins returns the version of this image's users and tokens.
func (im *Image) Logins() Logins { return Logins{im.loginRevision} }

// PutToken adds or replaces a token.
type PutToken struct {
	Token Token
	// Renews makes the command fail with ErrUnknownToken if the token was removed meanwhile.
	Renews bool
	// OfUser means that the owner is a user with a password. The token is deleted with that user, and cannot be created
	// if the user is gone (ErrUnknownUser).
	OfUser bool
}

func (*PutToken) kind() kind { return kindPutToken }

func (x *PutToken) fields(c *coder) {
	tokenFields(c, &x.Token)
	c.bool(&x.Renews)
	c.bool(&x.OfUser)
}

func (x *PutToken) apply(e *edit) (Result, error) {
	if !x.Token.valid() {
		return Result{}, ErrInvalidRequest
	}
	if err := e.checkTenant(x.Token.Tenant); err != nil {
		return Result{}, err
	}
	old, exists := e.token(x.Token.Tenant, x.Token.ID)
	switch {
	case x.Renews && !exists:
		return Result{}, ErrUnknownToken
	case exists && old.Hash != x.Token.Hash:
		return Result{}, ErrInvalidRequest
	case !exists && e.overOldLimit(tokenCount, 1, maxTokens):
		return Result{}, ErrTooManyTokens
	case x.OfUser && !e.isUser(x.Token.Tenant, x.Token.Owner):
		return Result{}, ErrUnknownUser
	}
	e.putToken(&x.Token)
	return Result{}, nil
}

// RemoveTokens removes tokens. Missing ones are ignored.
type RemoveTokens struct {
	Tenant string
	IDs    []string
	// ExpiredAt, if not 0, keeps the tokens that are still valid at that time, in ms since the epoch. They were renewed
	// meanwhile.
	ExpiredAt int64
}

func (*RemoveTokens) kind() kind { return kindRemoveTokens }

func (x *RemoveTokens) fields(c *coder) {
	c.string(&x.Tenant, maxTenant)
	list(c, &x.IDs, 1, (*coder).name)
	c.int64(&x.ExpiredAt)
}

func (x *RemoveTokens) apply(e *edit) (Result, error) {
	if !validTenant(x.Tenant) {
		return Result{}, ErrInvalidRequest
	}
	for _, id := range x.IDs {
		if t, ok := e.token(x.Tenant, id); ok && (x.ExpiredAt == 0 || t.Expired(x.ExpiredAt)) {
			e.removeToken(t)
		}
	}
	return Result{}, nil
}

// principalOfUser returns the principal of a user with a password.
func principalOfUser(name string) string { return "User:" + name }

func (e *edit) isUser(tenant, principal string) bool {
	const kind = len("User:")
	if len(principal) <= kind || principal[:kind] != "User:" {
		return false
	}
	_, ok := e.user(tenant, principal[kind:])
	return ok
}

func (e *edit) token(tenant, id string) (*Token, bool) {
	var buf [keyBuffer]byte
	return e.tokens.get(appendNameKey(buf[:0], tenant, id))
}

func (e *edit) encodedToken(t *Token) []byte {
	return e.encoded(recordToken, func(c *coder) { tokenFields(c, t) })
}

// putToken does not notify reconcilers, because authentication reads the image directly.
func (e *edit) putToken(t *Token) {
	old, ok := e.tokens.set(appendNameKey(nil, t.Tenant, t.ID), t)
	if ok {
		e.base.sum.subtract(e.encodedToken(old))
	}
	e.charge(t.Tenant, t.usage().minus(old.usage()))
	e.base.sum.add(e.encodedToken(t))
}

func (e *edit) removeToken(t *Token) {
	e.tokens.remove(appendNameKey(nil, t.Tenant, t.ID))
	e.refund(t.Tenant, t.usage())
	e.base.sum.subtract(e.encodedToken(t))
}

// removeTokensOf removes the tokens that a user owns or has created. It collects them first, because the tree must not
// change under an iterator.
func (e *edit) removeTokensOf(tenant, user string) {
	var ended []*Token
	for t := range values(e.tokens.root(), appendNameKey(nil, tenant, "")) {
		if t.Owner == principalOfUser(user) {
			ended = append(ended, t)
		}
	}
	for _, t := range ended {
		e.removeToken(t)
	}
}
