package txn

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/chronik-stream/chronik/cluster"
	"github.com/chronik-stream/chronik/raftmeta"
)

// joinWait bounds how long a producer's connection waits for the coordinator. A dead one is replaced by then.
const joinWait = 3 * time.Second

// Join brings this node's metadata up to date about w and these partitions. For an Implicit writer, it first adds the
// partitions to the transaction.
func (c *Coordinator) Join(ctx context.Context, w Writer, partitions []raftmeta.TopicPartition) error {
	ctx, cancel := context.WithTimeout(ctx, joinWait)
	defer cancel()
	if w.Implicit {
		return c.enrolFromHere(ctx, enrolment{w.Key, w.Producer, partitions, nil})
	}
	// The producer enrolled them itself, and usually arrives before the metadata does. Asking its coordinator for its
	// applied index needs no log entry.
	if c.enrolFromHere(ctx, enrolment{Key: w.Key}) == nil {
		img := c.o.Meta.Image()
		if !slices.ContainsFunc(partitions, func(p raftmeta.TopicPartition) bool { return w.Admitted(img, p) != nil }) {
			return nil
		}
	}
	return unlessRefused(c.o.Meta.CatchUp(ctx))
}

// Stage adds an offset commit, which the group coordinator has validated, to w's transaction. It returns
// raftmeta.Result.OffsetErrors.
func (c *Coordinator) Stage(ctx context.Context, w Writer, commit raftmeta.CommitOffsets) ([]error, error) {
	cmd := &raftmeta.StageOffsets{CommitOffsets: commit, TxnID: w.ID, Producer: w.Producer, Enrol: w.Implicit}
	result, err := c.o.Meta.Propose(ctx, cmd)
	if w.Implicit && errors.Is(err, raftmeta.ErrNotEnrolled) { // only its coordinator can begin a transaction
		bounded, cancel := context.WithTimeout(ctx, joinWait)
		defer cancel()
		err = c.enrolFromHere(bounded, enrolment{w.Key, w.Producer, nil, []string{commit.Group}})
		if err == nil {
			result, err = c.o.Meta.Propose(ctx, cmd)
		}
	}
	return result.OffsetErrors, err
}

// enrolment is a broker's request to a coordinator on behalf of a producer. An empty one only asks for the
// coordinator's applied metadata index.
type enrolment struct {
	Key
	producer   raftmeta.Producer
	partitions []raftmeta.TopicPartition
	groups     []string
}

// enrolFromHere sends an enrolment to the coordinator, and waits until this node has applied the metadata that the
// coordinator had afterward.
func (c *Coordinator) enrolFromHere(ctx context.Context, e enrolment) (err error) {
	if owner := e.Shard(c.o.Meta.Image()).Owner; owner == c.o.NodeID {
		err = c.enrolHere(ctx, e)
	} else {
		err = c.enrolAt(ctx, owner, e)
	}
	if errors.Is(err, raftmeta.ErrStaleCoordinator) { // this error is not about the broker that the producer contacted
		return fmt.Errorf("%w: it has just moved", ErrUnavailable)
	}
	return unlessRefused(err)
}

func (c *Coordinator) enrolAt(ctx context.Context, owner int32, e enrolment) error {
	answer, err := c.call(ctx, owner, cluster.MethodEnrol, e.appendTo(nil))
	if err != nil {
		return err
	}
	known, err := readKnown(answer)
	if err != nil {
		return err
	}
	return c.o.Meta.Reach(ctx, known)
}

func (c *Coordinator) enrolHere(ctx context.Context, e enrolment) error {
	if len(e.partitions)+len(e.groups) == 0 {
		return nil
	}
	return c.Enrol(ctx, e.Key, e.producer, e.partitions, e.groups)
}

// ServeEnrol handles cluster.MethodEnrol.
func (c *Coordinator) ServeEnrol(ctx context.Context, body []byte) ([]byte, error) {
	e, err := readEnrolment(body)
	if err == nil {
		err = c.enrolHere(ctx, e)
	}
	return appendPosition(nil, c.o.Meta.Image().Position()), err
}
