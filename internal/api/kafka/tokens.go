package kafka

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/internal/security/authz"
	"github.com/chronik-stream/chronik/internal/security/sasl"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire"
)

// hmacBytes is the length of what Kafka calls a delegation token's HMAC. Here it is the token's ID followed by 48 random
// bytes, because requests identify a token only by this value.
const hmacBytes = 64

// mayHandleTokens returns an error if a connection may not send token requests. The connection must be authenticated,
// and not with a token, which could otherwise extend its own lifetime. Requests that carry a secret also require a
// confidential connection.
func mayHandleTokens(s *wire.Session, secret bool) error {
	l, _ := s.Login.(*login)
	switch {
	case s.Principal == "" || l != nil && l.token != "":
		return refuse(kerr.DelegationTokenRequestNotAllowed, "this needs a login, by other means than a token")
	case secret && !isPrivate(s):
		return refuse(kerr.DelegationTokenRequestNotAllowed, "this needs TLS")
	}
	return nil
}

// isPrivate reports whether a connection is safe from eavesdropping.
func isPrivate(s *wire.Session) bool {
	return s.Encrypted || s.Principal == authz.Local || addressOf(s.RemoteAddr).IsLoopback()
}

// giveSecret sets a token's ID and the stored form of a new secret, and returns the secret.
func (a *API) giveSecret(ctx context.Context, token *raftmeta.Token) (hmac []byte, err error) {
	id, err := uuid.New(nil)
	if err != nil {
		return nil, err
	}
	hmac = make([]byte, hmacBytes)
	_, _ = rand.Read(hmac[copy(hmac, id[:]):])
	token.ID, token.Hash = id.String(), sha256.Sum256(hmac)
	password := sasl.Secret(base64.StdEncoding.EncodeToString(hmac)) // the form that Kafka's clients use
	token.Credentials, err = a.authn.TokenCredentials(ctx, password)
	return hmac, err
}

// tokenOf extracts the token ID from an HMAC.
func tokenOf(hmac []byte) string {
	var id uuid.ID
	copy(id[:], hmac)
	return id.String()
}

// ownToken finds a request's token, if the sender may change it. It overwrites the secret part of the HMAC.
func (a *API) ownToken(r *wire.Request, hmac []byte) (*raftmeta.Token, error) {
	if err := mayHandleTokens(r.Session, true); err != nil {
		return nil, err
	}
	id, given := tokenOf(hmac), sha256.Sum256(hmac)
	clear(hmac[min(len(hmac), len(uuid.ID{})):]) // keep the ID for the audit log
	token, ok := a.meta.Image().Token(r.Session.Tenant, id)
	switch {
	case !ok || token.Key || subtle.ConstantTimeCompare(given[:], token.Hash[:]) != 1:
		return nil, raftmeta.ErrUnknownToken
	case !controls(token, r.Session.Principal):
		return nil, refuse(kerr.DelegationTokenOwnerMismatch, "the token is another's, who has not named you to renew it")
	}
	return token, nil
}

// controls reports whether a principal may renew and expire a token.
func controls(token *raftmeta.Token, principal string) bool {
	return principal == token.Owner || principal == token.Requester || slices.Contains(token.Renewers, principal)
}

func (a *API) checkAlive(token *raftmeta.Token) error {
	if token.Expired(a.now().UnixMilli()) {
		return refuse(kerr.DelegationTokenExpired, "the token has expired")
	}
	return nil
}

func (a *API) putToken(ctx context.Context, put *raftmeta.PutToken) error {
	_, err := a.meta.Propose(ctx, put)
	return err
}

// removeExpired removes expired entries from the metadata while this node is the controller, until ctx ends. They can
// no longer be used to authenticate anyway.
func (a *API) removeExpired(ctx context.Context) error {
	tick := time.NewTicker(a.settings.Broker().Delegation.CheckInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
		if a.cluster.Controller() != a.nodeID {
			continue
		}
		now := deadline.ExpiryTime(a.now(), a.ahead).UnixMilli()
		expired := map[string][]string{} // by tenant
		for token := range a.meta.Image().AllTokens() {
			if token.Expired(now) {
				expired[token.Tenant] = append(expired[token.Tenant], token.ID)
			}
		}
		for tenant, ids := range expired {
			bounded, cancel := context.WithTimeout(ctx, defaultWait)
			_, err := a.meta.Propose(bounded, &raftmeta.RemoveTokens{Tenant: tenant, IDs: ids, ExpiredAt: now})
			cancel()
			if err != nil {
				a.logger.Info("expired tokens stay in the metadata until the next look", "count", len(ids), "err", err)
			}
		}
	}
}
