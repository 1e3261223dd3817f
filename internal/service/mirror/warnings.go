package mirror

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/raftmeta"
)

const (
	// warningWait is how long a search waits for the leaders of mirror topics.
	warningWait = time.Second
	// tolerableLag is how long ago a mirror may have caught up before a search warns of it.
	tolerableLag = 15 * time.Second
)

// Warnings describes those of the topics that are mirrors, and may differ from their source.
func (n *Node) Warnings(ctx context.Context, tenant string, names []string) []string {
	return n.warnOf(ctx, tenant, names, func(_ *raftmeta.Topic, status *Topic) string { return status.problem(n.o.Now(), true) })
}

// CheckWindow fails if one of the topics may differ from its source in the records of the last period of that length.
func (n *Node) CheckWindow(ctx context.Context, tenant string, names []string, window time.Duration) error {
	warnings := n.warnOf(ctx, tenant, names, func(t *raftmeta.Topic, status *Topic) string {
		problem := status.problem(n.o.Now(), n.o.Now().Sub(lastSkip(t)) < window)
		// A record can be hidden for twice as long as its leader has seen, and must not leave the window uncounted.
		if problem == "" && status.has(func(p Partition) bool { return p.HiddenForMS > window.Milliseconds()/2 }) {
			return "has a transaction that has hidden its newest records for over half the window, and must be ended at the source"
		}
		return problem
	})
	if len(warnings) > 0 {
		return errors.New(warnings[0])
	}
	return nil
}

// warnOf returns a warning for each mirror topic that has a problem. Any reader of a topic may see them, so they omit the
// source's name and errors.
func (n *Node) warnOf(ctx context.Context, tenant string, names []string, problemOf func(*raftmeta.Topic, *Topic) string) (warnings []string) {
	var topics []*raftmeta.Topic
	for _, name := range names {
		if t, ok := n.o.Meta.Image().Topic(tenant, name); ok && config.IsMirror(t.Config) {
			topics = append(topics, t)
		}
	}
	if topics == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, warningWait)
	defer cancel()
	for i, status := range n.Describe(ctx, topics) {
		if problem := problemOf(topics[i], &status); problem != "" {
			warnings = append(warnings, fmt.Sprintf("mirror topic %s %s; see `chronik mirror status`", status.Name, problem))
		}
	}
	return warnings
}

// problem returns the most urgent reason why the topic may differ from its source, or "".
func (t *Topic) problem(now time.Time, countsSkips bool) string {
	switch {
	case t.State.Stopped():
		return "is in state " + string(t.State) + ", so it may lack new records"
	case t.has(func(p Partition) bool { return now.Sub(time.UnixMilli(p.CaughtUpMS)) > tolerableLag }):
		return "has not caught up with its source, so it may lack new records"
	case t.lacksPartitions():
		return "has fewer partitions than its source, so it may lack new records"
	case countsSkips && t.has(func(p Partition) bool { return p.SkippedOffsets > 0 }):
		return "lacks records that its source deleted before they were copied"
	case t.has(isDamaged):
		return "is damaged, so it lacks records that it had copied"
	case t.Stale:
		return "is stale, so it may have records that its source has deleted"
	case t.Unchecked > 0:
		return "is being checked for missed tombstones, so it may have records that its source has deleted"
	}
	return ""
}

func (t *Topic) has(test func(Partition) bool) bool { return slices.ContainsFunc(t.Partitions, test) }

func isDamaged(p Partition) bool { return p.Damage != "" }
