package search

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/chronik-stream/chronik/index"
	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/indexer"
)

// tolerableTransaction is how long a transaction may hide records before a search mentions it. Indexing may lag as long.
const tolerableTransaction = 15 * time.Second

// explainTransactions reports the oldest open transaction in the searched topics. A search does not see the records after it.
//
// Some producers always have a transaction open for a minute, so that is only a hint. It is a warning, which fails an alert,
// if it hides records that belong to no transaction, or once it has been open for half the search's time range. The records could
// then leave that range uncounted.
func (n *Node) explainTransactions(ctx context.Context, tenant string, a *index.Answer) {
	img, now, searched := n.o.Meta.Image(), n.o.Now(), topicsOf(a.Shards)
	oldest, name := now.UnixMilli(), ""
	blocked := map[int32][]indexer.ID{} // by leader
	for t := range img.UnfinishedTransactions() {
		if t.Tenant != tenant {
			continue
		}
		for _, p := range t.Partitions {
			topic, ok := img.TopicByID(p.TopicID)
			if !ok || !slices.Contains(searched, topic.Name) {
				continue
			}
			if t.BegunAt < oldest {
				oldest, name = t.BegunAt, topic.Name
			}
			if now.Sub(time.UnixMilli(t.BegunAt)) > tolerableTransaction {
				leader := topic.Partitions[p.Partition].Leader
				blocked[leader] = append(blocked[leader], indexer.ID{Topic: p.TopicID, Partition: p.Partition})
			}
		}
	}
	if name == "" {
		return
	}
	const format = "a transaction that has been open for %s hides the newest records of topic %s; `chronik txn list` shows it"
	switch open, from := now.Sub(time.UnixMilli(oldest)), rangeStart(a.Search.Query, now); {
	case from > oldest-open.Milliseconds():
		a.Warnings = append(a.Warnings, fmt.Sprintf(format, "over half the window", name))
	case n.hidePlainRecords(ctx, blocked):
		a.Warnings = append(a.Warnings, fmt.Sprintf(format, "over 15 seconds", name))
	case open > tolerableTransaction:
		a.Hints = append(a.Hints, fmt.Sprintf(format, open.Round(time.Second), name))
	}
}

// hidePlainRecords asks the leaders of some partitions. The search has its result, so a slow leader must not hold it up.
func (n *Node) hidePlainRecords(ctx context.Context, byLeader map[int32][]indexer.ID) bool {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	for leader, partitions := range byLeader {
		if n.searcher.HidesPlainRecords(ctx, leader, partitions) {
			return true
		}
	}
	return false
}

// rangeStart returns the latest time in the past at which a required range of a query begins, in ms, or math.MinInt64.
func rangeStart(q dsl.Query, now time.Time) int64 {
	start := int64(math.MinInt64)
	switch q := q.(type) {
	case dsl.Range:
		if low, _, err := q.Dates(now); err == nil && low < now.UnixMilli() {
			start = low
		}
	case dsl.Bool:
		for _, clause := range slices.Concat(q.Must, q.Filter) {
			start = max(start, rangeStart(clause, now))
		}
	}
	return start
}
