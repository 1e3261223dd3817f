package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/raftmeta"
)

const (
	// compareInterval is how often, at most, the controller looks for partitions that await a comparison of their logs.
	compareInterval = 100 * time.Millisecond
	// maxCompared is how many partitions one call asks for. Its response stays below maxCall.
	maxCompared = 2000
)

// comparison elects the leaders of partitions whose eligible leaders all restarted after a crash (replication.md
// 11.6). It belongs to one term: the next controller starts the timeouts again.
type comparison struct {
	*term
	waits map[raftmeta.TopicPartition]*comparisonWait
}

type comparisonWait struct {
	since time.Time
	// brokers identifies the set of active brokers whose responses led to no decision. Asking again is pointless until
	// that set changes, or the timeout ends.
	brokers int64
}

func (t *term) compareLogs(ctx context.Context) {
	c := comparison{term: t}
	sub := t.meta.Subscribe()
	defer sub.Close()
	for deadline.Sleep(ctx, compareInterval) == nil {
		if len(c.waits) == 0 { // only a change of the metadata can start one
			select {
			case <-sub.Changed():
			case <-ctx.Done():
				return
			}
		}
		changes, _, _ := sub.Take()
		if im := t.meta.Image(); len(c.waits) > 0 || mayAwaitComparison(changes, im) {
			for some := range slices.Chunk(c.due(im), maxCompared) {
				c.decide(ctx, im, some)
			}
		}
	}
}

// mayAwaitComparison reports whether changes can have left a partition waiting. It spares most changes a walk over all
// partitions.
func mayAwaitComparison(changes raftmeta.Changes, im *raftmeta.Image) bool {
	return changes.All || changes.Brokers || slices.ContainsFunc(changes.Topics, func(id uuid.ID) bool {
		t, ok := im.TopicByID(id)
		return ok && slices.ContainsFunc(t.Partitions, func(p raftmeta.Partition) bool { return im.AwaitsComparison(&p) })
	})
}

// due updates the waits, and returns the partitions whose logs should be requested now, ordered by topic.
func (c *comparison) due(im *raftmeta.Image) (due []raftmeta.TopicPartition) {
	before, brokers := c.waits, activeRuns(im)
	c.waits = map[raftmeta.TopicPartition]*comparisonWait{}
	for t := range im.AllTopics() {
		for i := range t.Partitions {
			if !im.AwaitsComparison(&t.Partitions[i]) {
				continue
			}
			key := raftmeta.TopicPartition{TopicID: t.ID, Partition: int32(i)}
			w := before[key]
			if w == nil {
				w = &comparisonWait{since: c.c.n.o.Now()}
			}
			c.waits[key] = w
			if w.brokers != brokers || c.timedOut(w) {
				due = append(due, key)
			}
		}
	}
	if len(before) == 0 && len(c.waits) > 0 {
		c.c.n.log.Info("comparing the logs of replicas after a crash before electing leaders",
			"partitions", len(c.waits), "timeout", c.c.n.o.ComparisonTimeout)
	}
	return due
}

// activeRuns returns a number that changes when a broker becomes active or is fenced.
func activeRuns(im *raftmeta.Image) (sum int64) {
	for b := range im.Brokers() {
		if b.State == raftmeta.Active {
			sum += b.Epoch
		}
	}
	return sum
}

func (c *comparison) timedOut(w *comparisonWait) bool {
	return c.c.n.o.Now().Sub(w.since) >= c.c.n.o.ComparisonTimeout
}

// decide compares the logs of some partitions and proposes the leaders that can be chosen.
func (c *comparison) decide(ctx context.Context, im *raftmeta.Image, keys []raftmeta.TopicPartition) {
	logs, complete := c.c.n.logExtents(ctx, im, keys)
	choices, brokers := map[uuid.ID][]raftmeta.LeaderChoice{}, activeRuns(im)
	for _, key := range keys {
		t, _ := im.TopicByID(key.TopicID)
		choice, ok := im.ChooseLeader(t, key.Partition, logs[key], c.timedOut(c.waits[key]))
		if ok {
			choices[t.ID] = append(choices[t.ID], choice)
		} else if complete {
			c.waits[key].brokers = brokers
		}
	}
	var proposing sync.WaitGroup // in parallel, so that they share Raft entries
	for id, list := range choices {
		t, _ := im.TopicByID(id)
		proposing.Go(func() { c.elect(ctx, t, list) })
	}
	proposing.Wait()
}

func (c *comparison) elect(ctx context.Context, t *raftmeta.Topic, choices []raftmeta.LeaderChoice) {
	ctx, cancel := context.WithTimeout(ctx, proposeTimeout)
	defer cancel()
	if c.proposeNow(ctx, &raftmeta.ElectCompared{TopicID: t.ID, Choices: choices}) != nil {
		return // the next round finds the partitions again
	}
	if unclean := slices.DeleteFunc(choices, func(l raftmeta.LeaderChoice) bool { return !l.Unclean }); len(unclean) > 0 {
		c.c.n.log.Warn("elected leaders without the logs of all replicas; records are missing if their disks lost synced writes",
			"topic", t.Name, "partitions", len(unclean))
	}
}

// logExtents asks the active brokers to describe their logs of some partitions. complete means that every broker
// described every log.
func (n *Node) logExtents(
	ctx context.Context, im *raftmeta.Image, keys []raftmeta.TopicPartition,
) (logs map[raftmeta.TopicPartition][]raftmeta.LogExtent, complete bool) {
	held := map[int32][]raftmeta.TopicPartition{}
	for _, key := range keys {
		t, _ := im.TopicByID(key.TopicID)
		for _, id := range t.Partitions[key.Partition].Replicas {
			held[id] = append(held[id], key)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, logEndTimeout)
	defer cancel()
	logs, complete = map[raftmeta.TopicPartition][]raftmeta.LogExtent{}, true
	var mu sync.Mutex // guards the results
	var asking sync.WaitGroup
	for b := range im.Brokers() {
		if b.State != raftmeta.Active || len(held[b.ID]) == 0 {
			continue
		}
		asking.Go(func() {
			extents, err := n.askLogExtents(ctx, b.ID, LogExtentsRequest{im.Position(), held[b.ID]})
			if err != nil {
				n.log.Debug("a broker did not describe its logs", "broker", b.ID, "err", err)
			}
			mu.Lock()
			defer mu.Unlock()
			complete = complete && err == nil && !slices.Contains(extents, nil)
			for i, extent := range extents {
				if key := held[b.ID][i]; extent != nil {
					logs[key] = append(logs[key], *extent)
				}
			}
		})
	}
	asking.Wait()
	return logs, complete
}

// LogExtentsRequest is the body of MethodLogExtents.
type LogExtentsRequest struct {
	// Known is how far the broker must have applied the metadata first, so that it no longer follows an earlier leader.
	Known      raftmeta.Committed
	Partitions []raftmeta.TopicPartition
}

func (n *Node) askLogExtents(ctx context.Context, broker int32, req LogExtentsRequest) (extents []*raftmeta.LogExtent, _ error) {
	body, err := json.Marshal(req)
	if err == nil {
		body, err = n.callBroker(ctx, broker, MethodLogExtents, body)
	}
	if err != nil {
		return nil, err
	}
	if err := json.Unmarshal(body, &extents); err != nil || len(extents) != len(req.Partitions) {
		return nil, fmt.Errorf("%w: %d logs for %d partitions", errAnswer, len(extents), len(req.Partitions))
	}
	return extents, nil
}
