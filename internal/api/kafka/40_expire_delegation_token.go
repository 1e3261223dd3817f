package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire"
)

// ExpireDelegationToken (40), v0-v2. KIP-48. A negative period ends the token now, any other sets when it will expire.
func (a *API) expireDelegationToken(r *wire.Request) {
	req := r.Body.(*kmsg.ExpireDelegationTokenRequest)
	resp := kmsg.NewExpireDelegationTokenResponse()
	token, err := a.ownToken(r, req.HMAC)
	now := a.now().UnixMilli()
	switch {
	case err != nil:
	case req.ExpiryPeriodMillis < 0:
		ctx, cancel := a.bounded(r, 0)
		defer cancel()
		_, err = a.meta.Propose(ctx, &raftmeta.RemoveTokens{Tenant: token.Tenant, IDs: []string{token.ID}})
		resp.ExpiryTimestamp = now
	default:
		err = a.checkAlive(token)
		if err == nil {
			resp.ExpiryTimestamp, err = a.expireAt(r, token, now+min(req.ExpiryPeriodMillis, token.RenewUntil)) // capped, because the period can be near the maximum int64
		}
	}
	resp.ErrorCode = a.codeOf(err)
	r.Reply(&resp)
}
