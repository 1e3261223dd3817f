package kafka

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/security/sasl"
	"github.com/chronik-stream/chronik/wire"
)

// SaslHandshake (17), v0-v1. KIP-43, 152. It selects the SASL mechanism. After v1 the client continues with
// SaslAuthenticate, and after v0 with bare tokens. A connection authenticates once, or again before its authentication
// expires.
func (a *API) saslHandshake(r *wire.Request) {
	req := r.Body.(*kmsg.SASLHandshakeRequest)
	resp := kmsg.NewSASLHandshakeResponse()
	offered := a.offered(r.Session)
	for _, m := range offered {
		resp.SupportedMechanisms = append(resp.SupportedMechanisms, string(m))
	}
	switch {
	case !mayBegin(r.Session, sasl.Mechanism(req.Mechanism)):
		resp.ErrorCode = kerr.IllegalSaslState.Code
	case !slices.Contains(offered, sasl.Mechanism(req.Mechanism)):
		resp.ErrorCode = kerr.UnsupportedSaslMechanism.Code
	default:
		a.beginLogin(r, sasl.Mechanism(req.Mechanism))
		if req.Version == 0 {
			r.Tokens(a.bareToken)
		}
	}
	r.Reply(&resp)
}

// bareToken handles a token that is not wrapped in a request. The response has no field for an error, so an error
// closes the connection.
func (a *API) bareToken(r *wire.Request) {
	a.takeToken(r, r.Raw, func(token []byte, err error) {
		if err != nil {
			r.Close(err)
			return
		}
		r.ReplyToken(token)
	})
	if r.Session.Login.(*login).exchange == nil {
		r.Tokens(nil)
	}
}
