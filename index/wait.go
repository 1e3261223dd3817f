package index

import (
	"context"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/indexer"
	"github.com/chronik-stream/chronik/index/message"
	"github.com/chronik-stream/chronik/internal/base/deadline"
)

// needed returns the offset that an index must reach for the search: past the record of min_offset, the high watermark
// for wait=hw, and max_offset, up to which an earlier page saw the records. The result is only a lower bound (known is
// false) if it depends on a high watermark that no leader has confirmed.
func needed(search *dsl.Search, topic string, partition int32, commits func() []indexer.Commit) (need int64, known bool) {
	of := func(p dsl.PartitionOffset) bool {
		return p.Partition == partition && (p.Topic == "" || p.Topic == topic)
	}
	wanted := int64(0) // capped to what is committed
	for _, p := range search.MaxOffset {
		if of(p) {
			wanted = max(wanted, p.Offset)
		}
	}
	if search.WaitHighWatermark {
		wanted = math.MaxInt64
	}
	known = true
	if wanted > 0 {
		offset, confirmed := committed(commits())
		need, known = min(wanted, offset), confirmed || wanted <= offset
	}
	for _, p := range search.MinOffset {
		if of(p) {
			need = max(need, p.Offset+1)
		}
	}
	return need, known
}

// waitStep is how long one choice of replicas is waited for. Meanwhile a leader may stop indexing, because a follower does it, and
// a node may die.
const waitStep = message.MaxWait

// wait gives the indexes time to reach the offsets that the search needs. The results show how far they got. It reports
// whether they may have advanced since the search was planned.
func (d *distributedSearch) wait(ctx context.Context) bool {
	if !slices.ContainsFunc(d.targets, func(t *target) bool { return t.need > 0 || t.unconfirmed }) {
		return false
	}
	if d.caughtUp {
		d.s.metrics.waited.Observe(0)
		return false
	}
	began := time.Now()
	ctx, cancel := context.WithTimeout(ctx, d.search.WaitTimeout)
	defer cancel()
	d.needs = map[indexer.ID]int64{}
	for !(d.settleNeeds(ctx) && d.reached(ctx)) && ctx.Err() == nil {
		d.s.needStatus(ctx, d.topics, freshAge)
		d.chooseReplicas()
	}
	d.s.metrics.waited.Observe(time.Since(began).Seconds())
	return true
}

// settleNeeds freezes the needs that are known, so that later records do not move them. It reports whether all are
// known. If not, it pauses so that leaders can confirm their high watermarks.
func (d *distributedSearch) settleNeeds(ctx context.Context) (all bool) {
	all = true
	for _, t := range d.targets {
		all = all && !t.unconfirmed
		if !t.unconfirmed {
			d.needs[t.id] = t.need
		}
	}
	if !all {
		_ = deadline.Sleep(ctx, freshAge) // the caller checks ctx
	}
	return all
}

// reached reports whether the chosen replicas have what the search needs, now or within waitStep.
func (d *distributedSearch) reached(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, waitStep)
	defer cancel()
	until, _ := ctx.Deadline()
	byNode := map[int32][]message.PartitionOffset{}
	for _, t := range d.targets {
		if t.need > 0 {
			byNode[t.node] = append(byNode[t.node], message.PartitionOffset{ID: t.id, Offset: t.need})
		}
	}
	var waits sync.WaitGroup
	var missing atomic.Bool
	for node, offsets := range byNode {
		waits.Go(func() {
			if node != noNode {
				if w, err := send[message.WaitResponse](ctx, d.s, node, &message.WaitRequest{Left: time.Until(until), Offsets: offsets}); err == nil && w.All {
					return
				}
			}
			missing.Store(true)
			<-ctx.Done() // the node's problem may be temporary
		})
	}
	waits.Wait()
	return !missing.Load()
}
