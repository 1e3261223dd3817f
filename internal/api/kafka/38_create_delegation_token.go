package kafka

import (
	"cmp"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/internal/security/sasl"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire"
)

// CreateDelegationToken (38), v0-v3. KIP-48, 373. Any user may create their own tokens. Creating one for another user
// requires the CREATE_TOKENS permission on that user. The HMAC, which is the token's password, appears only in this
// response.
func (a *API) createDelegationToken(r *wire.Request) {
	req := r.Body.(*kmsg.CreateDelegationTokenRequest)
	resp := kmsg.NewCreateDelegationTokenResponse()
	requester := r.Session.Principal
	owner := ownerOf(req, requester)
	resp.PrincipalType, resp.PrincipalName = splitPrincipal(owner)
	resp.TokenRequesterPrincipalType, resp.TokenRequesterPrincipalName = splitPrincipal(requester)
	resp.IssueTimestamp, resp.ExpiryTimestamp, resp.MaxTimestamp = -1, -1, -1
	err := a.mayHaveToken(r, owner, req.Renewers)
	if err == nil {
		var token *raftmeta.Token
		token, resp.HMAC, err = a.newToken(r, owner, req)
		if err == nil {
			resp.IssueTimestamp, resp.ExpiryTimestamp, resp.MaxTimestamp = token.IssuedAt, token.ExpiresAt, token.RenewUntil
			resp.TokenID = token.QualifiedID()
		}
	}
	resp.ErrorCode = a.codeOf(err)
	r.Reply(&resp)
}

func ownerOf(req *kmsg.CreateDelegationTokenRequest, requester string) string {
	if name := deref(req.OwnerPrincipalName); name != "" {
		return deref(req.OwnerPrincipalType) + ":" + name
	}
	return requester
}

func (a *API) mayHaveToken(r *wire.Request, owner string, renewers []kmsg.CreateDelegationTokenRequestRenewer) error {
	if err := mayHandleTokens(r.Session, true); err != nil {
		return err
	}
	for _, renewer := range renewers {
		if renewer.PrincipalType != userType || renewer.PrincipalName == "" {
			return refuse(kerr.InvalidPrincipalType, "only users renew tokens")
		}
	}
	who := a.caller(r)
	switch name, isUser := strings.CutPrefix(owner, userType+":"); {
	case !isUser || name == "":
		return refuse(kerr.InvalidPrincipalType, "only users have tokens")
	case strings.HasPrefix(name, "@"):
		return refuse(kerr.DelegationTokenAuthorizationFailed, "the caller is not a user that can authenticate: name the token's owner")
	case owner == r.Session.Principal:
		return nil
	case a.isSuperUser(who.tenant, name) && !who.MayAsSuper(), !who.May(acl.CreateTokens, acl.User, owner):
		return refuse(kerr.DelegationTokenAuthorizationFailed, "this needs the CREATE_TOKENS permission on the user")
	}
	return nil
}

// newToken creates a token with the requested lifetime, within the configured limits.
func (a *API) newToken(r *wire.Request, owner string, req *kmsg.CreateDelegationTokenRequest) (*raftmeta.Token, []byte, error) {
	limits, now := a.settings.Broker().Delegation, a.now()
	life := atMost(limits.MaxLife, req.MaxLifetimeMillis)
	token := raftmeta.Token{
		Tenant: r.Session.Tenant, Owner: owner, Requester: r.Session.Principal,
		IssuedAt: now.UnixMilli(), RenewUntil: now.Add(life).UnixMilli(), ExpiresAt: now.Add(min(life, limits.RenewLife)).UnixMilli(),
	}
	for _, renewer := range req.Renewers {
		token.Renewers = append(token.Renewers, userType+":"+strings.Clone(renewer.PrincipalName))
	}
	ctx, cancel := a.bounded(r, 0)
	defer cancel()
	secret, err := a.giveSecret(ctx, &token)
	if err != nil {
		return nil, nil, err
	}
	return &token, secret, a.putToken(ctx, &raftmeta.PutToken{Token: token, OfUser: a.isPasswordOf(r.Session, owner)})
}

// isPasswordOf reports whether a principal authenticates with a password, as far as is known. If so, its tokens are
// revoked when the user is deleted.
func (a *API) isPasswordOf(s *wire.Session, principal string) bool {
	name, _ := strings.CutPrefix(principal, userType+":")
	l, _ := s.Login.(*login)
	_, known := a.meta.Image().User(s.Tenant, name)
	return known || l != nil && l.mechanism != sasl.Bearer && principal == s.Principal
}

const userType = "User"

// splitPrincipal splits User:alice into "User" and "alice". An unauthenticated client is User:ANONYMOUS.
func splitPrincipal(principal string) (kind, name string) {
	kind, name, _ = strings.Cut(cmp.Or(principal, "User:ANONYMOUS"), ":")
	return kind, name
}
