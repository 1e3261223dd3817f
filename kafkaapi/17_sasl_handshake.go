package kafkaapi

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/auth"
	"github.com/chronik-stream/chronik/wire"
)

// SaslHandshake (17), v0-v1. KIP-43, 152. It chooses how to log in. After v1 the client goes on with SaslAuthenticate, after v0 with bare
// tokens. A connection logs in once, or again before its login expires.
func (a *API) saslHandshake(r *wire.Request) {
	req := r.Body.(*kmsg.SASLHandshakeRequest)
	resp := kmsg.NewSASLHandshakeResponse()
	offered := a.offered(r.Session)
	for _, m := range offered {
		resp.SupportedMechanisms = append(resp.SupportedMechanisms, string(m))
	}
	switch {
	case !mayBegin(r.Session, auth.Mechanism(req.Mechanism)):
		resp.ErrorCode = kerr.IllegalSaslState.Code
	case !slices.Contains(offered, auth.Mechanism(req.Mechanism)):
		resp.ErrorCode = kerr.UnsupportedSaslMechanism.Code
	default:
		a.beginLogin(r, auth.Mechanism(req.Mechanism))
		if req.Version == 0 {
			r.Tokens(a.bareToken)
		}
	}
	r.Reply(&resp)
}

// bareToken takes a token without a request around it. There is no place for an error in the answer: the connection ends.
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
