package kafka

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire"
)

// DescribeDelegationToken (41), v0-v3. KIP-48, 373. It omits other users' tokens, unless the caller may renew the
// token, has permission to describe it, or has DESCRIBE_TOKENS on its owner. The response has no HMAC, because none is
// stored.
func (a *API) describeDelegationToken(r *wire.Request) {
	req := r.Body.(*kmsg.DescribeDelegationTokenRequest)
	resp := kmsg.NewDescribeDelegationTokenResponse()
	if err := mayHandleTokens(r.Session, false); err != nil {
		resp.ErrorCode = a.codeOf(err)
		r.Reply(&resp)
		return
	}
	who, now := a.caller(r), a.now().UnixMilli()
	for token := range a.meta.Image().Tokens(who.tenant) {
		wanted := req.Owners == nil || slices.ContainsFunc(req.Owners, func(o kmsg.DescribeDelegationTokenRequestOwner) bool {
			return o.PrincipalType+":"+o.PrincipalName == token.Owner
		})
		if token.Key || !wanted || token.Expired(now) {
			continue
		}
		if controls(token, r.Session.Principal) || who.Has(acl.DescribeTokens, acl.User, token.Owner) ||
			who.Sees(acl.DelegationToken, token.ID) {
			resp.TokenDetails = append(resp.TokenDetails, describedToken(token))
		}
	}
	r.Reply(&resp)
}

func describedToken(token *raftmeta.Token) kmsg.DescribeDelegationTokenResponseTokenDetail {
	d := kmsg.NewDescribeDelegationTokenResponseTokenDetail()
	d.PrincipalType, d.PrincipalName = splitPrincipal(token.Owner)
	d.TokenRequesterPrincipalType, d.TokenRequesterPrincipalName = splitPrincipal(token.Requester)
	d.IssueTimestamp, d.ExpiryTimestamp, d.MaxTimestamp, d.TokenID = token.IssuedAt, token.ExpiresAt, token.RenewUntil, token.QualifiedID()
	for _, renewer := range token.Renewers {
		var one kmsg.DescribeDelegationTokenResponseTokenDetailRenewer
		one.PrincipalType, one.PrincipalName = splitPrincipal(renewer)
		d.Renewers = append(d.Renewers, one)
	}
	return d
}
