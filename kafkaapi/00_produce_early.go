package kafkaapi

import (
	"context"
	"time"

	"github.com/chronik-stream/chronik/auth"
	"github.com/chronik-stream/chronik/raftmeta"
)

const (
	// earlyWait is how long a producer waits for a leader that does not know of it yet, or of the topic: about what the
	// metadata log takes to reach a busy broker. Raft alone takes up to 20 ms to tell of a commit, and a refusal costs franz-go up to 5 s.
	earlyWait = 100 * time.Millisecond
	// silentWait is how long it waits for a topic with acks=0. It cannot be told to try again: what is refused is lost.
	silentWait = 2 * time.Second
)

// untilKnown is when a producer has waited long enough for the topics of its request.
func (op *produceOp) untilKnown() time.Time {
	if op.acks == 0 {
		return op.r.Received.Add(silentWait)
	}
	return op.r.Received.Add(earlyWait)
}

// awaitTopic finds a topic that this node may not have heard of yet: whoever created it, or was told of it by another
// node, can be here before the news.
func (a *API) awaitTopic(ctx context.Context, who caller, ref topicRef, until time.Time) (topic *raftmeta.Topic, err error) {
	a.meta.Await(ctx, until, func(img *raftmeta.Image) bool {
		topic, err = a.resolve(img, who, auth.Write, ref)
		return err == nil
	})
	return topic, err
}
