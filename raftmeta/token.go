package raftmeta

import (
	"iter"
	"slices"
)

// Token is a credential with which programs authenticate as its owner without a password: a Kafka delegation token or
// an API key. The secret itself is not stored, only the data needed to verify it.
type Token struct {
	Tenant, ID string
	Key        bool     // an API key
	Name       string   // of an API key; several can have the same
	Metadata   []byte   // of an API key: what its maker wants to know of it, nil for nothing
	Owner      string   // as whom it logs in: "User:alice"
	Requester  string   // who made it
	Renewers   []string // of a delegation token; an API key has none, and keeps its Scope here
	IssuedAt   int64    // ms since the epoch, as all times here, by the clock of the node that was asked
	ExpiresAt  int64    // from then on it does not count; 0: never
	RenewUntil int64    // it cannot be renewed beyond that
	Hash       [32]byte
	// Credentials are there for a delegation token, which logs in by SCRAM.
	Credentials []Credential
}

// maxTokens bounds those of all tenants together.
const maxTokens = 100_000

// Expired tells whether a token does not count any more at a time in ms since the epoch.
func (x *Token) Expired(now int64) bool { return x.ExpiresAt != 0 && x.ExpiresAt <= now }

// Scope returns the grants to which an API key is limited; none means no limits.
func (x *Token) Scope() []string {
	if !x.Key {
		return nil
	}
	return x.Renewers
}

// Credential finds what is kept for a mechanism.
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

// Logins are the users and tokens at one moment. What is == holds the same.
type Logins struct{ revision Revision }

// Logins are those of this image.
func (im *Image) Logins() Logins { return Logins{im.loginRevision} }

// PutToken adds a token, or takes the place of one that is there.
type PutToken struct {
	Token Token
	// Renews says that the token is there: one that has been removed meanwhile stays so (ErrUnknownToken).
	Renews bool
	// OfUser says that the owner is a user with a password. Such tokens end with their user, and cannot begin after that (ErrUnknownUser).
	OfUser bool
}

func (*PutToken) kind() kind { return kindPutToken }

// level keeps a scope away from older releases, which would give the key all permissions of its owner.
func (x *PutToken) level() uint16 {
	if len(x.Token.Scope()) > 0 {
		return ComparisonLevel
	}
	return SecurityLevel
}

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

// RemoveTokens ends tokens. Those that are not there are none too many.
type RemoveTokens struct {
	Tenant string
	IDs    []string
	// ExpiredAt spares what does not expire by then, in ms since the epoch: it was renewed meanwhile. 0 spares nothing.
	ExpiredAt int64
}

func (*RemoveTokens) kind() kind    { return kindRemoveTokens }
func (*RemoveTokens) level() uint16 { return SecurityLevel }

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

// principalOfUser is how a user with a password is called among principals.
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

// removeTokensOf ends what a user has made, or others for them. The tree must not change under its iterator.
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
