// Package apikey manages API keys. A key has its owner's permissions, or the part of them within its scope, and cannot
// create keys.
package apikey

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/index"
	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/internal/api/elastic"
	"github.com/chronik-stream/chronik/internal/base/keyscope"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/internal/security/audit"
	"github.com/chronik-stream/chronik/internal/security/authz"
	"github.com/chronik-stream/chronik/internal/security/sasl"
	"github.com/chronik-stream/chronik/raftmeta"
)

// Login is the authenticated sender of a request, with its API key if it used one.
type Login struct {
	authz.Caller
	Key    *raftmeta.Token
	Bearer bool // authenticated with an identity provider's token
}

// Options are the dependencies of a Keeper.
type Options struct {
	Meta *raftmeta.Node
	// Login authenticates a request. An error means missing or wrong credentials.
	Login  func(*http.Request) (Login, error)
	Rights *authz.Judge
	// IsSuper reports whether a principal is a super user. Only super users can manage the keys of a super user.
	IsSuper func(principal string) bool
	Now     func() time.Time
	Audit   *audit.Log
}

// Keeper manages the API keys of all users.
type Keeper struct{ o Options }

// New makes a Keeper.
func New(o Options) *Keeper { return &Keeper{o} }

// Account returns the key operations available to the sender of a request.
func (k *Keeper) Account(r *http.Request) (elastic.Account, error) {
	login, err := k.o.Login(r)
	if err != nil {
		return nil, err
	}
	return &account{k, login, k.o.Rights.Of(login.Caller)}, nil
}

type account struct {
	*Keeper
	login Login
	may   authz.Rights
}

func userOf(principal string) string { return strings.TrimPrefix(principal, "User:") }

// User implements elastic.Account, as do the methods below.
func (a *account) User() string { return userOf(a.login.Principal) }

func (a *account) Key() *elastic.Key {
	if a.login.Key == nil {
		return nil
	}
	key := keyOf(a.login.Key)
	return &key
}

func keyOf(t *raftmeta.Token) elastic.Key {
	key := elastic.Key{ID: t.QualifiedID(), Name: t.Name, User: userOf(t.Owner), Created: time.UnixMilli(t.IssuedAt), Metadata: t.Metadata}
	key.Scope = keyscope.Of(t.Scope())
	if t.ExpiresAt != 0 {
		key.Expires = time.UnixMilli(t.ExpiresAt)
	}
	return key
}

func (a *account) CreateKey(ctx context.Context, name string, metadata []byte, life time.Duration) (elastic.Key, string, error) {
	return a.CreateScopedKey(ctx, name, metadata, life, "")
}

// CreateScopedKey is CreateKey for a key with a scope.
func (a *account) CreateScopedKey(
	ctx context.Context, name string, metadata []byte, life time.Duration, scope keyscope.Scope,
) (elastic.Key, string, error) {
	if a.login.Key != nil {
		return elastic.Key{}, "", &dsl.Error{Type: dsl.IllegalArgument, Reason: "an API key cannot create keys: authenticate with a password"}
	}
	if a.login.Bearer {
		return elastic.Key{}, "", &dsl.Error{Type: dsl.IllegalArgument, Reason: "a token cannot create API keys: authenticate with a password"}
	}
	id, err := uuid.New(nil)
	if err != nil {
		return elastic.Key{}, "", err
	}
	random := make([]byte, 32)
	_, _ = rand.Read(random)
	secret := base64.RawURLEncoding.EncodeToString(random)
	now := a.o.Now()
	token := raftmeta.Token{
		Tenant: a.login.Tenant, ID: id.String(), Key: true, Name: name, Metadata: metadata, Owner: a.login.Principal, Requester: a.login.Principal,
		IssuedAt: now.UnixMilli(), Hash: sasl.Secret(secret).Hash(), Renewers: scope.Grants(),
	}
	if life > 0 {
		token.ExpiresAt = now.Add(life).UnixMilli()
	}
	// While two passwords are valid, a console session may come from the old one, and must not outlive it.
	user, ok := a.o.Meta.Image().User(a.login.Tenant, a.User())
	if ok && name == keyscope.SessionName && user.OlderUntil > token.IssuedAt {
		token.ExpiresAt = min(token.ExpiresAt, user.OlderUntil)
	}
	_, err = a.o.Meta.Propose(ctx, &raftmeta.PutToken{Token: token, OfUser: true})
	a.note("CreateAPIKey", &token, err)
	return keyOf(&token), secret, explained(err)
}

// explained turns a metadata error into advice for the client.
func explained(err error) error {
	var refused raftmeta.Rejection
	switch {
	case errors.As(err, &refused):
		return &dsl.Error{Type: dsl.IllegalArgument, Reason: err.Error()}
	case errors.Is(err, raftmeta.ErrOutcomeUnknown):
		return context.DeadlineExceeded
	}
	return err
}

// all returns the keys that match a query and that the caller may see: their own, or all keys if they have permission
// to describe the cluster.
func (a *account) all(q elastic.KeyQuery) (found []*raftmeta.Token) {
	now, others := a.o.Now().UnixMilli(), a.may.Sees(acl.Cluster, acl.TheCluster)
	onlyItself := a.login.Key != nil && a.login.Key.Name != keyscope.SessionName // a session stands for its user
	for t := range a.o.Meta.Image().Tokens(a.login.Tenant) {
		if !t.Key || t.Expired(now) || onlyItself && t.ID != a.login.Key.ID {
			continue
		}
		if key := keyOf(t); q.Matches(&key) && (others || t.Owner == a.login.Principal) {
			found = append(found, t)
		}
	}
	return found
}

func (a *account) Keys(q elastic.KeyQuery) (keys []elastic.Key) {
	for _, t := range a.all(q) {
		keys = append(keys, keyOf(t))
	}
	return keys
}

func (a *account) EndKeys(ctx context.Context, q elastic.KeyQuery) (ids []string, err error) {
	end := &raftmeta.RemoveTokens{Tenant: a.login.Tenant}
	found := a.all(q)
	for _, t := range found {
		another := t.Owner != a.login.Principal
		if another && (!a.may.May(acl.Alter, acl.Cluster, acl.TheCluster) || a.o.IsSuper(t.Owner) && !a.may.Super()) {
			return nil, &dsl.Error{Type: index.Forbidden, Reason: a.login.Principal + " is not authorized to delete the keys of " + t.Owner}
		}
		end.IDs, ids = append(end.IDs, t.ID), append(ids, t.QualifiedID())
	}
	if len(ids) == 0 {
		return nil, nil
	}
	_, err = a.o.Meta.Propose(ctx, end)
	for _, t := range found {
		a.note("DeleteAPIKey", t, err)
	}
	return ids, explained(err)
}

func (a *account) note(act string, t *raftmeta.Token, err error) {
	outcome := "ok"
	if err != nil {
		outcome = err.Error()
	}
	resource := "key " + t.ID + " of " + t.Owner
	if scope := keyscope.Of(t.Scope()); scope.Limited() {
		resource += " with scope " + string(scope)
	}
	a.o.Audit.Note(audit.Entry{
		Tenant: a.login.Tenant, Principal: a.login.Principal, Address: a.login.Address, Act: act, Resource: resource, Outcome: outcome,
	})
}
