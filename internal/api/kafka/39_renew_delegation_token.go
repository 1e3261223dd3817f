package kafka

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire"
)

// RenewDelegationToken (39), v0-v2. KIP-48. It extends the token by the requested period, within the configured limit
// and the token's maximum lifetime.
func (a *API) renewDelegationToken(r *wire.Request) {
	req := r.Body.(*kmsg.RenewDelegationTokenRequest)
	resp := kmsg.NewRenewDelegationTokenResponse()
	token, err := a.ownToken(r, req.HMAC)
	if err == nil {
		err = a.checkAlive(token)
	}
	if err == nil {
		life := atMost(a.settings.Broker().Delegation.RenewLife, req.RenewTimeMillis)
		resp.ExpiryTimestamp, err = a.expireAt(r, token, a.now().Add(life).UnixMilli())
	}
	resp.ErrorCode = a.codeOf(err)
	r.Reply(&resp)
}

// atMost caps a requested duration in ms at limit. A value of 0 or less means no preference, and gives the limit.
func atMost(limit time.Duration, wanted int64) time.Duration {
	if wanted <= 0 || wanted >= limit.Milliseconds() {
		return limit
	}
	return time.Duration(wanted) * time.Millisecond
}

// expireAt sets a token's expiry time, in ms since the epoch, but not beyond its maximum lifetime.
func (a *API) expireAt(r *wire.Request, token *raftmeta.Token, at int64) (int64, error) {
	ctx, cancel := a.bounded(r, 0)
	defer cancel()
	next := *token
	next.ExpiresAt = min(at, token.RenewUntil)
	return next.ExpiresAt, a.putToken(ctx, &raftmeta.PutToken{Token: next, Renews: true})
}
