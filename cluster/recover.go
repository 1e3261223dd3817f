package cluster

import (
	"cmp"
	"context"
	"encoding/binary"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/raftmeta"
)

const (
	// recoverInterval is how often the controller looks for partitions whose candidates may all have lost records.
	recoverInterval = 2 * time.Second
	// maxRecoveries limits the partitions that one round handles.
	maxRecoveries = 64
	logEndTimeout = 2 * time.Second
)

// suspectPartition is a partition that waits for a comparison of the logs of its last known eligible replicas.
type suspectPartition struct {
	key       partitionKey
	epoch     int32 // of the partition
	name      string
	replicas  []int32 // in order of preference
	suspected []int32
	others    []int32 // active replicas that were out of sync; the best choice if all suspect disks were replaced
}

// preferred returns the replicas that win over the others if their logs are equal.
func (p suspectPartition) preferred() []int32 {
	return slices.DeleteFunc(slices.Clone(p.replicas), func(id int32) bool { return slices.Contains(p.others, id) })
}

// recoverPartitions gives leaders to such partitions while the term lasts (replication.md 11.4).
func (t *term) recoverPartitions(ctx context.Context) {
	seen := uint64(0)
	waiting := map[partitionKey]bool{} // partitions whose wait was already logged
	for range deadline.Ticks(ctx, recoverInterval) {
		im := t.meta.Image()
		if im.Index() == seen && len(waiting) == 0 {
			continue
		}
		seen = im.Index()
		waiting = t.recoverRound(ctx, im, waiting)
	}
}

// recoverRound runs one round, and returns the partitions that are still waiting.
func (t *term) recoverRound(ctx context.Context, im *raftmeta.Image, waited map[partitionKey]bool) map[partitionKey]bool {
	waiting := map[partitionKey]bool{}
	for _, p := range suspectPartitions(im, t.c.n.o.OperatorElects) {
		if t.over() {
			return waiting
		}
		leader, ok := furthest(slices.Concat(p.preferred(), p.others), t.c.n.logEnds(ctx, p))
		if b, known := im.Broker(leader); ok && known && b.State == raftmeta.Active {
			t.c.n.log.Warn("recovering a partition whose replicas all may have lost records",
				"topic", p.name, "partition", p.key.partition, "leader", leader, "replicas", p.suspected)
			t.propose(p.key, &raftmeta.RecoverLeader{
				TopicID: p.key.topic, Partition: p.key.partition, PartitionEpoch: p.epoch, Leader: leader,
			}, nil)
		} else if !waited[p.key] {
			t.c.n.log.Warn("a partition has no leader and waits for all replicas that may hold its newest records; if they have lost "+
				"their disks, `chronik cluster elect TOPIC --unclean` continues without those records",
				"topic", p.name, "partition", p.key.partition, "replicas", p.suspected)
		}
		waiting[p.key] = true
	}
	return waiting
}

// suspectPartitions lists the leaderless partitions that have only last known eligible replicas. It omits those that
// wait for an operator, which could otherwise fill every round.
func suspectPartitions(im *raftmeta.Image, operatorElects func(*raftmeta.Topic) bool) []suspectPartition {
	var list []suspectPartition
	for t := range im.AllTopics() {
		for i := range t.Partitions {
			p := &t.Partitions[i]
			if p.Leader != raftmeta.NoLeader || len(p.ISR)+len(p.ELR) > 0 || len(p.LastKnownELR) == 0 {
				continue
			}
			if operatorElects(t) {
				break
			}
			others := slices.DeleteFunc(slices.Clone(p.Replicas), func(id int32) bool {
				b, known := im.Broker(id)
				return !known || b.State != raftmeta.Active || slices.Contains(p.LastKnownELR, id)
			})
			list = append(list,
				suspectPartition{partitionKey{t.ID, int32(i)}, p.PartitionEpoch, t.Name, p.Replicas, p.LastKnownELR, others})
			if len(list) == maxRecoveries {
				return list
			}
		}
	}
	return list
}

// logEnd is the end of a replica's log. A later epoch wins over a higher offset, because the other log's extra records
// were never committed.
type logEnd struct {
	broker int32
	epoch  int32
	offset int64
}

// furthest chooses the replica with the furthest log end, and fails if any end is unknown. The order of preference
// breaks ties.
//
// It also fails if no replica has records and one is on an empty directory. Its volume may only be late, and a partition that
// began again at offset 0 would acknowledge records that the volume then hides.
func furthest(replicas []int32, ends []logEnd) (broker int32, ok bool) {
	if len(ends) == 0 {
		return raftmeta.NoLeader, false
	}
	best := slices.MaxFunc(ends, func(a, b logEnd) int {
		return cmp.Or(cmp.Compare(a.epoch, b.epoch), cmp.Compare(a.offset, b.offset),
			cmp.Compare(slices.Index(replicas, b.broker), slices.Index(replicas, a.broker)))
	})
	if best.offset <= 0 && slices.ContainsFunc(ends, func(e logEnd) bool { return e.offset < 0 }) {
		return raftmeta.NoLeader, false
	}
	return best.broker, true
}

// logEnds asks the replicas for their log ends. It returns nil unless all suspect replicas respond, because a silent
// one may hold records that the others lost.
func (n *Node) logEnds(ctx context.Context, p suspectPartition) []logEnd {
	ctx, cancel := context.WithTimeout(ctx, logEndTimeout)
	defer cancel()
	asking, ctx := errgroup.WithContext(ctx)
	body := appendPartition(nil, p.key.topic, p.key.partition)
	ends := make([]logEnd, len(p.suspected))
	for i, broker := range p.suspected {
		asking.Go(func() (err error) {
			ends[i], err = n.askLogEnd(ctx, broker, body)
			return err
		})
	}
	optional := make([]*logEnd, len(p.others))
	for i, broker := range p.others {
		asking.Go(func() error {
			if end, err := n.askLogEnd(ctx, broker, body); err == nil {
				optional[i] = &end
			}
			return nil
		})
	}
	if err := asking.Wait(); err != nil {
		n.log.Debug("not all logs can be compared", "topic", p.name, "partition", p.key.partition, "err", err)
		return nil
	}
	for _, end := range optional {
		if end != nil {
			ends = append(ends, *end)
		}
	}
	return ends
}

func (n *Node) askLogEnd(ctx context.Context, broker int32, body []byte) (logEnd, error) {
	answer, err := n.callBroker(ctx, broker, MethodLogEnd, body)
	if err != nil {
		return logEnd{}, err
	}
	if len(answer) != 4+8 {
		return logEnd{}, errAnswer
	}
	return logEnd{broker, int32(binary.BigEndian.Uint32(answer)), int64(binary.BigEndian.Uint64(answer[4:]))}, nil
}
