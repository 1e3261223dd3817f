package kafka

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/wire"
)

// SaslAuthenticate (36), v0-v2. KIP-152, 368. The client gets the same error for every failure.
func (a *API) saslAuthenticate(r *wire.Request) {
	req := r.Body.(*kmsg.SASLAuthenticateRequest)
	if l, ok := r.Session.Login.(*login); !ok || l.exchange == nil {
		resp := kmsg.NewSASLAuthenticateResponse()
		resp.ErrorCode, resp.ErrorMessage = kerr.IllegalSaslState.Code, nullable("SaslAuthenticate must follow a SaslHandshake")
		r.Reply(&resp)
		return
	}
	a.takeToken(r, req.SASLAuthBytes, func(token []byte, err error) {
		resp := kmsg.NewSASLAuthenticateResponse()
		resp.SASLAuthBytes = token
		if err != nil {
			resp.ErrorCode, resp.ErrorMessage = kerr.SaslAuthenticationFailed.Code, messageOf(err)
		} else if expires := r.Session.Expires; r.Session.Login.(*login).exchange == nil && !expires.IsZero() {
			resp.SessionLifetimeMillis = reauthenticateIn(expires.Sub(r.Received), r.Session).Milliseconds()
		}
		r.Reply(&resp)
	})
}

// reauthenticateIn returns the time within which a client is asked to reauthenticate. It is up to a tenth shorter than the
// authentication's lifetime, in whole seconds, and differs for each connection. After a restart all clients
// authenticate at once, and not all of them add their own jitter.
func reauthenticateIn(life time.Duration, s *wire.Session) time.Duration {
	const steps, stride = 1024, 633 // this ratio spreads consecutive connections far apart
	return life - (life / 10 / steps * time.Duration(s.ConnID*stride%steps)).Truncate(time.Second)
}
