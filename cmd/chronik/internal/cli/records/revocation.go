package records

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// revocation cancels its context when a broker rejects credentials that had worked. franz-go retries a fetch that
// fails to authenticate forever, and reports nothing.
type revocation struct {
	ctx       context.Context
	cancel    context.CancelCauseFunc
	connected atomic.Bool // until then, a failure only means that connect tries the next mechanism
}

func newRevocation(parent context.Context) *revocation {
	r := &revocation{}
	r.ctx, r.cancel = context.WithCancelCause(parent)
	return r
}

// OnBrokerConnect implements kgo.HookBrokerConnect.
func (r *revocation) OnBrokerConnect(_ kgo.BrokerMetadata, _ time.Duration, _ net.Conn, err error) {
	if r.connected.Load() && errors.Is(err, kerr.SaslAuthenticationFailed) {
		r.cancel(fmt.Errorf("the user was deleted or its password was changed: %w", err))
	}
}
