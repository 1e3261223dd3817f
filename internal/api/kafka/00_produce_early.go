package kafka

import (
	"context"
	"time"

	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/raftmeta"
)

const (
	// earlyWait is how long a Produce waits on a leader that does not yet know of its leadership or of the topic. It is
	// about the time that the metadata log takes to reach a busy broker. Raft alone takes up to 20 ms to announce a
	// commit, and a rejection costs franz-go up to 5 s.
	earlyWait = 100 * time.Millisecond
	// silentWait is how long a Produce with acks=0 waits for a topic. Its producer cannot be asked to retry, so
	// rejected records are lost.
	silentWait = 2 * time.Second
)

// untilKnown returns the deadline for waiting until this node knows the request's topics.
func (op *produceOp) untilKnown() time.Time {
	if op.acks == 0 {
		return op.r.Received.Add(silentWait)
	}
	return op.r.Received.Add(earlyWait)
}

// awaitTopic finds a topic that this node may not know yet. A client that created the topic, or learned of it from
// another node, can arrive before the metadata does.
func (a *API) awaitTopic(ctx context.Context, who caller, ref topicRef, until time.Time) (topic *raftmeta.Topic, err error) {
	a.meta.Await(ctx, until, func(img *raftmeta.Image) bool {
		topic, err = a.resolve(img, who, acl.Write, ref)
		return err == nil
	})
	return topic, err
}
