package search

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/integration/fleet"
	"github.com/chronik-stream/chronik/internal/base/deadline"
)

// numbered are the fields of load's records, which hold sequence numbers.
const numbered = "n:long,_value:text"

// load produces numbered records and searches for them while faults are injected. Each result must be complete and
// correct, or be marked as incomplete.
type load struct {
	*cluster

	mu       sync.Mutex // guards the fields below
	places   []place    // of acknowledged records, by number
	ends     [partitions]int64
	begun    int           // records that were sent, acknowledged or not
	whole    map[int32]int // complete results, by node
	flagged  int
	mistakes []string
}

type place struct {
	partition int32
	offset    int64
}

func (p place) id() string { return fmt.Sprintf("%d-%d", p.partition, p.offset) }

// append produces count records and returns when they are acknowledged, however long that takes.
func (l *load) append(ctx context.Context, count int) error {
	l.mu.Lock()
	first := l.begun
	l.begun += count
	l.mu.Unlock()
	batch := make([]*kgo.Record, count)
	for i := range batch {
		n := first + i
		batch[i] = &kgo.Record{Topic: topic, Partition: int32(n % partitions), Value: fmt.Appendf(nil, `{"n":%d,"text":"record of load"}`, n)}
	}
	if err := l.client.ProduceSync(ctx, batch...).FirstErr(); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, r := range batch {
		l.places = append(l.places, place{r.Partition, r.Offset})
		l.ends[r.Partition] = max(l.ends[r.Partition], r.Offset+1)
	}
	return nil
}

// produce appends until ctx ends.
func (l *load) produce(ctx context.Context) {
	for ctx.Err() == nil {
		if err := l.append(ctx, 60); err != nil && ctx.Err() == nil {
			l.mistake("produce: %v", err)
			return
		}
		_ = deadline.Sleep(ctx, 50*time.Millisecond)
	}
}

func (l *load) mistake(format string, args ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.mistakes) < 20 {
		l.mistakes = append(l.mistakes, fmt.Sprintf(format, args...))
	}
}

// search queries a node until ctx ends, even while it is down.
func (l *load) search(ctx context.Context, n *fleet.Node, rng *rand.Rand) {
	for ctx.Err() == nil {
		var err error
		if rng.IntN(4) == 0 {
			err = l.countAll(ctx, n)
		} else {
			err = l.findOne(ctx, n, rng)
		}
		var refused *errRefused
		if errors.As(err, &refused) && refused.status != http.StatusServiceUnavailable && refused.status != http.StatusTooManyRequests {
			l.mistake("node %d: %v", n.ID, err)
		}
		if err != nil { // it is down, or starting
			_ = deadline.Sleep(ctx, 50*time.Millisecond)
		}
	}
}

// findOne searches for one record, preferring new ones. It must appear once, with its partition and offset.
func (l *load) findOne(ctx context.Context, n *fleet.Node, rng *rand.Rand) error {
	l.mu.Lock()
	number := len(l.places) - 1 - int(float64(len(l.places))*rng.Float64()*rng.Float64()*rng.Float64())
	at := l.places[number]
	l.mu.Unlock()
	a, err := ask(ctx, n, fmt.Sprintf("min_offset=%d:%d", at.partition, at.offset), fmt.Appendf(nil, `{"query":{"term":{"n":%d}}}`, number))
	if err != nil {
		return err
	}
	var ids []string
	for _, h := range a.Hits.Hits {
		ids = append(ids, h.ID)
	}
	if len(ids) > 1 || len(ids) == 1 && ids[0] != at.id() || len(ids) == 0 && l.answered(n, a) {
		l.mistake("node %d: record %d is at %s, and was found at %v: %+v", n.ID, number, at.id(), ids, a.Shards)
	} else if len(ids) == 1 {
		l.answered(n, a)
	}
	return nil
}

// countAll counts all records. The count must include those acknowledged earlier, and must not exceed those sent.
func (l *load) countAll(ctx context.Context, n *fleet.Node) error {
	l.mu.Lock()
	least, need := 0, []string{}
	for p, end := range l.ends {
		least += int(end)
		need = append(need, fmt.Sprintf("%d:%d", p, end-1))
	}
	l.mu.Unlock()
	a, err := ask(ctx, n, "wait_timeout=100ms&min_offset="+strings.Join(need, ","), []byte(`{"size":0,"track_total_hits":true}`))
	if err != nil {
		return err
	}
	l.mu.Lock()
	most := l.begun
	l.mu.Unlock()
	if total := a.Hits.Total.Value; total > most || l.answered(n, a) && total < least {
		l.mistake("node %d: %d records of at least %d and at most %d: %+v", n.ID, total, least, most, a.Shards)
	}
	return nil
}

// answered counts a response, and reports whether it claims to be complete.
func (l *load) answered(n *fleet.Node, a *answer) (whole bool) {
	whole = a.Shards.Failed == 0 && !a.Chronik.Partial && !a.TimedOut
	l.mu.Lock()
	defer l.mu.Unlock()
	if whole {
		l.whole[n.ID]++
	} else {
		l.flagged++
	}
	return whole
}

// wholeOf counts the complete results that nodes have returned so far.
func (l *load) wholeOf(nodes []*fleet.Node) (count int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, n := range nodes {
		count += l.whole[n.ID]
	}
	return count
}

// ids lists the ids that a node finds in a partition, page by page.
func (l *load) ids(ctx context.Context, n *fleet.Node, partition int) (ids []string, err error) {
	const page = 5000
	for {
		body := object{"size": page, "sort": []string{"_offset"}, "_source": false}
		if len(ids) > 0 {
			body["search_after"] = []int{len(ids) - 1}
		}
		text, err := json.Marshal(body)
		if err != nil {
			return nil, err
		}
		a, err := ask(ctx, n, fmt.Sprintf("partition=%d&wait=hw&wait_timeout=30s&timeout=30s", partition), text)
		if err != nil {
			return nil, err
		}
		if a.Shards.Failed > 0 || a.Chronik.Partial {
			return nil, fmt.Errorf("node %d: partition %d is not whole: %+v", n.ID, partition, a.Shards)
		}
		for _, h := range a.Hits.Hits {
			ids = append(ids, h.ID)
		}
		if len(a.Hits.Hits) < page {
			return ids, nil
		}
	}
}
