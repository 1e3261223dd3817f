package kafka

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-stream/chronik/wire"
)

// A broker that is partitioned from the others still gets requests, and clients stay with it as long as it responds
// normally. So once it has lost contact with the controller, it sends them away, also those that are waiting.

// javaClient asks the connected broker with the fewest requests in flight for metadata. That is the partitioned one,
// where its fetches fail at once, so this broker must not let it reconnect. Other clients may connect, because some
// would mistake a failed ApiVersions for a TLS mismatch or an old broker.
const javaClient = "apache-kafka-java"

func (a *API) lostContact() bool { return a.host.Contact().Err() != nil }

// coordinated wraps the handler of a request that only the coordinator of a group or transaction can serve.
func (a *API) coordinated(handle func(*wire.Request)) func(*wire.Request) {
	return func(r *wire.Request) {
		if a.lostContact() {
			notCoordinator(r)
			return
		}
		handle(r)
	}
}

func notCoordinator(r *wire.Request) { r.Reply(wire.ErrorResponse(r.Body, kerr.NotCoordinator.Code)) }

// coordinating is like bounded, but the context also ends when this node loses contact with the controller.
func (a *API) coordinating(r *wire.Request) (context.Context, context.CancelFunc) {
	ctx, cancel := a.bounded(r, 0)
	stop := context.AfterFunc(a.host.Contact(), cancel)
	return ctx, func() { stop(); cancel() }
}

// park is for a coordinator request whose reply comes from a callback. If this node loses contact with the controller
// first, park replies with an error. The callback may use r only if claim returns true.
func (a *API) park(r *wire.Request) (claim func() bool) {
	return context.AfterFunc(a.host.Contact(), func() { notCoordinator(r) })
}

// awaitLeaders waits until this broker can direct a client to the leaders. It returns false if it has sent the client
// to another broker instead, before or after the wait.
func (a *API) awaitLeaders(r *wire.Request) bool {
	if a.sendsElsewhere(r) {
		return false
	}
	a.livenessProbes.await(r.Context())
	return !a.sendsElsewhere(r)
}

// sendsElsewhere resets the connection of a client that asks an out-of-touch broker where to go, and reports whether it
// did. The client then asks another broker, while a response could send it back here. After the isolation grace period
// the broker responds with what it knows, so that operators can inspect a cluster without a quorum.
func (a *API) sendsElsewhere(r *wire.Request) bool {
	if !a.cluster.OutOfTouch() || a.cluster.Isolated() {
		return false
	}
	r.Reset(errOutOfTouch)
	return true
}
